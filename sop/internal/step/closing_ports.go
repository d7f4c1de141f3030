package step

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These safeguards come before a member stops listening on a client port.

// A clientList is the endpoints that a known client uses now, or will use at its next start.
type clientList struct {
	host      string
	source    string // where they come from, as the subject of a sentence
	endpoints []string
	remedy    string
}

// clientLists returns the lists of all known clients.
func clientLists(v view.View) (all []clientList) {
	for _, h := range v.Hosts {
		for _, c := range h.FoundClients {
			all = append(all, clientList{h.Name, c.Path, plan.ClientEndpoints(h, c), "change the port in that list"})
			if c.Kind == clients.VIPManager && c == plan.VIPManagerClient(h) && v.UnitRuns(h.Name, c.Unit) {
				running := VIPRunningEndpoints(v, h.Name)
				all = append(all, clientList{h.Name, "the running vip-manager", running, "restart vip-manager with the new port"})
			}
		}
	}
	for _, name := range staticPatroniHosts(v) {
		all = append(all, clientList{
			host:      name,
			source:    "the running Patroni, which has use_proxies set,",
			endpoints: health.PatroniStartOn(v, name).Endpoints,
			remedy:    "restart Patroni with the new port (on a primary, switch over first)",
		})
	}
	return all
}

// closedEndpoint returns an endpoint of the list that leads to a member through one of some ports.
func (l clientList) closedEndpoint(v view.View, m view.Member, ports []int) (string, bool) {
	memberPort := view.EndpointPort(v.ClientURL(v.HostOf(m)))
	for _, e := range l.endpoints {
		leadsToMember := plan.ListsMember(v, []string{e, view.AtPort(e, memberPort)}, l.host, m)
		if leadsToMember && slices.Contains(ports, view.EndpointPort(e)) {
			return e, true
		}
	}
	return "", false
}

// hasTwoOthers reports whether the list has two live voters besides a member.
func (l clientList) hasTwoOthers(v view.View, m view.Member) bool {
	return plan.CountLiveVotersIn(v, l.endpoints, []string{v.HostOf(m)}) >= 2
}

// NoClientDependsOn requires that each known client which lists a port of the member on a host has two
// other live voters.
func NoClientDependsOn(name string, ports []int) plan.Safeguard {
	return noClientLists(name, ports, clientList.hasTwoOthers)
}

// NoClientLists requires that no known client lists a port of the member on a host.
func NoClientLists(name string, ports []int) plan.Safeguard {
	return noClientLists(name, ports, func(clientList, view.View, view.Member) bool { return false })
}

func noClientLists(name string, ports []int, isExempt func(clientList, view.View, view.Member) bool) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.PortUnused,
		Show: show.Call(advice.StatusAsRoot()),
		Holds: func(v view.View) error {
			m, _ := view.MemberOnHost(v, name)
			var all plan.RefusalList
			for _, l := range clientLists(v) {
				if e, lists := l.closedEndpoint(v, m, ports); lists && !isExempt(l, v, m) {
					all = append(all, &plan.Refusal{
						Host:   l.host,
						Found:  fmt.Sprintf("%s has the endpoint %s, so that port stays open", l.source, e),
						Needed: "clients that do not need the port",
						Hint:   advice.Say(l.remedy + ", then run the same command again"),
					})
				}
			}
			return all.OrElse(nil)
		},
	})
}

// ClientListsKnown requires that the endpoints of every PostgreSQL host are known.
func ClientListsKnown() plan.Safeguard {
	unknown := func(name, why, remedy string) *plan.Refusal {
		return &plan.Refusal{
			Host:   name,
			Found:  why + ", so the old port stays open",
			Needed: "clients that are known to use the new port",
			Hint:   advice.Say(remedy + ", then run the same command again"),
		}
	}
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.PortUnused,
		Show: show.Call(advice.StatusAsRoot()),
		Holds: func(v view.View) error {
			var all plan.RefusalList
			for _, name := range plan.PostgresHosts(v) {
				if !v.HostOrZero(name).Reachable() {
					found, remedy := WhyUnreachable(v, name)
					all = append(all, unknown(name, found, remedy))
				}
			}
			for _, name := range staticPatroniHosts(v) {
				if len(health.PatroniStartOn(v, name).Endpoints) == 0 {
					all = append(all, unknown(name, "Patroni has use_proxies set, "+
						"and its file has changed since it started",
						"restart Patroni (on a primary, switch over first)"))
				}
			}
			return all.OrElse(nil)
		},
	})
}

