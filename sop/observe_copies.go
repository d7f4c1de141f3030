package sop

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/sop/internal/copies"
)

// A copySurvey is the evidence about the copies of the data that is too expensive for every
// observation. It is collected once, by status and before a plan is made, and later Views share
// it. On a healthy cluster it costs at most one request to each voter.
type copySurvey struct {
	onHosts   []copies.Copy // at most one for each host
	aside     []copies.Copy
	current   copies.Copy // the serving cluster, read after the others; zero if it was not needed
	seen      copies.Copy
	hidden    []hiddenPeer
	unchecked []string
	restarts  map[string]restartCheck // by host; see Site.checkRestarts
	writes    map[string]writesCheck  // by host; see Site.checkWrites
	broken    []link                  // see Site.probeLinks
}

// amendSurvey returns v with a changed copy of its survey, which later Views share.
func (s *Site) amendSurvey(v View, change func(*copySurvey)) View {
	amended := *cmp.Or(v.survey, &copySurvey{})
	change(&amended)
	v.survey = &amended
	s.survey.Store(v.survey)
	return v
}

// surveyCopies returns v with a new copySurvey. It changes nothing.
func (s *Site) surveyCopies(ctx context.Context, v View) View {
	v.survey = nil
	found := &copySurvey{onHosts: hostCopies(v), seen: v.Admin.seen}
	v.survey = found
	running := found.running(v)
	s.confirmLeaders(ctx, v, running)
	s.confirmRevisions(ctx, v, running, nil)
	s.hashRecent(ctx, v, running)
	found.hidden = s.probeHiddenPeers(ctx, v)
	s.readLogs(ctx, v, found)
	s.readCurrent(ctx, v, found)
	if needsDatabases(v, found) {
		known := v.strayHosts()
		if s.readDatabases(ctx, v, found); !slices.Equal(known, v.strayHosts()) {
			found.hidden = s.probeHiddenPeers(ctx, v)
		}
		stopped := slices.DeleteFunc(slices.Clone(found.onHosts), func(c copies.Copy) bool { return !c.Verified || c.Cluster != v.ClusterID() })
		if !v.Linear && len(stopped) > 0 {
			s.confirmRevisions(ctx, v, found.running(v), stopped)
		}
		s.refreshCurrent(ctx, v, found)
	}
	s.survey.Store(found)
	return v
}

// needsDatabases reports whether a decision may depend on the contents of the members' databases.
func needsDatabases(v View, found *copySurvey) bool {
	id := v.outage().id()
	copyToChoose := id == splitCluster || id == majorityLost || wentBack(v) != ""
	severalSurvivors := !v.Linear && len(v.Survivors()) > 1 // only snapshot -survivors reads these logs
	ownerUnknown := slices.ContainsFunc(found.onHosts, func(c copies.Copy) bool { return c.Cluster == 0 })
	return copyToChoose || severalSurvivors || ownerUnknown || !v.Exists() && needsStoredMembers(v, id)
}

// needsStoredMembers reports whether the member lists on disk may decide if a cluster that does
// not answer can start.
func needsStoredMembers(v View, outageID string) bool {
	waiting := v.statesWhere(memberState.waitsForQuorum)
	lost := v.statesWhere(func(s memberState) bool { return !s.reachable || s.dataLost() })
	incomplete := len(v.strayHosts())+len(lost) > 0
	single := len(v.Wanted.Hosts) == 1 // a voter that was added by hand would leave it no quorum
	return len(waiting) > 0 || outageID == quorumLost && (incomplete || single)
}

// running returns the copies of the members that answer for the cluster.
func (c *copySurvey) running(v View) (all []*copies.Copy) {
	for i, on := range c.onHosts {
		if on.Kind == copies.Running && on.Cluster == v.ClusterID() {
			all = append(all, &c.onHosts[i])
		}
	}
	return all
}

// statusAt asks one member for its status. If linearizable is set, the member first applies all
// that its cluster has committed, and the member list is returned too.
func (s *Site) statusAt(ctx context.Context, endpoint string, linearizable bool) (st *pb.StatusResponse, members []Member, err error) {
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[Looking])
	defer stop()
	c, err := s.conn(ctx, endpoint)
	if err != nil {
		return nil, nil, err
	}
	if linearizable {
		list, err := c.Members(ctx, true)
		if err != nil {
			return nil, nil, err
		}
		members = membersOf(list.Members)
	}
	st, err = c.Status(ctx)
	return st, members, err
}

