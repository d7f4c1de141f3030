package observe

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// readAdminState reads the state that is stored on the admin host. Polls use a cached copy, because
// only the run itself changes that state while it polls.
func (s *Site) readAdminState(ctx context.Context, v *view.View, scope view.Scope) {
	s.adminMu.Lock()
	defer s.adminMu.Unlock()
	if s.adminCached && !scope.AllHosts {
		v.Admin = s.admin
		return
	}
	last := s.admin
	defer func() { s.admin, s.adminCached = v.Admin, true }()
	a := &v.Admin
	a.ClusterID = s.RecordedClusterID()
	a.User = s.User
	view.AdminExtrasOf(a).Password = s.Password
	view.AdminExtrasOf(a).PKIDir = s.PKI
	ca, err := s.PKI.Load()
	switch {
	case err == nil:
		a.CACert, a.Signer = ca.CertPEM, ca.SigningPEM()
		a.CA, _ = pki.Fingerprint(a.Signer)
		if a.Rotation, err = s.PKI.Rotation(); err != nil {
			a.RotationProblem = err.Error()
		}
	case errors.Is(err, pki.ErrHalfCA):
		if a.CACert, err = s.PKI.LoadCert(); err != nil {
			a.CAProblem = err.Error()
			break
		}
		a.CA, _ = pki.Fingerprint(a.CACert)
		a.Signer, a.External = pki.First(a.CACert), true
	case !errors.Is(err, pki.ErrNoCA):
		a.CAProblem = err.Error()
	}
	a.Own = s.readOwnFiles(v.Wanted)
	view.AdminExtrasOf(a).RecordedCerts = s.readCertRecord()
	a.Issued, a.KeySums, a.Unusable = map[string][]byte{}, map[string]string{}, map[string]string{}
	a.IssuedAt = map[string]time.Time{}
	for _, h := range v.Wanted.Hosts {
		s.readIssuedCerts(a, v.MemberName(h.Name))
	}
	for _, h := range scope.Subjects {
		s.readIssuedCerts(a, v.MemberName(h))
	}
	a.Snapshot = s.NewestSnapshot(cmp.Or(s.LastObservation().ClusterID(), a.ClusterID))
	view.AdminExtrasOf(a).LastSeenCopy = s.readProgress(a.Snapshot)
	if view.ScopeExtrasOf(&scope).ChosenSnapshot != "" {
		if saved, err := snapshotfile.ReadRecord(view.ScopeExtrasOf(&scope).ChosenSnapshot); err == nil {
			a.Snapshot = &saved
		}
	}
	a.Room = s.snapshotSpace()
	a.Binary, a.Utility = s.localBinaries(ctx, v.Wanted)
	view.AdminExtrasOf(a).CanRestoreLocally = s.Etcdutl != nil
	if s.Free != nil {
		view.AdminExtrasOf(a).StateFreeBytes = s.Free(s.State)
	}
	a.Restoring = s.readRestoreRecord()
	view.SetLastSeed(a, s.readSeed())
	view.AdminExtrasOf(a).RecordedLostAuth = s.readLostAuth()
	if a.Removed, a.Added, a.Begun = last.Removed, last.Added, last.Begun; a.Removed == nil {
		a.Removed, a.Added, a.Begun = s.ReadHistory() // read once: the history before this run
	}
	a.Connections = s.localAddrs()
	a.Debts = s.ReadPendingUpdates()
	a.Clients = s.ReadClientRecord()
	view.AdminExtrasOf(a).RecordedClientHosts = s.ReadClientHosts()
	if a.Behind = last.Behind; scope.AllHosts && scope.Trust {
		a.Behind = s.groupsBehind(v.Inventory)
	}
}

// GlobIn returns the sorted paths below dir that match pattern. Glob characters in dir have no
// special meaning.
func GlobIn(dir, pattern string) []string {
	names, err := fs.Glob(os.DirFS(dir), pattern)
	if err != nil {
		return nil
	}
	for i, n := range names {
		names[i] = filepath.Join(dir, n)
	}
	slices.Sort(names)
	return names
}

