package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

type memberTarget struct{ endpoint, host string }

func (t memberTarget) equal(o memberTarget) bool { return t.endpoint == o.endpoint }

func (s *Observer) memberTargets(v view.View, hosts []inventory.Host, last view.View) []memberTarget {
	var all []memberTarget
	for _, h := range hosts {
		if !v.Wanted.IsClient(h.Name) || v.IsSubject(h.Name) {
			all = append(all, memberTarget{v.ClientURL(h.Name), h.Name})
			if direct := v.DirectClientURL(h); direct != v.ClientURL(h.Name) {
				all = append(all, memberTarget{direct, h.Name})
			}
		}
	}
	for _, m := range last.Members {
		for _, u := range slices.Concat(view.ReachableClientURLs(v, m), view.ClientURLsByAddress(last, m)) {
			if t := (memberTarget{endpoint: u}); !slices.ContainsFunc(all, t.equal) {
				all = append(all, t)
			}
		}
	}
	return all
}

func (s *Observer) queryMembers(ctx context.Context, targets []memberTarget, scope view.Scope) []view.Look {
	looks := make([]view.Look, len(targets))
	var wg sync.WaitGroup
	for i, t := range targets {
		wg.Go(func() {
			looks[i] = s.queryMember(ctx, t, scope)
		})
	}
	wg.Wait()
	return looks
}

// queryDetails sends voters the queries that are too expensive for every observation. Queries that
// read the whole database go to one voter at a time, because running them on all voters at
// once would stall the writes of a large cluster.
func (s *Observer) queryDetails(ctx context.Context, v *view.View, scope view.Scope) {
	// Older releases give their status and their members to anybody, so only a request for root shows a missing login.
	user := scope.AllHosts && (s.Login().User != "" || v.ObservedAuth.Enabled)
	if !scope.Hash && !scope.Dependents && !user && !scope.DiskLatency && !scope.StoredMembers && !scope.Compacted && !scope.ServedCerts && !scope.Auth {
		return
	}
	var voters []*view.Look
	for i := range v.Looks {
		if l := &v.Looks[i]; l.Answers() && !l.Learner {
			voters = append(voters, l)
		}
	}
	reading, large := make(parallel.Semaphore, 1), guard.TooLargeToHash(*v)
	var wg sync.WaitGroup
	for _, l := range voters {
		wg.Go(func() { s.queryDetailsOf(ctx, l, scope, user, large, reading) })
	}
	wg.Wait()
	voters = slices.DeleteFunc(voters, func(l *view.Look) bool { return !v.IsOwnAnswer(*l) })
	if scope.Auth || scope.Dependents && v.ObservedAuth.Enabled { // use the first voter that responds
		for _, l := range voters {
			if l.Leader == 0 { // the request would only time out
				continue
			}
			if c, err := s.MemberConn(ctx, l.Endpoint); err == nil {
				asking, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
				l.Auth = s.readAuthState(asking, c)
				if stop(); l.Auth != nil {
					break
				}
			}
		}
	}
	if scope.Dependents {
		for _, l := range voters {
			if c, err := s.MemberConn(ctx, l.Endpoint); err == nil {
				asking, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
				l.Dependents = s.Dependents(asking, c)
				stop()
				break
			}
		}
	}
}

// queryDetailsOf queries one voter. It holds reading while the voter reads its database.
func (s *Observer) queryDetailsOf(ctx context.Context, l *view.Look, scope view.Scope, user, large bool, reading parallel.Semaphore) {
	c, err := s.MemberConn(ctx, l.Endpoint)
	if err != nil {
		return
	}
	corrupt := l.HasCorruptAlarm()
	var scraping sync.WaitGroup
	defer scraping.Wait()
	if scope.DiskLatency { // it takes a connection of its own
		scraping.Go(func() {
			ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
			defer stop()
			ReadHealth(ctx, c, l)
		})
	}
	if scope.StoredMembers || scope.Hash {
		var unknown error
		if scope.Hash { // it reads no database, so all voters are asked at once
			l.Compacted, unknown = wait.WithTimeout(ctx, s.Deadlines[plan.Looking], c.Compacted)
		}
		reading.Acquire()
		if scope.StoredMembers {
			l.Stored = s.storedMembers(ctx, c, l.DBSize)
		}
		if unknown != nil {
			l.Unhashed = Explain(unknown)
		} else if scope.Hash {
			hashing, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
			s.readHash(hashing, c, l, large && !corrupt)
			stop()
		}
		reading.Release()
	}
	asking, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
	defer stop()
	if user {
		l.Denied = cmp.Or(l.Denied, s.adminDeniedReason(asking, l.Endpoint, c))
	}
	if scope.Compacted && !l.Hashed {
		l.Compacted, _ = c.Compacted(asking) // zero on error
	}
	if scope.ServedCerts {
		if cert, err := c.Served(asking); err == nil {
			l.Served, _ = pki.Fingerprint(cert)
		} else if strings.HasPrefix(l.Endpoint, "https://") {
			l.HandshakeProblem = err.Error()
		}
	}
	if scope.Dependents {
		l.Watches = readWatches(asking, c)
	}
}

