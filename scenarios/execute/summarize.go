package execute

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// summarize fills in the summary. It is called after all commands have run.
func (ex *Executor) summarize() {
	sum := ex.Summary
	sum.Faults = ex.Collected.Faults
	if ex.History != nil {
		sum.AckedWrites, sum.LostWrites = ex.History.Acked(), len(ex.LostWrites)
		sum.EtcdVersion = judge.EtcdVersions(ex.History)
	}
	sum.EtcdVersion = cmp.Or(ex.VersionRange, sum.EtcdVersion)
	for _, p := range ex.Results {
		if p.Unlisted {
			sum.Time = result.AddTime(sum.Time, p.other)
			continue
		}
		proc := ex.summarizeCommand(p)
		sum.MaxWriteGapMS = max(sum.MaxWriteGapMS, proc.MaxWriteGapMS)
		sum.Time = result.AddTime(result.AddTime(sum.Time, proc.Spent), p.other)
		sum.Procedures = append(sum.Procedures, proc)
	}
	if ex.History != nil && slices.ContainsFunc(sum.Procedures, result.IsScript) {
		sum.MaxWriteGapMS = result.Millis(result.LongestGap(sum, ex.History))
	}
}

// summarizeCommand summarizes one command.
func (ex *Executor) summarizeCommand(p invocationResult) result.Procedure {
	o := p.Outcome
	w := result.Window{From: o.Began, To: o.Ended}
	proc := result.Procedure{
		Name: p.Title(), Main: p.Main, Command: strings.Join(p.args, " "), Verdict: p.Verdict, Reason: p.reason, Status: o.Status,
		Killed: o.Killed, Output: p.out, Seconds: result.Seconds(w.Length()), Steps: []result.Step{}, Began: o.Began.UTC(),
	}
	proc.Spent, proc.ImposedSeconds = timeSpent(o)
	loaded := p.UnderLoad && ex.History != nil && !o.Began.IsZero()
	if loaded {
		gap, quiet := result.WriteGap(ex.History, w), result.QuietBefore(w, p.quiet)
		proc.UnderLoad, proc.MaxWriteGapMS, proc.AckedWrites = true, result.Millis(gap.Longest), gap.Acked
		proc.SlowestClientGapMS = result.Millis(gap.SlowestLongest)
		proc.QuietGapMS, proc.QuietSeconds = result.Millis(result.WriteGap(ex.History, quiet).Longest), result.Seconds(quiet.Length())
		proc.LostWrites = ex.lostIn(w)
	}
	for _, st := range append(stepsOf(o.Journal, o.Ended), p.events...) {
		step := result.Step{ID: st.id, Title: st.title, Host: st.host, Seconds: result.Seconds(st.Length()), State: string(st.state), Began: st.From.UTC()}
		if loaded {
			gap := result.WriteGap(ex.History, st.Window)
			step.MaxWriteGapMS, step.AckedWrites, step.LostWrites = result.Millis(gap.Longest), gap.Acked, ex.lostIn(st.Window)
		}
		proc.Steps = append(proc.Steps, step)
	}
	if p.Main && ex.Disaster != nil {
		proc.FirstWriteSeconds = result.Seconds(ex.Disaster.UntilFirstWrite)
	}
	if !p.UnderLoad && len(p.args) > 0 && scenario.ProcedureOf(p.args[0]).CreatesCluster && p.Status == 0 && !p.Untouched && ex.History != nil {
		if at, ok := firstWrite(ex.History); ok && at.After(o.Began) {
			proc.FirstWriteSeconds = result.Seconds(at.Sub(o.Began))
		}
	}
	return proc
}

// lostIn counts the lost writes that were acknowledged in a window.
func (ex *Executor) lostIn(w result.Window) int {
	n := 0
	for _, op := range ex.LostWrites {
		if at := ex.History.Base.Add(op.Return); !at.Before(w.From) && at.Before(w.To) {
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
