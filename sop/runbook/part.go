package runbook

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A part is some steps that the engine runs as one procedure: a built-in procedure, a block around a stopped
// member, or the steps between those.
type part struct {
	e     *execution
	steps []*Step
	// isRunning is set once it has its turn. A step whose condition then holds is done for good.
	isRunning bool
	// isAhead is set while earlier parts may still change what its conditions read.
	isAhead bool
	isFinal bool
}

// remainingParts divides the unfinished steps.
func (e *execution) remainingParts() (parts []*part) {
	var current *part
	for _, s := range e.list.steps {
		if current == nil || s.kind == builtInStep || current.isBuiltIn() || s.stop != current.steps[0].stop {
			current = &part{e: e}
			parts = append(parts, current)
		}
		current.steps = append(current.steps, s)
	}
	return slices.DeleteFunc(parts, func(p *part) bool { return !slices.ContainsFunc(p.steps, isUnfinished) })
}

// finalParts has a part for each step of Finally.
func (e *execution) finalParts() (parts []*part) {
	for _, s := range e.list.finalSteps {
		parts = append(parts, &part{e: e, steps: []*Step{s}, isFinal: true})
	}
	return parts
}

func (e *execution) isDecisive(p *part) bool { return slices.Contains(e.decisive.steps, p.steps[0]) }

// isLeadingSnapshot reports whether a part is a snapshot that comes before the decisive one.
func (e *execution) isLeadingSnapshot(p *part) bool {
	if p.isFinal || !p.steps[0].isSnapshot() {
		return false
	}
	return slices.Index(e.list.steps, p.steps[0]) < slices.Index(e.list.steps, e.decisive.steps[0])
}

func isUnfinished(s *Step) bool { return !s.isFinished() }

// decisivePart returns the first part whose safeguards can be checked now, and are worth it. A snapshot changes
// nothing for those after it. Nor does a function on the admin host for a block, though it may fetch the
// file or create the host that a built-in procedure needs.
func decisivePart(parts []*part) *part {
	isNotLocal := func(s *Step) bool { return s.kind != localFunctionStep }
	var firstLocal *part
	for _, p := range parts {
		switch {
		case p.steps[0].isSnapshot():
		case !slices.ContainsFunc(p.steps, isNotLocal):
			firstLocal = cmp.Or(firstLocal, p)
		case p.isBlock():
			return p
		default:
			return cmp.Or(firstLocal, p)
		}
	}
	if len(parts) == 0 {
		return nil
	}
	return parts[0]
}

func (p *part) isBuiltIn() bool { return len(p.steps) > 0 && p.steps[0].kind == builtInStep }
func (p *part) isBlock() bool   { return len(p.steps) > 0 && p.steps[0].kind == stopStep }

// String is the runbook's title, by which the engine finds the changes of an interrupted run.
func (p *part) String() string { return p.e.String() }

// Traits implements plan.HasTraits.
func (p *part) Traits() plan.ProcedureTraits { return plan.ProcedureTraits{Subjects: p.subjects()} }

// subjects are the hosts that an observation would otherwise leave out.
func (p *part) subjects() (hosts []string) {
	v := p.e.site.LastObservation() // a built-in procedure may have changed the inventory
	for _, s := range p.steps {
		if s.host != "" && !v.IsMemberHost(s.host) && !v.Wanted.IsClient(s.host) {
			hosts = textfmt.AppendNew(hosts, s.host)
		}
	}
	return hosts
}

// unfinished returns the user's steps that the record does not have as finished.
func (p *part) unfinished() []*Step {
	return slices.DeleteFunc(slices.Clone(p.steps), func(s *Step) bool {
		return s.isFinished() || s.kind == stopStep || s.kind == startStep
	})
}

// remaining is unfinished without the first steps whose conditions hold. The condition of a later step says
// nothing, because the steps before it may undo it.
func (p *part) remaining(v view.View) []*Step {
	steps := p.unfinished()
	for len(steps) > 0 && p.whyPending(steps[0], v) == nil {
		if p.isRunning {
			steps[0].progress.State = statedir.StepDone
		}
		steps = steps[1:]
	}
	return steps
}

var errNotRun = errors.New("it is not known to have succeeded")

