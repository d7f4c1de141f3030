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
	if view.Examined(v) || view.Survey(v) == nil {
		return view.BrokenLinks(v)
	}
	return view.Survey(v).BrokenLinks
}

// IsPartitionedFromQuorum reports whether broken links keep the voter on a host from being the leader.
func IsPartitionedFromQuorum(v view.View, name string) bool {
	broken := KnownBrokenLinks(v)
	return len(broken) > 0 && !view.CanLead(name, WorkingVoters(v), broken, view.Quorum(len(v.Voters())))
}

// MaxLag is how many raft entries a learner may be behind when it is promoted. etcd itself
// accepts 90 % of the leader's index, which after a million entries is a lag of a hundred
// thousand.
const MaxLag = 500

// EtcdUptime returns how long etcd has run on a host, by the host's own clock.
func EtcdUptime(v view.View, name string) (time.Duration, bool) {
	h, ok := v.Host(name)
	if !ok || !h.Reachable() {
		return 0, false
	}
	u := h.Facts.Units[view.UnitName(v, name)]
	if u.Since.IsZero() || u.PID == 0 {
		return 0, false
	}
	return h.Facts.Clock.Sub(u.Since) + v.Taken.Sub(h.Taken), true
}

const (
	RuleKeepCopies   view.DataRuleSet = 1 << iota // no copy is discarded without evidence, a backup or consent
	RuleOneCluster                                // no cluster is started while another may be serving
	RuleAgreedSource                              // a copy that disagrees with the majority is not a source or a leader
)

// RuleApplies reports whether none of the data rules in r is disabled in the view.
func RuleApplies(r view.DataRuleSet, v view.View) bool { return view.DisabledRules(v)&r == 0 }

// --- rule 3 ---

// IsDistrusted reports whether the member on a host must not provide a snapshot or become the leader.
func IsDistrusted(v view.View, name string) bool {
	return RuleApplies(RuleAgreedSource, v) && view.DivergenceEvidence(v, name) != nil
}

// SettledMargin covers the time between the start of a process and its peer connections.
const SettledMargin = 300 * time.Millisecond
