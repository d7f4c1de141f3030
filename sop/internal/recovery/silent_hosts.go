package recovery

import "github.com/etcdrill/etcdrill/sop/internal/view"

// One timeout is enough to plan without a host, but not to give up the rows that only it may have. This file says
// for which silent hosts a run waits longer.

// HostsToAwait returns the silent hosts whose rows may be lost as soon as a repair by some target begins.
func (r Return) HostsToAwait(v view.View, target string) []string {
	if r.Risk == "" || r.KeyDelaysFailover(v, target) {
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
