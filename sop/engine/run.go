package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A run takes one procedure through its phases.
//
// The phases and the steps work on the run's view. Waits, checks and rollbacks take a View and
// return the newer one, because their caller decides whether the run goes on with it.
type run struct {
	*Runner
	observer  *observe.Observer // the Runner's Site, with the state of this run
	procedure plan.Procedure
	sequence  Sequence // nil unless the plan is the outline of one
	plan      plan.Plan
	view      view.View // the observation that the next decision is based on
	result    Result
	watch     *postgresWatch // nil if no PostgreSQL is known, and before the steps
	undo      []plan.Act     // the actions of a rollback, while they are applied
	inLane    bool           // other steps run in parallel, and changes are checked after all of them

	// waitedUntil is when a lane got its turn, if it had to wait. What it has seen before is too old.
	waitedUntil time.Time
	// silentSince is when a lane began to wait for a slow host; see slowHostsAnswer.
	silentSince time.Time
	// effects and acts are those of the plan, so that no action has to walk it.
	effects PlanEffects
	acts    []plan.Act

	portTest []plan.Safeguard // see testNewPorts
}

func (r *Runner) newRun(p plan.Procedure) *run {
	r.InitState()
	previous := r.latest
	r.latest = r.stateFor(p)
	if r.part != nil {
		r.latest.Lock.Store(previous.Lock.Swap(nil))
	}
	r.Site.Observer().SetLastRun(r.stateFor(p)) // this copy never gets a lock or an inventory
	return &run{Runner: r, observer: r.Site.Observer().During(r.latest), procedure: p}
}

// stateFor returns what the observations need to know about a run that begins.
func (r *Runner) stateFor(p plan.Procedure) *observe.RunState {
	traits := plan.TraitsOf(p)
	return &observe.RunState{
		TargetVersion:     traits.TargetVersion,
		Files:             traits.Files,
		Waived:            r.Waive,
		Recovers:          traits.Recovers,
		Founds:            traits.Founds,
		Restores:          traits.Restores,
		ReadsPostgresData: traits.PausesPatroni,
		FailedAttempts:    r.attemptsThatFailed(),
		FailedDonors:      maps.Clone(r.failedDonors),
	}
}

// do is a run from its beginning to its end.
func (r *run) do(ctx context.Context) error {
	if err := r.observe(ctx); err != nil {
		return err
	}
	if err := r.resumeAndPlan(ctx); err != nil {
		return r.failBeforeSteps(ctx, err)
	}
	if err := r.announce(); err != nil {
		return err
	}
	if r.plan.Empty() {
		return r.finishWithoutSteps(ctx)
	}
	if err := r.guard(ctx); err != nil {
		return r.failBeforeSteps(ctx, err)
	}
	if err := r.confirm(); err != nil {
		return r.recordFailure(err)
	}
	if !r.plan.ReadOnly {
		if err := r.lock(ctx); err != nil {
			return r.failBeforeSteps(ctx, err)
		}
		defer r.releaseLock(ctx)
		if err := r.replan(ctx); err != nil {
			return r.failBeforeSteps(ctx, err)
		}
	}
	before := r.view
	if err := r.watchPostgres(ctx); err != nil {
		return r.recordFailure(err)
	}
	if err := recordAddressChanges(r.observer.StateDir(), r.procedure, r.view); err != nil {
		return r.recordFailure(err)
	}
	if err := recordLostHosts(r.observer.StateDir(), r.procedure, r.view); err != nil {
		return r.recordFailure(err)
	}
	if err := r.act(ctx); err != nil {
		r.compareAfterFailure(ctx, err)
		return r.planAgainOrFail(ctx, err)
	}
	if err := r.verify(ctx, before); err != nil {
		r.compareAfterFailure(ctx, err)
		return fmt.Errorf("all steps are done, but the final check failed: %w", err)
	}
	return r.finish(ctx)
}

// observe reads all that a plan is made from.
func (r *run) observe(ctx context.Context) (err error) {
	r.view, err = r.observeFirst(ctx, true)
	r.result.firstView = r.view
	return err
}

