package viewtest

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Stranger is a host that no cluster has.
const Stranger = "10.0.0.99"

// The state of the cluster that Voters returns.
const (
	EtcdVersion = "3.7.3"
	RaftIndex   = 100_000
	EtcdPID     = 4000
)

// IDOf returns the ID of the member on one of the hosts A to E.
func IDOf(name string) uint64 { return uint64(slices.Index([]string{A, B, C, D, E}, name) + 1) }

// Voters returns up to five healthy voters as a run first sees them. Each host has its unit and its
// configuration as files. There has been no election since the events: A leads, and has confirmed the list.
func Voters(n int) *Site {
	hosts := []string{A, B, C, D, E}[:n]
	s := &Site{leader: IDOf(A)}
	return s.Add(hosts...).With(func(n *Node) { n.install(hosts) }).Unrecorded().Edit(func(v *view.View) {
		v.Inventory = view.InventoryFile{Path: "pigsty.yml", Edit: "edit"}
		v.Survey, v.MembersQueriedAt = nil, Now()
		delete(v.Installations, view.AnyHost) // so that it follows the inventory
	})
}

// install gives a host the files of a member that has joined some peers.
func (n *Node) install(peers []string) {
	in := n.Installation
	conf := config.Member{
		Name: in.Name, DataDir: DataDir, Token: "etcd", State: config.StateExisting,
		PeerURL: in.PeerURL, ClientURL: in.ClientURL, CAFile: in.CA, CertFile: in.Cert, KeyFile: in.Key,
	}
	for _, peer := range peers {
		conf.Initial = append(conf.Initial, config.Peer{Name: fmt.Sprint("etcd-", IDOf(peer)), URL: PeerURL(peer)})
	}
	n.Facts.Files[in.Conf] = TextFile(string(conf.Render()))
	n.Facts.Files[in.UnitPath()] = TextFile(string(member.DefaultUnit(in.Layout, DataDir)))
	n.Facts.Sums = map[string]string{}
	n.Facts.BootID = "boot of " + n.Name
	n.Facts.System = host.System{Hostname: "host-" + in.Name, Platform: "Linux x86_64"}
	n.Facts.Etcd = host.Binary{Path: in.Binary, Version: EtcdVersion}
	n.Unit.PID, n.Unit.Path, n.Unit.Args = EtcdPID, in.UnitPath(), []string{in.Binary, "--config-file", in.Conf}
	n.Look.Version, n.Look.DBSize = EtcdVersion, 1<<20
	n.Look.Index, n.Look.Applied = RaftIndex, RaftIndex
	reader := member.Reader{Host: n.Name, Layout: in.Layout, Facts: n.observation().Facts}
	n.Installation.Next, n.Installation.Problem = reader.Resolve()
}
