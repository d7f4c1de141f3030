package check_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// rich is the simulation with all kinds of calls from which the histories below are derived.
var rich = simulation{seed: 16, clients: 3, keys: 2, ops: 70, reads: 0.3, doubt: 0.1,
	rich: true, leaseClients: 1, watchers: 2, step: 50 * time.Millisecond}

// eventful returns the index of the n-th notice of watcher 0 that has events.
func eventful(h *workload.History, n int) int {
	for i, x := range h.Notices {
		if x.Watcher == 0 && len(x.Events) > 0 {
			if n == 0 {
				return i
			}
			n--
		}
	}
	panic("not so many notices")
}

// more appends sequential client calls to a history, each with the revision that it specifies.
// Watchers are notified of the acknowledged writes.
func more(h *workload.History, e *check.Evidence, ops ...workload.Op) {
	at := h.End()
	for _, o := range ops {
		o.Call, o.Return, o.Endpoint = at+time.Millisecond, at+2*time.Millisecond, "https://m0:2379"
		at = o.Return
		if o.Outcome == 0 {
			o.Outcome = workload.OK
		}
		h.Ops = append(h.Ops, o)
		e.Log.To = max(e.Log.To, o.Revision)
		for v := range e.Views {
			e.Views[v].Revision = max(e.Views[v].Revision, o.Revision)
		}
		told := workload.Notice{At: o.Return, Kind: workload.Progress, Revision: o.Revision, Endpoint: o.Endpoint}
		if o.Acked() && o.Kind == workload.Put {
			x := workload.Event{Key: o.Key, Value: o.Value, ModRevision: o.Revision, Lease: o.Lease}
			happens(e, x)
			told.Kind, told.Events = workload.Events, []workload.Event{x}
		}
		for w := 0; w < h.Watchers && o.Acked(); w++ {
			told.Watcher = w
			h.Notices = append(h.Notices, told)
		}
	}
}

// happens appends a change to the event log and applies it to the members' final states.
func happens(e *check.Evidence, x workload.Event) {
	e.Log.Events, e.Log.To = append(e.Log.Events, x), max(e.Log.To, x.ModRevision)
	for v := range e.Views {
		e.Views[v].Revision = max(e.Views[v].Revision, x.ModRevision)
		if x.Deleted {
			delete(e.Views[v].Final, x.Key)
		} else {
			e.Views[v].Final[x.Key] = check.Value{Value: x.Value, ModRevision: x.ModRevision}
		}
	}
}

// unhappen removes a revision from the event log and from the watchers' notices.
func unhappen(h *workload.History, e *check.Evidence, revision int64) {
	is := func(x workload.Event) bool { return x.ModRevision == revision }
	e.Log.Events = slices.DeleteFunc(e.Log.Events, is)
	for i := range h.Notices {
		h.Notices[i].Events = slices.DeleteFunc(slices.Clone(h.Notices[i].Events), is)
	}
	h.Notices = slices.DeleteFunc(h.Notices, func(n workload.Notice) bool { return n.Kind == workload.Events && len(n.Events) == 0 })
}

// fallSilent makes watcher 0 receive nothing after its first few events. The watcher tries
// three members in turn and is then stopped.
func fallSilent(h *workload.History) {
	last := eventful(h, 5)
	at := h.Notices[last].At
	h.Notices = slices.DeleteFunc(h.Notices, func(n workload.Notice) bool { return n.Watcher == 0 && n.At > at })
	next := h.Notices[last].Revision + 1
	notice := func(kind workload.NoticeKind, m int, from int64) {
		h.Notices = append(h.Notices, workload.Notice{At: at, Kind: kind, Endpoint: fmt.Sprintf("https://m%d:2379", m), From: from})
	}
	for m := range 3 {
		at += 4 * time.Second
		notice(workload.Ended, m, 0)
		notice(workload.Opened, (m+1)%3, next)
	}
	notice(workload.Ended, 0, 0)
}

