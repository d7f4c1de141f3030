package viewtest

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/view"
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

// A Change edits a finished View. Nothing else follows from it: a cluster with two members Down still
// has its leader and its quorum.
type Change func(v *view.View)

// Together combines changes.
func Together(changes ...Change) Change {
	return func(v *view.View) {
		for _, change := range changes {
			change(v)
		}
	}
}

// Voters returns a run's first observation of up to five healthy voters, with some changes. The member
// on A leads, and each host has its unit and its configuration as files.
func Voters(n int, changes ...Change) view.View {
	hosts := []string{A, B, C, D, E}[:n]
	v := new(Site).Add(hosts...).With(func(n *Node) { n.install(hosts) }).Unrecorded().View()
	v.Inventory = view.InventoryFile{Path: "pigsty.yml", Edit: "edit"}
	extras := view.ExtrasOf(&v)
	extras.Survey, extras.MembersQueriedAt = nil, Now()
	delete(extras.Installations, view.AnyHost) // so that it follows the inventory
	for i, name := range hosts {
		v.Looks[i].Members = slices.Clone(v.Members)
		resolveSettings(&v, name)
	}
	Together(changes...)(&v)
	return v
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
}

// resolveSettings derives the settings of a host's next start from its facts.
func resolveSettings(v *view.View, name string) {
	in := view.InstallationOn(*v, name)
	in.Next, in.Problem = view.SettingsReaderOn(*v, name).Resolve()
}
