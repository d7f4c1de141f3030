package engine

import (
	"context"
	"errors"
	"slices"

	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// A numberedStep is a step with its journal record.
type numberedStep struct {
	plan.Step
	rec journal.Record
}

// runStages runs the steps of the plan, and checks the changes that are left unchecked after the last.
func (r *run) runStages(ctx context.Context) error {
	journal.AnnouncePlan(r.Journal, r.plan)
	ctx, stop := prefetchSnapshot(ctx, r.observer, r.plan, r.view)
	defer stop()
	for _, stage := range numberSteps(r.plan) {
		for len(stage) > 0 {
			n := groupSize(stage)
			if err := r.locker().complete(ctx, r.view); err != nil {
				return err
			}
			if err := r.runGroup(ctx, stage[:n]); err != nil {
				return err
			}
			stage = stage[n:]
		}
	}
	return r.finishChanges(ctx)
}

// numberSteps returns the steps of each stage.
func numberSteps(pl plan.Plan) [][]numberedStep {
	stages := make([][]numberedStep, len(pl.Stages))
	n, of := 0, len(pl.Steps())
	for i, stage := range pl.Stages {
		for _, s := range stage.Steps {
			n++
			rec := journal.Record{
				Step: n, Of: of, Stage: stage.Title,
				StepID: s.ID, Title: s.Title, Host: s.Host, Etcd: s.WaitsForEtcd,
			}
			stages[i] = append(stages[i], numberedStep{s, rec})
		}
	}
	return stages
}

// runInOrder runs steps in order, singly or in batches.
func (r *run) runInOrder(ctx context.Context, all []numberedStep) error {
	if slices.ContainsFunc(all, func(s numberedStep) bool { return rules.AffectedVoter(r.view, s.Act) != "" }) {
		defer r.observer.PrepareHealth(ctx)()
	}
	for len(all) > 0 {
		n, err := r.runNext(ctx, all)
		if errors.Is(err, observe.ErrLockLost) { // no step may go on, or try an alternative
			return err
		}
		if warning := all[0].Step.IfItFails; err != nil && warning != "" && ctx.Err() == nil {
			n = countWithWarning(all, warning)
			err = r.warn(warning + ": " + err.Error())
		}
		if err != nil {
			return r.asSetback(all[0].Step, err)
		}
		all = all[n:]
	}
	return nil
}

// countWithWarning returns how many of the next steps are given up together.
func countWithWarning(all []numberedStep, warning string) (n int) {
	for n < len(all) && all[n].Step.IfItFails == warning {
		n++
	}
	return n
}

// runNext runs the first of some steps, or the batch that begins with it. It returns how many those are.
func (r *run) runNext(ctx context.Context, all []numberedStep) (int, error) {
	s := all[0]
	nothingHasChanged := r.actedAt.IsZero()
	if nothingHasChanged && needsOnlyBasicView(s.Step) && s.Until(r.view) == nil {
		return 1, r.record(r.endRecord(s, journal.Skipped, 0))
	}
	if err := r.checkChangesBefore(ctx, s.Step); err != nil {
		return 0, err
	}
	if err := r.compareBetweenMembers(ctx, all); err != nil {
		return 0, err
	}
	if err := r.observeAhead(ctx, all); err != nil {
		return 0, err
	}
	if n := batchSize(all); n > 1 {
		return n, r.withOwnChanges(ctx, all[:n], func() error {
			return r.runBatch(ctx, all[:n], nextHasSafeguards(all[n:], s.Host, r.view))
		})
	}
	if err := r.withOwnChanges(ctx, all[:1], func() error { return r.runStep(ctx, s) }); err != nil {
		return 1, err
	}
	return 1, r.checkNewConnections(ctx, s.Act)
}

// checkChangesBefore checks the changes that the next step leaves. Those of lanes are checked after all of them.
func (r *run) checkChangesBefore(ctx context.Context, next plan.Step) (err error) {
	if !r.inLane {
		r.view, err = r.changes().checkBefore(ctx, next, r.view)
	}
	return err
}

// finishChanges checks every change that has taken effect. Afterwards, none can be rolled back.
func (r *run) finishChanges(ctx context.Context) (err error) {
	r.view, err = r.changes().finishAll(ctx, r.view)
	return err
}

// compareBetweenMembers checks PostgreSQL before the work on another member. Lanes are compared after all of them.
func (r *run) compareBetweenMembers(ctx context.Context, next []numberedStep) error {
	if r.inLane {
		return nil
	}
	return r.postgres.compareBetweenMembers(ctx, r.view, next)
}
