package view

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
)

// A ClientProbe is the result of one client's request to one member. It has no secret.
type ClientProbe struct {
	Host string // the client's
	Kind clients.Kind
	File string // the client's configuration
	API  probe.API
	// Idle is set if the client neither runs nor starts at boot.
	Idle bool
	// Discovers is set if the client goes on to use the URLs that the members advertise.
	Discovers bool
	// ByPatronictl is set if Patroni's own client has made the request.
	ByPatronictl bool

	CA, Cert, Key string // paths on the client's host

	Endpoint   string // URL, as the client uses it
	MemberHost string // empty if the endpoint is no member's, such as that of a proxy

	Outcome                      probe.Outcome
	Reason                       string // empty if accepted
	Stage                        probe.Stage
	Link                         probe.Link
	Denied, KeyDenied, NeedsRoot bool // see probe.Result, also for the following
	Further                      []probe.Failure
	Origin                       probe.Origin
	Files                        probe.TLSFiles
}

// Failures returns all reasons for a rejection.
func (p ClientProbe) Failures() []probe.Failure {
	return append([]probe.Failure{{Stage: p.Stage, Reason: p.Reason, Link: p.Link}}, p.Further...)
}

// Client names the client in a message.
func (p ClientProbe) Client() string {
	return p.Kind.Title() + " on " + p.Host + " (" + p.File + ")"
}

// ProbeClients returns a Scope that also probes every known Patroni and vip-manager of the
// cluster against each of its endpoints. Those of Patroni include the voters that it discovers.
// With memberHosts, only the members on those hosts are probed. Clients are known from the
// last inspection of their hosts, so the Scope need not include those.
func (s Scope) ProbeClients(memberHosts ...string) Scope {
	s.probesClients, s.probedMembers = true, memberHosts
	return s
}

// ProbeVIPManagers is ProbeClients for the vip-manager on the Scope's Host, or for those on its
// other hosts if it has no Host. Without those too, it probes all.
func (s Scope) ProbeVIPManagers() Scope {
	s.probesClients, s.probesOnlyVIPManagers, s.KeepsMembers = true, true, false // only members that answer are probed
	return s
}

// ProbesClient reports whether a Scope probes a kind of client on a host.
func ProbesClient(s Scope, host string, kind clients.Kind) bool {
	switch {
	case !s.probesOnlyVIPManagers:
		return s.probesClients
	case kind != clients.VIPManager:
		return false
	case s.Host != "":
		return s.Host == host
	}
	return s.AllHosts || len(s.OtherHosts) == 0 || slices.Contains(s.OtherHosts, host)
}

// ProbesClients reports whether a Scope comes from ProbeClients.
func (s Scope) ProbesClients() bool { return s.probesClients }

// ProbesMember reports whether a Scope probes the clients against the member on a host.
func (s Scope) ProbesMember(memberHost string) bool {
	return s.probesClients && (len(s.probedMembers) == 0 || slices.Contains(s.probedMembers, memberHost))
}

// ClientProbes returns the results of the probes of this observation, client by client. It is
// nil if the Scope did not ask for them: results are never carried over.
func (v View) ClientProbes() []ClientProbe { return v.clientProbes }

// SetClientProbes sets View.clientProbes.
func SetClientProbes(v *View, to []ClientProbe) { v.clientProbes = to }

// ConnectionsWork reports whether none of those has failed or lacks a result.
func (h HostView) ConnectionsWork() bool {
	return !slices.ContainsFunc(h.Connections, func(c ClientProbe) bool { return c.Link != probe.LinkWorks })
}
