package sop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/sop/internal/etcdclient"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

type target struct{ endpoint, host string }

func (t target) same(o target) bool { return t.endpoint == o.endpoint }

func (s *Site) endpoints(v View, hosts []inventory.Host, last View) []target {
	var all []target
	for _, h := range hosts {
		if !v.Wanted.IsClient(h.Name) || v.comes(h.Name) {
			all = append(all, target{v.ClientURL(h.Name), h.Name})
			if direct := directURL(v, h); direct != v.ClientURL(h.Name) {
				all = append(all, target{direct, h.Name})
			}
		}
	}
	for _, m := range last.Members {
		for _, u := range v.clientURLsOf(m) {
			if t := (target{endpoint: u}); !slices.ContainsFunc(all, t.same) {
				all = append(all, t)
			}
		}
	}
	return all
}

func (s *Site) askAll(ctx context.Context, targets []target, scope Scope) []Look {
	looks := make([]Look, len(targets))
	var wg sync.WaitGroup
	for i, t := range targets {
		wg.Go(func() {
			looks[i] = s.ask(ctx, t, scope)
		})
	}
	wg.Wait()
	return looks
}

// hashable is the largest backend for which a hash is computed. Writes block while etcd
// computes it: for 80 to 90 ms with 300 MB, and for seconds with a gibibyte of small keys. The
// limit does not apply under a CORRUPT alarm, when there are no writes to block and the hash
// is essential.
const hashable = 128 << 20

// askMore sends voters the queries that are too expensive for every observation. Queries that
// read the whole database go to one voter at a time, because running them on all voters at
// once would stall the writes of a large cluster.
func (s *Site) askMore(ctx context.Context, v *View, scope Scope) {
	user := scope.AllHosts && s.User != ""
	if !scope.Hash && !scope.Who && !user && !scope.Disks && !scope.Stored && !scope.Compacted && !scope.Serving && !scope.Auth {
		return
	}
	var voters []*Look
	for i := range v.Looks {
		if l := &v.Looks[i]; l.Answers() && !l.Learner {
			voters = append(voters, l)
		}
	}
	reading, large := make(baton, 1), v.large()
	var wg sync.WaitGroup
	for _, l := range voters {
		wg.Go(func() { s.askMoreOf(ctx, l, scope, user, large, reading) })
	}
	wg.Wait()
	if scope.Auth || scope.Who && v.authMode.on { // use the first voter that responds
		for _, l := range voters {
			if c, err := s.conn(ctx, l.Endpoint); err == nil {
				asking, stop := context.WithTimeout(ctx, s.Deadlines[Looking])
				l.Auth = s.authOf(asking, c)
				if stop(); l.Auth != nil {
					v.authMode.users = slices.Sorted(maps.Keys(l.Auth.Users))
					break
				}
			}
		}
	}
	if scope.Who {
		for _, l := range voters {
			if c, err := s.conn(ctx, l.Endpoint); err == nil {
				asking, stop := context.WithTimeout(ctx, s.Deadlines[Looking])
				l.Dependents = s.Dependents(asking, c)
				stop()
				break
			}
		}
	}
}

// askMoreOf queries one voter. It holds reading while the voter reads its database.
func (s *Site) askMoreOf(ctx context.Context, l *Look, scope Scope, user, large bool, reading baton) {
	c, err := s.conn(ctx, l.Endpoint)
	if err != nil {
		return
	}
	corrupt := l.corrupt()
	var scraping sync.WaitGroup
	defer scraping.Wait()
	if scope.Disks { // it takes a connection of its own
		scraping.Go(func() {
			ctx, stop := context.WithTimeout(ctx, s.Deadlines[Looking])
			defer stop()
			readHealth(ctx, c, l)
		})
	}
	if scope.Stored || scope.Hash {
		var unknown error
		if scope.Hash { // it reads no database, so all voters are asked at once
			l.Compacted, unknown = within(ctx, s.Deadlines[Looking], c.Compacted)
		}
		reading.take()
		if scope.Stored {
			l.Stored = s.stored(ctx, c, l.DBSize)
		}
		if unknown != nil {
			l.Unhashed = Explain(unknown)
		} else if scope.Hash {
			hashing, stop := context.WithTimeout(ctx, s.Deadlines[Looking])
			s.hash(hashing, c, l, large && !corrupt)
			stop()
		}
		reading.give()
	}
	asking, stop := context.WithTimeout(ctx, s.Deadlines[Looking])
	defer stop()
	if user {
		l.Denied = cmp.Or(l.Denied, s.denied(asking, l.Endpoint, c))
	}
	if scope.Compacted && !l.Hashed {
		l.Compacted, _ = c.Compacted(asking) // zero on error
	}
	if scope.Serving {
		if cert, err := c.Served(asking); err == nil {
			l.Served, _ = pki.Fingerprint(cert)
		}
	}
	if scope.Who {
		l.Watches = watchesOn(asking, c)
	}
}

