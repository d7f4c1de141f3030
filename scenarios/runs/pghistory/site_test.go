package pghistory

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// Patroni's timing, in seconds. The ttl is the shortest that Patroni accepts.
const ttl, loopWait, retryTimeout = 20, 2, 6

// A site is the lab of one history.
type site struct {
	history
	lab         *container.Lab
	log         *log.Logger // the transcript
	ca          *pki.CA
	members     []*container.Machine
	shop, other *scope // other may be nil
	lastRow     atomic.Int64
	copiedRows  []string // those in the copies that copyData has made
	// wholeInventory is set while the inventory lacks hosts.
	wholeInventory []byte
}

func (s *site) stateDir() string {
	return filepath.Join(filepath.Dir(s.lab.Info().Inventory), ".etcdrill")
}

// The layout of a site, in addresses that the lab translates.
var (
	databaseHosts = []string{"10.10.10.11", "10.10.10.12", "10.10.10.13"}
	vips          = map[string]string{"shop": "10.10.10.3/24", "other": "10.10.10.4/24"}
)

func (h history) memberHosts() []string {
	if h.etcd == sharedHosts {
		return databaseHosts
	}
	return []string{"10.10.10.10"}
}

// hostsOf returns the hosts of a scope, or nil if the site does not have it.
func (h history) hostsOf(scope string) []string {
	switch {
	case scope == "shop":
		return databaseHosts[:h.instances()]
	case h.shape == twoScopes, h.shape == standby:
		return databaseHosts[2:]
	}
	return nil
}

func (h history) inventoryFile() []byte {
	var b strings.Builder
	b.WriteString("all:\n  children:\n    etcd:\n      vars:\n        etcd_cluster: etcd\n")
	if h.auth == on {
		fmt.Fprintf(&b, "        etcd_root_password: %s\n", rootPassword)
	}
	b.WriteString("      hosts:\n")
	for n, host := range h.memberHosts() {
		fmt.Fprintf(&b, "        %s: {etcd_seq: %d}\n", host, n+1)
	}
	if h.inventory == bare {
		b.WriteString("    patroni:\n      hosts:\n")
		for _, host := range slices.Concat(h.hostsOf("shop"), h.hostsOf("other")) {
			fmt.Fprintf(&b, "        %s: {}\n", host)
		}
		return []byte(b.String())
	}
	for _, scope := range []string{"shop", "other"} {
		if h.hostsOf(scope) == nil {
			continue
		}
		const vars = "{pg_cluster: %s, pg_vip_enabled: true, pg_vip_address: %s, pg_vip_interface: eth0}"
		fmt.Fprintf(&b, "    %s:\n      vars: "+vars+"\n      hosts:\n", scope, scope, vips[scope])
		role := "primary"
		for n, host := range h.hostsOf(scope) {
			fmt.Fprintf(&b, "        %s: {pg_seq: %d, pg_role: %s}\n", host, n+1, role)
			role = "replica"
		}
	}
	return []byte(b.String())
}

// startHosts creates the lab in the directory root.
func startHosts(ctx context.Context, h history, root string, transcript *log.Logger) (*site, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}
	spec := container.Spec{
		Root:      root,
		Cache:     filepath.Join(cache, "etcdrill", "images"),
		Inventory: h.inventoryFile(),
		Progress:  os.Stderr,
	}
	instanceHosts := slices.Concat(h.hostsOf("shop"), h.hostsOf("other"))
	for _, host := range instanceHosts {
		spec.Machines = append(spec.Machines, container.MachineSpec{Host: host, Role: image.Database})
	}
	for _, host := range h.memberHosts() {
		if !slices.Contains(instanceHosts, host) {
			spec.Machines = append(spec.Machines, container.MachineSpec{Host: host, Role: image.Machine})
		}
	}
	lab, err := container.Up(ctx, spec)
	if err != nil {
		return nil, err
	}
	s := &site{history: h, lab: lab, log: transcript}
	s.members = s.machines(h.memberHosts())
	return s, nil
}

func (s *site) machines(hosts []string) (found []*container.Machine) {
	for _, m := range s.lab.Machines() {
		if slices.Contains(hosts, m.Info().For) {
			found = append(found, m)
		}
	}
	return found
}

func (s *site) scopes() []*scope {
	if s.other == nil {
		return []*scope{s.shop}
	}
	return []*scope{s.shop, s.other}
}

func (s *site) endpoints() (urls []string) {
	for _, m := range s.members {
		urls = append(urls, "https://"+m.Host()+":2379")
	}
	return urls
}

