package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// GroupOf returns the inventory's etcd group.
func GroupOf(s Start) string { return cmp.Or(s.layoutOf().Group, s.Group, "etcd") }

// layoutOf is zero if the start has none.
func (s Start) layoutOf() layout.Layout {
	l, _ := layout.Named(s.Layout) // TwinOf reports an unknown name
	return l
}

// listedHosts returns the hosts of the inventory's etcd group.
func (s Start) listedHosts() (hosts []string) {
	if s.Inventory == nil {
		for i := range s.hostCount() {
			hosts = append(hosts, rig.BuiltInHost(i))
		}
	} else if g, err := s.Inventory.Members(GroupOf(s)); err == nil { // else TwinOf reports it
		for _, h := range g.Hosts {
			hosts = append(hosts, rig.AliasResolver(s.Inventory)(h.Name))
		}
	}
	return hosts
}

// MembersOf returns the hosts of the cluster that is created at the start.
func MembersOf(s Start) []string {
	if s.Capture != nil {
		return s.Capture.members()
	}
	return slices.DeleteFunc(s.listedHosts(), func(h string) bool { return slices.Contains(s.SpareHosts, h) })
}

// TwinOf describes the lab and the cluster of a start.
func TwinOf(ctx context.Context, s Start) (*rig.Twin, error) {
	if s.Capture != nil {
		return s.capturedTwin()
	}
	if s.Layout != "" {
		return s.layoutTwin()
	}
	t := &rig.Twin{Members: MembersOf(s)}
	if len(t.Members) == 0 {
		return nil, fmt.Errorf("group %s has no host to create the cluster on, apart from spare hosts", GroupOf(s))
	}
	if s.Inventory == nil {
		t.Inventory, t.Spares = BuiltInInventory(s)
	} else if err := s.copyInventory(ctx, t); err != nil {
		return nil, err
	}
	for _, h := range s.SpareHosts {
		t.AddSpare(h)
	}
	if s.Postgres != nil {
		var err error
		if t.Inventory, err = rig.WithPostgres(t.Inventory, GroupOf(s), t.Spares); err != nil {
			return nil, err
		}
	}
	if s.hasSynchronousCluster {
		t.Inventory = rig.WithSynchronousCluster(t.Inventory)
	}
	g, err := rig.ParseGroup(t.Inventory, GroupOf(s))
	if err == nil {
		t.FoundingInventory, err = rig.FoundingInventory(t.Inventory, GroupOf(s), g, t.Members)
	}
	return t, err
}

// copyInventory gives a twin the user's inventory. Faults and checks expect etcd's unit and
// files where Pigsty has them, so variables that name other places are disabled.
func (s Start) copyInventory(ctx context.Context, t *rig.Twin) (err error) {
	write := rig.TwinInventory
	if s.ForScripts {
		write = rig.TwinInventoryForScripts
	}
	if t.Inventory, t.Limits, err = write(ctx, s.Inventory, GroupOf(s), s.SpareHosts, cmp.Or(s.Etcd, machine.EmbeddedVersion())); err != nil {
		return err
	}
	g, err := rig.ParseGroup(t.Inventory, GroupOf(s))
	if err != nil {
		return err
	}
	p := config.Pigsty()
	for _, v := range []struct{ name, value, standard string }{
		{"etcd_systemd_unit", g.Unit, p.Unit}, {"etcd_conf", g.Conf, p.Conf}, {"etcd_user", g.User, p.User},
		{"etcd_ca_file", g.CAFile, p.CA}, {"etcd_cert_file", g.CertFile, p.Cert}, {"etcd_key_file", g.KeyFile, p.Key},
	} {
		if v.value != "" && v.value != v.standard {
			t.Inventory = rig.DisableVariables(t.Inventory, v.name)
			t.Limits = append(t.Limits, fmt.Sprintf("%s of the inventory: scenarios use %s", v.name, v.standard))
		}
	}
	return nil
}

// FreeHosts returns n addresses near those of the members that the inventory does not use.
func FreeHosts(ctx context.Context, s Start, n int) ([]string, error) {
	t, err := TwinOf(ctx, s)
	if err != nil {
		return nil, err
	}
	return freeHostsOf(t, n)
}

func freeHostsOf(t *rig.Twin, n int) (free []string, err error) {
	if n == 0 {
		return nil, nil
	}
	words := strings.FieldsFunc(string(t.Inventory), func(r rune) bool { return strings.ContainsRune(" \n\"'/,{}", r) })
	next, err := netip.ParseAddr(t.Members[len(t.Members)-1])
	if err != nil { // the members have names
		next = netip.MustParseAddr(rig.BuiltInHost(2))
	}
	address := next.AsSlice()
	last := &address[len(address)-1]
	for range 256 {
		*last++ // after 255 it starts again at 0
		a, _ := netip.AddrFromSlice(address)
		if h := a.String(); len(free) < n && *last > 1 && *last < 255 && !slices.Contains(words, h) && !slices.Contains(words, h+":") {
			free = append(free, h)
		}
	}
	if len(free) < n {
		return nil, fmt.Errorf("the network of %s has no free addresses for %s", next, textfmt.Pluralize(n, "spare host"))
	}
	return free, nil
}