// whyPending returns nil if an observation shows that the next step has nothing to do.
func (p *part) whyPending(next *Step, v view.View) error {
	awaitsStop := p.isBlock() && next.kind != rebootStep && guard.UnitStopped(p.steps[0].host)(v) != nil
	if next.holds == nil || p.isAhead || awaitsStop {
		return errNotRun
	}
	return next.holds(p.e, v)
}

// until is the condition of a user's step.
func (p *part) until(s *Step) plan.Condition {
	return func(v view.View) error {
		if s.isFinished() {
			return nil
		}
		switch slices.Index(p.remaining(v), s) {
		case -1:
			return nil
		case 0: // a user's check may have changed its mind
			return cmp.Or(p.whyPending(s, v), errNotRun)
		}
		return errNotRun
	}
}

// Plan implements plan.Procedure.
func (p *part) Plan(v view.View) (plan.Plan, error) {
	if p.isBlock() && p.stopsMember(v) {
		return p.planBlock(v)
	}
	remaining := p.remaining(v)
	if len(remaining) == 0 {
		return plan.Plan{}, nil
	}
	pl := plan.Plan{NoCluster: p.e.isInOutage(v)}
	for _, s := range remaining {
		pl.Stages = append(pl.Stages, plan.Stage{Title: s.describe(), Steps: []plan.Step{p.planStep(s)}})
	}
	if p.isFinal && p.steps[0].kind == localFunctionStep {
		pl.ReadOnly = true // it needs neither the lock nor the cluster, which may be why the run has failed
		return pl, nil
	}
	pl.Needs = basicSafeguards()
	if p.isBlock() { // its stop is left out
		pl.Needs = slices.Concat(p.e.requiredBefore(p.steps[0]), pl.Needs)
	}
	if !pl.NoCluster {
		pl.Needs = append(pl.Needs, guard.QuorumHolds())
	}
	return pl, nil
}

func basicSafeguards() []plan.Safeguard {
	return []plan.Safeguard{guard.InventoryValid(), guard.CredentialsValid(), guard.ClusterIDAsRecorded()}
}

// outageProcedures begin or end a time without a cluster.
var outageProcedures = []advice.TargetName{
	advice.TargetStopCluster, advice.TargetStartCluster, advice.TargetStartMember, advice.TargetRepairMember,
	advice.TargetRestore, advice.TargetCreateCluster, advice.TargetDestroyCluster, advice.TargetPurgeCluster,
}

// isInOutage reports whether there is no quorum, and the runbook is one that has to expect that.
func (e *execution) isInOutage(v view.View) bool {
	return !v.Linear && slices.ContainsFunc(slices.Concat(e.list.steps, e.list.finalSteps), func(s *Step) bool {
		return slices.Contains(outageProcedures, advice.TargetName(s.call.Target))
	})
}

// planStep returns a user's step as the engine takes it.
func (p *part) planStep(s *Step) plan.Step {
	e := p.e
	planned := plan.Step{ID: s.id, Title: s.title, Host: s.host, Until: p.until(s), Needs: e.requiredBefore(s)}
	if p.isRunning {
		planned.Needs = append(planned.Needs, e.passedOnTo(s)...)
	}
	planned.Needs = append(planned.Needs, s.needs(e)...)
	tracker := plan.Tracker{IsUrgent: s.isOnce, Timeout: s.timeout}
	tracker.Begin = func(ctx context.Context, v view.View) error {
		if p.isFinal { // the record does not have its progress
			s.progress.State = statedir.StepBegun
			return nil
		}
		return e.begin(ctx, s, v)
	}
	tracker.Succeed = func() error {
		s.progress.State = statedir.StepDone
		e.noteChange()
		if p.isFinal {
			return nil
		}
		return e.update()
	}
	switch s.kind {
	case waitStep:
		planned.Longer = s.timeout - e.site.Deadlines[planned.Patience]
		return planned
	case rebootStep: // only another boot ID shows that it has succeeded
		planned.Longer = e.rebootTimeout(s) - e.site.Deadlines[planned.Patience]
		tracker = plan.Tracker{Begin: tracker.Begin, Timeout: e.rebootTimeout(s)}
	}
	planned.Act = s.action(e)
	return e.withOutputs(s, planned, tracker)
}
