package scenarios

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
)

// account fills in the summary. It is called after all commands have run.
func (s *executor) account() {
	sum := s.summary
	sum.Faults = s.taken.Faults
	if s.history != nil {
		sum.AckedWrites, sum.LostWrites = s.history.Acked(), len(s.lost)
		if !sum.upgraded() {
			sum.EtcdVersion = versionsOf(s.history)
		}
	}
	for _, p := range s.results {
		if p.unlisted || p.command == "" && p.invocation.args == nil && p.say == nil { // only the load ran
			sum.Time = sum.Time.plus(p.other)
			continue
		}
		proc := s.procedure(p)
		sum.MaxWriteGapMS = max(sum.MaxWriteGapMS, proc.MaxWriteGapMS)
		sum.Time = sum.Time.plus(proc.Spent).plus(p.other)
		sum.Procedures = append(sum.Procedures, proc)
	}
}

// upgraded reports whether EtcdVersion names the first and the last version of a story.
func (s *Summary) upgraded() bool { return strings.Contains(s.EtcdVersion, " to ") }

func versionsOf(h *workload.History) string {
	var all []string
	for _, v := range h.Etcd {
		all = append(all, v)
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), ", ")
}

// procedure summarizes one command.
func (s *executor) procedure(p invocationResult) Procedure {
	o := p.outcome
	w := window{o.Began, o.Ended}
	proc := Procedure{
		Name: p.title(), Main: p.main, Command: strings.Join(p.args, " "), Verdict: p.verdict, Reason: p.reason, Status: o.Status,
		Killed: o.Killed, Output: p.out, Seconds: seconds(w.length()), Steps: []Step{}, Began: o.Began.UTC(),
	}
	proc.Spent, proc.ImposedSeconds = spent(o)
	loaded := p.loaded && s.history != nil && !o.Began.IsZero()
	if loaded {
		gap, quiet := gapIn(s.history, w), quietBefore(w, p.quiet)
		proc.UnderLoad, proc.MaxWriteGapMS, proc.AckedWrites = true, millis(gap.Longest), gap.Acked
		proc.SlowestClientGapMS = millis(gap.SlowestLongest)
		proc.QuietGapMS, proc.QuietSeconds = millis(gapIn(s.history, quiet).Longest), seconds(quiet.length())
		proc.LostWrites = s.lostIn(w)
	}
	for _, st := range append(stepsOf(o.Journal, o.Ended), p.events...) {
		step := Step{ID: st.id, Title: st.title, Host: st.host, Seconds: seconds(st.length()), State: string(st.state), Began: st.from.UTC()}
		if loaded {
			gap := gapIn(s.history, st.window)
			step.MaxWriteGapMS, step.AckedWrites, step.LostWrites = millis(gap.Longest), gap.Acked, s.lostIn(st.window)
		}
		proc.Steps = append(proc.Steps, step)
	}
	if !p.loaded && len(p.args) > 0 && procedureOf(p.args[0]).founds && p.status == 0 && !p.untouched && s.history != nil {
		if at, ok := firstWrite(s.history); ok && at.After(o.Began) {
			proc.FirstWriteSeconds = seconds(at.Sub(o.Began))
		}
	}
	return proc
}

// lostIn counts the lost writes that were acknowledged in a window.
func (s *executor) lostIn(w window) int {
	n := 0
	for _, op := range s.lost {
		if at := s.history.Base.Add(op.Return); !at.Before(w.from) && at.Before(w.to) {
			n++
		}
	}
	return n
}

func firstWrite(h *workload.History) (time.Time, bool) {
	var first time.Duration
	found := false
	for i := range h.Ops {
		if o := &h.Ops[i]; o.Acked() && (!found || o.Return < first) {
			first, found = o.Return, true
		}
	}
	return h.Base.Add(first), found
}
