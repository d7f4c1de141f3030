package check_test

import (
	"slices"
	"testing"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// small is the simulation from which the plain histories in testdata are derived.
var small = simulation{seed: 3, clients: 4, keys: 2, ops: 60, reads: 0.3, doubt: 0.15}

// A spoiltRow is a deliberately invalid history: how a valid one is corrupted, and which
// checkers must detect it. All other checkers must pass.
type spoiltRow struct {
	name  string
	spoil func(t *testing.T, h *workload.History, e *check.Evidence)
	want  map[string]string // part of the expected message, by checker
}

// spoilt are the invalid histories that are derived from small.
var spoilt = []spoiltRow{
	{"lost-at-the-end", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// A member restarted without the latest write.
		i := lastAcked(h, func(o workload.Op) bool { return o.Prev != "" })
		o := h.Ops[i]
		e.Views[1].Final[o.Key] = check.Value{Value: o.Prev, ModRevision: o.ModRevision}
	}, map[string]string{"no-acked-write-lost": "1 acknowledged write is missing"}},
	{"lost-and-covered", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// A write was lost: the next write to its key found the value before it.
		i, next := covered(h)
		h.Ops[next].Prev, h.Ops[next].ModRevision = h.Ops[i].Prev, h.Ops[i].ModRevision
	}, map[string]string{"no-acked-write-lost": "1 acknowledged write is missing", "linearizable": "was found instead of", "second-opinion": ""}},
	{"stale-read", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// A get was served by a member that had not applied the last write. The revision in
		// the response shows this.
		i, w := settledRead(h)
		h.Ops[i].Value, h.Ops[i].ModRevision, h.Ops[i].Revision = h.Ops[w].Prev, h.Ops[w].ModRevision, h.Ops[w].Revision-1
	}, map[string]string{"linearizable": "had been seen", "second-opinion": ""}},
	{"hidden-write", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// The same stale read, from a member that reports a current revision.
		i, w := settledRead(h)
		h.Ops[i].Value, h.Ops[i].ModRevision = h.Ops[w].Prev, h.Ops[w].ModRevision
	}, map[string]string{"linearizable": "was found instead of", "second-opinion": "no valid order exists"}},
	{"two-clusters", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// Split brain: two leaders assigned revisions independently.
		i := lastAcked(h, func(workload.Op) bool { return true })
		j := slices.IndexFunc(h.Ops, func(o workload.Op) bool { return o.Acked() && o.Key != h.Ops[i].Key })
		h.Ops[i].Revision = h.Ops[j].Revision
		for v := range e.Views {
			e.Views[v].Final[h.Ops[i].Key] = check.Value{Value: h.Ops[i].Value, ModRevision: h.Ops[i].Revision}
		}
		h.Ops[i].Prev, h.Ops[i].ModRevision = "", 0
		e.Views[2].ClusterID++
	}, map[string]string{"linearizable": "two writes created revision", "no-acked-write-lost": "", "membership-agrees": "cluster ID is c1", "second-opinion": ""}},
	{"failed-write-read", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// A rejected write took effect.
		_, w := settledRead(h)
		h.Ops[w].Outcome, h.Ops[w].Revision, h.Ops[w].ModRevision, h.Ops[w].Prev = workload.Fail, 0, 0, ""
		h.Ops[w].Error = "raft proposal dropped"
	}, map[string]string{"linearizable": "from a write that had failed", "no-acked-write-lost": "from a write that had failed", "second-opinion": ""}},
	{"value-from-nowhere", func(t *testing.T, h *workload.History, e *check.Evidence) {
		for _, v := range e.Views {
			v.Final[prefix+"c0/k0"] = check.Value{Value: "stranger", ModRevision: v.Revision}
		}
	}, map[string]string{"linearizable": "no client made this change", "no-acked-write-lost": "no client made this change"}},
	{"twice", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// A write was proposed again without the client's knowledge. It took effect a second
		// time and overwrote the writes in between.
		i, _ := met(h)
		for v := range e.Views {
			e.Views[v].Revision++
			e.Views[v].Final[h.Ops[i].Key] = check.Value{Value: h.Ops[i].Value, ModRevision: e.Views[v].Revision}
		}
	}, map[string]string{"linearizable": "the write took effect twice", "no-acked-write-lost": "the write took effect twice"}},
	{"hashes-differ", func(t *testing.T, h *workload.History, e *check.Evidence) {
		e.Views[2].Hash++
	}, map[string]string{"hashes-agree": "the hash is 0000feed at https://m0:2379 and 0000feee at https://m2:2379"}},
	{"zombie-member", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// A removed member reappears in the member list of one member.
		e.Views[1].Members = append(e.Views[1].Members, check.Member{ID: 4, Name: "m3", PeerURLs: []string{"https://m3:2380"}})
	}, map[string]string{"membership-agrees": ", expected ["}},
	{"secret-learner", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// All member lists show a voter, but the member itself reports that it is a learner.
		e.Views[2].IsLearner = true
	}, map[string]string{"membership-agrees": "member 3 at https://m2:2379 reports that it is a learner"}},
	{"unstarted-member", func(t *testing.T, h *workload.History, e *check.Evidence) {
		for v := range e.Views {
			e.Views[v].Members[2].Name = ""
		}
	}, map[string]string{"membership-agrees": "has not started"}},
}