// confirmLeaders finds clusters that serve side by side under one ID, as after
// force-new-cluster. Two members may also claim to lead during an election, but then both are in
// the member list.
func (s *Site) confirmLeaders(ctx context.Context, v View, running []*copies.Copy) {
	claims := slices.DeleteFunc(slices.Clone(running), func(c *copies.Copy) bool { return answerOn(v, c.Host).Leader != c.Member })
	if len(claims) < 2 {
		return
	}
	lists := map[uint64][]Member{}
	for _, c := range claims {
		if st, members, err := s.statusAt(ctx, answerOn(v, c.Host).Endpoint, true); err == nil && st.Leader == c.Member {
			lists[c.Member] = members
		}
	}
	apart := false
	for leader := range lists {
		for _, members := range lists {
			_, listed := find(members, leader)
			apart = apart || !listed
		}
	}
	for _, c := range running {
		if leader := answerOn(v, c.Host).Leader; apart && lists[leader] != nil {
			c.Leader = leader
		}
	}
}

// confirmRevisions samples the members again if one seems to have too low a revision for its
// applied index. etcd reads the revision before the indexes, so one response proves nothing
// under writes; the revision of a second response includes the applied index of the first.
// The lowest is asked first, so that later writes do not hide the difference.
func (s *Site) confirmRevisions(ctx context.Context, v View, running []*copies.Copy, stopped []copies.Copy) {
	var rough []copies.Copy
	for _, c := range stopped {
		rough = append(rough, copies.Copy{Revision: c.Revision, Bound: c.Bound, Applied: c.Applied})
	}
	for _, c := range running {
		rough = append(rough, copies.Copy{Revision: c.Revision, Bound: c.Bound, Applied: answerOn(v, c.Host).Applied})
	}
	if len(copies.Groups(rough)) < 2 {
		return
	}
	surplus := func(c *copies.Copy) int64 { return c.Revision - int64(answerOn(v, c.Host).Applied) }
	for _, c := range slices.SortedFunc(slices.Values(running), func(a, b *copies.Copy) int { return cmp.Compare(surplus(a), surplus(b)) }) {
		endpoint := answerOn(v, c.Host).Endpoint
		first, _, err := s.statusAt(ctx, endpoint, false)
		if err != nil {
			continue
		}
		if second, _, err := s.statusAt(ctx, endpoint, false); err == nil {
			c.Applied, c.Revision, c.Bound = first.RaftAppliedIndex, second.Header.Revision, second.RaftIndex
		}
	}
}

// quickToHash is the largest database that is hashed at a recent revision. Such a hash is never
// cached and writes wait for it, so the limit is far below hashable.
const quickToHash = 8 << 20

// hashRecent hashes the voters. A member that votes only in its own member list may be far behind,
// so it is compared with them in a second round.
func (s *Site) hashRecent(ctx context.Context, v View, running []*copies.Copy) {
	all := slices.DeleteFunc(slices.Clone(running), func(c *copies.Copy) bool { return answerOn(v, c.Host).Learner })
	listed := slices.DeleteFunc(slices.Clone(all), func(c *copies.Copy) bool { return !c.Voter })
	if s.hashTogether(ctx, v, listed); len(all) > len(listed) {
		s.hashTogether(ctx, v, all)
	}
}

// hashTogether hashes some voters at the newest revision that all of them have.
func (s *Site) hashTogether(ctx context.Context, v View, voters []*copies.Copy) {
	cheap := len(v.Versions()) == 1 && !slices.ContainsFunc(v.Looks, func(l Look) bool { return l.DBUsed > quickToHash })
	corrupt := slices.ContainsFunc(v.Looks, Look.corrupt) // there are no writes to delay
	if len(voters) < 2 || !cheap && !corrupt {
		return
	}
	timeout := s.Deadlines[Looking]
	if corrupt {
		timeout = s.Deadlines[Starting]
	}
	// A member that has lost writes must not keep the others from being compared in full.
	members := runningCopies(v)
	voters = slices.DeleteFunc(voters, func(c *copies.Copy) bool { return copies.Outvoting(*c, members, Quorum(v.size())) != nil })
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
				if c, err := s.conn(ctx, answerOn(v, voter.Host).Endpoint); err == nil {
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
	if len(copies.Groups(hashed)) > 1 && sleep(ctx, apart) == nil {
		again = hashAll()
	}
	for i, c := range voters {
		if slices.Equal(hashed[i].Hashes, again[i].Hashes) {
			c.Hashes = append(c.Hashes, hashed[i].Hashes...)
		}
	}
}

// refreshCurrent reads how far the serving cluster is now.
func (s *Site) refreshCurrent(ctx context.Context, v View, found *copySurvey) {
	c, ok := servingCopy(v)
	if !ok {
		return
	}
	st, _, err := s.statusAt(ctx, answerOn(v, c.Host).Endpoint, true)
	if c.Current = err == nil; c.Current {
		c.Term, c.Commit, c.Revision, c.Bound = st.RaftTerm, st.RaftIndex, st.Header.Revision, st.RaftIndex
	}
	found.current = c
}
