package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// checkBefore checks the changes that have taken effect, if the next step goes on to
// something else. A soak time begins only after the check.
func (ct changeTracker) checkBefore(ctx context.Context, next plan.Step, v view.View) (_ view.View, err error) {
	t := plan.TraitsOfAction(next.Act)
	if t.Kind == plan.ActStartEtcd { // a member may need that start for its quorum
		return v, nil
	}
	for _, name := range ct.states.inEffect() {
		isOnSameMember := name != statedir.WholeCluster && (next.Host == name || t.Host == name)
		continuesChange := next.Act == nil || isOnSameMember
		switch {
		case !continuesChange || t.CommitsChange:
			v, err = ct.finish(ctx, name, v)
		case next.ID == plan.StepSoak || name == statedir.WholeCluster:
			v, err = ct.check(ctx, name, v)
		}
		if err != nil {
			return v, err
		}
	}
	return v, nil
}

// finishAll is finish for every change that has taken effect.
func (ct changeTracker) finishAll(ctx context.Context, v view.View) (_ view.View, err error) {
	for _, name := range ct.states.inEffect() {
		if v, err = ct.finish(ctx, name, v); err != nil {
			return v, err
		}
	}
	return v, nil
}

// finish checks a change. If it passes, it can no longer be rolled back.
func (ct changeTracker) finish(ctx context.Context, name string, v view.View) (view.View, error) {
	v, err := ct.check(ctx, name, v)
	if err != nil {
		return v, err
	}
	c, err := changeOn(ct.observer, name)
	if err != nil {
		return v, err
	}
	ct.rollback.forget(name)
	c.LockedOut = nil // the check included them
	return v, ct.observer.StateDir().RecordChange(name, pendingPart(c, v, name))
}

// check waits until a changed member serves, and rolls the change back if a client is locked
// out. rollBackFailedMembers handles a member that does not serve.
func (ct changeTracker) check(ctx context.Context, name string, v view.View) (view.View, error) {
	if ct.states.of(name) != changeUnchecked {
		return v, nil
	}
	c, err := changeOn(ct.observer, name)
	if err != nil {
		return v, err
	}
	isSeenToServe := v.MembersQueriedAt.After(ct.actedAt) && servesWith(c, name)(v) == nil
	if name != statedir.WholeCluster && !isSeenToServe {
		if v, err = ct.awaitMember(ctx, name, servesWith(c, name), plan.Starting, v); err != nil {
			return v, err
		}
	}
	v, lockout, err := ct.clients.checkAfter(ctx, name, c.Clients, v)
	if err != nil {
		return v, err
	}
	if lockout != nil {
		c.Failure = lockout
		return ct.rollback.undo(ctx, name, c, v)
	}
	ct.states.set(name, changePassed)
	if name == statedir.WholeCluster { // no later run may disable authentication
		err = ct.observer.StateDir().RecordChange(name, nil)
	}
	return v, err
}

// servesWith holds when the member on a host serves, with a new process if the change restarts it.
func servesWith(c statedir.Change, name string) plan.Condition {
	return func(v view.View) error {
		if c.Restarts && processOn(v, name) == c.Process {
			return fmt.Errorf("etcd on %s has not been restarted yet", name)
		}
		return serves(c.Member, name)(v)
	}
}

// isServing reports whether a member answers and has a leader. The ID finds it whatever its URLs are.
func isServing(v view.View, id uint64) bool {
	l := v.LookOf(id) // or what answers in its place, such as an etcd that has started without its data
	return l.Answers() && l.MemberID == id && l.Leader != 0
}

// serves is isServing as a condition, which says why the member on a host does not serve.
func serves(id uint64, name string) plan.Condition {
	return func(v view.View) error {
		if isServing(v, id) {
			return nil
		}
		if err := guard.MemberComesUp(name)(v); err != nil {
			return err
		}
		return fmt.Errorf("the member on %s has no leader", name)
	}
}

// rollBackFailedMembers is called when a step has failed. If a member that this run has changed
// does not serve, or is still stopped, it rolls the change back. Otherwise it returns the step's error.
func (ct changeTracker) rollBackFailedMembers(ctx context.Context, v view.View, failed error) (view.View, error) {
	if ctx.Err() != nil || errors.Is(failed, plan.ErrInterrupted) {
		return v, ct.withRunningCommands(failed)
	}
	var results []error
	mayBeCausedByChange := !errors.Is(failed, plan.ErrRefused) && !errors.Is(failed, ErrUndecided)
	for _, name := range ct.states.inEffect() {
		var err error
		if mayBeCausedByChange {
			v, err = ct.rollBackIfDown(ctx, name, v, failed)
		}
		if err != nil {
			results = append(results, err)
		}
	}
	v, undone := ct.undoOwnStops(ctx, v, failed)
	return v, cmp.Or(errors.Join(append(results, undone)...), failed)
}

