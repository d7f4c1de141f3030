package plan

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// PickTransferee picks the transferee for the leadership of the host from. It considers live voters that
// are within MaxLag of the leader and, if among is not empty, on those hosts. It prefers a
// voter that has been up for some time, and then the one that lags least.
func PickTransferee(v view.View, from string, among ...string) (view.Member, bool) {
	var head uint64
	for _, m := range v.LivingVoters() {
		head = max(head, v.LookOf(m.ID).Index)
	}
	var best view.Member
	var most uint64
	var longest time.Duration
	for _, m := range v.LivingVoters() {
		h, l := v.HostOf(m), v.LookOf(m.ID)
		if h == from || len(among) > 0 && !slices.Contains(among, h) || l.Leader == 0 || l.Applied+MaxLag < head || IsDistrusted(v, h) || IsPartitionedFromQuorum(v, h) {
			continue
		}
		// A member that has just started rejects membership changes for a while.
		up, known := EtcdUptime(v, h)
		if up = min(up, HealthInterval+SettledMargin); !known {
			up = HealthInterval + SettledMargin
		}
		if best.ID == 0 || up > longest || up == longest && l.Applied > most {
			best, most, longest = m, l.Applied, up
		}
	}
	return best, best.ID != 0
}

// WorkingVoters returns the hosts of the voters that count toward the quorum.
func WorkingVoters(v view.View, without ...string) (names []string) {
	for _, m := range v.Voters() {
		if h := v.HostOf(m); view.CountsForQuorum(v, m) && !slices.Contains(without, h) {
			names = append(names, h)
		}
	}
	return names
}

// KnownBrokenLinks returns the links that status or the last probe found broken.
func KnownBrokenLinks(v view.View) []view.PeerLink {
	if view.ExtrasOf(&v).Examined || view.ExtrasOf(&v).Survey == nil {
		return view.BrokenLinks(v)
	}
	return view.ExtrasOf(&v).Survey.BrokenLinks
}

// IsPartitionedFromQuorum reports whether broken links keep the voter on a host from being the leader.
func IsPartitionedFromQuorum(v view.View, name string) bool {
	broken := KnownBrokenLinks(v)
	return len(broken) > 0 && !view.CanLead(name, WorkingVoters(v), broken, view.Quorum(len(v.Voters())))
}
