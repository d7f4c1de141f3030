package recovery

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// Without a quorum, pausePatroni can only stop Patronis. A later repair starts them again if that loses no rows.
// It must not if the last primary's host is silent, because pausePatroni is how a user asks to wait for that host.

// AwaitedOnRequest returns the silent host of the last primary if pausePatroni has stopped Patronis, or else "".
func (p Paused) AwaitedOnRequest() string {
	if !slices.ContainsFunc(p.Instances, Instance.isHeldOnRequest) {
		return ""
	}
	last, _ := p.silentLastPrimary()
	return last.Host
}

// AwaitedPrimaryOf is AwaitedOnRequest for the scope of an instance whose Patroni is stopped.
func AwaitedPrimaryOf(v view.View, held Instance) string {
	if !held.isHeldOnRequest() {
		return ""
	}
	return Live{Scope: PresentScope(v, held.Config.Prefix)}.Choice(v).AwaitedOnRequest()
}

func (i Instance) isHeldOnRequest() bool { return i.HeldBy == string(advice.TargetPausePatroni) }

// findsPauseToStore reports whether etcd serves again without the pause that a user has asked for, as after a killed
// run of a command that starts members. It needs the keys, and no data directory.
func (r Repair) findsPauseToStore(v view.View, s Scope) bool {
	if !StartsMembers(r.Target) || !AcceptsWrites(v) || s.config().IsPaused() {
		return false
	}
	return slices.ContainsFunc(s.Instances, Instance.isHeldOnRequest) && len(s.silentHosts()) > 0
}

// SilentRivals returns the silent hosts if one of them may have the last primary, and another a replica.
// etcdrill cannot stop the Patroni of that replica.
func (p Paused) SilentRivals() []string {
	if hosts := p.silentHosts(); len(hosts) > 1 && !p.Primary.wroteItsWAL() {
		return hosts
	}
	return nil
}

// keepPause also stops the Patronis that have started since pausePatroni, as on a host that was off then.
func (r *Return) keepPause(v view.View) {
	r.Precaution = KeepPause
	if AcceptsWrites(v) {
		return
	}
	needsStop := func(i Instance) bool {
		isHeld := i.HeldBy != "" && i.PatroniIsOff()
		return r.mustBeHeld(i) && !isHeld
	}
	r.holdUnlessCopying(filter(r.Instances, needsStop))
}

// OutlastsRunOf reports whether a run of some target leaves the pause as it is, because a user has asked for it.
func (p Paused) OutlastsRunOf(target string) bool {
	return p.IsForRepair() && !Repair{Target: target, LetsIn: true}.finishes(p.pause.By)
}
