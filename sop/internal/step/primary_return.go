package step

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PauseScope returns the step that pauses a scope in the running cluster.
func PauseScope(v view.View, s recovery.Scope, pause plan.PausePatroni) plan.Step {
	step := plan.Step{
		ID:    plan.StepPausePatroni,
		Title: "pause Patroni of " + s.Name(),
		Act:   pause,
		Until: func(v view.View) error {
			if !v.HasReadKeysOf(s.Prefix) {
				return recovery.ErrKeysUnread
			}
			if now, exists := recovery.LiveScope(v, s.Prefix); exists && !now.IsPaused() {
				return fmt.Errorf("%s is not paused", s.Name())
			}
			return nil
		},
	}.Reading(fact.OtherHosts(s.Hosts(v)...))
	return plan.ForScope(s.Prefix, step)[0]
}

// PauseForRepair is PauseScope for a run of some target.
func PauseForRepair(v view.View, r recovery.Return, target string) plan.Step {
	pause := PauseScope(v, r.Scope, plan.PausePatroni{Prefix: r.Prefix, By: target})
	return plan.ForClient("patroni", WithSafeguards(pause, guard.NoAlarm()))[0]
}

// WaitForPause returns the step that waits until the Patronis of a scope have read its pause.
func WaitForPause(v view.View, planned recovery.Scope) plan.Step {
	return plan.Step{
		ID:    plan.StepWaitPatroni,
		Title: "wait until each Patroni that reaches etcd reports the pause",
		Until: func(v view.View) error {
			s, exists := recovery.LiveScope(v, planned.Prefix)
			if !exists {
				return recovery.ErrKeysUnread
			}
			for _, i := range s.Instances {
				if i.Answers() && s.UsesEtcd(v, i) && !i.Status.Paused {
					return fmt.Errorf("%s does not report the pause", i)
				}
			}
			return nil
		},
		Patience: plan.Settling,
		Longer:   planned.Timing(v).ReturnTime(),
	}.Reading(fact.OtherHosts(planned.Hosts(v)...))
}

// BeforeRepair returns the steps of a precaution that come before etcd is back.
func BeforeRepair(v view.View, r recovery.Return, target string) []plan.Step {
	if r.Precaution == recovery.PauseFirst {
		return []plan.Step{PauseForRepair(v, r, target)}
	}
	steps := setFences(v, r, target)
	if r.SearchesBeforeRepair() && target != string(advice.TargetPausePatroni) {
		steps = append(steps, plan.ForClient("patroni", searchBeforeRepair(r.Primary))...)
	}
	return plan.ForScope(r.Prefix, steps...)
}

// StartBeforeRepair returns the step that starts the Patroni of the chosen instance, unless that has to wait for etcd.
func StartBeforeRepair(v view.View, r recovery.Return) []plan.Step {
	if !r.StartsPatroni(v) || startsAfterRepair(v, r) {
		return nil
	}
	return plan.ForClient("patroni", plan.ForScope(r.Prefix, startChosen(v, r))...)
}

// AfterRepair returns the steps that then give the scope its primary, and undo the precaution.
func AfterRepair(v view.View, r recovery.Return, target string) []plan.Step {
	s := pausedScope{Scope: r.Scope, target: target, hosts: r.Hosts(v), fenced: fencesAfter(v, r, target), restarts: true}
	if live, exists := recovery.LiveScope(v, r.Prefix); exists && !live.IsPaused() {
		s.unpausedRevision = &live.ConfigRevision
	}
	if leader, isUndisputed := r.Undisputed(v); isUndisputed {
		s.chosen = &leader
	}
	switch r.Precaution {
	case recovery.Fence:
		return s.withoutPause(v, r)
	case recovery.FenceAndPause:
		pause := []plan.Step{PauseForRepair(v, r, target)}
		return append(s.inLane(v, slices.Concat(pause, LiftBlocksOnceProtected(v, r), awaitStops(r))...), s.steps(v)...)
	case recovery.PauseFirst, recovery.OnlyResume:
		return s.steps(v)
	case recovery.OnlyLift:
		return s.inLane(v, s.lift(v, s.fenced, isProtected(s.Scope))...)
	}
	return nil
}

