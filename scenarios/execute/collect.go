package execute

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// stopAndCheckLoad stops the workload and runs the checkers on its history and on the cluster's data. It
// does nothing if there is no workload.
func (ex *Executor) stopAndCheckLoad(ctx context.Context) {
	if ex.Load == nil {
		return
	}
	if ex.LeaseHolder != nil {
		ex.LeaseHolder.Stop()
	}
	history, err := ex.Load.Stop()
	if ex.cancelLoad != nil {
		ex.cancelLoad()
	}
	ex.Load, ex.History = nil, history
	if err != nil {
		result.Blame(ex.Summary, result.Infra, "the history is incomplete: %v", err)
	}
	if ctx.Err() != nil {
		result.Blame(ex.Summary, result.Unknown, "interrupted before the history was checked")
		return
	}
	ex.RunChecks(ctx, judge.LoadStopped)
}

// operators returns the etcdrill runs on the executor's cluster.
func (ex *Executor) operators() []check.Operator {
	var all []check.Operator
	for _, p := range ex.Results {
		if p.args == nil || p.Outcome.Began.IsZero() {
			continue
		}
		wanted := p.Status
		if slices.Contains(p.Statuses, p.Outcome.Status) {
			wanted = p.Outcome.Status // one of several accepted statuses
		}
		o := check.Operator{
			Name: p.Title(), Args: p.args, Began: p.Outcome.Began, Ended: p.Outcome.Ended, Status: p.Outcome.Status, Wanted: wanted,
			Killed: p.Outcome.Killed, Before: p.before, After: p.after, Audit: p.audit, Budget: p.budget(ex.Profile.Rate), Records: result.CheckerRecords(p.Outcome.Journal),
			WholeCluster: p.WholeCluster || scenario.ProcedureOf(p.args[0]).WholeCluster, Script: p.isScript || p.Program != "" || p.inProcess != nil,
		}
		if ex.ReplacesBudget() {
			o.Budget = nil
		}
		all = append(all, o)
		for _, other := range p.Outcome.Others { // the fault that started it checks its exit status
			all = append(all, check.Operator{
				Name: strings.Join(other.Args, " ") + ", during " + p.Title(), Args: other.Args, Began: other.Began, Ended: other.Ended,
				Status: other.Status, Wanted: other.Status, Killed: other.Killed, Before: p.before, After: p.before, Records: result.CheckerRecords(other.Journal),
				WholeCluster: scenario.ProcedureOf(other.Args[0]).WholeCluster,
			})
		}
	}
	return all
}

// budget returns the longest gaps that the run may cause for the clients, or nil for no limit.
// rate is the workload's calls per second, or 0 for a closed loop.
func (p invocationResult) budget(rate float64) *check.Budget {
	b := &check.Budget{WriteGap: rig.MaxOutage, ReadGap: rig.MaxOutage, QuietFrom: p.quiet.From, QuietTo: p.quiet.To}
	if rate > 0 { // one call in ten is a read, so a slow load has long read gaps
		b.ReadGap += time.Duration(100 / rate * float64(time.Second))
	}
	if !p.LimitGaps || !p.UnderLoad || len(p.before) < 3 { // with fewer than 3, any restart loses quorum
		return nil
	}
	factor := time.Duration(max(scenario.ProcedureOf(p.args[0]).GapFactor, 1))
	b.WriteGap, b.ReadGap = factor*b.WriteGap, factor*b.ReadGap
	return b
}

// recoveryTime is the time within which clients must write again after the last fault is removed.
// It allows for member startup and an election on a busy machine.
const recoveryTime = 3 * rig.MaxOutage

// withRecoveryTime sets RecoverWithin on the healed faults and returns faults. It skips a fault if
// the workload ended during the recovery time, or if another fault was active during it.
func withRecoveryTime(faults []check.Fault, h *workload.History) []check.Fault {
	if h == nil {
		return faults
	}
	end := h.Base.Add(h.End())
	for i := range faults {
		f := &faults[i]
		until := f.Healed.Add(recoveryTime)
		alone := !slices.ContainsFunc(faults, func(o check.Fault) bool {
			return o.Injected.Before(until) && (o.Healed.IsZero() || o.Healed.After(f.Healed))
		})
		if !f.Healed.IsZero() && alone && !until.After(end) {
			f.RecoverWithin = recoveryTime
		}
	}
	return faults
}

// checkCommands runs the checkers on the etcdrill runs, after all have exited.
func (ex *Executor) checkCommands(ctx context.Context) {
	ex.Collected.Operators = ex.operators()
	if ex.Disaster != nil {
		ex.NoteFirstWrite(ex.MainBegan)
		if served := ex.Disaster.Served; !served.IsZero() {
			ex.script.injector.noteRecovery(served)
		}
	}
	if ex.injectedFaults != nil {
		ex.Collected.Faults = withRecoveryTime(ex.injectedFaults(), ex.Collected.History)
	}
	if k := ex.script.injector; k != nil {
		ex.Quorum.Verbs = k.verbs()
		ex.LostUnsyncedData = k.hasCutPower()
	}
	ex.Quorum.Runs = ex.sinceMain(ex.Collected.Operators)
	ex.RunChecks(ctx, judge.JournalsRead)
}

// sinceMain leaves out the runs before the command under test, if there is such a command.
func (ex *Executor) sinceMain(runs []check.Operator) []check.Operator {
	i := slices.IndexFunc(ex.Results, func(p invocationResult) bool { return p.Main })
	if i < 0 {
		return runs
	}
	began := ex.Results[i].Outcome.Began
	return slices.DeleteFunc(slices.Clone(runs), func(o check.Operator) bool { return began.IsZero() || o.Began.Before(began) })
}
