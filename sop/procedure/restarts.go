package procedure

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// RestartStages returns one stage for each member.
func RestartStages(v view.View, since time.Time, soak time.Duration) []plan.Stage {
	var stages []plan.Stage
	for _, m := range RollingOrder(v) {
		h := v.HostOf(m)
		restarted := plan.All(guard.UnitStartedAfter(h, since), guard.ConfigLoaded(h))
		stages = append(stages, RestartStage(v, h, restarted, soak))
	}
	return stages
}

// RollingOrder returns the members sorted by host, with the leader last.
func RollingOrder(v view.View) []view.Member {
	leader, _ := v.Leader()
	order := slices.Clone(v.Members)
	slices.SortStableFunc(order, func(a, b view.Member) int {
		switch {
		case a.ID == leader.ID:
			return 1
		case b.ID == leader.ID:
			return -1
		}
		return strings.Compare(v.HostOf(a), v.HostOf(b))
	})
	return order
}

// RestartStage restarts one member, unless done already holds.
func RestartStage(v view.View, h string, done plan.Condition, soak time.Duration) plan.Stage {
	watchUnit := SoakAfterStart(h, soak)
	watchUnit = watchUnit.Reading(fact.OnlyUnit)
	steps := slices.Concat(PrepareRestart(v, h, done), step.RestartFollower(v, h, done))
	return Stage("restart "+v.MemberName(h), append(steps, watchUnit)...)
}

// PrepareRestart makes systemd reread the unit, and transfers the leadership away from the member.
func PrepareRestart(v view.View, h string, done plan.Condition) []plan.Step {
	steps := []plan.Step{step.ReloadUnitBeforeRestart(h, done)}
	if len(v.Voters()) > 1 {
		steps = append(steps, TransferIfLeader(h, done, guard.MembershipSafeguards("", HasTransferee(h))...))
	}
	return steps
}

// StopAndAwaitSilence returns the step that stops a member, and ends when it no longer answers.
func StopAndAwaitSilence(v view.View, h string) plan.Step {
	s := step.StopUnit(v, h)
	s.Until = plan.All(s.Until, noLongerAnswers(h))
	s.Patience = plan.Starting // systemd kills a process that hangs only after its own timeout
	return s
}

// noLongerAnswers also notices a member whose process the host does not show, such as one in a container.
func noLongerAnswers(h string) plan.Condition {
	return func(v view.View) error {
		if view.MemberStateOn(v, h).Alive {
			return fmt.Errorf("the member on %s still answers, although %s is stopped", h, v.UnitName(h))
		}
		return nil
	}
}