// Start describes the cluster that a scenario begins with. The zero value is three members. Hosts
// are numbered from 10.10.10.10: first the members, then the spare hosts.
type Start struct {
	Hosts  int      // hosts in the inventory, which become the initial members; 0 means 3
	Spares int      // additional lab hosts, with the addresses that follow
	Infra  bool     // add one host in group infra
	Stale  int      // clients on the infra host that know only the initial members; needs Infra
	Hold   bool     // those clients also hold a lease and a watch
	Vars   string   // the group's vars, one "key: value" per line
	Blank  bool     // do not create a cluster
	Disks  bool     // use disks with fault injection, if the machine supports them
	Points bool     // use an etcd that can be crashed at its gofail failpoints
	Waste  int      // MiB of unused space in each backend; created before the load, because it compacts history that the checkers need
	Etcd   string   // etcd version on the hosts; empty for the linked-in version
	Users  bool     // all clients have credentials, but authentication is not enabled yet
	Deputy bool     // etcdrill logs in as another user with the root role; needs Users, and enableAuth to create that role
	Before []string // commands that run before the procedure, without faults

	// Inventory makes the cluster a twin of a user's; see TwinInventory. Hosts, Spares,
	// Infra and Vars then do not apply. It is nil for the built-in inventory.
	Inventory *inventory.Inventory
	Group     string // of Inventory; empty is etcd
	// SpareHosts are more hosts of the lab. They are not members at the start, even if the
	// inventory lists them.
	SpareHosts []string
	Snapshot   string // absolute path of a snapshot that the cluster is restored from

	// Layout installs the cluster as another tool would, with that tool's kind of inventory:
	// autobase, kubespray, debian, percona or hard-way. It excludes Inventory, Vars, Infra,
	// Blank and Users. If it is empty, createCluster installs the cluster.
	Layout string

	Capture *CapturedStart // takes the place of Inventory and Layout; nil for none

	// Postgres, if not nil, runs PostgreSQL, Patroni and vip-manager under load, with these
	// settings; see WithPostgres for their hosts. It needs the container lab, and excludes
	// Blank and a Layout without database hosts.
	Postgres *postgres.Settings

	ForScripts            bool // users' commands run in the lab
	hasSynchronousCluster bool // a second PostgreSQL cluster, in strict synchronous mode, gets the load and the checks too
}

// A CapturedStart is the capture that a scenario starts from.
type CapturedStart struct {
	*capture.Capture
	Path string // as the scenario file names it
}

// members returns the addresses of the hosts in the member list.
func (c *CapturedStart) members() (hosts []string) {
	for _, h := range c.Hosts {
		if h.Member != nil {
			hosts = append(hosts, h.Address)
		}
	}
	return hosts
}

// capturedTwin is TwinOf for a start with a capture.
func (s Start) capturedTwin() (*rig.Twin, error) {
	c, err := rig.NewCapturedTwin(s.Capture.Capture, s.SpareHosts...)
	if err != nil {
		return nil, err
	}
	c.Snapshot = s.Snapshot
	spec := c.RigSpec(rig.Spec{})
	return &rig.Twin{Captured: c, Members: s.Capture.members(), Spares: spec.Spares, Inventory: spec.Inventory, FoundingInventory: spec.Inventory, Limits: c.Limits}, nil
}

// LayoutRecordOf returns the layout of a start, with its hosts.
func LayoutRecordOf(s Start) rig.LayoutRecord {
	r := rig.LayoutRecord{Name: s.Layout, Members: MembersOf(s)}
	_, spares := BuiltInInventory(s)
	for _, h := range append(spares, s.SpareHosts...) {
		if !slices.Contains(r.Spares, h) {
			r.Spares = append(r.Spares, h)
		}
	}
	return r
}

// layoutTwin is TwinOf for a start with a layout.
func (s Start) layoutTwin() (*rig.Twin, error) {
	if s.Users {
		return nil, errors.New("enableAuth needs a password in the inventory, and a layout has none; " +
			"remove layout, or enable authentication with etcdctl in a shell command under before")
	}
	if s.Inventory != nil || s.Vars != "" || s.Infra || s.Blank {
		return nil, errors.New("a layout has its own inventory and a running cluster; " +
			"it cannot be combined with an inventory, variables, an infra host or createCluster")
	}
	r := LayoutRecordOf(s)
	c, err := r.Cluster()
	if err != nil {
		return nil, err
	}
	if s.Postgres != nil && !c.HasDatabase() {
		return nil, fmt.Errorf("layout %s has no database hosts; remove postgres, or choose a layout with Patroni, such as debian", s.Layout)
	}
	content, err := c.Inventory()
	return &rig.Twin{Members: r.Members, Spares: r.Spares, Inventory: content, FoundingInventory: content, Layout: s.layoutOf()}, err
}

// hostCount returns the number of hosts in the built-in inventory.
func (s Start) hostCount() int { return cmp.Or(s.Hosts, 3) }

// BuiltInInventory returns the built-in inventory for s, and the spare hosts.
func BuiltInInventory(s Start) ([]byte, []string) {
	n := s.hostCount()
	var b strings.Builder
	b.WriteString("all:\n  children:\n    etcd:\n      hosts:\n")
	for i := range n {
		fmt.Fprintf(&b, "        %s: {etcd_seq: %d}\n", rig.BuiltInHost(i), i+1)
	}
	b.WriteString("      vars:\n        etcd_cluster: etcd\n")
	for line := range strings.Lines(s.Vars) {
		fmt.Fprintf(&b, "        %s\n", strings.TrimSpace(line))
	}
	if s.Infra {
		fmt.Fprintf(&b, "    infra:\n      hosts:\n        %s: {infra_seq: 1}\n", rig.InfraHost)
	}
	var spares []string
	for i := range s.Spares {
		spares = append(spares, rig.BuiltInHost(n+i))
	}
	return []byte(b.String()), spares
}