// ClusterIDPath returns the file in the state directory that records the ID of this group's cluster.
func (s *Site) ClusterIDPath() string { return s.clusterIDPathOf(s.Group) }

func (s *Site) clusterIDPathOf(group string) string {
	return filepath.Join(s.State, "cluster-id."+group)
}

// RecordedClusterID returns the cluster ID that is recorded for this group, or 0 if there is none.
func (s *Site) RecordedClusterID() uint64 { return readClusterID(s.ClusterIDPath()) }

// recordedClusterIDs returns the cluster IDs that this admin host has recorded, for all groups.
func (s *Site) recordedClusterIDs() []uint64 {
	var ids []uint64
	for _, path := range GlobIn(s.State, "cluster-id.*") {
		ids = append(ids, readClusterID(path))
	}
	return ids
}

func readClusterID(path string) uint64 {
	b, err := os.ReadFile(path)
	if err != nil {
		return 0
	}
	id, err := strconv.ParseUint(strings.TrimSpace(string(b)), 16, 64)
	if err != nil {
		return 0
	}
	return id
}

// RecordClusterID writes the cluster ID to ClusterIDPath, replacing the previous one.
func (s *Site) RecordClusterID(id uint64) error {
	if err := s.WriteStateFile(s.ClusterIDPath(), []byte(view.ID(id))); err != nil {
		return fmt.Errorf("record the cluster ID: %w", err)
	}
	return nil
}

// writeRecord stores a record as JSON in a state file.
func writeRecord[R view.CertRecord | view.ClientRecord | view.Restoring | view.Seed](s *Site, path string, r R) error {
	b, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return s.WriteStateFile(path, b)
}

// WriteStateFile atomically writes content and a newline to a state file for later runs. If the disk
// is full, the old content is kept.
func (s *Site) WriteStateFile(path string, content []byte) error {
	if err := MakeStateDir(s.State); err != nil {
		return err
	}
	part := path + ".part"
	if err := os.WriteFile(part, append(content, '\n'), 0o600); err != nil {
		_ = os.Remove(part)
		return err
	}
	return os.Rename(part, path)
}

// ForgetCluster records that the cluster no longer exists, and that no restore is in progress. The
// next restore starts from the beginning, with a new token.
func (s *Site) ForgetCluster() error {
	if r := s.readRestoreRecord(); r != nil && !r.Done {
		r.Done = true
		if err := s.WriteRestoreRecord(*r); err != nil {
			return err
		}
	}
	for _, record := range []string{s.progressPath(), s.ClusterIDPath()} {
		if err := os.Remove(record); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("delete the recorded cluster ID: %w", err)
		}
	}
	return nil
}

// PendingUpdatesPath returns the file in the state directory that lists the hosts with a pending
// update.
func (s *Site) PendingUpdatesPath() string { return filepath.Join(s.State, "debts."+s.Group) }

// ReadPendingUpdates returns the hosts with a pending update, or nil if the record cannot be read.
func (s *Site) ReadPendingUpdates() []string {
	b, err := os.ReadFile(s.PendingUpdatesPath())
	if err != nil {
		return nil
	}
	return strings.Fields(string(b))
}

// MakeStateDir creates a state directory (.etcdrill) and its .gitignore, if they are
// missing. The directory usually lies in the git checkout that holds the inventory, and
// its snapshots contain every key. An existing .gitignore is left as it is.
func MakeStateDir(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	path := filepath.Join(dir, ".gitignore")
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Mode().IsRegular() && info.Size() == 0 { // an interrupted write leaves it empty
		return os.WriteFile(path, []byte("# Written by etcdrill. This directory holds snapshots and other secrets.\n*\n"), 0o644)
	}
	return err
}

// InvalidateAdminState invalidates the cached state of the admin host, which an action may have changed.
func (s *Site) InvalidateAdminState() {
	s.adminMu.Lock()
	defer s.adminMu.Unlock()
	s.adminCached = false
}
