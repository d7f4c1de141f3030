package layout

import (
	"fmt"
	"strings"
)

// Unit is the name of etcd's unit in every layout.
const Unit = "etcd.service"

// A Layout is one way to install etcd. In its paths, HOST stands for the host name.
type Layout struct {
	Name  string
	Group string // the inventory's group of members
	// Workers is set if the members are listed in a group that has another purpose too, so that
	// etcdrill leaves a removal to the user. It is the group to which the user moves the host.
	Workers string

	// Hostname and MemberName are formats for the number of a host. The first host has the
	// number First.
	Hostname, MemberName string
	First                int
	Aliases              bool // the inventory lists host names, not addresses
	NamedURLs            bool // URLs have host names, not addresses

	Packaged bool     // a package gives every host the programs, the user and the unit
	BinDir   string   // directory of the Programs
	Programs []string // etcd and its tools
	User     string
	DataDir  string
	Conf     string // empty if the settings are flags in the unit

	CA, CAKey       string   // empty without TLS; CAKey also if no host has it
	CAKeyEverywhere bool     // otherwise only the first member has it
	Pairs           []Pair   // the first is the member's
	ServiceNames    []string // in certificates, besides the names and addresses of all members

	Clients []Client // on the hosts of the first members
	// Namespace and Scope are those of Patroni, which is the first of the Clients. Without them,
	// the layout has no database hosts.
	Namespace, Scope string `json:"-"`
}

// A Pair is a certificate and its key. Hosts share it unless its common name has HOST.
type Pair struct{ CommonName, Cert, Key string }

// A Client is a file with endpoints of the cluster.
type Client struct {
	Path    string
	Service string `json:",omitempty"` // the service that reads it, if the layout has one
	Single  bool   // it has one endpoint, not those of all members
}

// All returns the layouts.
func All() []Layout {
	const ssl = "/etc/ssl/etcd/ssl/"
	return []Layout{{
		Name: "autobase", Group: "etcd_cluster", Hostname: "pgnode%02d", MemberName: "pgnode%02d", First: 1,
		BinDir: "/usr/local/bin", Programs: []string{"etcd", "etcdctl"}, User: "etcd", DataDir: "/var/lib/etcd", Conf: "/etc/etcd/etcd.conf",
		CA: "/etc/etcd/tls/ca.crt", CAKey: "/etc/etcd/tls/ca.key",
		Pairs:     []Pair{{"etcd", "/etc/etcd/tls/server.crt", "/etc/etcd/tls/server.key"}},
		Namespace: "/service", Scope: "postgres-cluster",
		Clients: []Client{
			{Path: "/etc/patroni/patroni.yml", Service: "patroni"},
			{Path: "/etc/patroni/vip-manager.yml", Service: "vip-manager"},
		},
	}, {
		Name: "kubespray", Group: "etcd", Workers: "kube_node", Hostname: "node%d", MemberName: "etcd%d", First: 1, Aliases: true,
		BinDir: "/usr/local/bin", Programs: allPrograms, User: "root", DataDir: "/var/lib/etcd", Conf: "/etc/etcd.env",
		CA: ssl + "ca.pem", CAKey: ssl + "ca-key.pem", CAKeyEverywhere: true,
		Pairs: []Pair{
			{"etcd-member-HOST", ssl + "member-HOST.pem", ssl + "member-HOST-key.pem"},
			{"etcd-admin-HOST", ssl + "admin-HOST.pem", ssl + "admin-HOST-key.pem"},
			{"etcd-node-HOST", ssl + "node-HOST.pem", ssl + "node-HOST-key.pem"},
		},
		ServiceNames: []string{"etcd", "etcd.kube-system", "etcd.kube-system.svc.cluster.local"},
	}, {
		Name: "debian", Group: "etcd", Hostname: "db%d", MemberName: "db%d", First: 1, Aliases: true, NamedURLs: true,
		Packaged: true, BinDir: "/usr/bin", Programs: []string{"etcd"}, User: "etcd", DataDir: "/var/lib/etcd/default", Conf: "/etc/default/etcd",
		Namespace: "/postgresql-common/", Scope: "17-main",
		Clients: []Client{{Path: "/etc/patroni/config.yml", Service: "patroni"}},
	}, {
		Name: "percona", Group: "etcd", Hostname: "pg-%d", MemberName: "node%d", First: 1,
		Packaged: true, BinDir: "/usr/bin", Programs: allPrograms, User: "etcd", DataDir: "/var/lib/etcd", Conf: "/etc/etcd/etcd.conf.yaml",
		Namespace: "/db/", Scope: "cluster_1",
		Clients: []Client{{Path: "/etc/patroni/patroni.yml", Service: "patroni", Single: true}},
	}, {
		Name: "hard-way", Group: "etcd", Hostname: "controller-%d", MemberName: "controller-%d",
		BinDir: "/usr/local/bin", Programs: allPrograms, User: "root", DataDir: "/var/lib/etcd",
		CA:           "/etc/etcd/ca.pem",
		Pairs:        []Pair{{"kubernetes", "/etc/etcd/kubernetes.pem", "/etc/etcd/kubernetes-key.pem"}},
		ServiceNames: []string{"kubernetes", "kubernetes.default"},
	}}
}

var allPrograms = []string{"etcd", "etcdctl", "etcdutl"}

// Named returns the layout with a name.
func Named(name string) (Layout, error) {
	var names []string
	for _, l := range All() {
		if l.Name == name {
			return l, nil
		}
		names = append(names, l.Name)
	}
	return Layout{}, fmt.Errorf("there is no layout %q; use one of %s", name, strings.Join(names, ", "))
}

// TLS reports whether members use TLS.
func (l Layout) TLS() bool { return l.CA != "" }
