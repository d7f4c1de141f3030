package diagnose

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// neededOpenings has both ends of each connection that a client lacks to use etcd. The members come first.
func neededOpenings(v view.View) []guard.Opening {
	var incoming, outgoing []guard.Opening
	for _, r := range clientadvice.ProbesByClient(v) {
		for _, p := range r.With(probe.Unreachable) {
			if !r.IsLockedOut(v) || p.Idle || p.MemberHost == "" {
				continue
			}
			port := view.EndpointPort(p.Endpoint)
			incoming = guard.WithOpening(incoming, guard.Opening{Host: p.MemberHost, Port: port},
				cmp.Or(v.Spec(p.Host).IP, p.Host))
			outgoing = guard.WithOpening(outgoing, guard.Opening{Host: p.Host, IsOutgoing: true, Port: port},
				cmp.Or(v.Spec(p.MemberHost).IP, view.HostOfURL(p.Endpoint)))
		}
	}
	return append(incoming, outgoing...)
}

func readFirewalls(ctx context.Context, s *observe.Observer, v view.View) view.View {
	var hosts []string
	for _, o := range neededOpenings(v) {
		hosts = append(hosts, o.Host)
	}
	if len(hosts) == 0 {
		return v
	}
	return s.ReadFirewalls(ctx, v, hosts)
}

// explainByFirewall offers to open the firewalls. All clients get the same commands, so that they are printed once.
// It reports whether a firewall is the likely cause of a client's failed probes.
func explainByFirewall(f *advice.Finding, v view.View, failed clientadvice.ClientResults) bool {
	commands := guard.OpeningCommands(v, neededOpenings(v))
	var hosts []string
	for _, c := range commands {
		hosts = append(hosts, c.Host)
	}
	at := slices.IndexFunc(failed, func(p view.ClientProbe) bool {
		return slices.Contains(hosts, p.Host) || slices.Contains(hosts, p.MemberHost)
	})
	if at < 0 {
		return false
	}
	f.AddChoices(advice.Choice{
		Keeps:    "the endpoints, and open the port",
		OnlyIf:   "the firewall is not meant to block these clients (also correct its saved rules)",
		Commands: commands,
	})
	if !view.HostFailedWith(failed[at].Reason, view.FailedNoAnswer) {
		return false
	}
	slices.Sort(hosts)
	f.Cause = advice.KnownCause("The likely cause is the firewall on " + strings.Join(slices.Compact(hosts), ", ") +
		", which has rules that drop or reject packets.")
	f.Instruct("If the firewall lets these connections pass, check listen-client-urls of the members, the names in /etc/hosts or DNS, and the routes.")
	return true
}