// A silent watcher is inconclusive if it had no live member to receive events from. It is no
// violation if the workload was interrupted, because the workload did not wait for it.
func TestSilentWatchers(t *testing.T) {
	h, e := rich.run()
	fallSilent(h)
	require.ErrorIs(t, check.Watches().Check(t.Context(), e), check.ErrViolation)
	for i := range e.Views {
		e.Views[i].Err = "dial: connection refused"
	}
	err := check.Watches().Check(t.Context(), e)
	require.ErrorIs(t, err, check.ErrUnknown)
	require.NotErrorIs(t, err, check.ErrViolation)
	require.ErrorContains(t, err, "connected to a live member for only 0s")
	h.Complete = false
	require.NoError(t, check.Watches().Check(t.Context(), e))
}

// If the first watch ends before it delivers anything, the watcher reopens it at the same
// start revision.
func TestWatchThatBeginsTwice(t *testing.T) {
	h, e := rich.run()
	first := slices.IndexFunc(h.Notices, func(n workload.Notice) bool { return n.Watcher == 0 && n.Kind == workload.Opened })
	opened, ended := h.Notices[first], h.Notices[first]
	ended.Kind, ended.From, ended.Error = workload.Ended, 0, "nothing was heard"
	h.Notices = slices.Insert(h.Notices, first, opened, ended)
	require.NoError(t, check.Watches().Check(t.Context(), e))
}