// ask queries one member for its status and member list. Neither needs a quorum.
func (s *Site) ask(ctx context.Context, t target, scope Scope) Look {
	l := Look{Endpoint: t.endpoint, Host: t.host}
	patience := s.queryTimeout(scope)
	s.mu.Lock()
	missed, slow := s.slow[t.endpoint]
	last := s.lastView
	s.mu.Unlock()
	if slow && !scope.AllHosts && !scope.slowMembers { // do not wait the full timeout at every poll
		patience = missed.next(patience)
		const again = 2 * time.Second
		i := slices.IndexFunc(last.Looks, func(o Look) bool { return o.Endpoint == t.endpoint })
		if i >= 0 && s.Now().Sub(missed.at) < again {
			return last.Looks[i]
		}
	}
	ctx, stop := context.WithTimeout(ctx, patience)
	defer stop()
	began := s.Now()
	fail := func(err error) Look {
		l.Problem = Explain(err)
		if refusesUser(err) {
			l.Denied = l.Problem // with authentication enabled, 3.6.9 and newer deny even Status
		}
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			s.miss(t.endpoint, patience)
		} else {
			s.met(t.endpoint)
		}
		return l
	}
	c, err := s.conn(ctx, t.endpoint)
	if err != nil {
		return fail(err)
	}
	members := func() (*pb.MemberListResponse, error) { return c.Members(ctx, false) }
	if !borrowsToken(c) && !slices.ContainsFunc(last.Looks, func(o Look) bool { return o.Endpoint == t.endpoint && (o.Learner || !o.Answers()) }) {
		members = sync.OnceValues(members) // it is probably a voter: both calls share one round trip
		var early sync.WaitGroup
		early.Go(func() { _, _ = members() })
		defer func() { stop(); early.Wait() }()
	}
	st, err := c.Status(ctx)
	if err != nil {
		s.loginNext(t.endpoint, c, err)
		return fail(err)
	}
	if borrowsToken(c) && !st.IsLearner {
		if c, err = s.admitted(ctx, t.endpoint, c); err != nil {
			return fail(err)
		}
	}
	s.met(t.endpoint)
	l.ClusterID, l.MemberID = st.Header.ClusterId, st.Header.MemberId
	l.Leader, l.Term, l.Index, l.Applied = st.Leader, st.RaftTerm, st.RaftIndex, st.RaftAppliedIndex
	l.Version, l.DBSize, l.DBUsed, l.Quota = st.Version, st.DbSize, st.DbSizeInUse, st.DbSizeQuota
	l.Learner, l.Revision = st.IsLearner, st.Header.Revision
	if d := st.DowngradeInfo; d != nil && d.Enabled {
		l.Downgrading, l.DowngradeTo = true, d.TargetVersion
	}
	l.Storage = st.StorageVersion
	for _, e := range st.Errors {
		if strings.Contains(e, "alarm:") {
			l.Alarms = append(l.Alarms, e)
		}
	}
	slices.Sort(l.Alarms) // etcd returns them in any order
	if !l.Learner {
		list, err := members()
		switch {
		case refusesUser(err):
			s.loginNext(t.endpoint, c, err)
			l.Denied = Explain(err)
		case err != nil:
			return fail(err)
		default:
			l.Members = membersOf(list.Members)
		}
	}
	if s.target != "" && !l.Learner {
		l.Cluster, _ = c.ClusterVersion(ctx) // if this fails, the storage version is used
	}
	l.Took = s.Now().Sub(began)
	return l
}

func byID(a, b Member) int { return cmp.Compare(a.ID, b.ID) }

// membersOf converts etcd's member list, and sorts it by ID.
func membersOf(list []*pb.Member) []Member {
	var all []Member
	for _, m := range list {
		all = append(all, Member{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.IsLearner})
	}
	slices.SortFunc(all, byID)
	return all
}

// denied returns the reason why c's user may not administer the cluster, or "" if it may. It
// calls HashKV, because every user may list the members but only root may request a hash. A
// request for a future revision costs nothing.
func (s *Site) denied(ctx context.Context, endpoint string, c Etcd) string {
	if _, err := c.HashKV(ctx, math.MaxInt64); refusesUser(err) {
		s.loginNext(endpoint, c, err)
		return Explain(err)
	}
	return ""
}

// refusesUser reports whether err means that etcd requires a user, or a different user.
func refusesUser(err error) bool {
	return is(err, rpctypes.ErrUserEmpty, rpctypes.ErrUserNotFound, rpctypes.ErrAuthFailed, rpctypes.ErrInvalidAuthToken, rpctypes.ErrPermissionDenied)
}

// loginNext makes the next call to a member log in, if err shows that the call had no user, or
// only the user in the client certificate. Such a connection was made before the member knew
// that authentication is enabled. A follower may learn that later than the client that enabled
// it.
func (s *Site) loginNext(endpoint string, c Etcd, err error) {
	if s.User != "" && is(err, rpctypes.ErrUserEmpty, rpctypes.ErrUserNotFound) {
		_ = s.hangUp(endpoint, c) // nothing was written through this connection
	}
}

