package lifecycle

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// StartCluster ends a planned outage or a repair. It starts the members that are stopped, and then ends as a
// restore does: it chooses each primary, and resumes Patroni. It needs no record on the admin host.
type StartCluster struct{}

// String implements Procedure.
func (p StartCluster) String() string { return "startCluster" }

// Traits implements plan.HasTraits.
func (p StartCluster) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{PausesPatroni: true}
}

// Asks implements ScopeWidener. It has to find a paused scope even if the inventory lacks its hosts.
func (p StartCluster) Asks(s *view.Scope) {
	s.ReadsPausedScopes = true
	s.ReadsLiveScopes = true // for the pauses that users have made
}

// Plan implements Procedure.
func (p StartCluster) Plan(v view.View) (plan.Plan, error) {
	if err := p.checkHasCluster(v); err != nil {
		return plan.Plan{}, err
	}
	toStart, leftOut := membersToStart(v)
	if !procedure.WillHaveQuorum(v, toStart) {
		return plan.Plan{}, refuseStartWithoutQuorum(v, leftOut)
	}
	pl := procedure.RecoveryPlan(v, toStart)
	pl.Needs = slices.Concat(pl.Needs, []plan.Safeguard{guard.CredentialsValid()})
	pl.Reached = pl.Needs
	if len(toStart) > 0 {
		procedure.AddStages(&pl, procedure.StartMembers(v, toStart))
	}
	if !v.Linear {
		procedure.AddStages(&pl, procedure.Stage("wait for a quorum", procedure.WaitForQuorum(toStart)))
	}
	procedure.AddStages(&pl, procedure.StageIfAny("record the start", removeStopRecords(v)...)...)

	returns := recovery.Returns(v, procedure.RepairBy(p, pl, v))
	resume := p.returnPrimaries(&pl, v, returns)
	endsPause := len(recovery.PausedScopes(v)) > 0 || slices.ContainsFunc(returns, recovery.Return.Resumes)
	procedure.AddPostgresStage(&pl, v, resume, step.FinishReconnect(v, endsPause && len(resume) > 0))
	if len(resume) > 0 {
		procedure.WarnOfStoppedPatronis(&pl, v, returns...)
	}
	if len(toStart) > 0 { // last, so that a member that fails does not hold up PostgreSQL
		procedure.AddStages(&pl, procedure.AwaitMembers(v, toStart))
	}
	for _, s := range leftOut {
		stopped := advice.NoteOn(s.Host, "the member on %s is not started, because %s", s.Host, whyNotStartable(s))
		plan.WarnOfFollowUp(&pl, v, stopped.Advise("; to see what it needs, run %s", advice.StatusAsRoot()))
	}
	return step.UnlessDone(pl, v), nil
}

// returnPrimaries adds the precautions for the scopes that are not paused, and returns the steps that resume all.
func (p StartCluster) returnPrimaries(pl *plan.Plan, v view.View, returns []recovery.Return) []plan.Step {
	var resumed []string
	for _, r := range returns {
		if r.Resumes() {
			resumed = append(resumed, r.Prefix)
		}
	}
	isResumed := func(s recovery.Paused) bool { return slices.Contains(resumed, s.Prefix) }
	procedure.AnnounceChoices(pl, v, slices.DeleteFunc(recovery.PausedScopes(v), isResumed))
	return slices.Concat(
		procedure.AddPrecautions(pl, v, plan.TargetOf(p), returns),
		step.ResumeScopes(v, v.StoredClusterID(), view.Saved{}, resumed...),
	)
}

func (p StartCluster) checkHasCluster(v view.View) error {
	if file, isUnfinished := health.UnfinishedRestore(v); isUnfinished {
		return &plan.Refusal{
			Safeguard: safeguard.MemberData,
			Found:     "the restore of " + file + " was not finished",
			Needed:    "members with the data of one complete cluster",
			Hint:      advice.Say("finish it, which also starts the members: %s", advice.Run(advice.TargetRestore, file)),
		}
	}
	if v.OwnClusterID() == 0 && len(view.PresentClusters(v)) > 1 {
		return &plan.Refusal{
			Safeguard: safeguard.OneCluster,
			Found:     "the hosts have the data of several clusters, and this admin host has no record of the right one",
			Needed:    "members with the data of one complete cluster",
			Hint:      advice.Say("if a restore was interrupted, finish it on its admin host; otherwise see %s", advice.StatusAsRoot()),
		}
	}
	if health.NeverCreated(v) {
		return guard.RefuseNoCluster(v, procedure.StatusHint())
	}
	return nil
}

// membersToStart divides the members that do not answer. One that has exited with an error is tried again
// only if the quorum needs it.
func membersToStart(v view.View) (toStart []string, leftOut []view.MemberState) {
	down := v.MemberStatesWhere(func(s view.MemberState) bool { return !s.Alive && s.IsExpected(v) })
	for _, s := range down {
		if whyNotStartable(s) == "" {
			toStart = append(toStart, s.Host)
		}
	}
	needsAll := !procedure.WillHaveQuorum(v, toStart)
	for _, s := range down {
		switch {
		case slices.Contains(toStart, s.Host):
		case needsAll && s.Reachable && !s.HasLostData():
			toStart = append(toStart, s.Host)
		default:
			leftOut = append(leftOut, s)
		}
	}
	return toStart, leftOut
}

func whyNotStartable(s view.MemberState) string {
	switch {
	case !s.Reachable:
		return "its host cannot be reached"
	case s.HasLostData():
		return "it does not have its data"
	case s.Crash.Line != "":
		return "it exits with an error"
	}
	return ""
}

func refuseStartWithoutQuorum(v view.View, leftOut []view.MemberState) error {
	found := "too few members can start"
	for _, s := range leftOut {
		found += fmt.Sprintf("; on %s, %s", s.Host, whyNotStartable(s))
	}
	return &plan.Refusal{
		Safeguard: safeguard.Votes,
		Found:     found,
		Needed:    fmt.Sprintf("%d voters that have their data, and reach each other", view.Quorum(v.ClusterSize())),
		Hint: advice.Say("switch the hosts on, check their network and that their data disks are mounted, "+
			"and run the same command again; for details: %s", advice.StatusAsRoot()),
	}
}

func removeStopRecords(v view.View) (steps []plan.Step) {
	for _, h := range view.HostsWithStopRecord(v) {
		steps = append(steps, step.RemoveFile(plan.StepRecordStart, h, v.StopRecordPath(h), "remove the record of the stop"))
	}
	return step.InParallel(steps)
}