// resumeAndPlan deals with the last change of an interrupted run, and then makes the plan.
func (r *run) resumeAndPlan(ctx context.Context) (err error) {
	r.changes = newChangeTracker()
	if r.result.View, err = r.resumeChanges(ctx, r.view); err != nil {
		return err
	}
	if err := r.makePlan(); err != nil {
		return err
	}
	r.result.Plan = r.plan
	return nil
}

// makePlan is InitialPlan with the warnings that need the admin host's records. From now on, the run
// keeps the inventory that the plan is made from.
func (r *run) makePlan() error {
	r.observer.Run().Inventory.Store(r.view.Inventory.LoadedInventory)
	pl, err := InitialPlan(r.procedure, r.view)
	if err == nil && r.sequence != nil {
		pl = r.sequence.Outline(pl, r.view)
	}
	r.setPlan(pl)
	if err != nil || r.plan.NoCluster {
		return err
	}
	r.plan = withPortTest(r.plan, r.portTest)
	plan.Warn(&r.plan, r.view, r.unfinishedRollbackWarnings(r.view)...)
	plan.Warn(&r.plan, r.view, r.noRollbackWarnings(r.plan, r.view)...)
	return nil
}

// announce journals the beginning of the run. If there is something to do, it also checks that
// this is the reviewed plan, and journals its warnings.
func (r *run) announce() error {
	cluster := view.ID(r.view.ClusterID())
	detail := "plan " + r.plan.Digest(r.view) + r.reasonSuffix()
	if r.view.ClusterID() != 0 {
		detail = "cluster " + cluster + ", " + detail
	}
	err := r.record(journal.Record{
		State:   journal.Began,
		Cluster: cluster,
		Term:    agreedTerm(r.view),
		Token:   step.ClusterToken(r.plan),
		GiveUp:  r.plan.GiveUp.Stored(),
		Detail:  detail,
	})
	if err != nil || r.plan.Empty() {
		return err
	}
	if err := r.checkReviewed(); err != nil {
		return err
	}
	return r.warnOfPlan(SlowDiskWarnings(r.view)...)
}

// checkReviewed returns ErrPlanChanged if another plan was reviewed.
func (r *run) checkReviewed() error {
	if r.Expect == "" || len(r.observer.Run().FailedAttempts) > 0 { // the reviewed plan has announced the alternative
		return nil
	}
	if digest := r.plan.Digest(r.view); digest != r.Expect {
		return fmt.Errorf("%w: %s was reviewed, but the current plan is %s", ErrPlanChanged, r.Expect, digest)
	}
	return nil
}

// warnOfPlan journals the notes of the plan, and some more.
func (r *run) warnOfPlan(more ...advice.Note) error {
	notes := slices.Concat(r.plan.Warnings, plan.WriteNotes(r.view, more...))
	for _, group := range advice.GroupNotes(notes) {
		err := r.record(journal.Record{
			State:    journal.Warned,
			Detail:   group.Text,
			Note:     group.Kind == advice.Information,
			FollowUp: group.Kind == advice.FollowUp && !r.plan.Empty(),
		})
		if err != nil {
			return err
		}
	}
	for _, note := range r.plan.SummarizedWarnings() {
		if err := r.record(journal.Record{State: journal.Warned, Detail: note, Note: true, Routine: true}); err != nil {
			return err
		}
	}
	return nil
}

// guard checks the safeguards of the plan and of its first change, so that a refusal leaves
// everything as it was.
func (r *run) guard(ctx context.Context) error {
	if err := r.require(ctx, r.plan.Needs, ""); err != nil {
		return err
	}
	if err := r.guardFirstChange(ctx); err != nil {
		return err
	}
	return r.checkNotAfter()
}

// confirm prepares the diff for the inventory, and asks the user to agree to what will be lost.
func (r *run) confirm() (err error) {
	if r.result.Patch, err = r.plan.Patch(r.view); err != nil {
		return err
	}
	if changes := r.plan.Question(); len(changes) > 0 && r.Ask != nil {
		if err := r.Ask(changes); err != nil {
			return err
		}
	}
	switch {
	case r.plan.Consent == nil:
		return nil
	case r.Agree == nil:
		return &plan.Refusal{
			Safeguard: safeguard.Consent,
			Found:     "there is no terminal to ask for confirmation",
			Hint:      advice.Say("give the code that -plan -sudo shows: -confirm=CODE"),
		}
	}
	return r.Agree(*r.plan.Consent)
}

