package observe

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ForgetSurvey drops what is known about the copies of the data.
func (s *Observer) ForgetSurvey() { s.survey.Store(nil) }

// AmendSurvey returns v with a changed copy of its survey, which later Views share.
func (s *Observer) AmendSurvey(v view.View, change func(*view.CopySurvey)) view.View {
	amended := *cmp.Or(v.Survey, &view.CopySurvey{})
	change(&amended)
	v.Survey = &amended
	s.survey.Store(v.Survey)
	return v
}

// SurveyCopies returns v with a new view.CopySurvey. It changes nothing.
func (s *Observer) SurveyCopies(ctx context.Context, v view.View) view.View {
	v.Survey = nil
	found := &view.CopySurvey{OnHosts: view.HostCopies(v), LastSeen: v.Admin.LastSeenCopy}
	v.Survey = found
	found.Successors = s.findSuccessors(ctx, v)
	running := runningCopies(found, v)
	s.confirmLeaders(ctx, v, running)
	s.confirmRevisions(ctx, v, running, nil)
	s.hashRecent(ctx, v, running)
	s.findRestoredCopies(ctx, v, found)
	s.readLogs(ctx, v, found)
	found.HiddenPeers = s.probeHiddenPeers(ctx, v)
	s.readClusterPosition(ctx, v, found)
	if needsDatabases(v, found) {
		known := health.StrayHosts(v)
		if s.readDatabases(ctx, v, found); !slices.Equal(known, health.StrayHosts(v)) {
			found.HiddenPeers = s.probeHiddenPeers(ctx, v)
		}
		stopped := slices.DeleteFunc(slices.Clone(found.OnHosts), func(c copies.Copy) bool { return !c.Verified || c.Cluster != v.ClusterID() })
		if !v.Linear && len(stopped) > 0 {
			s.confirmRevisions(ctx, v, runningCopies(found, v), stopped)
		}
		s.refreshClusterPosition(ctx, v, found)
	}
	found.OldAddresses = s.probeOldAddresses(ctx, v)
	found.HBAFiles = s.readHBAFiles(ctx, v)
	s.survey.Store(found)
	return v
}

// needsDatabases reports whether a decision may depend on the contents of the members' databases.
func needsDatabases(v view.View, found *view.CopySurvey) bool {
	id := health.ClassifyOutage(v).ID()
	copyToChoose := id == health.SplitCluster || id == health.MajorityLost || id == health.AddressesChanged ||
		v.LostHistoryEvidence() != ""
	severalSurvivors := !v.Linear && len(v.Survivors()) > 1 // only snapshot -survivors reads these logs
	ownerUnknown := slices.ContainsFunc(found.OnHosts, func(c copies.Copy) bool { return c.Cluster == 0 })
	return copyToChoose || severalSurvivors || ownerUnknown || !v.Exists() && needsStoredMembers(v, id)
}

// needsStoredMembers reports whether the member lists on disk may decide if a cluster that does
// not answer can start.
func needsStoredMembers(v view.View, outageID string) bool {
	waiting := v.MemberStatesWhere(view.MemberState.WaitsForQuorum)
	lost := v.MemberStatesWhere(func(s view.MemberState) bool { return !s.Reachable || s.HasLostData() })
	incomplete := len(health.StrayHosts(v))+len(lost) > 0
	single := len(v.Wanted.Hosts) == 1 // a voter that was added by hand would leave it no quorum
	mayStart := outageID == health.QuorumLost || outageID == health.ClusterStopped
	mayHaveMoved := func(h inventory.Host) bool { return v.AdvertisesLostAddress(h.Name) }
	return len(waiting) > 0 || (mayStart && (incomplete || single)) || slices.ContainsFunc(v.Wanted.Hosts, mayHaveMoved)
}

// runningCopies returns the copies of the members that answer for the cluster.
func runningCopies(c *view.CopySurvey, v view.View) (all []*copies.Copy) {
	for i, on := range c.OnHosts {
		if on.Kind == copies.Running && on.Cluster == v.ClusterID() {
			all = append(all, &c.OnHosts[i])
		}
	}
	return all
}

