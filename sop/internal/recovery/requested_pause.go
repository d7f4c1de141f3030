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
	isHeldOnRequest := func(i Instance) bool { return i.HeldBy == string(advice.TargetPausePatroni) }
	if !slices.ContainsFunc(p.Instances, isHeldOnRequest) {
		return ""
	}
	last, _ := p.silentLastPrimary()
	return last.Host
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
