package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// A Query says where to collect evidence.
type Query struct {
	// Endpoints has one client URL for each member. Dial must connect only to the endpoint
	// that it is given.
	Endpoints []string
	Dial      workload.Dial
	// History is the history of the load, which must have ended. It provides the key prefix of
	// the final state and becomes part of the evidence.
	History *workload.History
	// Intended are the peer URLs that the members should have.
	Intended []string
	// Log reads from one member every change of the load's keys since the load began. This
	// resolves the writes with an unknown outcome.
	Log bool
	// Hash compacts the key space and compares the hashes at the compacted revision. Use it
	// only in labs: it writes a key (HashKey) and drops all key history, and a member that has
	// not cached the hash blocks writes while it scans.
	Hash bool
	// Timeout limits each request. The default is 30 s, because hashing is slow on a busy
	// machine.
	Timeout time.Duration
	// Clock returns the timestamp of the evidence. The default is time.Now.
	Clock func() time.Time
}

// HashKey is written before a compaction, so that there is always something new to
// compact. It also shows that the cluster accepts writes.
const HashKey = "/etcdrill/check"

const (
	defaultTimeout = 30 * time.Second
	// settleEvery is the polling interval for a hash that is not cached yet, and for watch
	// progress.
	settleEvery = 20 * time.Millisecond
	// hashRounds is the maximum number of compactions used to get hashes of the same revision
	// range from all members. One may not be enough: a member created from a snapshot can have
	// a different previous compaction.
	hashRounds = 3
)

// Collect reads the final state of each member separately. A member's failure is recorded
// in its View and makes checks inconclusive. Collect returns an error only for an invalid
// query or a ctx that has ended.
func Collect(ctx context.Context, q Query) (Evidence, error) {
	if q.Clock == nil {
		q.Clock = time.Now
	}
	e := Evidence{History: q.History, Intended: q.Intended, Taken: q.Clock()}
	switch {
	case len(q.Endpoints) == 0:
		return e, errors.New("collect evidence: no endpoints")
	case q.Dial == nil:
		return e, errors.New("collect evidence: no dial function")
	case q.History == nil:
		return e, errors.New("collect evidence: no history")
	}
	timeout := cmp.Or(q.Timeout, defaultTimeout)
	members := make([]*asked, len(q.Endpoints))
	e.Views = make([]View, len(q.Endpoints))
	for i, endpoint := range q.Endpoints {
		members[i] = &asked{view: &e.Views[i], timeout: timeout}
		e.Views[i].Endpoint = endpoint
		defer members[i].close()
	}
	each(members, func(m *asked) { m.connect(ctx, q.Dial) })
	each(members, func(m *asked) { m.look(ctx, q.History.Prefix) })
	if q.Log {
		e.Log, e.LogErr = logOf(ctx, members, q.History) // before any compaction
	}
	if q.Hash {
		hash(ctx, members)
	}
	if err := ctx.Err(); err != nil {
		return e, fmt.Errorf("collect evidence: %w", err)
	}
	return e, nil
}

// asked is a member that is being queried. The first failure is recorded in its view, and the
// remaining queries are skipped.
type asked struct {
	view    *View
	etcd    workload.Etcd
	timeout time.Duration
	// endRevision is that of the write that marks the end of the log; 0 if progress notifications do.
	endRevision int64
}

func each(members []*asked, do func(*asked)) {
	var wait sync.WaitGroup
	for _, m := range members {
		if m.view.Err == "" {
			wait.Go(func() { do(m) })
		}
	}
	wait.Wait()
}

func (m *asked) close() {
	if m.etcd != nil {
		m.etcd.Close()
	}
}

// ask sends one request with its own timeout.
func (m *asked) ask(ctx context.Context, doing string, do func(context.Context) error) bool {
	return m.try(ctx, &m.view.Err, doing, do)
}

// askHash is like ask, for a request whose failure affects only the hash.
func (m *asked) askHash(ctx context.Context, doing string, do func(context.Context) error) bool {
	return m.try(ctx, &m.view.HashErr, doing, do)
}

func (m *asked) try(ctx context.Context, failure *string, doing string, do func(context.Context) error) bool {
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	if err := do(ctx); err != nil {
		*failure = fmt.Sprintf("%s: %v", doing, err)
		return false
	}
	return true
}

func (m *asked) connect(ctx context.Context, dial workload.Dial) {
	m.ask(ctx, "dial", func(ctx context.Context) (err error) {
		m.etcd, err = dial(ctx, m.view.Endpoint)
		return err
	})
}

