package sop

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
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

	"github.com/etcdrill/etcdrill/sop/pki"
)

// readAdmin reads the state that is stored on the admin host. Polls use a cached copy, because
// only the run itself changes that state while it polls.
func (s *Site) readAdmin(ctx context.Context, v *View, scope Scope) {
	s.adminMu.Lock()
	defer s.adminMu.Unlock()
	if s.adminKept && !scope.AllHosts {
		v.Admin = s.admin
		return
	}
	last := s.admin
	defer func() { s.admin, s.adminKept = v.Admin, true }()
	a := &v.Admin
	a.ClusterID = s.rememberedID()
	a.User, a.password = s.User, s.Password
	a.pkiDir = s.PKI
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
	a.Own, a.certs = s.ownFiles(v.Wanted), s.certRecord()
	a.Issued, a.KeySums, a.Unusable = map[string][]byte{}, map[string]string{}, map[string]string{}
	a.IssuedAt = map[string]time.Time{}
	for _, h := range v.Wanted.Hosts {
		s.readIssued(a, v.MemberName(h.Name))
	}
	for _, h := range scope.Subjects {
		s.readIssued(a, v.MemberName(h))
	}
	a.Snapshot = s.newestSnapshot(cmp.Or(s.last().ClusterID(), a.ClusterID))
	a.seen = s.lastSeen(a.Snapshot)
	if scope.snapshot != "" {
		if saved, err := recordedBeside(scope.snapshot); err == nil {
			a.Snapshot = &saved
		}
	}
	a.Room = s.room()
	a.Binary, a.Utility = s.localBinaries(ctx, v.Wanted)
	a.restores = s.Etcdutl != nil
	if s.Free != nil {
		a.stateFree = s.Free(s.State)
	}
	a.Restoring, a.lostAuth = s.restoring(), s.readLostAuth()
	if a.Removed, a.Added, a.Begun = last.Removed, last.Added, last.Begun; a.Removed == nil {
		a.Removed, a.Added, a.Begun = s.past() // read once: the history before this run
	}
	a.Connections = s.localAddrs()
	a.Debts, a.Clients, a.clientHosts = s.debts(), s.clientRecord(), s.clientHosts()
	if a.Behind = last.Behind; scope.AllHosts && scope.Trust {
		a.Behind = s.behind(v.Inventory)
	}
}

func (s *Site) readIssued(a *AdminView, name string) {
	p, err := s.PKI.LoadPair(name)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err == nil {
		// A run that was interrupted between writing the key and the certificate leaves a
		// mismatched pair.
		err = p.Matches()
	}
	if err != nil {
		a.Unusable[name] = err.Error()
		return
	}
	a.Issued[name] = p.CertPEM
	sum := sha256.Sum256(p.KeyPEM)
	a.KeySums[name] = hex.EncodeToString(sum[:])
	if st, err := os.Stat(s.PKI.CertPath(name)); err == nil {
		a.IssuedAt[name] = st.ModTime()
	}
}

// certNames returns the names of the members for which certificates were issued.
func (s *Site) certNames() []string {
	paths := inside(filepath.Dir(s.PKI.CertPath("")), "*.crt")
	for i, p := range paths {
		paths[i] = strings.TrimSuffix(filepath.Base(p), ".crt")
	}
	return paths
}

