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
	"github.com/etcdrill/etcdrill/sop/engine/runnotes"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A run takes one procedure through its phases.
// delegates.go has the types that it calls.
type run struct {
	waiter
	sequence Sequence // nil unless the plan is the outline of one
	plan     plan.Plan
	view     view.View // the observation that the next decision is based on
	result   Result
	postgres *postgresWatch
	undo     []plan.Act // the actions of a rollback, while they are applied
	inLane   bool       // other steps run in parallel, and changes are checked after all of them

	undoneHost    string    // where the actions of a rollback are applied
	lockCheckedAt time.Time // when the gate's last check of the lock began
	// waitedUntil is when a lane got its turn, if it had to wait. What it has seen before is too old.
	waitedUntil time.Time
	// silentSince is when a lane began to wait for a slow host; see slowHostsAnswer.
	silentSince time.Time
	// effects and acts are those of the plan, so that no action has to walk it.
	effects rules.PlanEffects
	acts    []plan.Act

	portTest []plan.Safeguard // see testNewPorts
	reviewed *reviewedFiles   // nil unless the run was started with a hash
}

func (r *Runner) newRun(p plan.Procedure) *run {
	r.InitState()
	previous := r.latest
	r.latest = r.stateFor(p)
	if r.part != nil {
		r.latest.Lock.Store(previous.Lock.Swap(nil))
	}
	r.Site.Observer().SetLastRun(r.stateFor(p)) // this copy never gets a lock or an inventory
	w := waiter{recorder{r, p}, r.Site.Observer().During(r.latest)}
	return &run{waiter: w, postgres: &postgresWatch{waiter: w}}
}

// stateFor returns what the observations need to know about a run that begins.
func (r *Runner) stateFor(p plan.Procedure) *observe.RunState {
	traits := plan.TraitsOf(p)
	return &observe.RunState{
		IdentifiesCallers: true,

		TargetVersion:     traits.TargetVersion,
		Files:             traits.Files,
		Waived:            r.Waive,
		Recovers:          traits.Recovers,
		CreatesCluster:    traits.CreatesCluster,
		Restores:          traits.Restores,
		ReadsPostgresData: traits.PausesPatroni,
		FailedAttempts:    r.attemptsThatFailed(),
		FormerPasswords:   r.formerPasswords,
		FailedDonors:      maps.Clone(r.failedDonors),
	}
}

// do is a run from its beginning to its end.
func (r *run) do(ctx context.Context) error {
	defer func() { r.result.PostgresChanges = r.postgres.warned }()
	if err := r.observe(ctx, true); err != nil {
		return err
	}
	if err := r.checkLapses(); err != nil { // before a rollback is resumed
		r.result.View = r.view
		return r.recordFailure(err)
	}
	if err := r.resumeAndPlan(ctx); err != nil {
		return r.failBeforeSteps(ctx, err)
	}
	if err := r.checkLapses(); err != nil {
		return r.recordFailure(err)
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
		defer r.locker().releaseAfterRun(ctx)
		if err := r.replan(ctx); err != nil {
			return r.failBeforeSteps(ctx, err)
		}
	}
	before := r.view
	if err := r.postgres.begin(ctx, r.plan, r.view); err != nil {
		return r.recordFailure(err)
	}
	if err := recordAddressChanges(r.observer.StateDir(), r.procedure, r.view); err != nil {
		return r.recordFailure(err)
	}
	if err := recordLostHosts(r.observer.StateDir(), r.procedure, r.view); err != nil {
		return r.recordFailure(err)
	}
	if err := r.act(ctx); err != nil {
		return r.endAfterFailedStep(ctx, before, err)
	}
	if err := r.verify(ctx, before); err != nil {
		if lost := r.findHostLockLoss(ctx); lost != nil { // the same command could undo the work of another run
			return r.endAfterFailedStep(ctx, before, lost)
		}
		r.postgres.compareAfterFailure(ctx, r.view, err)
		return fmt.Errorf("all steps are done, but the final check failed: %w", err)
	}
	return r.finish(ctx)
}

// observe reads all that a plan is made from.
func (r *run) observe(ctx context.Context, forReal bool) (err error) {
	first := planObserver{waiter: r.waiter}
	r.view, err = first.observe(ctx, forReal)
	r.portTest = first.portTest
	r.result.firstView = r.view
	return err
}