// lock makes the first writes of a run, once the leader is known to be stable.
func (r *run) lock(ctx context.Context) error {
	if err := r.confirmLeader(ctx); err != nil {
		return err
	}
	if err := r.takeLock(ctx, r.view); err != nil {
		return err
	}
	r.lockedAt = r.observer.Now()
	return nil
}

// replan observes, plans and guards again while the run holds the lock. Another etcdrill process
// may have made changes during the wait for confirmation or for the lock.
func (r *run) replan(ctx context.Context) error {
	confirmed, answered := r.plan, r.plan.Question()
	r.observer.Run().Inventory.Store(nil) // the user may have changed it too
	if err := r.observeUnderLock(ctx); err != nil {
		return err
	}
	if err := r.makePlan(); err != nil {
		return err
	}
	if err := cmp.Or(r.checkConfirmed(confirmed), r.checkAnswered(answered), r.checkReviewed()); err != nil {
		r.result.Plan, r.result.View = r.plan, r.view // the caller prints the new plan
		return err
	}
	return r.require(ctx, r.plan.Needs, "")
}

// observeUnderLock observes every host. It retries while one that responded before does not
// respond, because that host's state is unknown.
func (r *run) observeUnderLock(ctx context.Context) error {
	before := r.view
	scope := r.scope(r.subjects(), fact.EveryHost, fact.InventoryWritable)
	var failed error
	_ = r.retry(ctx, func() (final bool, err error) { // the safeguards report a host that stays silent
		r.observer.AwaitAnswer(ctx, r.observer.Deadlines[plan.Inspecting], fallenSilent(before, r.view)...)
		r.view, failed = r.observer.Observe(ctx, scope)
		return failed != nil, errors.Join(failed, stillReachable(before, r.view))
	}, r.reportRetry)
	if failed == nil && r.beginReadingPostgres(ctx, r.view) { // a primary was demoted in the meantime
		return r.observeUnderLock(ctx)
	}
	r.view = r.observer.FindOwnRevisions(ctx, r.view)
	return errors.Join(failed, ctx.Err())
}

// stillReachable returns an error for a host that was reachable in v and is not reachable in now.
func stillReachable(v view.View, now view.View) error {
	for _, h := range v.Hosts {
		if _, err := view.HostFacts(now, h.Name); err != nil && h.Reachable() {
			return err
		}
	}
	return nil
}

// checkConfirmed returns ErrPlanChanged if the plan loses something else than the user has confirmed.
func (r *run) checkConfirmed(confirmed plan.Plan) error {
	for _, name := range plan.ClearanceOf(&r.plan).Confirmed {
		if !slices.Contains(plan.ClearanceOf(&confirmed).Confirmed, name) {
			return fmt.Errorf("%w during the wait for confirmation or for the lock: %s",
				ErrPlanChanged, describeUnknownEtcd(r.view, name))
		}
	}
	needed := r.plan.Consent
	if needed == nil || (confirmed.Consent != nil && confirmed.Consent.Code == needed.Code) {
		return nil
	}
	return fmt.Errorf("%w during the wait for confirmation or for the lock: the confirmation code is now %s",
		ErrPlanChanged, needed.Code)
}

// checkAnswered returns ErrPlanChanged if the plan has other changes than the user was asked about.
func (r *run) checkAnswered(answered []string) error {
	if r.Ask == nil || slices.Equal(answered, r.plan.Question()) {
		return nil
	}
	return fmt.Errorf("%w during the wait for the answer or for the lock", ErrPlanChanged)
}

