package step

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/plan/fact"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// ErrScopesUnread means that an observation lacks view.LiveScopes.
var ErrScopesUnread = errors.New("the keys of Patroni could not be read")

// PauseScope returns the step that pauses a scope in the running cluster.
func PauseScope(v view.View, s recovery.Scope, pause plan.PausePatroni) plan.Step {
	step := plan.Reading(plan.Step{
		ID:    plan.StepPausePatroni,
		Title: "pause Patroni of " + s.Name(),
		Act:   pause,
		Until: func(v view.View) error {
			if !view.HasReadKeysOf(v, s.Prefix) {
				return ErrScopesUnread
			}
			if now, exists := recovery.LiveScope(v, s.Prefix); exists && !now.IsPaused() {
				return fmt.Errorf("%s is not paused", s.Name())
			}
			return nil
		},
	}, fact.OtherHosts(s.Hosts(v)...))
	return plan.ForScope(s.Prefix, step)[0]
}

// pauseForRepair is PauseScope for a run of some target.
func pauseForRepair(v view.View, r recovery.Return, target string) plan.Step {
	pause := PauseScope(v, r.Scope, plan.PausePatroni{Prefix: r.Prefix, By: target, GivesUp: r.GivesUp})
	return plan.ForClient("patroni", WithSafeguards(pause, guard.NoAlarm()))[0]
}

// BeforeRepair returns the steps of a precaution that come before etcd is back.
func BeforeRepair(v view.View, r recovery.Return, target string) []plan.Step {
	switch {
	case r.Precaution == recovery.PauseFirst, r.Precaution == recovery.KeepPause && recovery.AcceptsWrites(v):
		return []plan.Step{pauseForRepair(v, r, target)}
	case r.StartsPatroni() && !dependsOnOwnMember(v, r.Primary):
		return plan.ForClient("patroni", plan.ForScope(r.Prefix, startChosen(r))...)
	}
	return plan.ForScope(r.Prefix, holdPatronis(v, r, target)...)
}

// AfterRepair returns the steps that then give the scope its primary, and undo the precaution.
func AfterRepair(v view.View, r recovery.Return, target string) []plan.Step {
	s := pausedScope{Scope: r.Scope, hosts: r.Hosts(v), held: r.Held(), restarts: true}
	for _, i := range toHold(v, r) {
		if !s.holds(i) {
			s.held = append(s.held, i)
		}
	}
	if live, exists := recovery.LiveScope(v, r.Prefix); exists && !live.IsPaused() {
		s.unpausedRevision = &live.ConfigRevision
	}
	if r.Primary.Host != "" && r.IsChosen(r.Primary) {
		s.chosen = &r.Primary
	}
	switch r.Precaution {
	case recovery.LeaveToPatroni, recovery.KeepKey:
		s.hosts = slices.DeleteFunc(s.hosts, func(name string) bool { return !view.HostOrZero(v, name).Reachable() })
		if r.StartsPatroni() && dependsOnOwnMember(v, r.Primary) {
			return s.inLane(v, startChosen(r), waitForPrimary(v, r, target))
		}
		return s.inLane(v, waitForPrimary(v, r, target))
	case recovery.HoldFirst:
		underPause := s.steps(v)
		if r.HoldDelaysFailover(v) {
			underPause = s.stepsAwaiting(v, awaitedPrimary(v, r, target, s.resume().Until))
		}
		return slices.Concat(s.inLane(v, pauseForRepair(v, r, target)), s.inLane(v, awaitStops(v, r)...), underPause)
	case recovery.PauseFirst, recovery.OnlyResume:
		return s.steps(v)
	case recovery.KeepPause:
		if !recovery.AcceptsWrites(v) { // otherwise the pause has come first
			return s.inLane(v, pauseForRepair(v, r, target))
		}
	case recovery.OnlyRelease:
		return s.inLane(v, release(v, s.held)...)
	}
	return nil
}

// stepsAwaiting is steps with a wait for the silent last primary before the election. If that host answers, the run
// makes a new plan there, because this one has no steps that start its instance.
func (s pausedScope) stepsAwaiting(v view.View, last *plan.AwaitedPrimary) []plan.Step {
	s.chosen = nil // all Patronis are started first, because a new plan knows only the stops that have a record
	steps := s.steps(v)
	answers := func(v view.View) error {
		_, err := view.HostFacts(v, last.Host)
		return err
	}
	election := slices.IndexFunc(steps, func(step plan.Step) bool { return step.ID == plan.StepElectPrimary })
	for n, step := range steps[:election] {
		if step.Act == nil {
			steps[n].Until = plan.AnyOf(answers, step.Until)
		}
	}
	plan.StepExtrasOf(&steps[election]).AwaitedPrimary = last
	return steps
}

// dependsOnOwnMember reports whether a Patroni has to be started after the repair. By Requires= or Wants= it could
// start a member out of turn, and by After= it would wait for one that is activating until there is a quorum.
func dependsOnOwnMember(v view.View, i recovery.Instance) bool {
	_, isMember := v.Wanted.Host(i.Host)
	return isMember && view.MemberStateOn(v, i.Host).Unit.Active != "active"
}

// startChosen starts the Patroni of the chosen instance, unless that would now have it rewound.
func startChosen(r recovery.Return) plan.Step {
	i := r.Primary
	s := plan.Step{
		ID:    plan.StepStartPatroni,
		Title: "start Patroni of " + i.Name + ", which has the newest data",
		Host:  i.Host,
		Act:   clientUnitAction(i.Host, i.Config.Unit, host.Start),
		Until: func(v view.View) error {
			if !unitOfPatroni(v, i).Runs() && r.CheckNotOvertaken(view.LiveKeysOf(v, r.Prefix)) == nil {
				return fmt.Errorf("%s on %s is stopped", i.Config.Unit, i.Host)
			}
			return nil
		},
	}
	plan.StepExtrasOf(&s).IfItFails = "Patroni of " + i.String() + " has not started"
	return s
}

// waitForPrimary waits for the instance that Patroni makes the primary.
func waitForPrimary(v view.View, r recovery.Return, target string) plan.Step {
	s := plan.Step{
		ID:    plan.StepWaitPrimary,
		Title: "wait until " + r.Name() + " has a primary",
		Until: func(v view.View) error {
			live, exists := recovery.LiveScope(v, r.Prefix)
			if !exists {
				return ErrScopesUnread
			}
			return live.CheckHasPrimary()
		},
		Patience: plan.Settling,
		Longer:   r.Timing(v).ReturnTime(),
	}
	if r.Precaution == recovery.KeepKey {
		s.Title = "keep the leader key, and " + s.Title
		plan.StepExtrasOf(&s).KeepsKey = &plan.PausePatroni{Prefix: r.Prefix, By: target, GivesUp: r.GivesUp}
	}
	if r.KeyDelaysFailover(v, target) {
		plan.StepExtrasOf(&s).AwaitedPrimary = awaitedPrimary(v, r, target, s.Until)
	}
	return s
}

func awaitedPrimary(v view.View, r recovery.Return, target string, tooLate plan.Condition) *plan.AwaitedPrimary {
	pause := plan.Independently([]plan.Step{pauseForRepair(v, r, target)})[0]
	return &plan.AwaitedPrimary{Host: r.GivesUp, TooLate: tooLate, Pause: pause}
}