// statusAt asks one member for its status. If linearizable is set, the member first applies all
// that its cluster has committed, and the member list is returned too.
func (s *Observer) statusAt(ctx context.Context, endpoint string, linearizable bool) (st *pb.StatusResponse, members []view.Member, err error) {
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
	defer stop()
	c, err := s.MemberConn(ctx, endpoint)
	if err != nil {
		return nil, nil, err
	}
	if linearizable {
		list, err := c.Members(ctx, true)
		if err != nil {
			return nil, nil, err
		}
		members = convertMembers(list.Members)
	}
	st, err = c.Status(ctx)
	return st, members, err
}

// confirmLeaders finds clusters that serve side by side under one ID, as after
// force-new-cluster. Two members may also claim to lead during an election, but then both are in
// the member list.
func (s *Observer) confirmLeaders(ctx context.Context, v view.View, running []*copies.Copy) {
	claims := slices.DeleteFunc(slices.Clone(running), func(c *copies.Copy) bool { return view.ReportOn(v, c.Host).Leader != c.Member })
	if len(claims) < 2 {
		return
	}
	lists := map[uint64][]view.Member{}
	for _, c := range claims {
		if st, members, err := s.statusAt(ctx, view.ReportOn(v, c.Host).Endpoint, true); err == nil && st.Leader == c.Member {
			lists[c.Member] = members
		}
	}
	apart := false
	for leader := range lists {
		for _, members := range lists {
			_, listed := view.MemberByID(members, leader)
			apart = apart || !listed
		}
	}
	for _, c := range running {
		if leader := view.ReportOn(v, c.Host).Leader; apart && lists[leader] != nil {
			c.Leader = v.LookOf(leader).Host
		}
		if slices.Contains(view.LeadersSharingID(v), c.Host) {
			c.Leader = c.Host
		}
	}
}

// confirmRevisions samples the members again if one seems to have too low a revision for its
// applied index. etcd reads the revision before the indexes, so one response proves nothing
// under writes; the revision of a second response includes the applied index of the first.
// The lowest is asked first, so that later writes do not hide the difference.
func (s *Observer) confirmRevisions(ctx context.Context, v view.View, running []*copies.Copy, stopped []copies.Copy) {
	var rough []copies.Copy
	for _, c := range stopped {
		rough = append(rough, copies.Copy{Revision: c.Revision, Bound: c.Bound, Applied: c.Applied})
	}
	for _, c := range running {
		rough = append(rough, copies.Copy{Revision: c.Revision, Bound: c.Bound, Applied: view.ReportOn(v, c.Host).Applied})
	}
	if len(copies.Groups(rough)) < 2 {
		return
	}
	surplus := func(c *copies.Copy) int64 { return c.Revision - int64(view.ReportOn(v, c.Host).Applied) }
	for _, c := range slices.SortedFunc(slices.Values(running), func(a, b *copies.Copy) int { return cmp.Compare(surplus(a), surplus(b)) }) {
		endpoint := view.ReportOn(v, c.Host).Endpoint
		first, _, err := s.statusAt(ctx, endpoint, false)
		if err != nil {
			continue
		}
		if second, _, err := s.statusAt(ctx, endpoint, false); err == nil {
			c.Applied, c.Revision, c.Bound = first.RaftAppliedIndex, second.Header.Revision, second.RaftIndex
		}
	}
}

// MaxRecentHashSize is the largest database that is hashed at a recent revision. Such a hash is never
// cached and writes wait for it, so the limit is far below hashable.
const MaxRecentHashSize = 8 << 20

// hashRecent hashes the voters. A member that votes only in its own member list may be far behind,
// so it is compared with them in a second round.
func (s *Observer) hashRecent(ctx context.Context, v view.View, running []*copies.Copy) {
	all := slices.DeleteFunc(slices.Clone(running), func(c *copies.Copy) bool { return view.ReportOn(v, c.Host).Learner })
	listed := slices.DeleteFunc(slices.Clone(all), func(c *copies.Copy) bool { return !c.Voter })
	if s.hashAtCommonRevision(ctx, v, listed); len(all) > len(listed) {
		s.hashAtCommonRevision(ctx, v, all)
	}
}

