package sop

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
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

// readAdmin reads what the admin host keeps. While a run polls, nobody but the
// run itself changes it.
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
	a.Own = s.ownFiles(v.Wanted)
	a.Issued, a.KeySums, a.Unusable = map[string][]byte{}, map[string]string{}, map[string]string{}
	a.IssuedAt = map[string]time.Time{}
	for _, h := range v.Wanted.Hosts {
		s.readIssued(a, v.Wanted.MemberName(h))
	}
	for _, h := range scope.Subjects {
		s.readIssued(a, v.MemberName(h))
	}
	a.Snapshot = s.newestSnapshot(cmp.Or(s.last().ClusterID(), a.ClusterID))
	a.Room = s.room()
	a.Binary, a.Utility = s.localBinaries(ctx, v.Wanted)
	a.Restoring, a.lostAuth = s.restoring(), s.readLostAuth()
	if a.Removed, a.Added, a.Begun = last.Removed, last.Added, last.Begun; a.Removed == nil {
		a.Removed, a.Added, a.Begun = s.past() // what was before this run
	}
	a.Connections = s.ownEnds()
	a.Debts, a.Clients = s.debts(), s.clientRecord()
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
		// A run that was cut off between the two leaves the key of another.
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

// certNames are the members that certificates were issued for.
func (s *Site) certNames() []string {
	paths := inside(filepath.Dir(s.PKI.CertPath("")), "*.crt")
	for i, p := range paths {
		paths[i] = strings.TrimSuffix(filepath.Base(p), ".crt")
	}
	return paths
}

// inside gives the paths below a directory that match a pattern, sorted. The
// directory's own name is none, whatever is in it.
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

// rememberedIDs are those of the clusters of all groups that were met from here.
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

// noteIn writes down what later runs are to know, with a line end, whole or not at all:
// where the disk is full, what was there stays.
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

// forget says that there is no cluster any more, nor one that is being restored: the
// next restore is another one, with a token of its own.
func (s *Site) forget() error {
	if r := s.restoring(); r != nil && !r.Done {
		r.Done = true
		if err := s.noteRestoring(*r); err != nil {
			return err
		}
	}
	if err := os.Remove(s.idPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delete the recorded cluster ID: %w", err)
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

// BeginRun opens the journal of a run, and lets runs/latest point to it.
func (s *Site) BeginRun(run string) (*FileJournal, error) {
	dir := filepath.Join(s.RunsDir(), run)
	if err := errors.Join(MakeStateDir(s.State), os.MkdirAll(dir, 0o700)); err != nil {
		return nil, fmt.Errorf("create the journal directory next to the inventory: %w", err)
	}
	file, err := OpenJournal(filepath.Join(dir, "journal.jsonl"))
	if err != nil {
		return nil, err
	}
	// The link is a convenience: without it the directories still sort by time.
	fresh := filepath.Join(dir, "latest")
	if os.Symlink(run, fresh) == nil {
		_ = os.Rename(fresh, filepath.Join(s.RunsDir(), "latest"))
	}
	return file, nil
}

// RunsDir is where the journals of runs are kept, one directory each.
func (s *Site) RunsDir() string { return filepath.Join(s.State, "runs") }

// past reads from the journals which hosts were removed from here, which adds
// were begun, and which procedures. Runs on another cluster, of another group or
// of an earlier time, do not count.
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
			// Of those who move several members it is the single act that tells.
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

// clusterOfRun reads from a journal which cluster the run was about; zero when it
// does not say.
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
