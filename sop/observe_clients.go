package sop

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/clients"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/patroni"
)

// Clients are searched for when all hosts are observed; other observations read what the last
// search found. A host is asked again only if its answer names units or files that were not
// asked for.

// otherClientConf is the kind of a file in etcd_client_files that has no known format.
const otherClientConf File = "client-files"

var clientFiles = map[clients.Kind]File{clients.Patroni: PatroniConf, clients.VIPManager: VIPConf, clients.Other: otherClientConf}

// client returns the Patroni or vip-manager of a host that etcdrill reloads, restarts and checks.
func (h HostView) client(k clients.Kind) clients.Client {
	if i := slices.IndexFunc(h.clients, func(c clients.Client) bool { return c.Kind == k }); i >= 0 {
		return h.clients[i]
	}
	return clients.Usual(k)
}

func (h HostView) patroni() clients.Client    { return h.client(clients.Patroni) }
func (h HostView) vipManager() clients.Client { return h.client(clients.VIPManager) }

// clientAt returns the client that reads a file, or the zero Client.
func (h HostView) clientAt(file string) clients.Client {
	if i := slices.IndexFunc(h.clients, func(c clients.Client) bool { return c.Path == file }); i >= 0 {
		return h.clients[i]
	}
	return clients.Client{}
}

func (h HostView) runs(c clients.Client) bool { return c.PID != 0 || h.Facts.Units[c.Unit].Runs() }

// endpointsOf returns the endpoints that a client uses at its next start.
func (h HostView) endpointsOf(c clients.Client) []string {
	if o, found := c.Override(h.Facts); found {
		return o.Endpoints
	}
	endpoints, _ := endpointsIn(clientFiles[c.Kind], h.Facts.Files[c.Path].Content) // standingOf reports the error
	return endpoints
}

// of returns the action that applies the change to a client's file.
func (c change) of(name string, client clients.Client) Refresh {
	a := Refresh{Host: name, File: clientFiles[client.Kind], Without: c.without, With: c.with}
	if client.Path != a.File.Path() {
		a.At = client.Path
	}
	return a
}

// foundFiles returns the files of the clients that were found on some hosts.
func foundFiles(hosts ...HostView) (all []Refresh) {
	for _, h := range hosts {
		for _, c := range h.clients {
			all = append(all, change{}.of(h.Name, c))
		}
	}
	return all
}

func searchesClients(scope Scope, known HostView) bool {
	return scope.AllHosts && !scope.NoClients || known.Facts.Clock.IsZero()
}

// askForClients adds what is needed about the clients on a host to q, and returns what is new.
func askForClients(q *host.Question, v, last View, h HostView, search bool) host.Question {
	var need host.Question
	if search {
		need = clients.Question(h.Facts, v.Wanted.ClientFiles[h.Name])
	}
	for _, c := range h.clients {
		u := h.Facts.Units[c.Unit]
		need.Files, need.Units = slices.Concat(need.Files, []string{c.Path}, u.EnvFiles), append(need.Units, c.Unit)
		if _, found := c.Override(h.Facts); found { // one of these sets it
			need.Files = slices.Concat(need.Files, []string{u.Path}, u.DropIns)
		}
	}
	if _, listed := v.Wanted.PostgresOn(h.Name); listed || hasPostgres(h) {
		pages := []string{"patroni"}
		if search {
			pages = append(pages, "cluster", "config")
		} else if !leaderAnswered(last, h.Name) {
			pages = append(pages, "cluster")
		}
		for _, page := range pages {
			need.HTTP = append(need.HTTP, restURL(v, h, page))
		}
		if search || len(q.Programs) > 0 { // programs that are left out would be dropped from the facts
			need.Programs = vipManagers(h)
		}
		need.Addrs = true
	}
	more := member.Extend(q, need)
	if need.Addrs && !q.Addrs {
		more.Addrs, q.Addrs = true, true
	}
	return more
}

// leaderAnswered reports whether the leader of a host's PostgreSQL cluster has identified itself.
func leaderAnswered(v View, name string) bool {
	pg, listed := v.Wanted.PostgresOn(name)
	if !listed {
		return false
	}
	p := v.postgres(pg.Cluster)
	return p.says[p.leader].Leads() && p.says[p.leader].Runs()
}

func hasPostgres(h HostView) bool {
	return slices.ContainsFunc(h.clients, func(c clients.Client) bool { return c.Kind != clients.Other })
}

