package runbook

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/reconcile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// openWithForecasts opens the list, makes the dry run of each command, and returns the first refusal that no earlier
// command resolves.
func (a *application) openWithForecasts(ctx context.Context, explain engine.Explainer) error {
	a.planned = map[reconcile.Kind]forecast{}
	explainStaged := func(ctx context.Context, p plan.Procedure) (plan.Plan, view.View, error) {
		kind := a.kindOf(p)
		if !a.review.CanBePlanned(a.basis, kind) {
			return plan.Plan{}, view.View{}, errNotRun
		}
		var f forecast
		if f.err = a.useHosts(ctx, a.review.HostsBefore(a.basis, kind)); f.err == nil {
			f.plan, f.view, f.err = explain(ctx, asCommandFor(kind, p))
		}
		a.planned[kind] = f
		return f.plan, f.view, f.err
	}
	first, err := a.execution.Open(ctx, a.site, a.basis, explainStaged)
	if err != nil || len(a.review.Changes) == 0 {
		return err
	}
	_, _, _ = explainStaged(ctx, first) // checkForecast reads the result
	if err := a.useHosts(ctx, a.ownHosts()); err != nil {
		return err
	}
	for i, change := range a.review.Changes {
		if err := a.checkForecast(change, a.list.steps[i]); err != nil {
			return err
		}
	}
	return nil
}

func (a *application) checkForecast(change reconcile.Change, s *Step) error {
	f, isPlanned := a.planned[change.Kind]
	if !isPlanned {
		return nil
	}
	if f.err != nil && !errors.Is(f.err, plan.ErrRefused) {
		return fmt.Errorf("%s: %w", change.CommandLine(), f.err)
	}
	for _, refusal := range f.refusals(s) {
		if !a.review.IsResolvedEarlier(change.Kind, refusal) {
			named := *refusal
			named.Found = change.CommandLine() + ": " + refusal.Found
			named.Hint = advice.FirstOf(refusal.Hint, advice.Say("check the inventory; to diagnose the cluster: %s", advice.StatusAsRoot()))
			return &named
		}
	}
	risksRows := len(f.plan.Question()) > len(f.plan.PasswordChanges()) && change.Kind != reconcile.Settings
	if f.plan.Consent == nil && !risksRows {
		return nil
	}
	return &plan.Refusal{
		Safeguard: safeguard.Consent,
		Found:     change.CommandLine() + " would ask for consent to a loss, and apply discards nothing",
		Hint:      advice.Say("see what would be lost: %s", advice.ParseStored(change.CommandLine()).With(advice.FlagPlan).With(advice.FlagSudo)),
	}
}

// Outline implements engine.Sequence. It has one step for each command, whose digest covers that command's plan.
func (a *application) Outline(rechecked plan.Plan, v view.View) plan.Plan {
	for _, d := range a.Drifts() {
		plan.Warn(&rechecked, v, advice.NewNote("the members differ from each other, and stay so: "+d.Text+"; "+d.Advice()))
	}
	if a.list == nil || len(a.review.Changes) == 0 {
		return a.execution.Outline(rechecked, v)
	}
	pl := rechecked
	for i, line := range linesOf(a.review.Changes) {
		stage := laterStage(unplannedID, line)
		if a.list.steps[i].isFinished() {
			stage.Steps[0].Until = plan.All()
		} else if a.review.Changes[i].Kind == reconcile.Passwords { // its own refusal would come after other changes
			plan.AgreeToPasswords(&pl, auth.ChangedPasswords(v))
		}
		f := a.planned[a.review.Changes[i].Kind]
		stage.Steps[0].Activates.Values = []string{a.review.Inventory, reconcile.PlanDigest(f.plan, f.view)}
		pl.Stages = append(pl.Stages, stage)
	}
	plan.AskBefore(&pl, linesOf(a.review.Changes))
	if a.isSaved {
		a.addNotes(&pl, v)
	}
	a.noteReview(pl, v)
	return pl
}

// Outlook implements engine.Sequence. The front end shows the Forecasts instead.
func (a *application) Outlook() plan.Outlook { return plan.Outlook{} }

func linesOf(changes []reconcile.Change) (lines []string) {
	for _, c := range changes {
		lines = append(lines, fmt.Sprintf("%s: %s (%s)", c.Kind, c.Text(), c.CommandLine()))
	}
	return lines
}

// Drifts implements reconcile.Procedure.
func (a *application) Drifts() []reconcile.Drift { return reconcile.Drifts(a.basis) }

// Forecasts implements reconcile.Procedure.
func (a *application) Forecasts() (all []reconcile.Forecast) {
	for i, change := range a.review.Changes {
		f, isPlanned := a.planned[change.Kind]
		all = append(all, reconcile.Forecast{
			Change:    change,
			IsDone:    a.isSaved && a.list != nil && a.list.steps[i].isFinished(),
			IsPlanned: isPlanned && f.err == nil,
			Plan:      f.plan,
			View:      f.view,
		})
	}
	return all
}
