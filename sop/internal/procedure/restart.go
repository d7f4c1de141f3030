package procedure

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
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

func (p Restart) traits() plan.ProcedureTraits { return plan.ProcedureTraits{IgnoresClients: true} }

// Asks implements ScopeWidener.
func (p Restart) Asks(s *view.Scope) { view.SetToolsOnSubjectsOnly(s, true) }

// Plan implements Procedure.
func (p Restart) Plan(v view.View) (plan.Plan, error) {
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, "to diagnose the cluster: status")
	}
	plan := plan.Plan{Needs: slices.Concat(guard.RollingSafeguards(), []plan.Safeguard{guard.EveryVoterAnswers(), memberHostsReachable()})}
	plan.Stages = restartStages(v, p.Since, p.Soak)
	plan.Warnings = noQuorumWarnings(v)
	return step.UnlessDone(plan, v), nil
}

// Awaits implements Awaiter: it waits for a member that an interrupted run has just
// restarted, instead of treating it as down.
func (p Restart) Awaits(v view.View) error { return step.RunningMembersAnswer(v) }

// restartStages returns one stage for each member.
func restartStages(v view.View, since time.Time, soak time.Duration) []plan.Stage {
	var stages []plan.Stage
	for _, m := range rollingOrder(v) {
		h := v.HostOf(m)
		stages = append(stages, plan.Stage{Title: "restart " + v.MemberName(h), Steps: restartMember(v, h, since, soak)})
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

// restartMember returns the steps that restart one member. The leadership is checked when the
// step runs, not when the plan is made, because it may have moved in between.
func restartMember(v view.View, h string, since time.Time, soak time.Duration) []plan.Step {
	return restartUntil(v, h, plan.All(guard.UnitStartedAfter(h, since), guard.ConfigLoaded(h)), soak)
}

// restartUntil is like restartMember, but skips the restart if done already holds.
func restartUntil(v view.View, h string, done plan.Condition, soak time.Duration) []plan.Step {
	steps := []plan.Step{step.ReloadUnitBeforeRestart(h, done)}
	if len(v.Voters()) > 1 {
		steps = append(steps, transferLeadership(h, done, guard.MembershipSafeguards("", hasTransferee(h))...))
	}
	return append(append(steps, step.RestartFollower(v, h, done)...),
		plan.Step{ID: plan.StepSoak, Title: "soak", Host: h, Until: guard.UnitRanFor(h, soak), Sees: &view.Glimpse{Unit: true}, Patience: plan.Settling, Longer: soak},
	)
}

// transferLeadership returns the step that transfers the leadership away from a member before it becomes
// busy, if it is the leader by then.
func transferLeadership(h string, done plan.Condition, needs ...plan.Safeguard) plan.Step {
	return plan.Step{ID: plan.StepTransferLeader, Title: "transfer the leadership", Host: h, Act: plan.MoveLeader{From: h}, Until: plan.AnyOf(done, guard.LeaderElsewhere(h)), Sees: &view.Glimpse{Unit: true}, Patience: plan.Electing, Etcd: true, Needs: needs}
}

// noQuorumWarnings returns a warning if the cluster has no quorum while one member restarts.
func noQuorumWarnings(v view.View) []string {
	if n := v.Votes(); n.Voters < 3 {
		return []string{fmt.Sprintf("with %s, the cluster accepts no writes while a member restarts", view.Pluralize(n.Voters, "voter"))}
	}
	return nil
}

// memberHostsReachable checks that every member's host is reachable.
func memberHostsReachable() plan.Safeguard {
	return plan.Safeguard{Name: "reachable", Show: "ssh HOST true",
		Holds: func(v view.View) error {
			for _, m := range v.Members {
				name := v.HostOf(m)
				if h, ok := v.Host(name); !ok || !h.Reachable() {
					found, remedy := step.WhyUnreachable(v, name)
					return &plan.Refusal{Host: name, Found: found, Needed: "SSH access to every member's host", Hint: remedy}
				}
			}
			return nil
		}}
}
