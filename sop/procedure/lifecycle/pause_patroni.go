package lifecycle

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PausePatroni keeps a PostgreSQL cluster from promoting a replica during a repair by hand. Unlike patronictl, it
// needs no Patroni that reaches etcd. If etcd accepts no writes, it fences the instances that may lack rows instead.
// StartCluster undoes both.
type PausePatroni struct {
	Scope string // Patroni's name of the cluster
}

// String implements Procedure.
func (p PausePatroni) String() string { return "pausePatroni " + p.Scope }

// Traits implements plan.HasTraits.
func (p PausePatroni) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{PausesPatroni: true, LeavesPatroniPaused: true}
}

// Asks implements ScopeWidener.
func (p PausePatroni) Asks(s *view.Scope) { StartCluster{}.Asks(s) }

// Plan implements Procedure.
func (p PausePatroni) Plan(v view.View) (plan.Plan, error) {
	if err := p.checkIsListed(v); err != nil {
		return plan.Plan{}, err
	}
	returns, err := p.Returns(v)
	if err != nil {
		return plan.Plan{}, err
	}
	needs := []plan.Safeguard{guard.InventoryValid(), guard.CredentialsValid(), guard.ClusterIDAsRecorded()}
	pl := plan.Plan{Needs: needs, Reached: needs, NoCluster: !v.Linear, Leaving: procedure.VotersWithoutLeader(v)}
	pl.Stages = procedure.FenceStages(v, procedure.WithoutHidden(returns), plan.TargetOf(p))
	for _, r := range returns {
		if len(r.RunningUnfenced()) > 0 {
			pl.Needs = append(slices.Clip(pl.Needs), step.CanFence(r))
			pl.Reached = pl.Needs
		}
		procedure.AddStages(&pl, p.afterFences(v, r)...)
	}
	for _, r := range procedure.WithoutHidden(returns) {
		if r.Precaution == recovery.PauseFirst {
			procedure.AnnounceChoice(&pl, v, r.Paused)
		}
		procedure.AnnounceFences(&pl, v, r)
	}
	procedure.WarnOfUnreadInstances(&pl, v)
	notes := pl.Warnings
	if pl = step.UnlessDone(pl, v); pl.Empty() {
		plan.Warn(&pl, v, notes...)
	}
	for _, r := range returns {
		warnOfUnpausedPatronis(&pl, v, r.Paused)
		p.adviseAfterBoot(&pl, v, r)
	}
	plan.WarnOfFollowUp(&pl, v, adviseStartCluster("after your repair, have the primary chosen and Patroni resumed:"))
	return pl, nil
}

// afterFences returns the stages that end the run for one scope.
func (p PausePatroni) afterFences(v view.View, r recovery.Return) []plan.Stage {
	bringsQuorumBack := len(r.Unblock) > 0 && !v.Linear && procedure.WillHaveQuorum(v, nil)
	switch {
	case bringsQuorumBack && r.UsesV3API():
		pause := append([]plan.Step{step.PauseForRepair(v, r, plan.TargetOf(p))}, step.LiftBlocksOnceProtected(v, r)...)
		return []plan.Stage{procedure.Stage("wait for a quorum", procedure.WaitForQuorum(nil)), procedure.Stage("pause Patroni", pause...)}
	case r.Precaution == recovery.Fence:
		return procedure.StageIfAny("check the fences", failForSilentRivals(v, r)...)
	case recovery.AcceptsWrites(v):
		return []plan.Stage{procedure.Stage("wait for Patroni", step.WaitForPause(v, r.Scope))}
	}
	return nil
}

// adviseAfterBoot says how a blocked member joins again. The repair by hand may need its vote.
func (p PausePatroni) adviseAfterBoot(pl *plan.Plan, v view.View, r recovery.Return) {
	if hosts := recovery.BlockedHosts(r.Blocks); len(hosts) > 0 {
		note := advice.Notef("when %s has booted, fence its instance and let it reach etcd again:", strings.Join(hosts, " or "))
		plan.WarnOfFollowUp(pl, v, note.In(r.Name()).Advise("%s", advice.Run(advice.TargetPausePatroni, p.Scope)))
	}
}

// checkIsListed refuses fences that would miss an instance. A pause in etcd reaches them all.
func (p PausePatroni) checkIsListed(v view.View) error {
	if recovery.AcceptsWrites(v) {
		return nil
	}
	isOther := func(u recovery.Unlisted) bool { return !p.names(u.Name()) || u.IsPaused() }
	listed := recovery.AllListed(v, slices.DeleteFunc(recovery.UnlistedScopes(v, len(v.Alarms()) > 0), isOther))
	if why := listed.Holds(v); why != nil {
		return plan.AsRefusal(v, listed, why)
	}
	return nil
}

func (p PausePatroni) names(scope string) bool {
	return scope == p.Scope || strings.HasPrefix(scope, p.Scope+"/")
}

// Returns decides for the named scope, or for all groups of a Citus cluster.
func (p PausePatroni) Returns(v view.View) (named []recovery.Return, err error) {
	var known []string
	for _, s := range recovery.ScopesInUse(v) {
		known = append(known, s.Name())
		if p.names(s.Name()) {
			named = append(named, s.PauseOnRequest(v))
		}
	}
	if len(named) > 0 {
		return named, nil
	}
	return nil, &plan.Refusal{
		Safeguard: safeguard.PatroniPaused,
		Found:     fmt.Sprintf("no Patroni cluster %q was found; found: %s", p.Scope, textfmt.OrNone(strings.Join(known, ", "))),
		Needed:    "the scope of a Patroni that uses the v3 API of this etcd",
		Hint:      advice.Say("check the name; without a quorum, a dry run needs -sudo to find it"),
	}
}

// failForSilentRivals returns a step that fails, if a silent host makes the scope unsafe. It is no safeguard of the
// plan, because the other instances need their fences all the same.
func failForSilentRivals(v view.View, r recovery.Return) []plan.Step {
	check := step.NoSilentRival(v, r)
	why := plan.UnwaivedError(check, check.Holds(v), v.WaivedSafeguards)
	if why == nil {
		return nil
	}
	return []plan.Step{{
		ID:    plan.StepWaitPatroni,
		Title: "fail, because a host of " + r.Name() + " does not answer and cannot be fenced",
		Until: func(v view.View) error { return plan.FinalError{Err: plan.AsRefusal(v, check, why)} },
	}}
}

func warnOfUnpausedPatronis(pl *plan.Plan, v view.View, s recovery.Paused) {
	if live, _ := recovery.LiveScope(v, s.Prefix); live.IsPausedByUser() {
		procedure.Announce(pl, v, alreadyPausedWarning(s.Name()))
	}
	if !recovery.AcceptsWrites(v) {
		procedure.Announce(pl, v, advice.Notef("etcd cannot store a pause now, so instances of %s will be fenced instead",
			s.Name()).In(s.Name()))
		return
	}
	for _, i := range s.Instances {
		willReport := i.Answers() && s.UsesEtcd(v, i)
		if !willReport && !i.Status.Paused {
			procedure.Announce(pl, v, advice.NoteOn(i.Host, "Patroni of %s is not waited for. "+
				"It reads the pause when it reaches etcd", i))
		}
	}
}