// startScopes starts Patroni on the etcd cluster, and commits the first rows.
func (s *site) startScopes(ctx context.Context) (err error) {
	s.ca, err = pki.DirAt(filepath.Join(s.lab.Info().Dir, "files", "pki")).Load()
	if err != nil {
		return err
	}
	if s.auth == on {
		if err := s.prepareAuthentication(ctx); err != nil {
			return err
		}
	}
	var source *postgres.Cluster
	if s.hostsOf("other") != nil {
		if s.other, source, err = s.startScope(ctx, "other", s.ca, nil); err != nil {
			return err
		}
	}
	if s.shape != standby {
		source = nil
	}
	if s.shop, _, err = s.startScope(ctx, "shop", s.ca, source); err != nil {
		return err
	}
	if s.shape == standby {
		s.shop.source = s.other
	}
	if err := s.setReplicationMode(ctx); err != nil {
		return err
	}
	return parallel.Each(s.scopes(), func(sc *scope) error { return sc.commitEverywhere(ctx) })
}

func (s *site) startScope(ctx context.Context, name string, ca *pki.CA, source *postgres.Cluster) (*scope, *postgres.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*stepTimeout)
	defer cancel()
	spec := postgres.Spec{
		Cluster:     name,
		VIP:         netip.MustParsePrefix(s.lab.Info().Here(vips[name])),
		Endpoints:   s.endpoints(),
		CA:          ca,
		Settings:    postgres.Settings{TTL: ttl, LoopWait: loopWait, RetryTimeout: retryTimeout, FailsafeMode: s.failsafe == on},
		StandbyOf:   source,
		NoArchiving: s.archiving == off,
		Random:      rand.Reader,
		Clock:       time.Now,
	}
	if s.auth == on {
		spec.User, spec.Password = name, passwordOf(name)
	}
	machines := s.machines(s.hostsOf(name))
	for _, m := range machines {
		spec.Machines = append(spec.Machines, m)
	}
	cluster, err := postgres.Up(ctx, spec)
	if err != nil {
		return nil, nil, err
	}
	password, err := superuserPassword(ctx, machines[0])
	if err != nil {
		return nil, nil, err
	}
	sc := &scope{
		name:    name,
		vip:     &session{address: spec.VIP.Addr().String(), password: password},
		lastRow: &s.lastRow,
		rows:    map[string][]*instance{},
	}
	for n, m := range machines {
		sql := &session{address: m.Host(), password: password}
		sc.instances = append(sc.instances, &instance{Machine: m, name: cluster.Instances()[n], sql: sql})
	}
	sc.leader = sc.instances[0]
	s.log.Printf("the scope %s runs on %s, with the VIP %s", name, s.lab.Info().Here(fmt.Sprint(s.hostsOf(name))), sc.vip.address)
	if source == nil {
		_, err = sc.leader.sql.query(ctx, "CREATE TABLE orders (id bigint PRIMARY KEY)")
	}
	return sc, cluster, err
}

func superuserPassword(ctx context.Context, m *container.Machine) (string, error) {
	text, err := m.Run(ctx, "cat", postgres.PatroniPath)
	if err != nil {
		return "", err
	}
	var file struct {
		Postgresql struct {
			Authentication struct{ Superuser struct{ Password string } }
		}
	}
	err = yaml.Unmarshal([]byte(text), &file)
	return file.Postgresql.Authentication.Superuser.Password, err
}

func (s *site) setReplicationMode(ctx context.Context) error {
	value := map[replicationMode]string{synchronous: "true", quorum: `"quorum"`}[s.mode]
	if value == "" {
		return nil
	}
	if err := s.shop.configure(ctx, `{"synchronous_mode": `+value+`}`); err != nil {
		return err
	}
	if s.shop.source != nil { // the mode takes effect with the promotion
		return nil
	}
	const hasStandby = "SELECT count(*) > 0 FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum')"
	return await(ctx, stepTimeout, func() error { return s.shop.leader.sql.expect(ctx, hasStandby) })
}

// saveLogs writes the logs of each host to dir. A host that is off has to boot for that.
func (s *site) saveLogs(ctx context.Context, dir string) error {
	const script = "cat /pg/log/patroni/*.log 2>&1; journalctl --no-pager -o short-iso-precise -u patroni -u vip-manager -u etcd"
	return parallel.Each(s.lab.Machines(), func(m *container.Machine) error {
		if err := m.Power(ctx, true); err != nil {
			return err
		}
		text, err := m.Run(ctx, "sh", "-c", script)
		return errors.Join(err, os.WriteFile(filepath.Join(dir, m.Host()+".log"), []byte(text), 0o644))
	})
}

func (s *site) remove(ctx context.Context) error {
	for _, sc := range []*scope{s.shop, s.other} {
		if sc == nil {
			continue
		}
		sc.vip.close(ctx)
		for _, i := range sc.instances {
			i.sql.close(ctx)
		}
	}
	return s.lab.Down(ctx)
}