func (m *asked) look(ctx context.Context, prefix string) {
	v := m.view
	ok := m.ask(ctx, "read status", func(ctx context.Context) error {
		s, err := m.etcd.Status(ctx, v.Endpoint)
		if err != nil {
			return err
		}
		v.MemberID, v.ClusterID = s.Header.MemberId, s.Header.ClusterId
		v.Version, v.Leader, v.RaftTerm, v.IsLearner = s.Version, s.Leader, s.RaftTerm, s.IsLearner
		return nil
	})
	if !ok || v.IsLearner { // a learner serves no other request
		return
	}
	ok = m.ask(ctx, "list members", func(ctx context.Context) error {
		r, err := m.etcd.MemberList(ctx)
		if err != nil {
			return err
		}
		for _, x := range r.Members {
			v.Members = append(v.Members, Member{x.ID, x.Name, x.PeerURLs, x.ClientURLs, x.IsLearner})
		}
		return nil
	})
	if !ok {
		return
	}
	m.ask(ctx, "read final state", func(ctx context.Context) error {
		r, err := m.etcd.Get(ctx, prefix, clientv3.WithPrefix())
		if err != nil {
			return err
		}
		v.Revision, v.Final = r.Header.Revision, map[string]Value{}
		for _, kv := range r.Kvs {
			v.Final[string(kv.Key)] = Value{string(kv.Value), kv.ModRevision}
		}
		return nil
	})
}

// logOf tries each voter in turn until one returns all events up to the highest revision that
// any voter reported.
func logOf(ctx context.Context, members []*asked, h *workload.History) (*Log, string) {
	voters := slices.DeleteFunc(slices.Clone(members), func(m *asked) bool { return m.view.Err != "" || m.view.IsLearner })
	to := h.StartRevision
	for _, m := range voters {
		to = max(to, m.view.Revision)
	}
	why := "no voter answered"
	for _, m := range voters {
		l := &Log{Endpoint: m.view.Endpoint, From: h.StartRevision + 1, To: to}
		if h.EarlyProgress() {
			if err := m.markEnd(ctx, h.Prefix); err != nil {
				why = fmt.Sprintf("member at %s: mark the end of the log: %v", m.view.Endpoint, err)
				continue
			}
		}
		err := m.log(ctx, h.Prefix, l)
		if compacted := (compactedError{}); errors.As(err, &compacted) {
			l.From, l.Events = compacted.revision+1, nil
			err = m.log(ctx, h.Prefix, l)
		}
		if err == nil {
			return l, ""
		}
		why = fmt.Sprintf("member at %s: %v", m.view.Endpoint, err)
	}
	return nil, why
}

func (m *asked) markEnd(ctx context.Context, prefix string) error {
	ctx, stop := context.WithTimeout(ctx, m.timeout)
	defer stop()
	r, err := m.etcd.Put(ctx, clientv3.GetPrefixRangeEnd(prefix), "")
	if err == nil {
		m.endRevision = r.Header.Revision
	}
	return err
}

// compactedError indicates that a watch requested a compacted revision.
type compactedError struct{ revision int64 }

func (e compactedError) Error() string { return fmt.Sprintf("compacted up to revision %d", e.revision) }

