package scenarios

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// judge stops the workload and runs the checkers on its history and on the cluster's data. It
// does nothing if there is no workload.
func (s *executor) judge(ctx context.Context) {
	if s.load == nil {
		return
	}
	history, err := s.load.Stop()
	s.load, s.history = nil, history
	if err != nil {
		s.summary.blame(Infra, "the history is incomplete: %v", err)
	}
	if ctx.Err() != nil {
		s.summary.blame(Unknown, "interrupted before the history was checked")
		return
	}
	asked := time.Now()
	collected, err := s.collect(ctx)
	// Collecting evidence counts as waiting for etcd: for a long event log, a compaction and
	// hashes.
	s.summary.Time.Etcd += seconds(time.Since(asked))
	if err != nil {
		s.summary.blame(s.causeOf(ctx, Unknown), "%v", err)
		return
	}
	s.taken = collected
	s.findings(ctx, collected, check.ForLoad(collected)...)
	s.listed(collected)
}

// collect reads from the members what the checkers of the load need.
func (ev *evidence) collect(ctx context.Context) (check.Evidence, error) {
	defer ev.excuseBroken(ctx)()
	ev.progress("checking %d acknowledged writes", ev.history.Acked())
	dial, err := ev.rig.Dial(embedded.Client)
	if err != nil {
		return check.Evidence{}, err
	}
	q := check.Query{Dial: dial, History: ev.history, Log: true, Hash: true}
	for _, h := range ev.intended {
		client, err := ev.rig.clientURL(h)
		if err != nil {
			return check.Evidence{}, err
		}
		peer, err := ev.rig.peerURL(h)
		if err != nil {
			return check.Evidence{}, err
		}
		q.Endpoints, q.Intended = append(q.Endpoints, client), append(q.Intended, peer)
	}
	if ev.unsettled() {
		q.Intended = nil
	}
	e, err := check.Collect(ctx, q)
	e.Halfway, e.Addresses = ev.halfway, ev.rig.layout.Addresses()
	return e, err
}

// listed checks that the inventory lists the intended members. The check is skipped if they
// are unknown, or if etcdrill does not maintain the inventory.
func (ev *evidence) listed(e check.Evidence) {
	if len(e.Intended) == 0 || ev.apart {
		return
	}
	found := Finding{Checker: inventoryCheck, Verdict: Pass}
	want := mapped(ev.intended, ev.rig.listedAs)
	if inv, err := inventory.Read(ev.rig.Inventory()); err == nil { // else lists reports it
		for _, h := range ev.left {
			if inv.ManualRemoval(ev.rig.Group, h) != "" { // etcdrill leaves this edit to the user
				want = append(want, h)
			}
		}
	}
	if err := lists(ev.rig.Inventory(), ev.rig.Group, want); err != nil {
		found.Verdict, found.Reason = Violation, err.Error()
		ev.summary.blamed(found)
	}
	ev.summary.Checks = append(ev.summary.Checks, found)
}

// operators returns the etcdrill runs on the executor's cluster.
func (s *executor) operators() []check.Operator {
	var all []check.Operator
	for _, p := range s.results {
		if p.args == nil || p.outcome.Began.IsZero() {
			continue
		}
		wanted := p.status
		if slices.Contains(p.statuses, p.outcome.Status) {
			wanted = p.outcome.Status // one of several accepted statuses
		}
		o := check.Operator{
			Name: p.title(), Args: p.args, Began: p.outcome.Began, Ended: p.outcome.Ended, Status: p.outcome.Status, Wanted: wanted,
			Killed: p.outcome.Killed, Before: p.before, After: p.after, Audit: p.audit, Budget: p.budget(s.profile.Rate), Records: recordsOf(p.outcome.Journal),
			WholeCluster: procedureOf(p.args[0]).wholeCluster, Script: isScript(p.args) || p.program != "",
		}
		if s.quorum.replacesBudget() {
			o.Budget = nil
		}
		all = append(all, o)
		for _, other := range p.outcome.Others { // the fault that started it checks its exit status
			all = append(all, check.Operator{
				Name: strings.Join(other.Args, " ") + ", during " + p.title(), Args: other.Args, Began: other.Began, Ended: other.Ended,
				Status: other.Status, Wanted: other.Status, Killed: other.Killed, Before: p.before, After: p.before, Records: recordsOf(other.Journal),
				WholeCluster: procedureOf(other.Args[0]).wholeCluster,
			})
		}
	}
	return all
}

// outage is the gap between writes, or between reads, that a busy machine cannot explain. It
// is not a performance target. It detects a run that breaks the quorum, because the quorum
// then stays lost.
const outage = 10 * time.Second

// budget returns the longest gaps that the run may cause for the clients, or nil for no limit.
// rate is the workload's calls per second, or 0 for a closed loop.
func (p invocationResult) budget(rate float64) *check.Budget {
	b := &check.Budget{WriteGap: outage, ReadGap: outage, QuietFrom: p.quiet.from, QuietTo: p.quiet.to}
	if rate > 0 { // one call in ten is a read, so a slow load has long read gaps
		b.ReadGap += time.Duration(100 / rate * float64(time.Second))
	}
	if !p.available || !p.loaded || len(p.before) < 3 { // with fewer than 3, any restart loses quorum
		return nil
	}
	factor := time.Duration(max(procedureOf(p.args[0]).gapFactor, 1))
	b.WriteGap, b.ReadGap = factor*b.WriteGap, factor*b.ReadGap
	return b
}

// recovery is the time within which clients must write again after the last fault is removed.
// It allows for member startup and an election on a busy machine.
const recovery = 3 * outage

// recovering sets RecoverWithin on the healed faults and returns faults. It skips a fault if
// the workload ended during the recovery time, or if another fault was active during it.
func recovering(faults []check.Fault, h *workload.History) []check.Fault {
	if h == nil {
		return faults
	}
	end := h.Base.Add(h.End())
	for i := range faults {
		f := &faults[i]
		until := f.Healed.Add(recovery)
		alone := !slices.ContainsFunc(faults, func(o check.Fault) bool {
			return o.Injected.Before(until) && (o.Healed.IsZero() || o.Healed.After(f.Healed))
		})
		if !f.Healed.IsZero() && alone && !until.After(end) {
			f.RecoverWithin = recovery
		}
	}
	return faults
}

// judgeOperators runs the checkers on the etcdrill runs, after all have exited.
func (s *executor) judgeOperators(ctx context.Context) {
	s.taken.Operators = s.operators()
	if s.hurt != nil {
		s.taken.Faults = recovering(s.hurt(), s.taken.History)
	}
	s.judgeQuorum(ctx, s.sinceMain(s.taken.Operators))
	s.taken.Faults = append(s.taken.Faults, s.damage.asFaults(s.summary.Began)...)
	s.findings(ctx, s.taken, check.ForOperators(s.taken)...)
}

// sinceMain leaves out the runs before the command under test, if there is such a command.
func (s *executor) sinceMain(runs []check.Operator) []check.Operator {
	i := slices.IndexFunc(s.results, func(p invocationResult) bool { return p.main })
	if i < 0 {
		return runs
	}
	began := s.results[i].outcome.Began
	return slices.DeleteFunc(slices.Clone(runs), func(o check.Operator) bool { return began.IsZero() || o.Began.Before(began) })
}
