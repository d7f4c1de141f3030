package view

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/clients"
	"github.com/etcdrill/etcdrill/sop/internal/probe"
)

// A ClientProbe is the result of one client's request to one member. It has no secret.
type ClientProbe struct {
	Host string // the client's
	Kind clients.Kind
	File string // the client's configuration
	API  probe.API
	// Idle is set if the client neither runs nor starts at boot.
	Idle bool

	Endpoint   string // URL, as the client uses it
	MemberHost string

	Outcome probe.Outcome
	Reason  string // empty if accepted
}

// Client names the client in a message.
func (p ClientProbe) Client() string {
	name := string(p.Kind)
	if p.Kind == clients.Patroni {
		name = "Patroni"
	}
	return name + " on " + p.Host + " (" + p.File + ")"
}

// ProbeClients returns a Scope that also probes every known Patroni and vip-manager of the
// cluster against each of its endpoints. Those of Patroni include the voters that it discovers.
// With memberHosts, only the members on those hosts are probed. Clients are known from the
// last inspection of their hosts, so the Scope need not include those.
func ProbeClients(s Scope, memberHosts ...string) Scope {
	s.probesClients, s.probedMembers = true, memberHosts
	return s
}

// ProbesClients reports whether a Scope comes from ProbeClients.
func ProbesClients(s Scope) bool { return s.probesClients }

// ProbesMember reports whether a Scope probes the clients against the member on a host.
func ProbesMember(s Scope, memberHost string) bool {
	return s.probesClients && (len(s.probedMembers) == 0 || slices.Contains(s.probedMembers, memberHost))
}

// ClientProbes returns the results of the probes of this observation, client by client. It is
// nil if the Scope did not ask for them: results are never carried over.
func ClientProbes(v View) []ClientProbe { return v.clientProbes }

// SetClientProbes sets View.clientProbes.
func SetClientProbes(v *View, to []ClientProbe) { v.clientProbes = to }
