package rig

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// postgresInstances returns the instances of the PostgreSQL cluster that a lab runs: the inventory's
// first cluster with the most hosts. The primary comes first.
func postgresInstances(g *inventory.Group) (largest []inventory.Postgres) {
	for _, p := range g.Postgres {
		if all := g.PostgresOf(p.Cluster); len(all) > len(largest) {
			largest = slices.Clone(all)
		}
	}
	if i := slices.IndexFunc(largest, func(p inventory.Postgres) bool { return p.Role == "primary" }); i > 0 {
		largest[0], largest[i] = largest[i], largest[0]
	}
	return largest
}

// synchronousCluster is the name of a second PostgreSQL cluster; see WithSynchronousCluster.
const synchronousCluster = "pg-lab-sync"

// PostgresHosts returns the hosts of postgresInstances, and those of the second cluster.
func PostgresHosts(content []byte, group string) (hosts []string) {
	if g, err := ParseGroup(content, group); err == nil { // else the lab reports it
		for _, p := range slices.Concat(postgresInstances(g), g.PostgresOf(synchronousCluster)) {
			hosts = append(hosts, p.Host)
		}
	}
	return hosts
}

// PostgresHosts returns the hosts on which a twin can run PostgreSQL.
func (t *Twin) PostgresHosts(group string) []string {
	if t.Layout.HasDatabase() {
		return t.Members
	}
	return PostgresHosts(t.Inventory, group)
}

// WithPostgres returns a lab's inventory with a PostgreSQL cluster. If it has none, the group
// pg-lab is added: three hosts in the network of the first member, from .21 on, which are
// neither in the inventory nor among the spare hosts. The inventory is one that BuiltIn or
// TwinInventory has returned.
func WithPostgres(content []byte, group string, spares []string) ([]byte, error) {
	g, err := ParseGroup(content, group)
	if err != nil || len(g.Postgres) > 0 {
		return content, err
	}
	var first netip.Addr
	if len(g.Hosts) > 0 {
		first, _ = netip.ParseAddr(g.Hosts[0].Name)
	}
	if !first.Is4() {
		return nil, errors.New("PostgreSQL runs in a container lab, whose hosts need IPv4 addresses")
	}
	free := unusedAddresses(first, 21, string(content)+" "+strings.Join(spares, " "))
	if len(free) < 3 {
		return nil, fmt.Errorf("the network of %s has no three free addresses for PostgreSQL", first)
	}
	return fmt.Appendf(slices.Clone(content), `    pg-lab:
      hosts:
        %s: {pg_seq: 1, pg_role: primary}
        %s: {pg_seq: 2, pg_role: replica}
        %s: {pg_seq: 3, pg_role: replica}
      vars:
        pg_cluster: pg-lab
`, free[0], free[1], free[2]), nil
}

// WithSynchronousCluster adds a second PostgreSQL cluster of two hosts to what WithPostgres has made of the
// built-in inventory.
func WithSynchronousCluster(content []byte) []byte {
	free := unusedAddresses(netip.MustParseAddr(BuiltInHost(0)), 31, string(content))
	return fmt.Appendf(slices.Clone(content), `    %[1]s:
      hosts:
        %[2]s: {pg_seq: 1, pg_role: primary}
        %[3]s: {pg_seq: 2, pg_role: replica}
      vars:
        pg_cluster: %[1]s
`, synchronousCluster, free[0], free[1])
}

// unusedAddresses returns the addresses in the /24 network of near that a text does not
// mention, from a last byte on.
func unusedAddresses(near netip.Addr, from byte, text string) (free []netip.Addr) {
	used := anyIPv4.FindAllString(text, -1)
	b := near.As4()
	for b[3] = from; b[3] < 255; b[3]++ {
		if a := netip.AddrFrom4(b); !slices.Contains(used, a.String()) {
			free = append(free, a)
		}
	}
	return free
}

// virtualIP returns the inventory's virtual IP if it is in the lab's network, and else an
// unused address.
func virtualIP(lab container.Info, wanted string, content []byte) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(wanted); err == nil && lab.Subnet.Contains(a) {
		return netip.PrefixFrom(a, lab.Subnet.Bits()), nil
	}
	free := unusedAddresses(lab.Subnet.Addr(), 2, fmt.Sprint(string(content), " ", lab.Hosts, " ", lab.Gateway))
	if len(free) == 0 {
		return netip.Prefix{}, fmt.Errorf("%s has no free address for the virtual IP", lab.Subnet)
	}
	return netip.PrefixFrom(free[0], lab.Subnet.Bits()), nil
}

// A Database is a PostgreSQL cluster that runs on a rig.
type Database struct {
	*postgres.Cluster
	Spec   postgres.Spec
	Prefix string // of its keys in etcd
}

// StartPostgres starts the layout's cluster, or else postgresInstances on the etcd members of the given hosts. Patroni and
// vip-manager log in as user, unless it is empty. The error wraps errors.ErrUnsupported if this
// lab cannot run PostgreSQL.
func (r *Rig) StartPostgres(ctx context.Context, settings postgres.Settings, members []string, user string) (*Database, error) {
	return r.startPostgres(ctx, postgres.Spec{Settings: settings, User: user}, members, postgresInstances, netip.Addr{})
}

// StartSynchronousPostgres starts the cluster of WithSynchronousCluster beside the first one. It returns nil if the
// inventory has none.
func (r *Rig) StartSynchronousPostgres(ctx context.Context, first *Database, members []string) (*Database, error) {
	instancesIn := func(g *inventory.Group) []inventory.Postgres { return g.PostgresOf(synchronousCluster) }
	if g, err := r.InventoryGroup(); err != nil || len(instancesIn(g)) == 0 {
		return nil, err
	}
	spec := postgres.Spec{Settings: first.Spec.Settings, User: first.Spec.User}
	d, err := r.startPostgres(ctx, spec, members, instancesIn, first.Spec.VIP.Addr())
	if err != nil {
		return nil, err
	}
	return d, d.EnableSynchronousMode(ctx)
}

