package step

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ClientsOutliveRemoval requires that no unknown client is connected only to the member on a host. The run
// itself updates the lists of the known clients.
func ClientsOutliveRemoval(v view.View, name string) plan.Safeguard {
	return staleClients(v, func(v view.View) plan.RefusalList { return strandedConnections(v, name) })
}

// ClientsOutliveStop requires that each client keeps a member while those on some hosts are stopped.
func ClientsOutliveStop(v view.View, name string, stopped []string) plan.Safeguard {
	return staleClients(v, func(v view.View) plan.RefusalList {
		all := strandedConnections(v, name, stopped...)
		for _, c := range affectedClients(v, stopped) {
			if c.isCutOff {
				all = append(all, c.refusal(name))
			}
		}
		return all
	})
}

func staleClients(v view.View, refusals func(view.View) plan.RefusalList) plan.Safeguard {
	var voters []string
	for _, m := range v.LivingVoters() {
		voters = append(voters, v.HostOf(m))
	}
	return plan.Waivable(plan.Safeguard{
		Name:       safeguard.StaleClients,
		WaitsUpTo:  plan.Looking, // a command such as etcdctl ends by itself
		OtherHosts: voters,
		Holds:      func(v view.View) error { return refusals(v).OrElse(nil) },
	})
}

func strandedConnections(v view.View, name string, alsoStopped ...string) plan.RefusalList {
	found := ClientsOnlyOn(v, name, false, alsoStopped...)
	if len(found) == 0 || !view.MemberStateOn(v, name).Alive {
		return nil
	}
	return plan.RefusalList{StrandedClientsRefusal(name, found)}
}

// StrandedClientsRefusal is the refusal for the clients that ClientsOnlyOn has found.
func StrandedClientsRefusal(name string, found []string) *plan.Refusal {
	return &plan.Refusal{
		Host:   name,
		Found:  "these clients are connected only to this member: " + strings.Join(found, ", "),
		Needed: "clients that have the endpoints of the remaining members",
		Hint: advice.Say("restart the clients with the new endpoints, or accept that they lose access: " +
			"-waive=stale-clients"),
	}
}

// ClientsThatCannotStart warns of each known client that loses nothing while some members are stopped, but
// could not start then.
func ClientsThatCannotStart(v view.View, stopped []string) (warnings []advice.Note) {
	for _, c := range affectedClients(v, stopped) {
		if !c.isCutOff {
			warnings = append(warnings, advice.NoteOn(c.host, "%s: %s", c.cause, c.effect))
		}
	}
	return warnings
}

// An affectedClient is a known client whose list has no working member while some members are stopped.
type affectedClient struct {
	host          string
	cause, effect string
	isCutOff      bool // it uses etcd now, and cannot go on
}

func (c affectedClient) refusal(member string) *plan.Refusal {
	return &plan.Refusal{
		Host:   member,
		Found:  c.cause + ": " + c.effect,
		Needed: "clients that keep a working member",
		Hint: advice.Say("give the client on " + c.host + " the endpoint of a member that keeps running, and " +
			"restart it (on a primary, switch over first)"),
		Permanent: true,
	}
}

func affectedClients(v view.View, stopped []string) (all []affectedClient) {
	keepsRunning := func(name string) bool { return !slices.Contains(stopped, name) }
	after := view.Votes{Voters: len(v.Voters()), Dead: len(v.Voters())}
	for _, m := range v.LivingVoters() {
		if keepsRunning(v.HostOf(m)) {
			after.Dead--
		}
	}
	for _, h := range v.Hosts {
		for _, c := range h.FoundClients {
			listed := listedVoters(v, h, c)
			affected := affectedClient{host: h.Name}
			switch {
			case len(listed) == 0:
				continue
			case !after.HasQuorum():
				affected.cause = fmt.Sprintf("%s on %s lists only members without a quorum", c.Path, h.Name)
			case !slices.ContainsFunc(listed, keepsRunning):
				affected.cause = fmt.Sprintf("%s on %s lists no running member other than %s",
					c.Path, h.Name, strings.Join(listed, ", "))
			default:
				continue
			}
			affected.effect, affected.isCutOff = effectOfLosingEndpoints(h, c, after.HasQuorum())
			all = append(all, affected)
		}
	}
	return all
}

// listedVoters returns the hosts of the running voters in a client's list. A Patroni with use_proxies keeps
// the list that it was started with.
func listedVoters(v view.View, h view.HostView, c clients.Client) (hosts []string) {
	endpoints := plan.ClientEndpoints(h, c)
	if c == h.PatroniClient() && h.RunsClient(c) {
		if start := health.PatroniStartOn(v, h.Name); start.UseProxies && len(start.Endpoints) > 0 {
			endpoints = start.Endpoints
		}
	}
	for _, m := range v.LivingVoters() {
		if plan.ListsMember(v, endpoints, h.Name, m) {
			hosts = append(hosts, v.HostOf(m))
		}
	}
	return hosts
}

func effectOfLosingEndpoints(h view.HostView, c clients.Client, hasQuorum bool) (effect string, isCutOff bool) {
	switch {
	case c.Kind == clients.Other: // whether it runs is not known
		return "its program loses etcd", true
	case !h.RunsClient(c):
		return c.Kind.Title() + " does not run, and cannot start until that member is back", false
	case c.Kind == clients.VIPManager:
		return "vip-manager loses etcd, and may remove the VIP", true
	case !hasQuorum:
		return "Patroni loses etcd, and demotes its primary unless failsafe mode is on", true
	case c.Patroni(h.Facts).Etcd.UseProxies:
		return "Patroni discovers no other member, so it loses etcd, and demotes its primary unless failsafe mode is on", true
	}
	return "a running Patroni uses the members that it has discovered, but cannot start until that member is back", false
}