// inside returns the sorted paths below dir that match pattern. Glob characters in dir have no
// special meaning.
func inside(dir, pattern string) []string {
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

func (s *Site) idPath() string { return s.idPathOf(s.Group) }

func (s *Site) idPathOf(group string) string { return filepath.Join(s.State, "cluster-id."+group) }

func (s *Site) rememberedID() uint64 { return idIn(s.idPath()) }

// rememberedIDs returns the cluster IDs that this admin host has recorded, for all groups.
func (s *Site) rememberedIDs() []uint64 {
	var ids []uint64
	for _, path := range inside(s.State, "cluster-id.*") {
		ids = append(ids, idIn(path))
	}
	return ids
}

func idIn(path string) uint64 {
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

func (s *Site) remember(id uint64) error {
	if err := s.noteIn(s.idPath(), []byte(ID(id))); err != nil {
		return fmt.Errorf("record the cluster ID: %w", err)
	}
	return nil
}

// writeRecord stores a record as JSON in a state file.
func writeRecord[R certRecord | ClientRecord | Restoring](s *Site, path string, r R) error {
	b, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return s.noteIn(path, b)
}

// noteIn atomically writes content and a newline to a state file for later runs. If the disk
// is full, the old content is kept.
func (s *Site) noteIn(path string, content []byte) error {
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

// forget records that the cluster no longer exists, and that no restore is in progress. The
// next restore starts from the beginning, with a new token.
func (s *Site) forget() error {
	if r := s.restoring(); r != nil && !r.Done {
		r.Done = true
		if err := s.noteRestoring(*r); err != nil {
			return err
		}
	}
	for _, record := range []string{s.seenPath(), s.idPath()} {
		if err := os.Remove(record); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("delete the recorded cluster ID: %w", err)
		}
	}
	return nil
}

// RunName returns the name of a run's directory. The names sort by start time.
func RunName(began time.Time, p Procedure) string {
	verb, _, _ := strings.Cut(strings.ReplaceAll(p.String(), ":", "-"), " ")
	if s := SubjectsOf(p); len(s) == 1 {
		verb += "-" + strings.NewReplacer("/", "-", " ", "-").Replace(s[0])
	}
	return RunStamp(began) + "-" + verb
}

// RunStamp formats a time for the names of runs and snapshots, so that they sort by time.
func RunStamp(t time.Time) string { return t.UTC().Format("20060102T150405.000Z") }

// BeginRun opens the journal of a run, and points the symlink runs/latest to the run's
// directory.
func (s *Site) BeginRun(run string) (*FileJournal, error) {
	dir := filepath.Join(s.RunsDir(), run)
	if err := errors.Join(MakeStateDir(s.State), os.MkdirAll(dir, 0o700)); err != nil {
		return nil, fmt.Errorf("create the journal directory next to the inventory: %w", err)
	}
	file, err := OpenJournal(filepath.Join(dir, "journal.jsonl"))
	if err != nil {
		return nil, err
	}
	// The link is only a convenience: the directories also sort by time.
	fresh := filepath.Join(dir, "latest")
	if os.Symlink(run, fresh) == nil {
		_ = os.Rename(fresh, filepath.Join(s.RunsDir(), "latest"))
	}
	return file, nil
}

// RunsDir returns the directory of the journals. It has one subdirectory for each run.
func (s *Site) RunsDir() string { return filepath.Join(s.State, "runs") }

// past reads from this admin host's journals which hosts were removed, which additions were
// started, and which procedures were started. It ignores runs on other clusters: those of
// other groups, and earlier clusters of this group.
func (s *Site) past() (removed, added map[string]time.Time, begun []string) {
	removed, added = map[string]time.Time{}, map[string]time.Time{}
	own := s.rememberedID()
	for _, name := range inside(s.RunsDir(), "*/journal.jsonl") {
		records := s.ownRun(name)
		if id := clusterOfRun(records); id != 0 && own != 0 && id != own {
			continue
		}
		for _, r := range records {
			if name, ok := strings.CutPrefix(r.Procedure, "removeMember "); ok && (r.State == Finished || r.State == Recorded) {
				removed[name] = r.Time
			}
			if r.State != Recorded {
				continue
			}
			if !slices.Contains(begun, r.Procedure) {
				begun = append(begun, r.Procedure)
			}
			if name, ok := strings.CutPrefix(r.Procedure, "addMember "); ok {
				added[name] = r.Time
			}
			// For procedures that move several members, the individual action names the host.
			switch {
			case r.ActHost == "": // a member whose host is unknown
			case r.ActKind == ActAddLearner:
				added[r.ActHost] = r.Time
			case r.ActKind == ActRemoveMember:
				removed[r.ActHost] = r.Time
			}
		}
	}
	return removed, added, begun
}

// clusterOfRun returns the cluster ID in the records of a run, or zero if they have none.
func clusterOfRun(records []Record) uint64 {
	for _, r := range records {
		if id, err := strconv.ParseUint(r.Cluster, 16, 64); err == nil {
			return id
		}
	}
	return 0
}

func (s *Site) debtsPath() string { return filepath.Join(s.State, "debts."+s.Group) }

func (s *Site) debts() []string {
	b, err := os.ReadFile(s.debtsPath())
	if err != nil {
		return nil
	}
	return strings.Fields(string(b))
}
