package procedure

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Restart is a rolling restart: one member at a time, followers first, and the leader
// last, after a leadership transfer.
//
// Its goal is that every process started after Since. That time is kept in the journal, so
// that an interrupted run resumes instead of starting over.
type Restart struct {
	Since time.Time     // processes that started before this are restarted
	Soak  time.Duration // how long each must run before the next is restarted
}

// String implements Procedure.
func (p Restart) String() string { return "restart" }

// Traits implements plan.HasTraits.
func (p Restart) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		Awaits:         step.RunningMembersAnswer,
		IgnoresClients: true,
	}
}

// Asks implements ScopeWidener.
func (p Restart) Asks(s *view.Scope) { s.ToolsOnSubjectsOnly = true }

// Plan implements Procedure.
func (p Restart) Plan(v view.View) (plan.Plan, error) {
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, statusHint())
	}
	return step.UnlessDone(plan.Plan{
		Needs:  append(guard.RollingSafeguards(guard.SpareHosts(v)...), allMembersReachable()...),
		Stages: restartStages(v, p.Since, p.Soak),
	}, v), nil
}

// restartStages returns one stage for each member.
func restartStages(v view.View, since time.Time, soak time.Duration) []plan.Stage {
	var stages []plan.Stage
	for _, m := range rollingOrder(v) {
		h := v.HostOf(m)
		restarted := plan.All(guard.UnitStartedAfter(h, since), guard.ConfigLoaded(h))
		stages = append(stages, restartStage(v, h, restarted, soak))
	}
	return stages
}

// rollingOrder returns the members sorted by host, with the leader last.
func rollingOrder(v view.View) []view.Member {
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

// restartStage restarts one member, unless done already holds.
func restartStage(v view.View, h string, done plan.Condition, soak time.Duration) plan.Stage {
	watchUnit := soakAfterStart(h, soak)
	watchUnit = watchUnit.Reading(fact.OnlyUnit)
	steps := slices.Concat(prepareRestart(v, h, done), step.RestartFollower(v, h, done))
	return stage("restart "+v.MemberName(h), append(steps, watchUnit)...)
}

// prepareRestart makes systemd reread the unit, and transfers the leadership away from the member.
func prepareRestart(v view.View, h string, done plan.Condition) []plan.Step {
	steps := []plan.Step{step.ReloadUnitBeforeRestart(h, done)}
	if len(v.Voters()) > 1 {
		steps = append(steps, transferIfLeader(h, done, guard.MembershipSafeguards("", hasTransferee(h))...))
	}
	return steps
}
