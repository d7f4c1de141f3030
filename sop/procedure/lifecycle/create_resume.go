package lifecycle

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// An interruptedCreate is an interrupted run of createCluster, as its journal has it.
type interruptedCreate struct {
	token string
	// Journals of the first release have no token. The token and the name of the run were
	// made from the same reading of the clock.
	began           time.Time
	previousCluster uint64 // the cluster that was there when the run began
}

// created reports whether the run created the cluster with this token and ID.
func (c interruptedCreate) created(token string, id uint64) bool {
	if c.token != "" {
		return c.token == token
	}
	at, ok := config.TokenTime(token)
	return ok && at.Equal(c.began.Truncate(time.Second)) && id != c.previousCluster
}

// ResumeCreate prepares p to finish an interrupted "createCluster -clean=true" instead of
// replacing the cluster that it created, and reports whether there is such a run. That
// cluster is recognised by the token in the run's journal.
//
// A run counts as interrupted until a createCluster has finished. Once it is an hour old,
// any later run that finished ends it too: the cluster has then been taken into use.
func ResumeCreate(p CreateCluster, history journal.History, now time.Time) (CreateCluster, bool) {
	if p.Clean == nil || !*p.Clean {
		return p, false
	}
	const verb, grace = "createCluster", time.Hour
	var runs []interruptedCreate
	var cleaned, used bool
	for _, records := range slices.Backward(history) {
		first, finished := records[0], journal.HasFinished(records)
		if !strings.HasPrefix(first.Procedure, verb) {
			used = used || finished
			continue
		}
		if finished || (used && now.Sub(first.Time) > grace) {
			break
		}
		if !journal.HasActed(records) {
			continue
		}
		c := interruptedCreate{previousCluster: journal.ClusterOfRun(records)}
		stamp, _, _ := strings.Cut(first.Run, "-")
		c.began, _ = time.Parse("20060102T150405.000Z", stamp) // see RunStamp; else no token matches
		if i := slices.IndexFunc(records, func(r journal.Record) bool { return r.Token != "" }); i >= 0 {
			c.token = records[i].Token
		}
		runs, cleaned = append(runs, c), cleaned || strings.Contains(first.Procedure, " -clean=true")
	}
	if cleaned {
		p.interrupted = runs
	}
	return p, cleaned
}
