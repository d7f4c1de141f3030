package engine

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// stopWritingToCopy stops a member that has failed in a new data directory, if it may go back to the
// old one. It must not write to the new one after the two were compared.
func (r rollback) stopWritingToCopy(ctx context.Context, name string, c statedir.Change, v view.View) (view.View, error) {
	if !mayLeaveCopy(v, name, c) {
		return v, nil
	}
	if err := r.apply(ctx, v, name, step.StopUnit(v, name).Act); err != nil {
		return v, err
	}
	if v, err := r.awaitMember(ctx, name, guard.UnitStopped(name), plan.Starting, v); err != nil {
		return v, err
	}
	return r.observer.Observe(ctx, r.scopeOfHost(name))
}

// mayLeaveCopy reports whether a member has failed in the new directory of a move, and a rollback can
// take it back to the old one without the loss of a write.
func mayLeaveCopy(v view.View, name string, c statedir.Change) bool {
	restored, _ := filesAfterUndo(v, name, c).Resolve() // whyUnsafeToStart reports the error
	present := view.InstallationOn(v, name).Next
	isMoving := len(v.RolloutOn(name).Moves) > 0
	keepsPaths := slices.Equal(view.PathsInUse(v, name, restored.Values), view.PathsInUse(v, name, present.Values))
	if !isMoving || keepsPaths {
		return false
	}
	return !isServing(v, c.Member) && view.NewerDataElsewhere(v, name, restored.Values) == ""
}

// prepareRestart checks that the cluster can do without a member that serves, and transfers the
// leadership away from it. It comes before the first action, so that a refusal undoes nothing.
func (r rollback) prepareRestart(ctx context.Context, name string, c statedir.Change, v view.View) (view.View, error) {
	if !isServing(v, c.Member) {
		return v, nil
	}
	v, err := r.checkerFor(plan.Plan{}).check(ctx, []plan.Safeguard{guard.CanRestart(name), guard.VotersKeepUp(name)}, v, name)
	if err != nil || guard.NotLeader(c.Member).Holds(v) == nil {
		return v, err
	}
	if err := r.apply(ctx, v, name, plan.MoveLeader{From: name}); err != nil {
		return v, err
	}
	return r.awaitMember(ctx, name, guard.LeaderElsewhere(name), plan.Electing, v)
}

// restartAfterUndo restarts a member whose files were put back, and sets c.Process to the process
// that it stops.
func (r rollback) restartAfterUndo(ctx context.Context, name string, c *statedir.Change) (view.View, error) {
	v, err := r.observer.Observe(ctx, r.scopeOfHost(name))
	if err != nil {
		return v, err
	}
	unit := v.UnitName(name)
	restart := plan.On{Host: name, Act: host.Systemctl{Verb: host.Restart, Unit: unit, NoBlock: true}}
	var acts []plan.Act
	if guard.UnitLoaded(name)(v) != nil {
		acts = append(acts, plan.On{Host: name, Act: host.Systemctl{Verb: host.DaemonReload}})
	}
	if !isServing(v, c.Member) { // systemd's start limit would refuse the restart
		acts = append(acts, plan.On{Host: name, Act: host.Systemctl{Verb: host.ResetFailed, Unit: unit}})
	}
	if v.HostOrZero(name).Facts.Units[unit].PID != 0 {
		c.Process = processOn(v, name)
	}
	return v, r.apply(ctx, v, name, append(acts, restart)...)
}