// withoutPause returns the steps for a scope whose chosen instance takes the lead by itself.
func (s pausedScope) withoutPause(v view.View, r recovery.Return) []plan.Step {
	var steps, exclusions []plan.Step
	others := s.fenced
	if s.chosen != nil {
		var chosen []recovery.Instance
		chosen, others = s.chosenAndOthers(v, s.fenced)
		steps = s.lift(v, chosen)
	}
	if r.StartsPatroni(v) && startsAfterRepair(v, r) {
		steps = append(steps, startChosen(v, r))
	}
	neverSpared := func(view.View) error { return errors.New("a waiver gives up its rows") }
	for _, i := range r.ToExclude(v) {
		exclusions = append(exclusions, exclude(v, s.withFence(i), s.target, neverSpared)...)
	}
	steps = slices.Concat(
		steps,
		[]plan.Step{waitForPrimary(v, r)},
		LiftBlocksOnceProtected(v, r),
		awaitStops(r),
		exclusions,
		s.lift(v, others, isProtected(s.Scope)),
	)
	if err := r.CheckNotOvertaken(v); err != nil && r.HasFences() {
		steps = append(steps, reportOvertaken(r, err))
	}
	return s.inLane(v, steps...)
}

// reportOvertaken fails the run that finds a primary in spite of its fence, as after a promotion by hand.
func reportOvertaken(r recovery.Return, err error) plan.Step {
	return plan.Step{
		ID:    plan.StepWaitPrimary,
		Title: "check that the primary of " + r.Name() + " has all rows",
		Until: func(view.View) error { return plan.FinalError{Err: err} },
	}
}

func startsAfterRepair(v view.View, r recovery.Return) bool {
	return r.Primary.Fence.Exists() || dependsOnOwnMember(v, r.Primary)
}

// dependsOnOwnMember reports whether a Patroni has to be started after the repair. By Requires= or Wants= it could
// start a member out of turn, and by After= it would wait for one that is activating until there is a quorum.
func dependsOnOwnMember(v view.View, i recovery.Instance) bool {
	_, isMember := v.Wanted.Host(i.Host)
	return isMember && view.MemberStateOn(v, i.Host).Unit.Active != "active"
}

// startChosen starts the Patroni of the chosen instance, unless that would now have it rewound.
func startChosen(v view.View, r recovery.Return) plan.Step {
	i := r.Primary
	s := plan.Step{
		ID:    plan.StepStartPatroni,
		Title: "start Patroni of " + i.Name + ", which has the newest data",
		Host:  i.Host,
		Needs: []plan.Safeguard{rewindsNoRows(i)},
		Act:   clientUnitAction(i.Host, i.Config.Unit, host.Start),
		Until: func(v view.View) error {
			if !unitOfPatroni(v, i).Runs() {
				return fmt.Errorf("%s on %s is stopped", i.Config.Unit, i.Host)
			}
			return nil
		},
	}
	s.IfItFails = "Patroni of " + i.String() + " has not started"
	return s.Reading(fact.OtherHosts(r.Hosts(v)...))
}

// waitForPrimary waits for the instance that Patroni makes the primary. If there is none, the next plan finds fences
// beside an etcd that accepts writes, and so pauses the scope.
func waitForPrimary(v view.View, r recovery.Return) plan.Step {
	watch := &recovery.PrimaryWatch{Return: r}
	s := plan.Step{
		ID:       plan.StepWaitPrimary,
		Title:    "wait until " + r.Name() + " has a primary",
		Until:    watch.Check,
		Patience: plan.Settling,
		Longer:   r.Timing(v).ReturnTime(),
	}
	if !r.HasFences() {
		return s
	}
	if r.MayNeedCrashRecovery(v) {
		s.Longer += recovery.CrashRecoveryTime
	}
	return withAlternative(s)
}
