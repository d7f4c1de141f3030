package diagnose

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/view"
)

// withEvidence makes rules show the evidence about the services that their findings concern.
func withEvidence(evidence func(view.View, advice.Finding) []advice.Note, rules []Rule) []Rule {
	for i := range rules {
		rules[i].evidence = evidence
	}
	return rules
}

// memberEvidence is about the member on a finding's host, or about all members if it has none.
func memberEvidence(v view.View, f advice.Finding) (seen []advice.Note) {
	for _, s := range v.MemberStatesWhere(func(s view.MemberState) bool { return f.Host == "" || s.Host == f.Host }) {
		if v.HasLeftPeerAddress(s.Host) && health.TooManyMoved(v) { // the message has its addresses
			continue
		}
		seen = append(seen, health.Evidence(v, s)...)
	}
	return seen
}

// dropRepeatedQuotes keeps the quotes of only the first host on which a program fails for one cause.
func dropRepeatedQuotes(all []Diagnosed) {
	type failure struct{ id, program, cause string }
	isQuote := func(n advice.Note) bool { return n.Kind == advice.Quote }
	isQuoted := map[failure]bool{}
	for i, d := range all {
		if !d.Rule.quotesOneHost || !d.needsAction() || !slices.ContainsFunc(d.Evidence, isQuote) {
			continue
		}
		key := failure{d.Rule.ID, d.Client.Name, d.Cause.Text}
		if isQuoted[key] {
			all[i].Evidence = slices.DeleteFunc(slices.Clone(d.Evidence), isQuote)
		}
		isQuoted[key] = true
	}
}

// explainConnection sets a finding's cause and manual step from the error of a connection to a port,
// which is "peer" or "client". A refusal or a timeout does not show why it happens.
func explainConnection(f *advice.Finding, c health.FailedConnection, port string) {
	target := view.HostOfURL(c.To)
	route := "the firewall and the routes between " + c.From + " and " + target
	if view.IsHostName(target) {
		route = "the address of " + target + " in /etc/hosts or DNS on " + c.From + ", and " + route
	}
	switch failed := func(kind view.ConnFailure) bool { return view.HostFailedWith(c.Problem, kind) }; {
	case failed(view.FailedNameLookup):
		f.Cause = advice.KnownCause("A host name cannot be resolved.")
		f.Instruct("Correct /etc/hosts or DNS, so that " + c.From + " can resolve " + target + ".")
	case failed(view.FailedTLS), failed(view.FailedHandshake):
		f.Cause = advice.UnknownCauseWith("the " + port + " port is open, but the TLS handshake fails")
		f.Instruct("Compare the TLS settings and files on " + target + " with those of the other members.")
	case failed(view.FailedRefused):
		f.Cause = advice.UnknownCauseWith("a connection to a " + port + " port is refused")
		f.Instruct("Check that listen-" + port + "-urls has the address of that " + port + " port. Then check " + route + ".")
	case failed(view.FailedNoRoute):
		f.Cause = advice.UnknownCauseWith("a firewall rejects connections to a " + port + " port, or its address has no route")
		f.Instruct("Check " + route + ", for the " + port + " port.")
	case failed(view.FailedNoAnswer):
		f.Cause = advice.UnknownCauseWith("a connection to a " + port + " port times out")
		f.Instruct("Check " + route + ", for the " + port + " port.")
	default:
		f.Cause = advice.UnknownCause()
		f.Instruct("Check " + route + ", for the " + port + " port.")
	}
}

// explainPeerConnections adds failed connections between members to a finding, and explains the first.
func explainPeerConnections(f *advice.Finding, failed []health.FailedConnection) {
	explainConnection(f, mostInformative(failed), "peer")
	if len(failed) > 2 { // more than both directions of one link
		f.Add("Check the other connections that fail too.")
	}
	f.Message += "; " + failed[0].String()
	var alike []string
	for _, c := range failed[1:] {
		if failsAlike(c, failed[0]) {
			alike = append(alike, c.From+" to "+view.HostOfURL(c.To))
		} else {
			f.Message += "; " + c.String()
		}
	}
	if len(alike) > 0 {
		f.Message += "; the same from " + strings.Join(alike, ", from ")
	}
}

// mostInformative prefers a rejected connection. A firewall limits the rate of its rejections, so others time out.
func mostInformative(failed []health.FailedConnection) health.FailedConnection {
	isRejected := func(c health.FailedConnection) bool { return view.HostFailedWith(c.Problem, view.FailedNoRoute) }
	return failed[max(0, slices.IndexFunc(failed, isRejected))]
}

// failsAlike reports whether two connections have the same error, apart from the address in it.
func failsAlike(a, b health.FailedConnection) bool {
	withoutAddress := func(c health.FailedConnection) string {
		return strings.ReplaceAll(c.Problem, view.HostOfURL(c.To), "")
	}
	return withoutAddress(a) == withoutAddress(b)
}

// explainClientConnection explains why the admin host cannot connect to a member that runs.
func explainClientConnection(f *advice.Finding, v view.View, s view.MemberState) {
	explainConnection(f, health.FailedConnection{From: "the admin host", To: v.ClientURL(s.Host), Problem: s.Report.Problem}, "client")
	if !s.Report.FailedWith(view.FailedTLS, view.FailedHandshake) {
		f.Add("With -tunnel, etcdrill connects through SSH.")
		f.Recommend(advice.Status().With(advice.FlagTunnel))
	}
}

// explainByCrash gives a finding the cause that a member's fatal error shows, if a person has to remove it.
func explainByCrash(f *advice.Finding, v view.View, s view.MemberState) {
	fault, isKnown := map[view.CrashKind]health.MemberFaultID{
		view.CrashPort:       health.FaultPortTaken,
		view.CrashDiskFull:   health.FaultDiskFull,
		view.CrashPermission: health.FaultPermissionDenied,
	}[s.Crash.Kind]
	if isKnown {
		text := memberFaultTexts()[fault]
		shown := text.describe(v, s)
		f.Cause = cmp.Or(shown.Cause, text.cause)
		f.Advise(shown.Instructions(), f.Remedy().Afterwards())
	}
}
