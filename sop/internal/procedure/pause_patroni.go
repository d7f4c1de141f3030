package procedure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/plan/fact"
	"github.com/etcdrill/etcdrill/sop/internal/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/text/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// PausePatroni keeps a PostgreSQL cluster from promoting a replica during a repair by hand. Unlike patronictl, it
// needs no Patroni that reaches etcd. If etcd accepts no writes, it stops the Patronis that may lack rows instead.
// StartCluster undoes both.
type PausePatroni struct {
	Scope string // Patroni's name of the cluster
}

// String implements Procedure.
func (p PausePatroni) String() string { return "pausePatroni " + p.Scope }

func (p PausePatroni) traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{PausesPatroni: true, LeavesPatroniPaused: true}
}

// Asks implements ScopeWidener.
func (p PausePatroni) Asks(s *view.Scope) { StartCluster{}.Asks(s) }

// Plan implements Procedure.
func (p PausePatroni) Plan(v view.View) (plan.Plan, error) {
	scopes, err := p.scopes(v)
	if err != nil {
		return plan.Plan{}, err
	}
	needs := []plan.Safeguard{guard.InventoryValid(), guard.CredentialsValid(), guard.ClusterIDAsRecorded()}
	pl := plan.Plan{Needs: needs, Reached: needs, NoCluster: !v.Linear, Parting: votersWithoutLeader(v)}
	var returns []recovery.Return
	for _, s := range scopes {
		r, err := s.PauseOnRequest(v)
		if err != nil {
			return plan.Plan{}, err
		}
		returns = append(returns, r)
		pl.Reached = append(slices.Clip(pl.Reached), step.CanHoldPatronis(r))
		if recovery.AcceptsWrites(v) {
			addStages(&pl, stage("wait for Patroni", waitForPause(v, s)))
		}
	}
	addPrecautions(&pl, v, string(advice.TargetPausePatroni), returns)
	warnOfUnreadInstances(&pl, v)
	notes := plan.NotesOf(pl)
	if pl = step.UnlessDone(pl, v); pl.Empty() {
		plan.Warn(&pl, v, notes...)
	}
	for _, r := range returns {
		warnOfUnpausedPatronis(&pl, v, r.Paused)
	}
	plan.WarnOfFollowUp(&pl, v, adviseStartCluster("after your repair, have the primary chosen and Patroni resumed:"))
	return pl, nil
}

// scopes returns the named scope, or all groups of a Citus cluster.
func (p PausePatroni) scopes(v view.View) (named []recovery.Scope, err error) {
	var known []string
	for _, s := range recovery.ScopesInUse(v) {
		known = append(known, s.Name())
		if s.Name() == p.Scope || strings.HasPrefix(s.Name(), p.Scope+"/") {
			named = append(named, s)
		}
	}
	if len(named) > 0 {
		return named, nil
	}
	return nil, plan.RefusalSpec{
		Safeguard: safeguard.PatroniPaused,
		Found:     fmt.Sprintf("no Patroni cluster %q was found; found: %s", p.Scope, textfmt.OrNone(strings.Join(known, ", "))),
		Needed:    "the scope of a Patroni that uses the v3 API of this etcd",
		Hint:      advice.Say("check the name; without a quorum, a dry run needs -sudo to find it"),
	}.Build()
}

func waitForPause(v view.View, planned recovery.Scope) plan.Step {
	return plan.Reading(plan.Step{
		ID:    plan.StepWaitPatroni,
		Title: "wait until each Patroni that reaches etcd reports the pause",
		Until: func(v view.View) error {
			s, exists := recovery.LiveScope(v, planned.Prefix)
			if !exists {
				return step.ErrScopesUnread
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
	}, fact.OtherHosts(planned.Hosts(v)...))
}

func warnOfUnpausedPatronis(pl *plan.Plan, v view.View, s recovery.Paused) {
	if live, _ := recovery.LiveScope(v, s.Prefix); live.IsPausedByUser() {
		announce(pl, v, alreadyPausedWarning(s.Name()))
	}
	if !recovery.AcceptsWrites(v) {
		plan.WarnOfFollowUp(pl, v, advice.Notef("etcd cannot store a pause now, so Patronis of %s are stopped instead. "+
			"Do not start them by hand", s.Name()).In(s.Name()))
		if rivals := s.SilentRivals(); len(rivals) > 0 {
			plan.WarnOfFollowUp(pl, v, advice.Notef("the Patronis of %s on %s cannot be stopped, because those hosts do "+
				"not answer. Until a pause is stored, the first to reach etcd can promote an instance that lacks rows. "+
				"So bring the last primary's host back before the others", s.Name(), strings.Join(rivals, ", ")).In(s.Name()))
		}
		return
	}
	for _, i := range s.Instances {
		willReport := i.Answers() && s.UsesEtcd(v, i)
		if !willReport && !i.Status.Paused {
			announce(pl, v, advice.NoteOn(i.Host, "Patroni of %s is not waited for. "+
				"It reads the pause when it reaches etcd", i))
		}
	}
}
