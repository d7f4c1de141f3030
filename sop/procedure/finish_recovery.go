package procedure

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// FinishRecovery is the goal of a restore or a rebuild once its cluster serves. Members may have come
// and gone since, and it leaves them alone.
type FinishRecovery struct {
	Command   string
	LockedOut []string // hosts whose clients cannot log in
}

func (p FinishRecovery) String() string { return p.Command }

// Plan implements plan.Procedure.
func (p FinishRecovery) Plan(v view.View) (plan.Plan, error) { return p.RemainingPlan(v), nil }

// RemainingPlan is Plan for a caller that needs no error.
func (p FinishRecovery) RemainingPlan(v view.View) plan.Plan {
	pl := plan.Plan{Needs: guard.ServingSafeguards()}
	var resume []plan.Step
	if len(recovery.PausedScopes(v)) > 0 {
		resume = step.ResumeScopes(v, v.ClusterID(), view.Saved{})
		pl.Needs = []plan.Safeguard{guard.QuorumHolds(), guard.OneCluster(), guard.ClusterIDAsRecorded()}
		pl.Finishes = p
		AnnounceChoices(&pl, v, recovery.PausedScopes(v))
	}
	AddPostgresStage(&pl, v, resume, step.FinishReconnect(v, len(resume) > 0, p.LockedOut...))
	if len(pl.PendingSteps(v)) == 0 {
		return plan.Plan{NoCluster: !pl.Empty()}
	}
	return pl
}

// AwaitsResume reports whether the recorded cluster serves, and has a scope that a recovery left paused.
func AwaitsResume(v view.View) bool {
	isInUse := func(p recovery.Paused) bool { return !p.IsUnused() }
	return v.ClusterID() == v.Admin.ClusterID && slices.ContainsFunc(recovery.PausedScopes(v), isInUse)
}
