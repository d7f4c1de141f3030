package diagnose

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A client can fail because of one member, although the cluster serves. No change of the client helps then.

func isDueToMember(p pair) bool { return p.effectOfMember() != "" }

func blameMember(p pair) {
	p.effect.Evidence = advice.SeenOn(p.effect.Host, p.effectOfMember())
	p.effect.Cause = advice.Cause{}
	dropAdvice(p)
}

// effectOfMember says how the fault of a member explains the trouble of a client, or returns "".
func (p pair) effectOfMember() string {
	isOfClient := slices.Contains(lockouts, p.effect.Rule.ID) || p.effect.Rule.ID == "client-fails"
	isOfMember := p.cause.Host != "" && p.cause.Explains(safeguard.VotersAnswer) && p.cause.needsAction()
	if !isOfClient || !isOfMember || p.effect.Client.File == "" || !p.effect.needsAction() {
		return ""
	}
	v := p.view
	c := clientadvice.ClientsOf(v).WithFile(p.effect.Host, p.effect.Client.File)
	member := view.MemberStateOn(v, p.cause.Host)
	switch {
	case p.clientHasOwnFault(c):
		return ""
	case member.Member.NeverServed() && hasFirstClusterVersion(v) && c.WaitsForGateway():
		return "the cluster's version stays 3.0 until all first members have started, " +
			"so Patroni asks for /v3alpha, which no member serves"
	case member.Host == c.Host.Name && isCutOffWith(v, member, c):
		return member.Host + " is cut off from the members that have the quorum"
	case dependsOn(v, c, member):
		return "its endpoint list has no member that serves"
	}
	return ""
}

// clientHasOwnFault reports whether the client would fail with healthy members too.
func (p pair) clientHasOwnFault(c clientadvice.SiteClient) bool {
	isRejected := func(result view.ClientProbe) bool {
		mayAskForOldAPI := result.ByPatronictl && result.Stage == probe.StageAPI
		return result.Outcome == probe.Rejected && !mayAskForOldAPI
	}
	failsOnItsHost := func(t clientadvice.TroubledClient) bool {
		shown := t.Cause()
		return t.WrongSetting != "" || (shown.Cause != "" && !shown.IsLogged)
	}
	hasWrongFile := c.Row.File.IsAbsent() || c.Row.PrefixDifference != "" || hasWrongEndpoints(p.view, c.Host.Name, c.Path)
	return hasWrongFile || slices.ContainsFunc(c.Results, isRejected) ||
		slices.ContainsFunc(troubledClientsOf(p.view, p.effect.Finding), failsOnItsHost)
}

func hasFirstClusterVersion(v view.View) bool {
	return slices.ContainsFunc(v.Looks, func(l view.Look) bool { return l.Cluster == "3.0.0" })
}

// isCutOffWith reports whether neither a member nor a client on its host reaches the other members.
func isCutOffWith(v view.View, member view.MemberState, c clientadvice.SiteClient) bool {
	reachesAnother := func(p view.ClientProbe) bool { return p.MemberHost != member.Host && p.Link == probe.LinkWorks }
	return len(health.FailedPeerConnections(v, member.Host)) > 0 && !slices.ContainsFunc(c.Results, reachesAnother)
}

// dependsOn reports whether a client lists a member, and knows of none that serves.
func dependsOn(v view.View, c clientadvice.SiteClient, member view.MemberState) bool {
	endpoints := plan.ClientEndpoints(c.Host, c.Client)
	isListed := func(m view.Member) bool { return plan.ListsMember(v, endpoints, c.Host.Name, m) }
	canBeUsed := func(m view.Member) bool { return isListed(m) && v.CountsForQuorum(m) }
	hasDiscoveredOthers := c.Row.Answer.IsPresent() && !c.Row.Config.Etcd.UseProxies
	return isListed(member.Member) && !hasDiscoveredOthers && !slices.ContainsFunc(v.Voters(), canBeUsed)
}

// isCutOff reports whether the member on a host has no leader, because its connections to its peers fail.
func isCutOff(v view.View, name string) bool {
	m, _ := v.At(name)
	return v.IsPartitioned(m) && len(health.FailedPeerConnections(v, name)) > 0
}