// queryMember queries one member for its status and member list. Neither needs a quorum.
func (s *Observer) queryMember(ctx context.Context, t memberTarget, scope view.Scope) view.Look {
	l := view.Look{Endpoint: t.endpoint, Host: t.host}
	patience := s.queryTimeout(scope)
	if failure := s.silenceOfMember(t, scope); failure != nil {
		l.Problem = Explain(failure)
		return l
	}
	missed, slow := s.lastTimeout(t.endpoint)
	last := s.LastObservation()
	i := slices.IndexFunc(last.Looks, func(o view.Look) bool { return o.Endpoint == t.endpoint })
	if !slow && s.isSilentForAll(t.host) { // its host has had the full timeout, and so will the retries
		patience /= 4
	}
	if slow && !scope.AllHosts && !scope.AllowsSlowMembers { // do not wait the full timeout at every poll
		patience = missed.nextTimeout(patience)
		const again = 2 * time.Second
		if i >= 0 && s.Now().Sub(missed.at) < again {
			return last.Looks[i]
		}
	}
	ctx, stop := context.WithTimeout(ctx, patience)
	defer stop()
	began := s.Now()
	fail := func(err error) view.Look {
		l.Problem = Explain(err)
		if isAuthError(err) {
			l.Denied = l.Problem // with authentication enabled, 3.6.9 and newer deny even Status
		}
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			s.recordTimeout(t.endpoint, patience, err)
		} else if !hasNoConnection(err) {
			s.clearTimeout(t.endpoint)
		}
		return l
	}
	c, err := s.MemberConn(ctx, t.endpoint)
	if err != nil {
		return fail(err)
	}
	members := func() (*pb.MemberListResponse, error) { return c.Members(ctx, false) }
	if !borrowsToken(c) && isProbablyVoter(last, t) {
		members = sync.OnceValues(members) // both calls share one round trip
		var early sync.WaitGroup
		early.Go(func() { _, _ = members() })
		defer func() { stop(); early.Wait() }()
	}
	st, err := c.Status(ctx)
	if err != nil {
		s.loginOnNextCall(t.endpoint, c, err)
		return fail(err)
	}
	if borrowsToken(c) && !st.IsLearner {
		if c, err = s.reconnectIfPromoted(ctx, t.endpoint, c); err != nil {
			return fail(err)
		}
	}
	s.clearTimeout(t.endpoint)
	l.ClusterID, l.MemberID = st.Header.ClusterId, st.Header.MemberId
	l.Leader, l.Term, l.Index, l.Applied = st.Leader, st.RaftTerm, st.RaftIndex, st.RaftAppliedIndex
	l.Version, l.DBSize, l.DBUsed, l.Quota = st.Version, st.DbSize, st.DbSizeInUse, st.DbSizeQuota
	if version.Etcd(l.Version).IsTooOld() { // it reports one index, which is the applied one
		l.Applied = l.Index
	}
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
		if status.Code(err) == codes.Unavailable { // the connection may have come up between the two calls
			list, err = c.Members(ctx, false)
		}
		switch {
		case isAuthError(err):
			s.loginOnNextCall(t.endpoint, c, err)
			l.Denied = Explain(err)
		case err != nil:
			return fail(err)
		default:
			l.Members = convertMembers(list.Members)
		}
	}
	if s.run.TargetVersion != "" && !l.Learner {
		l.Cluster, _ = c.ClusterVersion(ctx) // if this fails, the storage version is used
	}
	l.Took = s.Now().Sub(began)
	return l
}

// isProbablyVoter guesses from the last observation. A learner rejects a request for the member list.
func isProbablyVoter(last view.View, t memberTarget) bool {
	i := slices.IndexFunc(last.Looks, func(l view.Look) bool { return l.Endpoint == t.endpoint })
	if i < 0 || last.Looks[i].Answers() {
		return i < 0 || !last.Looks[i].Learner
	}
	m, listed := last.At(t.host)
	return listed && !m.Learner
}

// readHash requests the hash at the last compacted revision. For a large database it requests the
// revision before that. etcd returns that hash if a compaction to that revision has cached it,
// and otherwise fails immediately instead of reading the database (server/storage/mvcc,
// hashByRev).
func (s *Observer) readHash(ctx context.Context, c Etcd, l *view.Look, large bool) {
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
	case plan.IsEtcdError(err, rpctypes.ErrCompacted) && !version.Etcd(l.Version).Has(version.CachesHashes):
		l.Unhashed = fmt.Sprintf("etcd %s does not cache hashes; %s and newer do", l.Version, version.CachesHashes.Since())
	case plan.IsEtcdError(err, rpctypes.ErrCompacted):
		l.Unhashed = fmt.Sprintf("the member has no cached hash for revision %d, the one before the last compacted revision", to)
	case err != nil:
		l.Unhashed = Explain(err)
	case h == nil:
		l.Unhashed = "nothing has been compacted yet"
	default:
		l.Hash, l.HashSince, l.HashTo, l.Hashed = h.Hash, h.CompactRevision, to, true
	}
}

// A queryTimeoutRecord records that a query of an endpoint timed out.
type queryTimeoutRecord struct {
	at      time.Time
	timeout time.Duration // the timeout that expired
	failure error
}

// nextTimeout returns the timeout for the next poll of the same endpoint. It starts at a quarter of
// the full timeout and doubles each time until it reaches the full timeout, so a member that
// is only slow is not treated as dead forever.
func (m queryTimeoutRecord) nextTimeout(all time.Duration) time.Duration {
	if m.timeout >= all {
		return all / 4
	}
	return min(2*m.timeout, all)
}

// lastTimeout reports whether the last query at the address of an endpoint has timed out, with or without TLS.
func (s *Observer) lastTimeout(endpoint string) (missed queryTimeoutRecord, hasTimedOut bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	missed, hasTimedOut = s.timedOut[view.WithoutScheme(endpoint)]
	return missed, hasTimedOut
}

func (s *Observer) recordTimeout(endpoint string, patience time.Duration, failure error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timedOut[view.WithoutScheme(endpoint)] = queryTimeoutRecord{s.Now(), patience, failure}
}

// clearTimeout records that a query of an endpoint ended in time, even if with an error.
func (s *Observer) clearTimeout(endpoint string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.timedOut, view.WithoutScheme(endpoint))
}