// rollBackIfDown rolls back the change on a host if its member does not serve, unless there is
// another explanation: the host is down, or other members do not serve. It returns nil if it does not.
func (ct changeTracker) rollBackIfDown(ctx context.Context, name string, v view.View, failed error) (view.View, error) {
	c, err := changeOn(ct.observer, name)
	if err != nil {
		return v, err
	}
	if !replacesAnything(c) || !v.HostOrZero(name).Reachable() {
		return v, nil
	}
	down, timeout := failed, plan.Brief
	if failed == nil { // no step has waited for it
		timeout = plan.Starting
	}
	if !isExitOn(name, down) {
		v, down = ct.awaitMember(ctx, name, serves(c.Member, name), timeout, v)
	}
	if err := ctx.Err(); err != nil {
		return v, err
	}
	if !isCausedByChange(v, name, c, down) {
		return v, nil
	}
	c.Failure = &statedir.ChangeFailure{
		Safeguard: safeguard.MemberReturns,
		Found:     ct.whyDown(ctx, v, name, serves(c.Member, name)(v)),
	}
	return ct.rollback.undo(ctx, name, c, v)
}

// isCausedByChange reports whether a wait for a changed member has failed, and only the change explains that.
func isCausedByChange(v view.View, name string, c statedir.Change, down error) bool {
	if down == nil || !v.HostOrZero(name).Reachable() {
		return false
	}
	return isExitOn(name, down) || othersServe(v, c.Member)
}

// isExitOn reports whether an error says that etcd exits on a host.
func isExitOn(name string, err error) bool {
	falling, exits := errors.AsType[*guard.CrashLoop](err)
	return exits && falling.Host == name
}

// othersServe reports whether the cluster has a quorum, and every voter but one is part of it.
func othersServe(v view.View, except uint64) bool {
	return v.Linear && !slices.ContainsFunc(v.Voters(), func(m view.Member) bool {
		return m.ID != except && !v.CountsForQuorum(m)
	})
}

// whyDown describes a member that does not serve, with etcd's own reason if its log has one.
func (ct changeTracker) whyDown(ctx context.Context, v view.View, name string, down error) string {
	line := ct.loggedReasons(ctx, v, name)
	if line != "" && view.MemberStateOn(v, name).Crash.Kind != view.CrashNone {
		return fmt.Sprintf("etcd on %s exits after the change: %s", name, line)
	}
	return fmt.Sprintf("the member on %s does not serve after the change: %v%s", name, down, guard.ColonSuffix(line))
}

// resumeWindow is how long after an interrupted run the same command still checks its last change.
// Later, a failure is as likely to have another cause.
const resumeWindow = time.Hour

// resume continues where an interrupted run of the same procedure has left a change: it
// finishes the rollback, or checks the change and rolls it back if it fails. That comes before
// the plan, whose safeguards would refuse because of the failed member. See checkResumeIsSafe.
func (ct changeTracker) resume(ctx context.Context, v view.View) (view.View, error) {
	all, err := ct.observer.StateDir().Changes()
	if err != nil {
		return v, err
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		c := all[name]
		if !isResumed(c, ct.procedure, v, name) {
			continue
		}
		if err := ct.checkResumeIsSafe(ctx, name, v); err != nil {
			return v, err
		}
		if c.Failure != nil {
			return ct.rollback.undo(ctx, name, c, v)
		}
		ct.clients.accepted.set(name, c.Clients)
		ct.states.set(name, changeUnchecked)
		switch {
		case name == statedir.WholeCluster || servesWith(c, name)(v) == nil:
			_, err = ct.check(ctx, name, v)
		case awaitsStart(v, name, c):
			ct.states.set(name, changeRecorded) // the plan still has to start it
		default:
			_, err = ct.rollBackIfDown(ctx, name, v, nil)
		}
		if err != nil {
			return ct.observer.LastObservation(), err
		}
	}
	return v, nil
}

// awaitsStart reports whether a run was interrupted before it started the member for a change.
func awaitsStart(v view.View, name string, c statedir.Change) bool {
	isOldProcess := processOn(v, name) == c.Process
	isStopped := v.HostOrZero(name).Facts.Units[v.UnitName(name)].Active == "inactive"
	return c.Restarts && (isOldProcess || isStopped)
}

// checkResumeIsSafe checks the safeguards that a failed change cannot have broken: that the inventory is
// complete, and that these are its hosts and its cluster. The rollback checks those of a restart itself.
func (ct changeTracker) checkResumeIsSafe(ctx context.Context, name string, v view.View) error {
	if err := guard.UnknownValues(plan.TraitsOf(ct.procedure), v); err != nil {
		return err
	}
	pl := plan.Plan{Needs: []plan.Safeguard{guard.InventoryValid(), guard.NotManagedByKubeadm(), guard.ClusterIDAsRecorded()}}
	_, err := ct.checkerFor(pl).check(ctx, pl.Needs, v, name)
	return err
}

// isResumed reports whether a recorded change may have taken effect in a recent run of p.
func isResumed(c statedir.Change, p plan.Procedure, v view.View, name string) bool {
	if c.Procedure != p.String() || v.Taken.Sub(c.Time) > resumeWindow {
		return false
	}
	clusterAnswers := v.ClusterID() != 0
	if clusterAnswers && v.ClusterID() != c.Cluster {
		return false
	}
	if name == statedir.WholeCluster {
		auth := view.ReportedAuth(v)
		mayBeEnabled := auth == nil || auth.On
		return clusterAnswers && mayBeEnabled
	}
	if !v.Reaches(name) || memberIsGone(c, v) {
		return false
	}
	return c.Restarts || slices.ContainsFunc(c.Files, func(f statedir.ReplacedFile) bool { return f.Live })
}