// act runs the steps, and rolls back a change after which a member does not serve.
func (r *run) act(ctx context.Context) (err error) {
	r.digest = r.plan.Digest(r.view)
	r.observer.Run().SkipsWAL.Store(r.stepsNeedNoWAL())
	defer r.observer.Run().SkipsWAL.Store(false)
	if err := r.recordClientsBeforeSteps(); err != nil {
		return err
	}
	defer func() { r.result.View = r.view }()
	if !r.plan.ReadOnly {
		if err := r.forgetOutdatedChanges(r.view); err != nil {
			return err
		}
	}
	if failed := r.runStages(ctx); failed != nil {
		r.view, err = r.rollBackFailedMembers(ctx, r.view, failed)
		return err
	}
	r.view, err = r.tryPendingChanges(ctx, r.view)
	return err
}

// finish records what the steps have achieved, and gives the verdict on the clients.
func (r *run) finish(ctx context.Context) error {
	if err := r.recordClientsAfterSteps(); err != nil {
		return err
	}
	if !r.plan.ReadOnly {
		r.forgetAbandonedRestore()
		forgetReturnedHosts(r.view)
		r.unlockAfterForeignRepair(ctx)
	}
	if failed := r.observer.StateDir().RecordProgress(r.view); failed != nil {
		if err := r.warn("the cluster's revision was not recorded: " + failed.Error()); err != nil {
			return err
		}
	}
	if err := r.warnOfChangedInventory(ctx); err != nil {
		return err
	}
	if err := r.compareAtEnd(ctx); err != nil {
		return r.recordFailure(err)
	}
	if err := r.giveVerdict(ctx); err != nil {
		return r.recordFailure(err)
	}
	end := journal.Record{State: journal.Finished, Term: agreedTerm(r.view)}
	if end.Term != 0 {
		end.Cluster = view.ID(r.view.ClusterID())
	}
	return r.record(end)
}

// giveVerdict judges the clients, and what has become of the rows that a view.KeptKey names.
func (r *run) giveVerdict(ctx context.Context) error {
	ofClients := r.judgeClients(ctx)
	return errors.Join(r.checkAbandonedKeys(ctx), ofClients)
}

// finishWithoutSteps ends a run whose plan is empty. It does what a killed run may have left undone.
func (r *run) finishWithoutSteps(ctx context.Context) error {
	if err := r.guardEmptyPlan(ctx); err != nil {
		return r.recordFailure(err)
	}
	if err := r.warnOfPlan(); err != nil {
		return err
	}
	if err := r.finishChanges(ctx); err != nil {
		return r.recordFailure(err)
	}
	releaseStaleLock(ctx, r.observer, r.view)
	if _, isLocked := r.observer.LocalRun(); !isLocked {
		r.forgetAbandonedRestore()
	}
	if err := r.recordClientsWithoutSteps(); err != nil {
		return err
	}
	if err := r.giveVerdict(ctx); err != nil {
		return r.recordFailure(err)
	}
	return r.record(journal.Record{State: journal.Finished, Detail: "nothing to do"})
}

// guardEmptyPlan checks that an empty plan means that the goal is reached.
func (r *run) guardEmptyPlan(ctx context.Context) error {
	if err := r.require(ctx, r.plan.Reached, ""); err != nil {
		return err
	}
	return newMembersAnswer(r.procedure, r.plan, r.view)
}

// withPlan returns a copy of the run for checks that do not belong to its plan, such as those of a rollback.
func (r *run) withPlan(pl plan.Plan) *run {
	other := *r
	other.setPlan(pl)
	return &other
}

func (r *run) setPlan(pl plan.Plan) {
	r.plan = pl
	r.effects = effectsOf(pl)
	r.acts = nil
	for _, s := range pl.Steps() {
		r.acts = append(r.acts, s.Act)
	}
}

// forgetAbandonedRestore removes the record of an unfinished restore once the old cluster is in use again.
// A later stop of its members would otherwise look like the work of that restore.
func (r *run) forgetAbandonedRestore() {
	begun := r.view.Admin.Restoring
	if begun == nil || begun.Done || plan.TraitsOf(r.procedure).Restores {
		return
	}
	if health.OldClusterServes(*begun, r.view) && !health.RestoreIsUnderWay(*begun, r.view) {
		_ = r.observer.StateDir().RemoveRestoreRecord() // while the members run, a record that stays is ignored
		r.observer.InvalidateAdminState()
	}
}
