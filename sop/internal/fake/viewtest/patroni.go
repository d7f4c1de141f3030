package viewtest

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The scope and the data directory of a Patroni, unless a test changes them.
const (
	Scope       = "shop"
	ScopePrefix = "/pg/shop/"
	PGData      = "/pg/data"
)

// A Patroni is one instance on a host. Its file leaves out each setting that is empty.
type Patroni struct {
	clients.Client
	Scope, Name, DataDir string
	Store, Endpoints     string
	Listen, Connect      string // of its REST API
	UseProxies           bool
	File                 host.File // its Content follows from the fields above
	Service              host.Unit
	// Reply is that of its page /patroni.
	Reply host.Reply
}

// Patroni starts an instance on a host. It is a replica in Scope that uses the member on A, unless
// it is changed.
func (s *Site) Patroni(name, on string, changes ...func(*Patroni)) *Site {
	p := Patroni{
		Client: clients.Client{Kind: clients.Patroni, Path: config.PatroniPath, Unit: config.PatroniUnit},
		Scope:  Scope, Name: name, DataDir: PGData, Store: "etcd3", Endpoints: A + ":2379", Listen: on + ":8008",
		File:    host.File{Exists: true},
		Service: host.Unit{Active: "active", Enabled: "enabled", PID: 200, Since: Now().Add(-time.Hour)},
	}
	Answering("replica", "running", "")(&p)
	for _, change := range changes {
		change(&p)
	}
	return s.With(func(n *Node) { n.patronis = append(n.patronis, p) }, on)
}

// Answering sets the reply of a Patroni. more is further JSON members, each after a comma.
func Answering(role, state, more string) func(*Patroni) {
	return func(p *Patroni) {
		const page = `{"role":%q,"state":%q,"patroni":{"scope":%q,"name":%q}%s}`
		p.Reply = host.Reply{Status: 200, Body: fmt.Appendf(nil, page, role, state, p.Scope, p.Name, more)}
	}
}

// NotListening closes the REST API of a Patroni.
func NotListening(p *Patroni) { p.Reply = host.Reply{Problem: Refused} }

// Stopped stops a Patroni.
func Stopped(p *Patroni) {
	NotListening(p)
	p.Service = host.Unit{Active: "inactive", Enabled: p.Service.Enabled}
}

// Postgres lists hosts in the inventory as those of a PostgreSQL cluster.
func (s *Site) Postgres(cluster string, hosts ...string) *Site {
	return s.With(func(n *Node) { n.postgres = &inventory.Postgres{Host: n.Name, Cluster: cluster} }, hosts...)
}

// PigstyPostgres lists them with Pigsty's variable pg_cluster.
func (s *Site) PigstyPostgres(cluster string, hosts ...string) *Site {
	return s.Postgres(cluster, hosts...).With(func(n *Node) { n.Spec.Vars["pg_cluster"] = cluster }, hosts...)
}

func (p Patroni) content() (text []byte) {
	for _, line := range [][2]string{
		{"namespace: %s\n", "/pg"},
		{"scope: %s\n", p.Scope},
		{"name: %s\n", p.Name},
		{"postgresql: {data_dir: %s}\n", p.DataDir},
	} {
		if line[1] != "" {
			text = fmt.Appendf(text, line[0], line[1])
		}
	}
	if p.Store != "" {
		text = fmt.Appendf(text, "%s: {hosts: %q, use_proxies: %t}\n", p.Store, p.Endpoints, p.UseProxies)
	}
	return fmt.Appendf(text, "restapi: {listen: %q, connect_address: %q}\n", p.Listen, p.Connect)
}

func (n *Node) addPatronisTo(v *view.View) {
	at := slices.IndexFunc(v.Hosts, func(h view.HostView) bool { return h.Name == n.Name })
	for _, p := range n.patronis {
		h := &v.Hosts[at]
		h.FoundClients = append(h.FoundClients, p.Client)
		if !h.Reachable() {
			continue
		}
		if p.File.Problem == "" {
			p.File.Content = p.content()
		}
		h.Facts.Files[p.Path] = p.File
		h.Facts.Units[p.Unit] = p.Service
		h.Facts.HTTP[view.InstanceURL(*v, *h, p.Patroni(h.Facts), "patroni")] = p.Reply
	}
}