// startPostgres completes a spec that has the settings and the user. takenVIP is that of another cluster, if valid.
func (r *Rig) startPostgres(ctx context.Context, spec postgres.Spec, members []string,
	instancesIn func(*inventory.Group) []inventory.Postgres, takenVIP netip.Addr,
) (*Database, error) {
	b, ok := r.Backend.(*backend.Container)
	if !ok {
		return nil, fmt.Errorf("%s: %w", NeedsContainers, errors.ErrUnsupported)
	}
	if b.Lab.Info().Gate != "" {
		return nil, fmt.Errorf("the SQL clients cannot reach the containers, because Docker runs on another machine or in a virtual machine: %w", errors.ErrUnsupported)
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute+3*time.Duration(spec.Settings.LoopWait)*time.Second)
	defer cancel()
	spec.Random, spec.Clock = rand.Reader, time.Now
	d := &Database{Spec: spec}
	var hosts []string
	var err error
	if r.Layout != nil && r.Layout.HasDatabase() {
		hosts, err = r.prepareLayoutDatabase(ctx, d, b.Lab.Info())
	} else {
		hosts, err = r.prepareInventoryDatabase(d, b.Lab.Info(), members, instancesIn, takenVIP)
	}
	if err != nil {
		return nil, err
	}
	for _, name := range hosts {
		m, err := b.Lab.Machine(name)
		if err != nil {
			return nil, err
		}
		d.Spec.Machines = append(d.Spec.Machines, m)
	}
	if err := r.forgetPatroni(ctx, members, d.Prefix); err != nil {
		return nil, err
	}
	d.Cluster, err = postgres.Up(ctx, d.Spec)
	if err == nil {
		err = d.Hears(ctx) // failsafe_mode works only after the primary's next loop has seen the replicas
	}
	return d, err
}

// prepareLayoutDatabase installs the layout's units, describes them in d, and returns their hosts.
func (r *Rig) prepareLayoutDatabase(ctx context.Context, d *Database, lab container.Info) (hosts []string, err error) {
	l := r.Layout
	d.Prefix = path.Join(l.Namespace, l.Scope) + "/"
	d.Spec.Cluster = l.Scope
	d.Spec.Installed = &postgres.Installation{PatroniPath: l.Clients[0].Path, NoVIP: !l.HasVIP()}
	for _, h := range l.Members {
		hosts = append(hosts, h.Address)
		d.Spec.Installed.Instances = append(d.Spec.Installed.Instances, h.Member)
	}
	d.Spec.VIP, err = virtualIP(lab, "", nil)
	if err != nil {
		return nil, err
	}
	return hosts, l.InstallDatabase(ctx, r.Backend.Host, d.Spec.VIP)
}

// prepareInventoryDatabase describes a cluster of the inventory in d, and returns its hosts.
func (r *Rig) prepareInventoryDatabase(d *Database, lab container.Info, members []string,
	instancesIn func(*inventory.Group) []inventory.Postgres, takenVIP netip.Addr,
) (hosts []string, err error) {
	content, err := os.ReadFile(r.Inventory())
	if err != nil {
		return nil, err
	}
	// The lab's Patroni serves its API without TLS.
	if err := os.WriteFile(r.Inventory(), DisableVariables(content, "patroni_ssl_enabled"), 0o600); err != nil {
		return nil, err
	}
	g, err := r.InventoryGroup()
	if err != nil {
		return nil, err
	}
	instances := instancesIn(g)
	if len(instances) == 0 {
		return nil, errors.New("the inventory has no PostgreSQL host; remove postgres from the scenario, " +
			"or give the database hosts pg_cluster, and capture again")
	}
	d.Prefix = PatroniPrefix(instances[0].Cluster)
	d.Spec.Cluster = instances[0].Cluster
	d.Spec.Password = r.Password
	d.Spec.VIP, err = virtualIP(lab, instances[0].VIP, fmt.Appendf(content, " %s", takenVIP))
	if err != nil {
		return nil, err
	}
	for _, h := range members {
		url, err := r.ClientURL(h)
		if err != nil {
			return nil, err
		}
		d.Spec.Endpoints = append(d.Spec.Endpoints, url)
	}
	for _, p := range instances {
		hosts = append(hosts, r.Address(p.Host))
	}
	if r.Layout == nil || r.Layout.TLS() {
		d.Spec.CA, err = r.PKI().Load()
	}
	return hosts, err
}

// NeedsContainers is why other labs skip a scenario with PostgreSQL.
const NeedsContainers = "it needs -lab=container, the only lab that runs PostgreSQL"

// PatroniPrefix returns the prefix of a PostgreSQL cluster's keys in etcd.
func PatroniPrefix(cluster string) string { return "/pg/" + cluster + "/" }

// forgetPatroni deletes a cluster's keys from the lab's etcd. A snapshot of production has them,
// and Patroni would wait for the primary that they name.
func (r *Rig) forgetPatroni(ctx context.Context, members []string, prefix string) error {
	forget := func(name string) error {
		ctx, cancel := context.WithTimeout(ctx, MaxOutage)
		defer cancel()
		etcd, err := r.Client(ctx, name)
		if err != nil {
			return err
		}
		defer etcd.Close()
		_, err = etcd.Delete(ctx, prefix, clientv3.WithPrefix())
		return err
	}
	err := errors.New("there is no etcd cluster")
	for _, name := range members {
		if err = forget(name); err == nil {
			return nil
		}
	}
	return fmt.Errorf("delete the old keys below %s: %w", prefix, err)
}
