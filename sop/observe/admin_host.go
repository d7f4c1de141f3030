package observe

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// StateDir returns the state directory of the site's group.
func (s *Observer) StateDir() statedir.Dir {
	return statedir.Dir{Path: s.State, Group: s.Group, Updates: &s.stateUpdates}
}

// readAdminState reads the state that is stored on the admin host. Polls use a cached copy, because
// only the run itself changes that state while it polls.
func (s *Observer) readAdminState(ctx context.Context, v *view.View, scope view.Scope) {
	s.adminMu.Lock()
	defer s.adminMu.Unlock()
	if s.adminCached && !scope.AllHosts {
		v.Admin = s.admin
		return
	}
	last, state := s.admin, s.StateDir()
	defer func() { s.admin, s.adminCached = v.Admin, true }()
	a := &v.Admin
	a.ClusterID = state.RecordedClusterID()
	a.User = s.Login().User
	a.Password = s.Login().Password
	a.HasFormerPassword = s.Login().IsFormer
	a.PKIDir = s.Keys(&v.Wanted)
	ca, err := a.PKIDir.Load()
	switch {
	case err == nil:
		a.CACert, a.Signer = ca.CertPEM, ca.SigningPEM()
		a.CA, _ = pki.Fingerprint(a.Signer)
		if a.Rotation, err = a.PKIDir.Rotation(); err != nil {
			a.RotationProblem = err.Error()
		}
	case errors.Is(err, pki.ErrHalfCA):
		if a.CACert, err = a.PKIDir.LoadCert(); err != nil {
			a.CAProblem = err.Error()
			break
		}
		a.Signer, a.External = certs.IssuingCA(a.CACert, s.Now()), true
		a.CA, _ = pki.Fingerprint(a.Signer)
	case !errors.Is(err, pki.ErrNoCA):
		a.CAProblem = err.Error()
	}
	a.Own = s.readOwnFiles(v.Wanted)
	a.RecordedCerts = state.ReadCertRecord()
	a.Issued, a.KeySums, a.Unusable = map[string][]byte{}, map[string]string{}, map[string]string{}
	a.IssuedAt = map[string]time.Time{}
	for _, h := range v.Wanted.Hosts {
		s.readIssuedCerts(a, v.MemberName(h.Name))
	}
	for _, h := range scope.Subjects {
		s.readIssuedCerts(a, v.MemberName(h))
	}
	a.Snapshot = state.NewestSnapshot(cmp.Or(s.LastObservation().ClusterID(), a.ClusterID), s.Now())
	a.Outvoted = state.ReadOutvoted()
	a.LastSeenCopy = state.ReadProgress(a.Snapshot)
	a.LastSeenAuth = state.ReadLastSeenAuth(a.ClusterID)
	if scope.ChosenSnapshot != "" {
		if saved, err := snapshotfile.ReadRecord(scope.ChosenSnapshot); err == nil {
			a.Snapshot = &saved
		}
	}
	if saved := s.run.SavedBackup.Load(); saved != nil {
		a.Snapshot = saved
	}
	a.Room = s.snapshotSpace()
	a.Binary, a.Utility = s.localBinaries(ctx, v.Wanted)
	a.CanRestoreLocally = s.Etcdutl != nil
	if s.Free != nil {
		a.StateFreeBytes = s.Free(s.State)
	}
	a.Restoring = state.ReadRestoreRecord()
	a.LostHosts = state.ReadLostHosts()
	s.readRecordsOfClients(a)
	a.RecordedLostAuth = state.ReadLostAuth()
	a.Removed, a.Added, a.Begun = last.Removed, last.Added, last.Begun
	a.UnfinishedRun = last.UnfinishedRun
	a.JournalDamage = last.JournalDamage
	if a.Removed == nil { // read once: the history before this run
		all, damage := state.HistoryAndDamage()
		a.JournalDamage = damage
		history := all.OfCluster(a.ClusterID)
		a.Removed, a.Added, a.Begun = history.Memberships()
		a.UnfinishedRun = history.Unfinished()
	}
	a.Connections = s.localAddrs()
	a.PendingUpdates = state.ReadPendingUpdates()
	a.RecordedClientHosts = state.ReadClientHosts()
	a.RecordedAddresses = state.ReadAddressChanges()
	if a.Behind = last.Behind; scope.AllHosts && scope.Trust {
		a.Behind = state.GroupsBehind(v.Inventory)
	}
}

// readRecordsOfClients reads the records that grow with the site. A lane changes only the entries of its own hosts.
func (s *Observer) readRecordsOfClients(a *view.AdminView) {
	if s.focus == nil {
		a.LastSeed = s.StateDir().ReadSeed()
		a.Clients = s.StateDir().ReadClientRecord()
		return
	}
	a.LastSeed = s.focus.Site.Admin.LastSeed
	a.Clients = s.StateDir().WithClientUpdates(s.focus.Site.Admin.Clients, view.HostNames(s.LastObservation()))
}

// InvalidateAdminState invalidates the cached state of the admin host, which an action may have changed.
func (s *Observer) InvalidateAdminState() {
	s.adminMu.Lock()
	defer s.adminMu.Unlock()
	s.adminCached = false
}

// snapshotSpace returns the bytes available for the next snapshot in the snapshots directory.
func (s *Observer) snapshotSpace() int64 {
	if s.Free == nil {
		return 0
	}
	room := max(s.Free(s.StateDir().SnapshotsDir()), 1)
	for _, name := range s.StateDir().OldSnapshots(statedir.SnapshotsToKeep - 1) {
		if st, err := os.Stat(name); err == nil {
			room += st.Size()
		}
	}
	return room
}

// WithPlainSnapshot makes put send the plain snapshot of a backup, with the keys of a seed unless
// that is nil. The copy is made once for all hosts, and Close removes it.
func (s *Observer) WithPlainSnapshot(ctx context.Context, put host.PutFile, seed *view.Seed) (host.PutFile, error) {
	return s.plainSnapshot.Substitute(ctx, put, seed, s.StateDir().File("unpacked"))
}
