package runbook

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A block is a part whose first step stops a member, and whose last starts it. All of it is one plan, so that
// the engine starts the member again if a step fails.

// stopsMember reports whether a block has a member to stop. That of a lone Reboot may have none.
func (p *part) stopsMember(v view.View) bool {
	stop := p.steps[0]
	if !stop.isOptional || stop.isBegun() {
		return true
	}
	return v.IsMemberHost(stop.host) && !p.e.isInOutage(v)
}

func (p *part) planBlock(v view.View) (plan.Plan, error) {
	name := p.steps[0].host
	start := maintenance.StartMemberStep(v, name)
	remaining := p.remaining(v)
	if len(remaining) == 0 && start.Until(v) == nil {
		return plan.Plan{}, nil
	}
	var pl plan.Plan
	var stages []plan.Stage
	if len(remaining) > 0 {
		var err error
		if pl, err = (maintenance.StopMember{Hosts: []string{name}}).Plan(v); err != nil {
			return pl, err
		}
	}
	if pl.Empty() {
		pl.Needs = append(basicSafeguards(), guard.NotManagedByKubeadm(), guard.HostsReachable(name))
	} else {
		stages = append(stages, plan.Stage{Title: "stop etcd on " + name, Steps: p.stopSteps(pl)})
	}
	if len(remaining) > 0 { // nothing may keep the member from being started
		pl.Needs = slices.Concat(p.e.requiredBefore(p.steps...), pl.Needs)
	}
	for _, s := range remaining {
		stages = append(stages, plan.Stage{Title: s.describe(), Steps: []plan.Step{p.stepInBlock(s)}})
	}
	start.Until = plan.All(p.stepsAreDone, start.Until)
	last := plan.Stage{Title: "start etcd on " + name, Steps: []plan.Step{start}}
	if soak := p.e.call.Soak; soak > 0 {
		last.Steps = append(last.Steps, p.soak(name, soak))
	}
	pl.Stages = append(stages, last)
	pl.NoCluster, pl.Leaving = !v.Linear, []string{name}
	plan.ForbidOutage(&pl)
	return pl, nil
}

func (p *part) stepsAreDone(v view.View) error {
	if len(p.remaining(v)) > 0 {
		return errNotRun
	}
	return nil
}

// stopSteps returns the steps of stopMember, which are over once the member may run again.
func (p *part) stopSteps(ofStopMember plan.Plan) (steps []plan.Step) {
	stop := p.steps[0]
	for _, s := range ofStopMember.Steps() {
		s.Until = plan.AnyOf(p.stepsAreDone, s.Until)
		s.Needs = slices.Concat(p.e.requiredBefore(stop), s.Needs)
		if s.ID == plan.StepStop {
			begin := func(ctx context.Context, v view.View) error { return p.e.begin(ctx, stop, v) }
			s = s.Tracked(plan.Tracker{Begin: begin})
		}
		steps = append(steps, s)
	}
	return steps
}

// stepInBlock is planStep for a step that must not run beside the member.
func (p *part) stepInBlock(s *Step) plan.Step {
	stop := p.steps[0]
	planned := p.planStep(s)
	planned.Needs = append(planned.Needs, plan.Safeguard{
		Name:       safeguard.StaysStopped,
		Holds:      guard.UnitStopped(stop.host),
		OtherHosts: []string{stop.host},
	})
	if s.kind == waitStep {
		planned = planned.Reading(fact.OtherHosts(stop.host))
	}
	tracker := planned.Tracker()
	if begin := tracker.Begin; begin != nil {
		tracker.Begin = func(ctx context.Context, v view.View) error {
			stop.progress.State = statedir.StepBegun // the member may have been stopped before
			return begin(ctx, v)
		}
	}
	return planned.Tracked(tracker)
}

// soak gives the clients time to return to a member, before the next one is stopped.
func (p *part) soak(name string, d time.Duration) plan.Step {
	return step.Soak(name, d, plan.All(p.stepsAreDone, guard.UnitRanFor(name, d)))
}

// reconcile compares an interrupted block with its host. It notes a reboot that has ended. If steps remain and the
// member has been started, the block begins again: its steps may have copied or checked files that etcd has
// changed since.
func (p *part) reconcile(v view.View) {
	stop := p.steps[0]
	for _, s := range p.unfinished() {
		if s.kind == rebootStep && hasRebooted(s, v) == nil {
			s.progress.State = statedir.StepDone
		}
	}
	_, unknown := view.HostFacts(v, stop.host)
	hasBeenStarted := unknown == nil && guard.UnitStopped(stop.host)(v) != nil
	if !stop.isBegun() || !hasBeenStarted || len(p.unfinished()) == 0 {
		return
	}
	for _, s := range p.steps {
		isRepeated := s.progress.State == statedir.StepDone && !s.isOnce
		if isRepeated || s == stop || (s.kind == rebootStep && s.isBegun()) {
			s.reset()
		}
	}
}

func (e *execution) rebootTimeout(s *Step) time.Duration {
	return cmp.Or(s.timeout, e.site.Deadlines[plan.Installing])
}

// returnOfHost is the procedure that waits for a host whose reboot an earlier run has begun.
type returnOfHost struct {
	*part
	reboot *Step
}

// Plan implements plan.Procedure.
func (r returnOfHost) Plan(v view.View) (plan.Plan, error) {
	answers := func(v view.View) error {
		_, err := view.HostFacts(v, r.reboot.host)
		return err
	}
	if answers(v) == nil {
		return plan.Plan{}, nil
	}
	wait := plan.Step{
		ID:     r.reboot.id,
		Title:  "wait until it is back from its reboot",
		Host:   r.reboot.host,
		Until:  answers,
		Longer: r.e.rebootTimeout(r.reboot),
	}
	return plan.Plan{ReadOnly: true, Stages: []plan.Stage{{Title: "wait for " + wait.Host, Steps: []plan.Step{wait}}}}, nil
}

// isRebooting reports whether an earlier run has begun a reboot whose end has not been seen.
func (p *part) isRebooting(v view.View) bool {
	return slices.ContainsFunc(p.unfinished(), func(s *Step) bool {
		return s.kind == rebootStep && s.isBegun() && hasRebooted(s, v) != nil
	})
}
