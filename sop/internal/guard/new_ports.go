package guard

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Route is a TCP connection that a new member needs.
type Route struct {
	From    string // a host; "" for the admin host
	To      string // the host that has the URL
	URL     string
	Problem string // why the connection failed
}

// Address returns HOST:PORT.
func (r Route) Address() string { return view.WithoutScheme(r.URL) }

// RoutesOfNewMembers returns the connections between the peer ports of some new members and of all others,
// and those to their client ports from this run and from the clients.
func RoutesOfNewMembers(v view.View, joining []string) (all []Route) {
	add := func(from, to, url string) {
		r := Route{From: from, To: to, URL: url}
		if from != to && !slices.Contains(all, r) {
			all = append(all, r)
		}
	}
	for _, h := range joining {
		for _, m := range v.LivingVoters() {
			add(v.HostOf(m), h, v.PeerURL(h))
			add(h, v.HostOf(m), v.PeerURL(v.HostOf(m)))
		}
		for _, other := range joining {
			add(other, h, v.PeerURL(h))
		}
		for _, client := range append(connectedClientHosts(v), originOfRun(v, h)) {
			add(client, h, v.ClientURL(h))
		}
	}
	return all
}

// originOfRun returns the host from which this run connects to a member; see ssh.Client.Through.
func originOfRun(v view.View, member string) string {
	if !v.Caller.Tunnel {
		return ""
	}
	if _, isListed := v.Wanted.Host(member); isListed {
		return member
	}
	for _, h := range v.Wanted.Hosts {
		if v.HostOrZero(h.Name).Reachable() {
			return h.Name
		}
	}
	return member
}

// connectedClientHosts returns the hosts whose clients reach every voter. The others, and those for which it is
// waived, are left to the safeguard client-reaches.
func connectedClientHosts(v view.View) (names []string) {
	waived := v.WaivedSafeguards
	if slices.Contains(waived, safeguard.ClientReaches) {
		return nil
	}
	for _, h := range v.Hosts {
		isWaived := slices.Contains(waived, safeguard.OnHost(safeguard.ClientReaches, h.Name))
		if len(h.Connections) > 0 && h.ConnectionsWork() && !isWaived {
			names = append(names, h.Name)
		}
	}
	return names
}

// RefuseBlockedRoutes returns one refusal for all routes, with the commands for the packet filters in v.
func RefuseBlockedRoutes(v view.View, blocked []Route) *plan.Refusal {
	first := blocked[0]
	name, port, _ := net.SplitHostPort(first.Address())
	return &plan.Refusal{
		Found:  "a firewall probably blocks " + describeRoutes(blocked),
		Needed: "open peer ports between the members, and a client port that is open for etcdrill and the clients",
		Show: advice.Command{
			Host:     first.From,
			Shell:    shell.Join("nc", "-vz", "-w3", name, port),
			Connects: first.From == "",
		},
		Hint: openingAdvice(v, blocked),
	}
}

// describeRoutes names each address once, with the hosts that cannot reach it.
func describeRoutes(blocked []Route) string {
	var addresses, texts []string
	sources, failures := map[string][]string{}, map[string][]string{}
	for _, r := range blocked {
		to := r.Address()
		addresses = textfmt.AppendNew(addresses, to)
		sources[to] = append(sources[to], cmp.Or(r.From, "the admin host"))
		failures[to] = textfmt.AppendNew(failures[to], r.failure())
	}
	for _, to := range addresses {
		texts = append(texts, fmt.Sprintf("%s from %s (%s)",
			to, strings.Join(slices.Sorted(slices.Values(sources[to])), ", "), strings.Join(failures[to], ", ")))
	}
	return strings.Join(texts, "; ")
}

func (r Route) failure() string {
	switch {
	case view.HostFailedWith(r.Problem, view.FailedNoRoute):
		return "no route to host"
	case view.HostFailedWith(r.Problem, view.FailedRefused):
		return "connection refused, although etcd listens"
	}
	return "i/o timeout"
}

func openingAdvice(v view.View, blocked []Route) advice.Text {
	commands := OpeningCommands(v, openingsFor(v, blocked))
	hint := advice.Say("open these ports on the hosts and in the network between them, and check the routes. " +
		"No rule of a firewall was found on the hosts; a dry run can read those rules only with -sudo")
	if len(commands) > 0 {
		hint = advice.Say("open these ports:"+strings.Repeat(" %s;", len(commands)), commands...).
			Add(" Only ufw saves such rules: add them to any other firewall's saved rules too. " +
				"If a port stays closed, check the network between the hosts")
	}
	if slices.ContainsFunc(blocked, func(r Route) bool { return r.From == "" }) {
		hint = hint.Add(". With -tunnel, the admin host needs only SSH")
	}
	return hint
}

// openingsFor returns both ends of each route.
func openingsFor(v view.View, routes []Route) []Opening {
	var incoming, outgoing []Opening
	for _, r := range routes {
		port := view.EndpointPort(r.URL)
		for _, source := range addressesOf(v, r.From) {
			incoming = WithOpening(incoming, Opening{Host: r.To, Port: port}, source)
		}
		for _, target := range addressesOf(v, r.To) {
			outgoing = WithOpening(outgoing, Opening{Host: r.From, IsOutgoing: true, Port: port}, target)
		}
	}
	return append(incoming, outgoing...)
}

// addressesOf returns the IP addresses by which the members know a host, or the admin host for "". A firewall
// takes no host names.
func addressesOf(v view.View, name string) (all []string) {
	if name == "" {
		for _, local := range v.Admin.Connections {
			ip, _, _ := net.SplitHostPort(local)
			all = append(all, ip)
		}
		return slices.DeleteFunc(all, view.IsHostName)
	}
	h := v.HostOrZero(name)
	for _, ip := range []string{view.HostOfURL(v.PeerURL(name)), h.Listen, v.Spec(name).IP} {
		if !view.IsHostName(ip) {
			return []string{ip}
		}
	}
	return h.Facts.Addrs
}