// findClients completes the observation of a host with its clients.
func findClients(ctx context.Context, on host.Host, h HostView, v View, scope Scope, last View, now func() time.Time) HostView {
	known := last.hostView(h.Name)
	search := searchesClients(scope, known)
	h.clients = known.clients
	const depth = 8 // process, unit, environment, directory, pattern, file, REST API, and the result
	for range depth {
		if search {
			h.clients = rankedClients(h, v.Wanted.ClientFiles[h.Name], last)
		}
		more := askForClients(&h.asked, v, last, h, search)
		if member.AsksNothing(more) {
			break
		}
		rest, err := on.Look(ctx, more)
		if err != nil {
			return HostView{Name: h.Name, Taken: h.Taken, Problem: err.Error(), found: h.found}
		}
		f := &h.Facts
		f.Files, f.Units, f.Globs = kept(f.Files, rest.Files), kept(f.Units, rest.Units), kept(f.Globs, rest.Globs)
		f.HTTP, f.Programs = kept(f.HTTP, rest.HTTP), kept(f.Programs, rest.Programs)
		if more.Addrs {
			f.Addrs = rest.Addrs
		}
	}
	h.clusterAsked, h.patroniLooped = known.clusterAsked, known.patroniLooped
	if slices.Contains(h.asked.HTTP, restURL(v, h, "cluster")) {
		h.clusterAsked = now()
	} else if m, err := patroni.ParseMember(h.Facts.HTTP[restURL(v, h, "patroni")].Body); err == nil && laterOn(h, m.LastSeen, h.clusterAsked) {
		h.patroniLooped = m.LastSeen
	}
	return h
}

// rankedClients returns the clients on a host, the units that use this cluster first.
func rankedClients(h HostView, named []string, last View) []clients.Client {
	var first, rest []clients.Client
	for _, c := range clients.Find(h.Facts, named) {
		if c.Unit != "" && config.MeetsCluster(h.endpointsOf(c), last.knownURLs(h.Name)) {
			first = append(first, c)
		} else {
			rest = append(rest, c)
		}
	}
	return append(first, rest...)
}

// describedByInventory reports whether Pigsty's variables describe the PostgreSQL on a host.
func describedByInventory(v View, name string) bool {
	spec := inventoryEntry(v, name)
	return spec.IsSet("pg_cluster") || spec.IsSet("pg_seq") || spec.IsSet("pg_role")
}

// inventoryEntry returns a host's entry. Unlike View.Spec, it does not depend on observations.
func inventoryEntry(v View, name string) inventory.Host {
	if h, ok := v.Wanted.Host(name); ok {
		return h
	}
	h, _ := v.Wanted.Other(name)
	return h
}

// observedPostgres returns the inventory's PostgreSQL hosts and those that were found. Without
// Pigsty's variables, the scope in Patroni's file says which cluster a host belongs to.
func observedPostgres(v View) []inventory.Postgres {
	listed := v.Wanted
	all := slices.Clone(listed.Postgres)
	for _, h := range v.Hosts {
		if _, ok := listed.PostgresOn(h.Name); !ok && hasPostgres(h) {
			all = append(all, inventory.Postgres{Host: h.Name, Cluster: "PostgreSQL"})
		}
	}
	for i, p := range all {
		if !describedByInventory(v, p.Host) {
			scope, _ := v.instanceOn(p.Host)
			all[i].Cluster = cmp.Or(scope, p.Cluster)
		}
	}
	if slices.Equal(all, listed.Postgres) {
		return listed.Postgres // keeps the group's index valid
	}
	return all
}

// restURL returns the URL of a page of Patroni's REST API, for a request from its own host.
func restURL(v View, h HostView, page string) string {
	p, listed := v.Wanted.PostgresOn(h.Name)
	address, port, scheme := cmp.Or(inventoryEntry(v, h.Name).IP, h.Name), strconv.Itoa(cmp.Or(p.Port, 8008)), "http"
	if !listed || !describedByInventory(v, h.Name) {
		conf, _ := config.ParsePatroni(h.Facts.Files[h.patroni().Path].Content) // standingOf reports the error
		p.TLS = p.TLS || conf.RESTCert != ""
		for _, setting := range []string{conf.RESTConnect, conf.RESTListen} {
			if at, number, err := net.SplitHostPort(setting); err == nil {
				if port = number; at != "" && at != "*" && !net.ParseIP(at).IsUnspecified() {
					address = at
				}
			}
		}
	}
	if p.TLS {
		scheme = "https"
	}
	return scheme + "://" + net.JoinHostPort(address, port) + "/" + page
}