// oldPortCallers counts the connections to the old client ports of the member on a host, by their
// source. It leaves out those of etcdrill.
func oldPortCallers(v view.View, name string) map[string]int {
	count := map[string]int{}
	for _, port := range oldClientPorts(v, name) {
		for _, caller := range v.HostOrZero(name).Facts.Callers[port] {
			if !slices.Contains(v.Admin.Connections, caller) {
				count[view.HostOfURL(caller)]++
			}
		}
	}
	return count
}

// oldClientPorts returns the ports that a rollout closes on a host, and that its configuration still has.
func oldClientPorts(v view.View, name string) []int {
	in := view.InstallationOn(v, name)
	configured := view.PortsIn(in.Next.Values["listen-client-urls"])
	return slices.DeleteFunc(slices.Clone(v.RolloutClientPorts(name)), func(port int) bool {
		return port == view.EndpointPort(in.Wanted.ClientURL) || !slices.Contains(configured, port)
	})
}

func isAddressOf(v view.View, name, address string) bool {
	return address == name || v.HasAddress(name, address)
}

// hasOnlyManagedClients reports whether an address is that of a host whose clients etcdrill has moved.
// Patroni and Prometheus keep their old connections for some minutes.
func hasOnlyManagedClients(v view.View, address string) bool {
	return slices.ContainsFunc(slices.Concat(PatroniHosts(v), plan.InfraHosts(v)), func(name string) bool {
		h := v.HostOrZero(name)
		isUnmanaged := func(c clients.Client) bool {
			return c.Kind == clients.Other || c.Kind == clients.VIPManager && c != plan.VIPManagerClient(h)
		}
		return isAddressOf(v, name, address) && !slices.ContainsFunc(h.FoundClients, isUnmanaged)
	})
}

// OldPortsIdle requires that no other client is connected to an old port on any of some hosts. Such a
// client may fail over to each of them.
func OldPortsIdle(hosts []string) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name:       safeguard.StaleClients,
		Show:       show.OnHost("ss -tn sport = :%s", oldClientPort()),
		WaitsUpTo:  plan.Settling,
		OtherHosts: hosts,
		Holds: func(v view.View) error {
			for _, name := range hosts {
				var others []string
				for client := range connectionsTo(v, name, oldClientPorts(v, name)...) {
					if client.IsForeign() || !hasOnlyManagedClients(v, client.Address) {
						others = append(others, client.String())
					}
				}
				slices.Sort(others)
				if len(others) > 0 {
					return &plan.Refusal{
						Host:   name,
						Found:  "the old port stays open, because these clients are connected to it: " + strings.Join(others, ", "),
						Needed: "clients that use the new port",
						Hint:   advice.Say("give them the new endpoints and restart them, then run the same command again"),
					}
				}
			}
			return nil
		},
	})
}

// PatroniKnowsNewPort comes before the last old port closes; see patroni_members.go. A Patroni leaves
// an old port as soon as it fetches the member list, so only one that is still connected there may not
// know the new ports.
func PatroniKnowsNewPort(name string, hosts []string) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name:       safeguard.PatroniKnows,
		Show:       show.OnHost("ss -tn sport = :%s", oldClientPort()),
		WaitsUpTo:  plan.Following,
		OtherHosts: hosts,
		Holds: func(v view.View) error {
			uptime, _ := plan.EtcdUptime(v, name)
			left := PatroniDiscoveryTime(v) - uptime
			connected := slices.DeleteFunc(PatroniHosts(v), func(h string) bool { return !usesOldPort(v, h, name) })
			if left <= 0 || len(connected) == 0 {
				return nil
			}
			return &plan.Refusal{
				Host: name,
				Found: fmt.Sprintf("Patroni on %s may know only the old ports; it reloads the member list within %s",
					strings.Join(connected, ", "), textfmt.Pluralize(int(left/time.Minute)+1, "minute")),
				Needed: "a Patroni that knows the new ports",
				Hint:   advice.Say("wait that long, then run the same command again"),
			}
		},
	})
}

// usesOldPort reports whether a client's host is connected to an old port of a member. On the member's
// own host, one connection is that of etcd's HTTP gateway, and a Patroni has two.
func usesOldPort(v view.View, client, name string) bool {
	for from, connections := range oldPortCallers(v, name) {
		if isAddressOf(v, client, from) && (client != name || connections > 1) {
			return true
		}
	}
	return false
}
