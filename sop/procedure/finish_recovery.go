package procedure

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// finishRecovery is the goal of a restore or a rebuild once its cluster serves. Members may have come
// and gone since, and it leaves them alone.
type finishRecovery struct {
	command   string
	lockedOut []string // hosts whose clients cannot log in
}

func (p finishRecovery) String() string { return p.command }

func (p finishRecovery) Plan(v view.View) (plan.Plan, error) { return p.plan(v), nil }

func (p finishRecovery) plan(v view.View) plan.Plan {
	pl := plan.Plan{Needs: guard.ServingSafeguards()}
	var resume []plan.Step
	if len(recovery.PausedScopes(v)) > 0 {
		resume = step.ResumeScopes(v, v.ClusterID(), view.Saved{})
		pl.Needs = []plan.Safeguard{guard.QuorumHolds(), guard.OneCluster(), guard.ClusterIDAsRecorded()}
		pl.Finishes = p
		announceChoices(&pl, v, recovery.PausedScopes(v))
	}
	addPostgresStage(&pl, v, resume, step.FinishReconnect(v, len(resume) > 0, p.lockedOut...))
	if len(pl.PendingSteps(v)) == 0 {
		return plan.Plan{NoCluster: !pl.Empty()}
	}
	return pl
}

// awaitsResume reports whether the recorded cluster serves, and has a scope that a recovery left paused.
func awaitsResume(v view.View) bool {
	isInUse := func(p recovery.Paused) bool { return !p.IsUnused() }
	return v.ClusterID() == v.Admin.ClusterID && slices.ContainsFunc(recovery.PausedScopes(v), isInUse)
}
