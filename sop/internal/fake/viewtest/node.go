package viewtest

import (
	"fmt"
	"maps"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Node is all that is known about one host and its member.
type Node struct {
	view.HostView
	Spec         inventory.Host
	Installation member.Installation
	Unit         host.Unit
	Dir          host.Dir // its data directory
	Journal      string
	Entry        view.Member
	Look         view.Look

	IsInInventory bool // a host outside of it is not inspected either
	IsListed      bool // the member list has its Entry
	IsPartitioned bool // it has no leader, even if the others have one

	copy     *copies.Copy
	patronis []Patroni
	postgres *inventory.Postgres
}

// PeerURL returns the peer URL of the member on a host.
func PeerURL(host string) string { return "https://" + host + ":2380" }

// ClientURL returns the client URL of the member on a host.
func ClientURL(host string) string { return "https://" + host + ":2379" }

func newNode(name string, id uint64) *Node {
	n := &Node{IsInInventory: true, IsListed: true}
	n.HostView = view.HostView{Name: name, Taken: Now(), Facts: emptyFacts(name)}
	n.Spec = inventory.Host{Name: name, Addr: name, Seq: int(id), HasSeq: true, Vars: map[string]any{}}
	n.Spec.ClientPort, n.Spec.PeerPort, n.Spec.DataDir = 2379, 2380, DataDir
	n.Installation = member.Declared(new(defaultGroup()), n.Spec)
	n.Installation.Origin, n.Installation.NextDataDir = member.FromHost, DataDir
	n.Installation.Next.Values = settings.Values{
		"name":                        n.Installation.Name,
		"data-dir":                    DataDir,
		"initial-advertise-peer-urls": PeerURL(name),
		"listen-peer-urls":            PeerURL(name),
		"advertise-client-urls":       ClientURL(name),
		"listen-client-urls":          ClientURL(name),
		"initial-cluster":             InitialCluster(A, B, C),
	}
	n.Unit = host.Unit{Load: "loaded", Active: "active", Enabled: "enabled", PID: 100, Since: Now().Add(-time.Hour)}
	n.Dir = host.Dir{Exists: true, Owner: n.Installation.User, FreeBytes: 1 << 40}
	n.SetData(ClusterID, id)
	n.Entry = view.Member{ID: id, Name: n.Installation.Name}
	n.Entry.PeerURLs, n.Entry.ClientURLs = []string{PeerURL(name)}, []string{ClientURL(name)}
	n.Look = view.Look{
		Endpoint: ClientURL(name), Host: name, ClusterID: ClusterID, MemberID: id, Version: "3.7.3",
		Term: 2, Index: Revision, Applied: Revision, Revision: Revision,
	}
	return n
}

func emptyFacts(address string) host.Facts {
	return host.Facts{
		Clock: Now(), Addrs: []string{address},
		Units: map[string]host.Unit{}, Files: map[string]host.File{}, Dirs: map[string]host.Dir{},
		Dials: map[string]string{}, HTTP: map[string]host.Reply{}, Globs: map[string][]string{},
		Processes: map[string][]host.Process{},
	}
}

// InitialCluster returns the setting initial-cluster that names some hosts.
func InitialCluster(hosts ...string) (setting string) {
	for i, name := range hosts {
		setting += fmt.Sprintf(",etcd-%d=%s", i+1, PeerURL(name))
	}
	return setting[1:]
}

// WALHead returns the beginning of a member's WAL.
func WALHead(cluster, member uint64) []byte {
	const metadataRecord = 1
	identity := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), member)
	identity = protowire.AppendVarint(protowire.AppendTag(identity, 2, protowire.VarintType), cluster)
	return datadir.Frame(metadataRecord, identity, 0)
}

// SetData puts the data of a member into the data directory.
func (n *Node) SetData(cluster, member uint64) {
	n.Dir.Entries, n.Dir.WAL, n.Dir.WALHead = []string{"member"}, true, WALHead(cluster, member)
}

func (n *Node) answersAsMember() bool {
	return n.IsListed && n.Look.Answers() && n.Look.MemberID == n.Entry.ID
}

func (n *Node) addTo(v *view.View) {
	look := n.Look
	if !n.IsInInventory {
		look.Host = ""
	}
	v.Looks = append(v.Looks, look)
	if n.postgres != nil {
		v.Wanted.Postgres = append(v.Wanted.Postgres, *n.postgres)
	}
	if !n.IsInInventory {
		return
	}
	v.Wanted.Hosts = append(v.Wanted.Hosts, n.Spec)
	v.Hosts = append(v.Hosts, n.observation())
	installation := n.Installation
	if !n.Reachable() {
		installation.Next, installation.Problem = settings.Config{}, &view.UnreachableError{Host: n.Name, Problem: n.Problem}
	}
	v.Installations[n.Name] = &installation
	if n.copy != nil {
		v.Survey.OnHosts = append(v.Survey.OnHosts, *n.copy)
	}
}

func (n *Node) observation() view.HostView {
	h := n.HostView
	if !h.Reachable() {
		h.Facts = host.Facts{}
		return h
	}
	h.Facts.Units, h.Facts.Dirs = maps.Clone(h.Facts.Units), maps.Clone(h.Facts.Dirs)
	h.Facts.Units[n.Installation.Unit] = n.Unit
	h.Facts.Dirs[n.Spec.DataDir] = n.Dir
	h.Facts.Journals = map[string]string{n.Installation.Unit: n.Journal}
	return h
}