// hash requests the hash at the last compacted revision. For a large database it requests the
// revision before that. etcd returns that hash if a compaction to that revision has cached it,
// and otherwise fails immediately instead of reading the database (server/storage/mvcc,
// hashByRev).
func (s *Site) hash(ctx context.Context, c Etcd, l *Look, large bool) {
	to := l.Compacted
	if large {
		to--
	}
	var h *pb.HashKVResponse
	var err error
	if to > 0 {
		h, err = c.HashKV(ctx, to)
	}
	switch {
	case is(err, rpctypes.ErrCompacted) && !cachesHashes(l.Version):
		l.Unhashed = "etcd " + l.Version + " does not cache hashes; 3.5.5 and newer do"
	case is(err, rpctypes.ErrCompacted):
		l.Unhashed = fmt.Sprintf("the member has no cached hash for revision %d, the one before the last compacted revision", to)
	case err != nil:
		l.Unhashed = Explain(err)
	case h == nil:
		l.Unhashed = "nothing has been compacted yet"
	default:
		l.Hash, l.HashSince, l.HashTo, l.Hashed = h.Hash, h.CompactRevision, to, true
	}
}

// A miss records that a query of an endpoint timed out.
type miss struct {
	at       time.Time
	patience time.Duration // the timeout that expired
}

// next returns the timeout for the next poll of the same endpoint. It starts at a quarter of
// the full timeout and doubles each time until it reaches the full timeout, so a member that
// is only slow is not treated as dead forever.
func (m miss) next(all time.Duration) time.Duration {
	if m.patience >= all {
		return all / 4
	}
	return min(2*m.patience, all)
}

func (s *Site) miss(endpoint string, patience time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.slow == nil {
		s.slow = map[string]miss{}
	}
	s.slow[endpoint] = miss{s.Now(), patience}
}

// met records that a query of an endpoint ended in time, even if with an error.
func (s *Site) met(endpoint string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.slow, endpoint)
}

func (s *Site) conn(ctx context.Context, endpoint string) (Etcd, error) {
	s.mu.Lock()
	c, ok := s.conns[endpoint]
	s.mu.Unlock()
	if ok {
		return c, nil
	}
	c, err := s.Dial(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if old, ok := s.conns[endpoint]; ok {
		return old, c.Close()
	}
	if s.conns == nil {
		s.conns = map[string]Etcd{}
	}
	if m, ok := c.(*etcdclient.Conn); ok {
		m.BorrowFrom(s.login)
	}
	s.conns[endpoint] = c
	return c, nil
}

// login returns an authentication token for the Site's user, from any voter that responded in
// the last observation.
func (s *Site) login(ctx context.Context) (string, error) {
	err := errors.New("no voter answers")
	for _, endpoint := range s.living() {
		var c Etcd
		if c, err = s.conn(ctx, endpoint); err != nil {
			continue
		}
		m, ok := c.(*etcdclient.Conn)
		if !ok || m.BorrowsToken() {
			continue
		}
		var token string
		if token, err = m.Login(ctx); err == nil {
			return token, nil
		}
	}
	return "", err
}

// admitted reconnects to a member that was a learner when it was dialed and has since been
// promoted, so that the connection can log in.
func (s *Site) admitted(ctx context.Context, endpoint string, c Etcd) (Etcd, error) {
	if err := s.hangUp(endpoint, c); err != nil {
		return nil, err
	}
	return s.conn(ctx, endpoint)
}

// hangUp closes a connection, so that the next call to the member reconnects.
func (s *Site) hangUp(endpoint string, c Etcd) error {
	s.mu.Lock()
	if s.conns[endpoint] == c {
		delete(s.conns, endpoint)
	}
	s.mu.Unlock()
	return c.Close()
}

// membership requests a linearizable member list from a voter, and falls back to the list of
// the member with the highest term. The leader is queried first. A follower with a hung disk
// still reports a leader, and querying it would use up the whole timeout.
func (s *Site) membership(ctx context.Context, looks []Look, cluster uint64, scope Scope, leader leaderAnswers) ([]Member, bool) {
	var best *Look
	ctx, stop := context.WithTimeout(ctx, s.queryTimeout(scope))
	defer stop()
	order := slices.Clone(looks)
	slices.SortStableFunc(order, func(a, b Look) int {
		leads := func(l Look) int {
			if l.Leader != 0 && l.Leader == l.MemberID {
				return 0
			}
			return 1
		}
		return cmp.Or(cmp.Compare(b.Term, a.Term), leads(a)-leads(b))
	})
	for i, l := range order {
		if !l.Answers() || l.Learner || len(l.Members) == 0 || l.ClusterID != cluster {
			continue
		}
		if best == nil {
			best = &order[i]
		}
		if l.Leader == 0 {
			continue
		}
		if l.Endpoint == leader.endpoint {
			if list := leader.members(); list != nil && list.Header.GetClusterId() == cluster {
				return membersOf(list.Members), true
			}
		}
		c, err := s.conn(ctx, l.Endpoint)
		if err != nil {
			continue
		}
		list, err := c.Members(ctx, true)
		if err != nil {
			continue
		}
		return membersOf(list.Members), true
	}
	if best == nil {
		return nil, false
	}
	return best.Members, false
}
