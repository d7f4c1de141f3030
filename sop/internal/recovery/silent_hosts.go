package recovery

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// One timeout is enough to plan without a host, but not to give up the rows that only it may have. This file says
// for which silent hosts a run waits longer.

// HostsToAwait returns the silent hosts whose rows may be lost as soon as a repair by some target begins.
func (r Return) HostsToAwait(v view.View, target string) []string {
	if r.Risk == "" || r.KeyDelaysFailover(v, target) || r.HoldDelaysFailover(v) {
		return nil
	}
	return r.silentHosts()
}

// KeyDelaysFailover reports whether the leader key of a silent last primary lasts for a TTL after the repair. The
// run can then wait for that host while etcd already serves.
func (r Return) KeyDelaysFailover(v view.View, target string) bool {
	if r.GivesUp == "" {
		return false
	}
	if r.Precaution == LeaveToPatroni {
		return StartsMembers(target) && r.canKeepKey(v, Repair{Target: target})
	}
	return r.Precaution == KeepKey
}

// HoldDelaysFailover reports whether every Patroni but that of the silent last primary is stopped until the pause.
// Only the run can then promote a replica, so it can repair etcd first, and wait for that host before the promotion.
func (r Return) HoldDelaysFailover(v view.View) bool {
	if r.Precaution != HoldFirst || r.GivesUp == "" || len(r.silentHosts()) > 1 {
		return false
	}
	// GivesUp may also be a replica, whose Patroni could promote it. So all others have to follow that host.
	silent, _ := r.silentLastPrimary()
	followsAnother := func(i Instance) bool { return i.hasData() && !silent.isUpstreamOf(i) }
	if slices.ContainsFunc(r.Instances, followsAnother) {
		return false
	}
	waivesHold := func(waiver string) bool { return strings.HasPrefix(waiver, safeguard.PatroniPaused) }
	keepsRunning := func(i Instance) bool { return !i.PatroniIsOff() && !slices.ContainsFunc(r.Hold, i.is) }
	return !slices.ContainsFunc(view.ExtrasOf(&v).WaivedSafeguards, waivesHold) && !slices.ContainsFunc(r.Instances, keepsRunning)
}

// HostsToAwaitForResume returns the silent hosts that may have more rows than the chosen instance of a paused scope.
func HostsToAwaitForResume(v view.View) (hosts []string) {
	for _, p := range PausedScopes(v) {
		if !p.isLastPrimary(p.Primary) {
			hosts = append(hosts, p.silentHosts()...)
		}
	}
	return hosts
}

func (s Scope) silentHosts() (hosts []string) {
	for _, i := range filter(s.Instances, Instance.isSilent) {
		hosts = append(hosts, i.Host)
	}
	return hosts
}
