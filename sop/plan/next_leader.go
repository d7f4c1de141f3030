package plan

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/view"
)

// PickTransferee picks the transferee for the leadership of the host from. It considers the voters that
// can take over and, if among is not empty, are on those hosts. It takes one with a longer election
// timeout only if there is no other. Then it prefers a voter that has been up for some time, and then the
// one that lags least.
func PickTransferee(v view.View, from string, among ...string) (view.Member, bool) {
	candidates := slices.DeleteFunc(v.LivingVoters(), func(m view.Member) bool {
		name := v.HostOf(m)
		isEligible := len(among) == 0 || slices.Contains(among, name)
		return name == from || !isEligible || !canTakeOver(v, m)
	})
	if len(candidates) == 0 {
		return view.Member{}, false
	}
	extra := extraElectionTimeouts(v)
	return slices.MaxFunc(candidates, func(a, b view.Member) int {
		return cmp.Or(
			cmp.Compare(extra[b.ID], extra[a.ID]),
			cmp.Compare(settledTime(v, a), settledTime(v, b)),
			cmp.Compare(v.LookOf(a.ID).Applied, v.LookOf(b.ID).Applied),
		)
	}), true
}

// PreferredLeader returns the host of a voter that can take over, if it has a shorter election timeout than the leader.
func PreferredLeader(v view.View) (string, bool) {
	leader, _ := v.Leader() // without one, there is no extra timeout
	transferee, found := PickTransferee(v, v.HostOf(leader))
	extra := extraElectionTimeouts(v)
	return v.HostOf(transferee), found && extra[transferee.ID] < extra[leader.ID]
}

// extraElectionTimeouts returns by how many milliseconds each voter's election timeout exceeds the shortest.
// It leaves out a voter whose timeout is unknown, which therefore counts as the shortest.
func extraElectionTimeouts(v view.View) map[uint64]int64 {
	timeouts := map[uint64]int64{}
	shortest := int64(math.MaxInt64)
	for _, m := range v.Voters() {
		if timeout, known := electionTimeoutOn(v, v.HostOf(m)); known {
			timeouts[m.ID] = timeout
			shortest = min(shortest, timeout)
		}
	}
	for id := range timeouts {
		timeouts[id] -= shortest
	}
	return timeouts
}

// electionTimeoutOn reads a member's configuration or, if that is not possible, the inventory.
func electionTimeoutOn(v view.View, name string) (milliseconds int64, known bool) {
	if c, err := v.SettingsOn(name); err == nil && len(c.Values) > 0 {
		return NumericSetting(c.Values, ElectionSetting), true
	}
	own := OwnSettings(v, name)
	_, known = own[ElectionSetting]
	return NumericSetting(own, ElectionSetting), known
}

// canTakeOver reports whether a voter that answers is fit to be the leader.
func canTakeOver(v view.View, m view.Member) bool {
	name, report := v.HostOf(m), v.LookOf(m.ID)
	if report.Leader == 0 {
		return false
	}
	if report.Applied+MaxLag < highestIndex(v) {
		return false
	}
	if IsDistrusted(v, name) {
		return false
	}
	return !IsPartitionedFromQuorum(v, name)
}

// highestIndex returns the highest raft index that a voter reports.
func highestIndex(v view.View) (index uint64) {
	for _, m := range v.LivingVoters() {
		index = max(index, v.LookOf(m.ID).Index)
	}
	return index
}

// settledTime returns a member's uptime, up to the time after which it accepts membership changes as
// the leader. An unknown uptime counts as long enough.
func settledTime(v view.View, m view.Member) time.Duration {
	const enough = HealthInterval + SettledMargin
	up, known := EtcdUptime(v, v.HostOf(m))
	if !known {
		return enough
	}
	return min(up, enough)
}

// WorkingVoters returns the hosts of the voters that count toward the quorum.
func WorkingVoters(v view.View, without ...string) (names []string) {
	for _, m := range v.Voters() {
		if h := v.HostOf(m); v.CountsForQuorum(m) && !slices.Contains(without, h) {
			names = append(names, h)
		}
	}
	return names
}

// KnownBrokenLinks returns the links that status or the last probe found broken.
func KnownBrokenLinks(v view.View) []view.PeerLink {
	if v.Examined || v.Survey == nil {
		return v.BrokenLinks()
	}
	return v.Survey.BrokenLinks
}

// IsPartitionedFromQuorum reports whether broken links keep the voter on a host from being the leader.
func IsPartitionedFromQuorum(v view.View, name string) bool {
	broken := KnownBrokenLinks(v)
	return len(broken) > 0 && !view.CanLead(name, WorkingVoters(v), broken, view.Quorum(len(v.Voters())))
}
