package view_test

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

func listensOn(listen, connect string) func(*Patroni) {
	return func(p *Patroni) { p.Listen, p.Connect = listen, connect }
}

func secondInstance(p *Patroni) {
	p.Path, p.Unit, p.DataDir = "/etc/patroni/2.yml", "patroni2.service", "/pg/2"
}

// lastInstance begins a table of a query about the last Patroni on C.
func lastInstance[T any](t *testing.T, query func(view.View, view.HostView, clients.PatroniInstance) T) Row[T] {
	return Rows(t, func(v view.View) T {
		h := v.HostOrZero(C)
		all := h.PatroniInstances()
		return query(v, h, all[len(all)-1])
	})
}

func TestWhereAPatroniIsAsked(t *testing.T) {
	row := lastInstance(t, func(v view.View, h view.HostView, i clients.PatroniInstance) string {
		return view.InstanceURL(v, h, i, "")
	})
	const plain, secure = "http://" + C + ":8008/", "https://" + C + ":8008/"
	at := func(listen, connect string) *Site { return New().Patroni("pg1", C, listensOn(listen, connect)) }
	listedWithTLS := func(v *view.View) { v.Wanted.Postgres = []inventory.Postgres{{Host: C, TLS: true}} }
	row("where it listens", at("127.0.0.1:8009", "db:80"), "http://127.0.0.1:8009/")
	row("on every address", at("0.0.0.0:8009", "db:80"), "http://db:8009/")
	row("on a star", at("*:8008", ""), plain)
	row("on a port alone", at(":8008", ""), plain)
	row("with a certificate",
		New().Patroni("pg1", C, func(p *Patroni) { p.Service.Env = []string{"PATRONI_RESTAPI_CERTFILE=/crt"} }),
		secure)
	row("the inventory says that it has one", at("", "").Edit(listedWithTLS), secure)
	row("that is not about a second instance",
		at("", "").Patroni("pg2", C, secondInstance).Edit(listedWithTLS), plain)
}

func TestWhoseAnswerAPatronisIs(t *testing.T) {
	row := lastInstance(t, func(v view.View, h view.HostView, i clients.PatroniInstance) bool {
		_, err := view.InstanceStatus(v, h, i)
		return err == nil
	})
	second := func(changes ...func(*Patroni)) *Site {
		return New().Patroni("pg1", C).Patroni("pg2", C, append(changes, secondInstance)...)
	}
	named := func(name string) func(*Patroni) { return func(p *Patroni) { p.Name = name } }
	row("the only instance was renamed", New().Patroni("pg1", C, named("new")), true)
	row("a second one answers with its name", second(listensOn("", "")), true)
	row("it does not answer", second(NotListening), false)
	row("another name answers", second(named("new")), false)
	row("another scope does", second(func(p *Patroni) { p.Scope = "other" }), false)
	row("an old Patroni reports no name", second(named(""), Answering("replica", "running", ""), named("pg2")), true)
	row("its file has only its listener", second(named("")), true)
	row("or only its address", second(named(""), listensOn("", C+":8009")), true)
	row("it has neither", second(named(""), listensOn("", "")), false)
}

func TestPostgresHosts(t *testing.T) {
	row := Rows(t, func(v view.View) (clusters []string) {
		for _, p := range view.WithInstallations(v, member.AsFound).Wanted.Postgres {
			clusters = append(clusters, p.Cluster)
		}
		return clusters
	})
	inGroup := func() *Site { return New().Patroni("pg1", C).Postgres("group", C) }
	row("a Patroni that the inventory lacks", New().Patroni("pg1", C), []string{Scope})
	row("its scope wins over a group's name", inGroup(), []string{Scope})
	for _, variable := range []string{"pg_cluster", "pg_seq", "pg_role"} {
		row("not over Pigsty's "+variable, inGroup().With(hasVar(variable, "1")), []string{"group"})
	}

	runs := lastInstance(t, func(_ view.View, h view.HostView, i clients.PatroniInstance) bool {
		return h.RunsClient(i.Client)
	})
	runs("its unit runs", New().Patroni("pg1", C), true)
	runs("it is stopped", New().Patroni("pg1", C, Stopped), false)
	runs("it was started by hand", New().Patroni("pg1", C, Stopped, func(p *Patroni) { p.PID = 7 }), true)

	scope := RowsOf(t, view.ScopeOfPatroniKey)
	scope("a leader key", "/service/shop/leader", "shop")
	scope("the position of an old Patroni", "/service/shop/optime/leader", "shop")
	scope("a member of a Citus group", "/service/shop/1/members/pg1", "shop")
	scope("another program's key", "/service/shop/optime/mean", "")
}

func TestWhatAScopeProbes(t *testing.T) {
	type probes struct{ patroni, vipManager, member bool }
	row := RowsOf(t, func(s view.Scope) probes {
		return probes{view.ProbesClient(s, C, clients.Patroni), view.ProbesClient(s, C, clients.VIPManager), s.ProbesMember(A)}
	})
	row("nothing", view.Scope{}, probes{})
	row("all clients against this member", view.Scope{}.ProbeClients(A), probes{true, true, true})
	row("against another", view.Scope{}.ProbeClients(B), probes{true, true, false})
	row("all vip-managers", view.Scope{}.ProbeVIPManagers(), probes{false, true, true})
	row("this host's", view.Scope{Host: C}.ProbeVIPManagers(), probes{false, true, true})
	row("another host's", view.Scope{Host: B}.ProbeVIPManagers(), probes{false, false, true})
}
