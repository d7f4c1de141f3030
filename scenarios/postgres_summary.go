package scenarios

import (
	"fmt"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/scenarios/internal/report"
)

// account summarizes what PostgreSQL's clients observed.
func account(e postgres.Evidence, chapters []invocationResult) *Database {
	gap, _, _ := e.WriteGap(e.Began, e.Ended)
	d := &Database{Primary: e.After.Leader, Timeline: e.After.Timeline, AckedRows: e.Acked(), LostRows: len(e.Lost(e.After.Leader)),
		MaxWriteGapMS: millis(gap), VIPGoneTimes: len(e.Gone()), Procedures: []DatabaseImpact{}}
	if _, known := e.Rows[e.After.Leader]; !known {
		d.LostRows = 0 // the rows were not read; a checker reports that
	}
	gone := func(w window) (total time.Duration) {
		for _, g := range e.Gone() {
			from, to := later(g.From, w.from), earlier(g.To, w.to)
			total += max(to.Sub(from), 0)
		}
		return total
	}
	d.VIPGoneMS = millis(gone(window{e.From, e.To}))
	for _, o := range e.Overlaps() {
		d.VIPTwiceMS += millis(o.To.Sub(o.From))
	}
	for _, p := range chapters {
		if p.outcome.Began.Before(e.Began) || p.command == "" && p.args == nil {
			continue
		}
		w := window{p.outcome.Began, p.outcome.Ended}
		quiet := quietBefore(w, p.quiet)
		during, _, acked := e.WriteGap(w.from, w.to)
		before, _, _ := e.WriteGap(quiet.from, quiet.to)
		d.Procedures = append(d.Procedures, DatabaseImpact{Name: p.title(), MaxWriteGapMS: millis(during), QuietGapMS: millis(before),
			AckedRows: acked, VIPGoneMS: millis(gone(w))})
	}
	return d
}

// shortPause is the longest time between two rows that the summary does not list.
const shortPause = 500 * time.Millisecond

// addHistory adds the changes of the primary and the periods that the report draws.
func (d *Database) addHistory(e postgres.Evidence) {
	for _, c := range e.Changes() {
		if d.Events = append(d.Events, changeText(c)); c.Failover() {
			d.Failovers++
		} else {
			d.Demotions++
		}
	}
	d.Observed = Period{From: e.Began, To: e.Ended}
	for _, t := range e.Terms() {
		d.Primaries = append(d.Primaries, Period{t.From, t.To, t.Instance})
	}
	for _, h := range e.Holdings {
		d.VIPs = append(d.VIPs, Period{h.From, h.To, h.Instance})
	}
	for _, p := range e.Pauses(shortPause) {
		d.Pauses = append(d.Pauses, Period{From: p.From, To: p.To})
	}
}

func (d *Database) counts() string {
	return fmt.Sprintf("%s, %s, longest gap %.0f ms", counted(d.Failovers, "failover"), counted(d.Demotions, "demotion"), d.MaxWriteGapMS)
}

// sentence says what happened to PostgreSQL.
func (d *Database) sentence() string {
	head := fmt.Sprintf("PostgreSQL: %s, %d rows committed, %d lost", d.counts(), d.AckedRows, d.LostRows)
	return strings.Join(append([]string{head}, d.Events...), "; ")
}

// reported returns what the report shows. It is nil if there is nothing to draw.
func (d *Database) reported() *report.Database {
	if d == nil || d.Observed.From.IsZero() {
		return nil
	}
	span := func(p Period) report.Span { return report.Span{From: p.From, To: p.To} }
	r := &report.Database{Span: span(d.Observed), Sentence: d.sentence()}
	for _, p := range d.Primaries {
		r.Primaries = append(r.Primaries, report.Tenure{Span: span(p), Instance: p.Instance})
	}
	for _, p := range d.VIPs {
		r.VIPs = append(r.VIPs, report.Tenure{Span: span(p), Instance: p.Instance})
	}
	for _, p := range d.Pauses {
		r.Pauses = append(r.Pauses, span(p))
	}
	return r
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
