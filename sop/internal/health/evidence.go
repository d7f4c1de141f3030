package health

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/health/service"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Evidence returns what was seen of the member on a host that may explain a failure: differences
// in its identity, its data in another directory, its failed connections, and the state of its service.
func Evidence(v view.View, s view.MemberState) []advice.Note {
	lines := textfmt.Strings(Differences(v, s))
	if misplaced := MisplacedData(v, s); misplaced != "" && !s.Alive {
		lines = append(lines, misplaced)
	}
	if s.Report.FailedWith(view.FailedLoginTimeout) {
		lines = append(lines, "etcdrill cannot log in on "+s.Host+": "+textfmt.FirstLine(s.Report.Problem))
	} else if runsSteadily(v, s) && !s.Report.Answers() {
		lines = append(lines, FailedConnection{"the admin host", v.ClientURL(s.Host), s.Report.Problem}.String())
	}
	lines = append(lines, textfmt.Strings(FailedPeerConnections(v, s.Host))...)
	seen := advice.SeenOn(s.Host, lines...)
	isStillTroubled := IsTroubled(s) && s.FormerCrash.Line == ""
	if isStillTroubled || MemberService(v, s).WhyNotStarted() != "" {
		seen = append(seen, MemberService(v, s).Evidence()...)
	}
	quotesCrash := func(n advice.Note) bool { return strings.HasSuffix(n.Quoted, s.Crash.Line) }
	if s.Crash.Line != "" && !slices.ContainsFunc(seen, quotesCrash) {
		exit := advice.NoteOn(s.Host, "etcd on %s exits: %s", s.Host, s.Crash.Line).As(advice.Seen)
		exit.Quoted = s.Crash.Line
		seen = append(seen, exit)
	}
	return seen
}

// runsSteadily reports whether a member's unit runs, and is not between two crashes.
func runsSteadily(v view.View, s view.MemberState) bool {
	return s.Unit.Runs() && s.Crash.Kind == view.CrashNone && !isBetweenKills(v, s)
}

// IsTroubled reports whether a member has failed, or runs and does not answer or has no leader.
func IsTroubled(s view.MemberState) bool {
	wasStopped := !s.Unit.Runs() && s.Unit.Active != "failed" // an unreachable host has no unit
	if wasStopped {
		return false
	}
	return s.Report.Denied == "" && s.Report.Leader == 0
}

// HasJustStarted reports whether a member's process is so young that it may be one of a crash loop.
func HasJustStarted(v view.View, s view.MemberState) bool {
	return s.Unit.PID != 0 && v.HostOrZero(s.Host).Facts.Clock.Sub(s.Unit.Since) < service.YoungProcess
}

// MemberService describes the etcd on a host as a service.
func MemberService(v view.View, s view.MemberState) service.Service {
	in, spec, facts := view.InstallationOn(v, s.Host), v.Spec(s.Host), v.HostOrZero(s.Host).Facts
	q := host.Service{Name: in.Unit, Unit: in.Unit, PID: s.Unit.PID, Dirs: view.DataDirs(spec)}
	for _, output := range textfmt.Items(in.Next.Values["log-outputs"]) {
		if path.IsAbs(output) {
			q.Logs = append(q.Logs, output)
		}
	}
	etcd := service.On(s.Host, facts, member.Program, q)
	etcd.Port, etcd.Configuration = spec.ClientPort, strings.Join(s.Unit.Env, "\n")
	etcd.ReservedFiles = 150 // reservedInternalFDNum in etcd's server/embed
	return etcd
}

// A FailedConnection is an attempt to connect from a host to an address, with its error.
type FailedConnection struct{ From, To, Problem string }

// String includes the error.
func (c FailedConnection) String() string {
	return fmt.Sprintf("%s cannot connect to %s: %s", c.From, view.WithoutScheme(c.To), textfmt.FirstLine(c.Problem))
}

// FailedConnections returns the attempts in both directions of a link that were seen to fail.
func FailedConnections(v view.View, l view.PeerLink) (all []FailedConnection) {
	for end, from := range l {
		if problem, tried := l.DialResult(v, end); tried && problem != "" {
			all = append(all, FailedConnection{from, v.PeerURL(l[1-end]), problem})
		}
	}
	return all
}

// FailedPeerConnections returns the failed connections from a host to the members that run. A member
// that does not run explains by itself why it cannot be reached.
func FailedPeerConnections(v view.View, from string) (all []FailedConnection) {
	for _, to := range v.MemberStates() {
		problem, tried := view.PeerLink{from, to.Host}.DialResult(v, 0)
		hasFailed := tried && problem != ""
		if hasFailed && to.Host != from && shouldAcceptPeers(v, to) {
			all = append(all, FailedConnection{from, v.PeerURL(to.Host), problem})
		}
	}
	return all
}

func shouldAcceptPeers(v view.View, s view.MemberState) bool {
	runs := s.Report.Answers() || s.Unit.Active == "active" || s.WaitsForQuorum()
	return runs && !isBetweenKills(v, s)
}

// BlockedPeers returns the failed connections between a host and the voters that answer.
func BlockedPeers(v view.View, name string) (all []FailedConnection) {
	for _, other := range v.LivingVoters() {
		all = append(all, FailedConnections(v, view.PeerLink{v.HostOf(other), name})...)
	}
	return all
}

// SilentOnOwnHosts reports whether members were asked on their own hosts, and none has answered
// there. The network to the admin host then explains nothing.
func SilentOnOwnHosts(v view.View) bool {
	isSilent := func(s view.MemberState) bool {
		problem := v.HostOrZero(s.Host).Facts.HTTP[VersionURL(v, s.Host)].Problem
		return view.HostFailedWith(problem, view.FailedNoAnswer) || view.HostFailedWith(problem, view.FailedRefused)
	}
	answers := func(s view.MemberState) bool { return answersOnlyLocally(v, s) }
	states := v.MemberStates()
	return slices.ContainsFunc(states, isSilent) && !slices.ContainsFunc(states, answers)
}
