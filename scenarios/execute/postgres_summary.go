package execute

import (
	"time"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
)

// summarizeDatabase summarizes what PostgreSQL's clients observed.
func summarizeDatabase(e postgres.Evidence, chapters []invocationResult) *result.Database {
	gap, _, _ := e.WriteGap(e.Began, e.Ended)
	d := &result.Database{Primary: e.After.Leader, Timeline: e.After.Timeline, AckedRows: e.Acked(), LostRows: len(e.Lost(e.After.Leader)),
		MaxWriteGapMS: result.Millis(gap), NoVIP: e.NoVIP, VIPGoneTimes: len(e.Gone()), Procedures: []result.DatabaseImpact{}}
	if _, known := e.Rows[e.After.Leader]; !known {
		d.LostRows = 0 // the rows were not read; a checker reports that
	}
	gone := func(w result.Window) (total time.Duration) {
		for _, g := range e.Gone() {
			from, to := result.Later(g.From, w.From), result.Earlier(g.To, w.To)
			total += max(to.Sub(from), 0)
		}
		return total
	}
	d.VIPGoneMS = result.Millis(gone(result.Window{From: e.From, To: e.To}))
	for _, o := range e.Overlaps() {
		d.VIPTwiceMS += result.Millis(o.To.Sub(o.From))
	}
	for _, p := range chapters {
		if p.Outcome.Began.Before(e.Began) || p.Command == "" && p.args == nil {
			continue
		}
		w := result.Window{From: p.Outcome.Began, To: p.Outcome.Ended}
		quiet := result.QuietBefore(w, p.quiet)
		during, _, acked := e.WriteGap(w.From, w.To)
		before, _, _ := e.WriteGap(quiet.From, quiet.To)
		d.Procedures = append(d.Procedures, result.DatabaseImpact{Name: p.Title(), MaxWriteGapMS: result.Millis(during), QuietGapMS: result.Millis(before),
			AckedRows: acked, VIPGoneMS: result.Millis(gone(w))})
	}
	return d
}

// shortPause is the longest time between two rows that the summary does not list.
const shortPause = 500 * time.Millisecond

// addHistory adds the changes of the primary and the periods that the report draws.
func addHistory(d *result.Database, e postgres.Evidence) {
	for _, c := range e.Changes() {
		if d.Events = append(d.Events, rules.PrimaryChangeText(c)); c.Failover() {
			d.Failovers++
		} else {
			d.Demotions++
		}
	}
	d.Observed = result.Period{From: e.Began, To: e.Ended}
	for _, t := range e.Terms() {
		d.Primaries = append(d.Primaries, result.Period{From: t.From, To: t.To, Instance: t.Instance})
	}
	for _, h := range e.Holdings {
		d.VIPs = append(d.VIPs, result.Period{From: h.From, To: h.To, Instance: h.Instance})
	}
	for _, p := range e.Pauses(shortPause) {
		d.Pauses = append(d.Pauses, result.Period{From: p.From, To: p.To})
	}
}