// resumeAndPlan deals with the last change of an interrupted run, and then makes the plan.
func (r *run) resumeAndPlan(ctx context.Context) (err error) {
	r.memberChanges = newMemberChanges()
	if r.result.View, err = r.changes().resume(ctx, r.view); err != nil {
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
	pl, err := rules.InitialPlan(r.procedure, r.view)
	if err == nil && r.sequence != nil {
		pl = r.sequence.Outline(pl, r.view)
	}
	r.setPlan(pl)
	if err != nil || r.plan.NoCluster {
		return err
	}
	r.plan = withPortTest(r.plan, r.portTest)
	plan.Warn(&r.plan, r.view, r.changes().unfinishedRollbackWarnings(r.view)...)
	plan.Warn(&r.plan, r.view, r.changes().noRollbackWarnings(r.plan, r.view)...)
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
	return r.warnOfPlan(runnotes.SlowDiskWarnings(r.view)...)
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

// lock makes the first writes of a run, once the leader is known to be stable.
func (r *run) lock(ctx context.Context) error {
	if err := r.confirmLeader(ctx); err != nil {
		return err
	}
	if err := r.locker().take(ctx, r.plan, r.view); err != nil {
		return err
	}
	r.lockedAt = r.observer.Now()
	return nil
}

// replan observes, plans and guards again while the run holds the lock. Another etcdrill process
// may have made changes during the wait for confirmation or for the lock.
func (r *run) replan(ctx context.Context) error {
	confirmed, answered := r.plan, r.plan.Question()
	shown := r.view
	r.observer.Run().Inventory.Store(nil) // the user may have changed it too
	if err := r.observeUnderLock(ctx); err != nil {
		return err
	}
	if err := r.makePlan(); err != nil {
		return err
	}
	if err := r.checkLapses(); err != nil {
		return err
	}
	if err := r.locker().settleOtherLocks(ctx, r.plan, r.view); err != nil {
		return err
	}
	if err := cmp.Or(r.checkConfirmed(confirmed), r.checkStillDown(shown), r.checkAnswered(answered), r.checkReviewed()); err != nil {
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
	if r.view.Linear { // only a cluster with a quorum can have changed its users
		r.view = addStoredAuth(ctx, r.observer, r.procedure, r.view)
	}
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

// act runs the steps, and rolls back a change after which a member does not serve.
func (r *run) act(ctx context.Context) (err error) {
	r.digest = r.plan.Digest(r.view)
	switch {
	case r.part != nil:
		r.reviewed = r.part.files
	case r.Expect != "":
		r.reviewed = newReviewedFiles(r.view)
	}
	r.observer.Run().SkipsWAL.Store(r.stepsNeedNoWAL())
	defer r.observer.Run().SkipsWAL.Store(false)
	defer func() { r.result.View = r.view }()
	if !r.plan.ReadOnly {
		if err := r.clients().recordBeforeSteps(r.view); err != nil {
			return err
		}
		if err := r.changes().forgetOutdated(r.view); err != nil {
			return err
		}
	}
	if failed := r.runStages(ctx); failed != nil {
		if r.hostLockLoss() != nil { // a rollback needs the lock too
			return failed
		}
		r.view, err = r.changes().rollBackFailedMembers(ctx, r.view, failed)
		return err
	}
	r.view, err = r.trials().tryPendingChanges(ctx, r.view)
	return err
}

// finish records what the steps have achieved, and gives the verdict on the clients.
func (r *run) finish(ctx context.Context) error {
	if !r.plan.ReadOnly {
		if err := r.clients().recordAfterSteps(r.view); err != nil {
			return err
		}
		r.forgetAbandonedRestore()
		forgetReturnedHosts(r.view)
	}
	if failed := r.observer.StateDir().RecordProgress(r.view); failed != nil {
		if err := r.warn("the cluster's revision was not recorded: " + failed.Error()); err != nil {
			return err
		}
	}
	if err := r.warnOfChangedInventory(ctx); err != nil {
		return err
	}
	if err := r.postgres.compareAtEnd(ctx, r.view); err != nil {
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
	verdict := postgresVerdict{waiter: r.waiter, plan: r.plan}
	var ofClients error
	r.view, ofClients = verdict.check(ctx, r.view)
	ofKeys := verdict.checkAbandonedKeys(ctx, r.view)
	r.result.View = r.view
	r.result.LostRows = verdict.lostRows
	return errors.Join(ofKeys, ofClients)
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
	if !r.plan.ReadOnly {
		if err := r.clients().recordWithoutSteps(r.view); err != nil {
			return err
		}
	}
	if err := r.giveVerdict(ctx); err != nil {
		return r.recordFailure(err)
	}
	return r.record(journal.Record{State: journal.Finished, Detail: "nothing to do"})
}

func (r *run) setPlan(pl plan.Plan) {
	r.plan = pl
	r.effects = rules.EffectsOf(pl)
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
