package health

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// Evidence returns what was seen of the member on a host that may explain a failure: differences
// in its identity, its failed connections to peers, and the last such error in its log.
func Evidence(v view.View, s view.MemberState) []string {
	lines := slices.Concat(IdentityDifferences(v, s), FailedPeerConnections(v, s.Host))
	journal := view.HostOrZero(v, s.Host).Facts.Journals[view.UnitName(v, s.Host)]
	if line := view.LastConnectionError(journal); line != "" && s.Unit.Runs() && s.Crash.Line == "" {
		lines = append(lines, "etcd on "+s.Host+" has logged: "+line)
	}
	return lines
}

// FailedPeerConnections describes the connections from a host to the members that run, with their
// errors. A member that does not run explains by itself why it cannot be reached.
func FailedPeerConnections(v view.View, from string) (lines []string) {
	for _, to := range view.MemberStates(v) {
		problem, tried := view.PeerLink{from, to.Host}.DialResult(v, 0)
		runs := to.Report.Answers() || to.Unit.Active == "active" || to.WaitsForQuorum()
		if tried && problem != "" && runs && to.Host != from {
			lines = append(lines, fmt.Sprintf("%s cannot connect to %s: %s", from, view.WithoutScheme(v.PeerURL(to.Host)), view.FirstLine(problem)))
		}
	}
	return lines
}

// SilentOnOwnHosts reports whether members were asked on their own hosts, and none has answered
// there. The network to the admin host then explains nothing.
func SilentOnOwnHosts(v view.View) bool {
	timedOut := func(s view.MemberState) bool {
		problem := view.HostOrZero(v, s.Host).Facts.HTTP[VersionURL(v, s.Host)].Problem
		return view.HostFailedWith(problem, view.FailedNoAnswer) || view.HostFailedWith(problem, view.FailedRefused)
	}
	states := view.MemberStates(v)
	return slices.ContainsFunc(states, timedOut) && !slices.ContainsFunc(states, func(s view.MemberState) bool { return answersOnlyLocally(v, s) })
}