// log reads the events from l.From to l.To from the member. For a watch that starts in the
// past, etcd sends 1000 revisions at a time, ten times a second (mvcc: watchBatchMaxRevs,
// watchResyncPeriod). Concurrent watches each get that many, from a single read of the store.
// A long history is therefore split into parts, which are watched in parallel.
func (m *asked) log(ctx context.Context, prefix string, l *Log) error {
	if l.To < l.From {
		return nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	parts := partsOf(l.From, l.To)
	var wait sync.WaitGroup
	for i := range parts {
		wait.Go(func() {
			if err := m.part(ctx, prefix, i, &parts[i]); err != nil {
				cancel(err) // the first error becomes the cause
			}
		})
	}
	wait.Wait()
	if err := context.Cause(ctx); err != nil {
		return err
	}
	for _, p := range parts {
		l.Events = append(l.Events, p.events...)
	}
	return nil
}

// part is a range of revisions and its events.
type part struct {
	from, to int64
	events   []workload.Event
}

const (
	// partOf is the number of revisions in a part. etcd sends that many in two batches, and
	// the second rarely arrives later than a connection's first response.
	partOf = 2000
	// partsAtOnce limits the number of parts, because etcd syncs at most 512 watches in one
	// round.
	partsAtOnce = 64
)

// partsOf splits a range of revisions into parts.
func partsOf(from, to int64) []part {
	n := min((to-from)/partOf+1, partsAtOnce)
	each := (to-from)/n + 1
	var parts []part
	for ; from <= to; from += each {
		parts = append(parts, part{from: from, to: min(from+each-1, to)})
	}
	return parts
}

// part watches from p.from until it has received all events up to p.to. The timeout applies
// only to periods without events.
func (m *asked) part(ctx context.Context, prefix string, number int, p *part) error {
	// Use a separate stream for each part, for the same reason as the load's watcher.
	ctx, cancel := context.WithCancel(metadata.AppendToOutgoingContext(clientv3.WithRequireLeader(ctx), "etcdrill-part", strconv.Itoa(number)))
	defer cancel()
	silence := time.NewTimer(m.timeout)
	defer silence.Stop()
	keys := clientv3.WithPrefix()
	if m.endRevision > 0 {
		keys = clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix) + "\x00")
	}
	responses := m.etcd.Watch(ctx, prefix, keys, clientv3.WithRev(p.from), clientv3.WithCreatedNotify())
	asking := time.NewTicker(settleEvery)
	defer asking.Stop()
	for {
		select {
		case <-ctx.Done():
			return fmt.Errorf("watch from revision %d: %w", p.from, ctx.Err())
		case <-silence.C:
			return fmt.Errorf("watch from revision %d: no response for %v after %d events", p.from, m.timeout, len(p.events))
		case <-asking.C:
			asked, stop := context.WithTimeout(ctx, m.timeout)
			err := m.etcd.RequestProgress(asked)
			if stop(); err != nil {
				return fmt.Errorf("request watch progress: %w", err)
			}
		case r, ok := <-responses:
			if !ok {
				return errors.New("the watch was closed")
			}
			if r.CompactRevision > 0 {
				return compactedError{r.CompactRevision}
			}
			if err := r.Err(); err != nil {
				return fmt.Errorf("watch from revision %d: %w", p.from, err)
			}
			if len(r.Events) > 0 {
				silence.Reset(m.timeout)
			}
			for _, x := range r.Events {
				if x.Kv.ModRevision > p.to || x.Kv.ModRevision == m.endRevision { // in a later part, or past the end of the log
					return nil
				}
				if string(x.Kv.Key) == clientv3.GetPrefixRangeEnd(prefix) { // from an earlier call
					continue
				}
				p.events = append(p.events, workload.Event{Key: string(x.Kv.Key), Deleted: x.Type == clientv3.EventTypeDelete,
					Value: string(x.Kv.Value), ModRevision: x.Kv.ModRevision, Lease: x.Kv.Lease})
			}
			if r.IsProgressNotify() && m.endRevision == 0 && r.Header.Revision >= p.to {
				return nil
			}
		}
	}
}

// hash compacts through one member and reads each voter's hash at the compacted revision. If
// that fails, the views have no hash or cover different ranges, and the check is inconclusive.
func hash(ctx context.Context, members []*asked) {
	voters := slices.DeleteFunc(slices.Clone(members), func(m *asked) bool { return m.view.Err != "" || m.view.IsLearner })
	if len(voters) == 0 {
		return
	}
	for range hashRounds {
		var revision int64
		first := voters[0]
		write := func() bool {
			return first.askHash(ctx, "write "+HashKey, func(ctx context.Context) error {
				r, err := first.etcd.Put(ctx, HashKey, "compacted")
				if err == nil {
					revision = r.Header.Revision
				}
				return err
			})
		}
		ok := write() && first.askHash(ctx, "compact", func(ctx context.Context) error {
			_, err := first.etcd.Compact(ctx, revision, clientv3.WithCompactPhysical())
			return err
		})
		if !ok || slices.ContainsFunc(voters, (*asked).hashesOnlyLaterRevisions) && !write() {
			return
		}
		each(voters, func(m *asked) { m.hash(ctx, revision) })
		failed := func(m *asked) bool { return m.view.HashErr != "" }
		if slices.ContainsFunc(voters, failed) {
			return
		}
		same := func(m *asked) bool { return m.view.CompactRevision == first.view.CompactRevision }
		if ctx.Err() != nil || !slices.ContainsFunc(voters, func(m *asked) bool { return !same(m) }) {
			return
		}
	}
}

// hashesOnlyLaterRevisions reports whether the member runs an etcd that keeps no hash of a compaction.
func (m *asked) hashesOnlyLaterRevisions() bool {
	return version.Etcd(m.view.Version).Lacks(version.CachesHashes)
}

// hash waits until the member has compacted and thereby cached the hash. A cached hash covers
// the revisions since the previous compaction. A hash computed on demand starts at this
// compaction.
func (m *asked) hash(ctx context.Context, revision int64) {
	m.askHash(ctx, "hash key space", func(ctx context.Context) error {
		tick := time.NewTicker(settleEvery)
		defer tick.Stop()
		// The read is linearizable, so once it returns, this member has applied the
		// compaction.
		if _, err := m.etcd.Get(ctx, HashKey); err != nil {
			return err
		}
		for {
			r, err := m.etcd.HashKV(ctx, m.view.Endpoint, revision)
			if err != nil {
				return err
			}
			m.view.Hash, m.view.HashRevision, m.view.CompactRevision = r.Hash, revision, r.CompactRevision
			if r.CompactRevision < revision {
				return nil
			}
			select {
			case <-tick.C:
			case <-ctx.Done():
				return nil // keep the uncached hash: all members may have the same range
			}
		}
	})
}