// spoiltRich are the invalid histories that are derived from rich.
var spoiltRich = []spoiltRow{
	{"watch-event-lost", func(t *testing.T, h *workload.History, e *check.Evidence) {
		i := eventful(h, 3)
		h.Notices[i].Events = h.Notices[i].Events[:0]
		h.Notices = slices.Delete(h.Notices, i, i+1)
	}, map[string]string{"watches": "but missed: "}},
	{"watch-event-twice", func(t *testing.T, h *workload.History, e *check.Evidence) {
		i := slices.IndexFunc(h.Notices, func(n workload.Notice) bool {
			return len(n.Events) > 0 && n.Events[0].ModRevision == n.Events[len(n.Events)-1].ModRevision
		})
		h.Notices = slices.Insert(h.Notices, i, h.Notices[i])
	}, map[string]string{"watches": "in two parts"}},
	{"watch-out-of-order", func(t *testing.T, h *workload.History, e *check.Evidence) {
		i := slices.IndexFunc(h.Notices, func(n workload.Notice) bool {
			return len(n.Events) > 1 && n.Events[0].ModRevision != n.Events[len(n.Events)-1].ModRevision
		})
		h.Notices[i].Events = slices.Clone(h.Notices[i].Events)
		slices.Reverse(h.Notices[i].Events)
	}, map[string]string{"watches": "and then the"}},
	{"watch-lost-between-resumes", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// The watch was interrupted and resumed one change too late.
		i := eventful(h, 3)
		n := h.Notices[i]
		ended, opened := n, n
		ended.Kind, ended.Events, ended.Revision, ended.Error = workload.Ended, nil, 0, "etcdserver: no leader"
		opened.Kind, opened.Events, opened.Revision, opened.From = workload.Opened, nil, 0, n.Events[len(n.Events)-1].ModRevision+1
		h.Notices = slices.Replace(h.Notices, i, i+1, ended, opened)
	}, map[string]string{"watches": "resumed at revision"}},
	{"watch-broken-promise", func(t *testing.T, h *workload.History, e *check.Evidence) {
		i := eventful(h, 3)
		promise := h.Notices[i]
		promise.Kind, promise.Events = workload.Progress, nil
		promise.Revision = h.Notices[i].Events[0].ModRevision
		h.Notices = slices.Insert(h.Notices, i, promise)
	}, map[string]string{"watches": "received a progress notification for revision"}},
	{"watch-revision-in-parts", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// The keys of one lease were deleted in one revision, but delivered in separate
		// responses.
		i := slices.IndexFunc(h.Notices, func(n workload.Notice) bool {
			k := len(n.Events)
			return k > 1 && n.Events[k-1].ModRevision == n.Events[k-2].ModRevision
		})
		first, second := h.Notices[i], h.Notices[i]
		k := len(first.Events) - 1
		first.Events, second.Events = first.Events[:k], second.Events[k:]
		h.Notices = slices.Replace(h.Notices, i, i+1, first, second)
	}, map[string]string{"watches": "in two parts"}},
	{"watch-of-nothing", func(t *testing.T, h *workload.History, e *check.Evidence) {
		i := eventful(h, 3)
		n := &h.Notices[i]
		n.Events = append(slices.Clone(n.Events), workload.Event{Key: prefix + "c0/k9", Value: "ghost", ModRevision: n.Events[len(n.Events)-1].ModRevision})
	}, map[string]string{"watches": "which is not in the event log"}},
	{"watch-of-another-value", func(t *testing.T, h *workload.History, e *check.Evidence) {
		for i := range h.Notices {
			if n := &h.Notices[i]; len(n.Events) > 0 && !n.Events[0].Deleted {
				n.Events = slices.Clone(n.Events)
				n.Events[0].Value += "x"
				return
			}
		}
	}, map[string]string{"watches": "but the actual change was"}},
	{"watch-falls-silent", func(t *testing.T, h *workload.History, e *check.Evidence) {
		fallSilent(h)
	}, map[string]string{"watches": "is stuck at revision"}},
	{"watch-from-before", func(t *testing.T, h *workload.History, e *check.Evidence) {
		i := slices.IndexFunc(h.Notices, func(n workload.Notice) bool { return n.Kind == workload.Opened })
		h.Notices[i].From += 2
	}, map[string]string{"watches": "started at revision 12"}},

	{"lease-ran-out-early", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// The lease expired and its keys were deleted, although its TTL was one hour.
		gone := slices.IndexFunc(e.Log.Events, func(x workload.Event) bool {
			return x.Deleted && !slices.ContainsFunc(h.Ops, func(o workload.Op) bool {
				return o.Revision == x.ModRevision && o.Outcome == workload.OK && (o.Acked() || o.Kind == workload.Revoke)
			})
		})
		put := slices.IndexFunc(e.Log.Events, func(x workload.Event) bool { return x.Key == e.Log.Events[gone].Key && !x.Deleted })
		for i := range e.Log.Events[:gone] {
			if e.Log.Events[i].Key == e.Log.Events[gone].Key {
				put = i
			}
		}
		for i := range h.Ops {
			if o := &h.Ops[i]; o.Lease == e.Log.Events[put].Lease && o.Kind == workload.Grant {
				o.TTL = 3600
			}
		}
	}, map[string]string{"leases": "could not expire before"}},
	{"lease-granted-twice", func(t *testing.T, h *workload.History, e *check.Evidence) {
		r := e.Log.To
		h.LeaseClients = 2
		more(h, e, workload.Op{Client: 3, Kind: workload.Grant, Lease: 77, TTL: 1, Revision: r},
			workload.Op{Client: 4, Kind: workload.Grant, Lease: 77, TTL: 1, Revision: r})
	}, map[string]string{"leases": "lease 4d was granted twice: client 3"}},
	{"key-outlives-its-lease", func(t *testing.T, h *workload.History, e *check.Evidence) {
		r, key := e.Log.To, prefix+"lease3/k9"
		more(h, e, workload.Op{Client: 3, Kind: workload.Grant, Lease: 77, TTL: 1, Revision: r},
			workload.Op{Client: 3, Kind: workload.Put, Key: key, Value: "3-900-16", Lease: 77, Revision: r + 1},
			workload.Op{Client: 3, Kind: workload.Revoke, Lease: 77, Revision: r + 1})
	}, map[string]string{"leases": "still exists after its lease was revoked"}},
	{"found-after-its-lease", func(t *testing.T, h *workload.History, e *check.Evidence) {
		r, key := e.Log.To, prefix+"lease3/k9"
		more(h, e, workload.Op{Client: 3, Kind: workload.Grant, Lease: 77, TTL: 1, Revision: r},
			workload.Op{Client: 3, Kind: workload.Put, Key: key, Value: "3-900-16", Lease: 77, Revision: r + 1},
			workload.Op{Client: 3, Kind: workload.Revoke, Lease: 77, Revision: r + 2})
		happens(e, workload.Event{Key: key, Deleted: true, ModRevision: r + 2})
		more(h, e, workload.Op{Client: 3, Kind: workload.Get, Key: key, Value: "3-900-16", ModRevision: r + 1, Revision: r + 2})
	}, map[string]string{"leases": "was found after its lease was revoked", "linearizable": "was found instead of 0"}},
	{"attached-to-no-lease", func(t *testing.T, h *workload.History, e *check.Evidence) {
		r, key := e.Log.To, prefix+"lease3/k9"
		more(h, e, workload.Op{Client: 3, Kind: workload.Grant, Lease: 77, TTL: 1, Revision: r},
			workload.Op{Client: 3, Kind: workload.Revoke, Lease: 77, Revision: r},
			workload.Op{Client: 3, Kind: workload.Put, Key: key, Value: "3-900-16", Lease: 77, Revision: r + 1})
	}, map[string]string{"leases": "was attached to lease 4d after the lease was revoked"}},

	{"txn-lied", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// A transaction wrote the key although the key had changed since the client read it.
		i := slices.IndexFunc(h.Ops, func(o workload.Op) bool { return o.Kind == workload.Txn && o.Done && o.ModRevision > 0 })
		h.Ops[i].Expect = 0
	}, map[string]string{"linearizable": "the comparison with mod revision 0 had the wrong result", "second-opinion": "no valid order exists"}},
	{"delete-undone", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// A delete was acknowledged, but the key still exists.
		r, key := e.Log.To, prefix+"c0/k9"
		more(h, e, workload.Op{Kind: workload.Put, Key: key, Value: "0-900-16", Revision: r + 1},
			workload.Op{Kind: workload.Delete, Key: key, Prev: "0-900-16", ModRevision: r + 1, Revision: r + 2})
	}, map[string]string{"no-acked-write-lost": "1 acknowledged write is missing", "linearizable": "the event log lacks this change", "watches": "but missed: "}},
	{"deleted-by-nobody", func(t *testing.T, h *workload.History, e *check.Evidence) {
		r, key := e.Log.To, prefix+"c0/k9"
		more(h, e, workload.Op{Kind: workload.Put, Key: key, Value: "0-900-16", Revision: r + 1})
		happens(e, workload.Event{Key: key, Deleted: true, ModRevision: r + 2})
	}, map[string]string{"no-acked-write-lost": "1 acknowledged write is missing", "linearizable": "no client made this change"}},
	{"covered-and-gone", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// A write was acknowledged but is missing from the event log. A later write overwrote
		// its key.
		r, key := e.Log.To, prefix+"c0/k9"
		more(h, e, workload.Op{Kind: workload.Put, Key: key, Value: "0-900-16", Revision: r + 1},
			workload.Op{Kind: workload.Put, Key: key, Value: "0-901-16", Revision: r + 2, Prev: "0-900-16", ModRevision: r + 1})
		unhappen(h, e, r+1)
	}, map[string]string{"no-acked-write-lost": "1 acknowledged write is missing", "linearizable": "the event log lacks this change", "watches": "but missed: "}},
	{"from-the-future", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// A serializable read may be stale, but it may not return a write from the future.
		i := lastAcked(h, func(o workload.Op) bool { return o.Kind == workload.Put && o.Lease == 0 })
		o := h.Ops[i]
		h.Ops = slices.Insert(h.Ops, 0, workload.Op{Call: 0, Return: 1, Client: 1, Kind: workload.SerializableGet, Key: o.Key, Value: o.Value,
			ModRevision: o.Revision, Revision: o.Revision, Outcome: workload.OK, Endpoint: o.Endpoint})
	}, map[string]string{"linearizable": "had been seen", "leases": "was gone at 0s", "second-opinion": "no valid order exists"}},
	{"stale-after-its-own-write", func(t *testing.T, h *workload.History, e *check.Evidence) {
		r, key := e.Log.To, prefix+"c0/k9"
		more(h, e, workload.Op{Kind: workload.Put, Key: key, Value: "0-900-16", Revision: r + 1},
			workload.Op{Kind: workload.Get, Key: key, Revision: r})
	}, map[string]string{"linearizable": "had been seen", "second-opinion": "no valid order exists"}},
	{"log-of-another-write", func(t *testing.T, h *workload.History, e *check.Evidence) {
		i := slices.IndexFunc(e.Log.Events, func(x workload.Event) bool {
			return !x.Deleted && slices.ContainsFunc(h.Ops, func(o workload.Op) bool { return o.Acked() && o.Revision == x.ModRevision })
		})
		e.Log.Events[i].Value += "x"
	}, map[string]string{"linearizable": "but this was acknowledged", "no-acked-write-lost": "but this was acknowledged"}},
}