// hashAtCommonRevision hashes some voters at the newest revision that all of them have.
func (s *Observer) hashAtCommonRevision(ctx context.Context, v view.View, voters []*copies.Copy) {
	cheap := len(v.Versions()) == 1 && !slices.ContainsFunc(v.Looks, func(l view.Look) bool { return l.DBUsed > MaxRecentHashSize })
	corrupt := slices.ContainsFunc(v.Looks, view.Look.HasCorruptAlarm) // there are no writes to delay
	if len(voters) < 2 || !cheap && !corrupt {
		return
	}
	timeout := s.Deadlines[plan.Looking]
	if corrupt {
		timeout = s.Deadlines[plan.Starting]
	}
	// A member that has lost writes must not keep the others from being compared in full.
	members := view.RunningCopies(v)
	voters = slices.DeleteFunc(voters, func(c *copies.Copy) bool {
		return copies.Outvoting(*c, members, view.Quorum(v.ClusterSize())) != nil
	})
	revision := int64(math.MaxInt64)
	for _, c := range voters {
		revision = min(revision, c.Revision)
	}
	hashAll := func() []copies.Copy {
		ctx, stop := context.WithTimeout(ctx, timeout)
		defer stop()
		hashed := make([]copies.Copy, len(voters))
		var wg sync.WaitGroup
		for i, voter := range voters {
			wg.Go(func() {
				if c, err := s.MemberConn(ctx, view.ReportOn(v, voter.Host).Endpoint); err == nil {
					if h, err := c.HashKV(ctx, revision); err == nil {
						hashed[i].Hashes = []copies.Hash{{Since: h.CompactRevision, To: revision, Sum: h.Hash}}
					}
				}
			})
		}
		wg.Wait()
		return hashed
	}
	hashed := hashAll()
	again := hashed
	// A hash can change while a compaction deletes old revisions, so a mismatch has to last.
	if len(copies.Groups(hashed)) > 1 && wait.Sleep(ctx, ProgressGap) == nil {
		again = hashAll()
	}
	for i, c := range voters {
		if slices.Equal(hashed[i].Hashes, again[i].Hashes) {
			c.Hashes = append(c.Hashes, hashed[i].Hashes...)
		}
	}
}

// findRestoredCopies compares each member that answers for another cluster with the recorded one,
// at that member's newest revision. A snapshot that was restored on one host has another cluster ID, but
// no write of its own until a client sends it one.
func (s *Observer) findRestoredCopies(ctx context.Context, v view.View, found *view.CopySurvey) {
	serving, ok := view.ServingCopy(v)
	if !ok || serving.Cluster != v.Admin.ClusterID || view.ReportOn(v, serving.Host).DBUsed > MaxRecentHashSize {
		return
	}
	hashOn := func(name string, revision int64) (copies.Hash, error) {
		return wait.WithTimeout(ctx, s.Deadlines[plan.Looking], func(ctx context.Context) (copies.Hash, error) {
			c, err := s.MemberConn(ctx, view.ReportOn(v, name).Endpoint)
			if err != nil {
				return copies.Hash{}, err
			}
			h, err := c.HashKV(ctx, revision)
			return copies.Hash{Since: h.GetCompactRevision(), To: revision, Sum: h.GetHash()}, err
		})
	}
	for i, c := range found.OnHosts {
		if c.Kind != copies.Running || c.Cluster == serving.Cluster || c.Empty || c.Revision > serving.Revision {
			continue
		}
		own, ownErr := hashOn(c.Host, c.Revision)
		other, otherErr := hashOn(serving.Host, c.Revision)
		if ownErr == nil && otherErr == nil && own == other {
			found.OnHosts[i].ContainedIn = serving.Cluster
		}
	}
}

// refreshClusterPosition reads how far the serving cluster is now.
func (s *Observer) refreshClusterPosition(ctx context.Context, v view.View, found *view.CopySurvey) {
	c, ok := view.ServingCopy(v)
	if !ok {
		return
	}
	st, _, err := s.statusAt(ctx, view.ReportOn(v, c.Host).Endpoint, true)
	if c.Current = err == nil; c.Current {
		c.Term, c.Commit, c.Revision, c.Bound = st.RaftTerm, st.RaftIndex, st.Header.Revision, st.RaftIndex
	}
	found.Serving = c
}
