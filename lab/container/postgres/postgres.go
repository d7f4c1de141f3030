package postgres

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/sop/pki"
)

// The ports of an instance.
const (
	Port        = 5432 // PostgreSQL
	PatroniPort = 8008 // Patroni's REST API
)

// A Machine is the host of an instance: a lab machine with systemd and the required packages.
type Machine interface {
	// Host returns the machine's name in the inventory, which is also its address.
	Host() string
	// Run runs a command as root, waits for it, and returns its stdout. A non-zero exit status
	// is returned as an error that includes all of the command's output.
	Run(ctx context.Context, argv ...string) (string, error)
	// Exec is like Run, but streams the command's input and output.
	Exec(ctx context.Context, stdin io.Reader, stdout io.Writer, argv ...string) error
}

// A Spec specifies the cluster to create. A zero field takes the default given in its comment.
type Spec struct {
	Cluster  string    // pg_cluster; default "pg-test"
	Machines []Machine // the first becomes the primary
	// VIP is the virtual IP with the network's prefix length. Interface is the interface that
	// it is assigned to; the default is "eth0".
	VIP       netip.Prefix
	Interface string
	// Endpoints are the client URLs of etcd's voters, to be written to the configuration
	// files.
	Endpoints []string
	// CA signs the client certificates for etcd. Endpoints without TLS need none.
	CA *pki.CA
	// User and Password are the login of Patroni and vip-manager at etcd; by default, none.
	User, Password string
	Settings       Settings // default DefaultSettings
	// StandbyOf, if set, makes this a standby cluster. Its leader replicates from that cluster,
	// whose users it shares, and accepts no writes.
	StandbyOf *Cluster
	// NoArchiving turns archive_mode off, as in Pigsty without pgBackRest.
	NoArchiving bool
	// Generation is the Pigsty version whose file layout is used, 3 or 4. The default is 4.
	// The layouts differ in the chain of links to Patroni's configuration file.
	Generation int
	// Installed, if set, takes the place of Pigsty's files, and of Endpoints, CA and User.
	Installed *Installation
	Random    io.Reader        // source of passwords and serial numbers
	Clock     func() time.Time // source of all recorded times
	// Dial connects to machines that are not on this process's network. If it is nil,
	// net.Dialer is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// An Installation describes the units and files that the machines already have.
type Installation struct {
	// PatroniPath is the file that patroni.service reads. It has the names and the sections restapi
	// and etcd3. Up adds the sections for PostgreSQL.
	PatroniPath string
	Instances   []string // the name in each machine's file
	// NoVIP is set if there is no vip-manager.service. Clients then try each instance, and Spec.VIP
	// only names their network.
	NoVIP bool
}

func (s Spec) hasVIP() bool { return s.Installed == nil || !s.Installed.NoVIP }

// needsCertificates reports whether Up has to issue client certificates for etcd.
func (s Spec) needsCertificates() bool {
	return s.Installed == nil && !strings.HasPrefix(s.Endpoints[0], "http://")
}

func (s Spec) withDefaults() (Spec, error) {
	s.Cluster = cmp.Or(s.Cluster, "pg-test")
	s.Interface = cmp.Or(s.Interface, "eth0")
	s.Generation = cmp.Or(s.Generation, 4)
	s.Settings = cmp.Or(s.Settings, DefaultSettings())
	if s.Dial == nil {
		s.Dial = new(net.Dialer).DialContext
	}
	switch {
	case len(s.Machines) == 0:
		return s, errors.New("no machines")
	case !s.VIP.IsValid() || !s.VIP.Addr().Is4():
		return s, fmt.Errorf("VIP %s is not an IPv4 address with a prefix length", s.VIP)
	case s.Installed != nil && len(s.Installed.Instances) != len(s.Machines):
		return s, errors.New("the installation needs one instance name for each machine")
	case s.Installed == nil && len(s.Endpoints) == 0:
		return s, errors.New("no etcd endpoints")
	case s.needsCertificates() && s.CA == nil:
		return s, errors.New("no CA for the clients of etcd")
	case s.Generation != 3 && s.Generation != 4:
		return s, fmt.Errorf("no layout of Pigsty %d is known", s.Generation)
	case s.Random == nil || s.Clock == nil:
		return s, errors.New("no source of randomness, or no clock")
	}
	for _, m := range s.Machines {
		if _, err := netip.ParseAddr(m.Host()); err != nil {
			return s, fmt.Errorf("machine: %w", err)
		}
	}
	return s, nil
}

// A Cluster is a PostgreSQL cluster managed by Patroni.
type Cluster struct {
	spec      Spec
	instances []instance
	secrets   secrets
	password  string // of the load's user
}

// An instance is PostgreSQL on one machine.
type instance struct {
	Name    string // pg_instance, its name in Patroni: pg-test-1
	Machine Machine
}

const (
	// loadUser owns the load's table, loadTable in loadDatabase.
	loadUser, loadDatabase, loadTable = "dbuser_load", "postgres", "load"
	// lookEvery is the polling interval.
	lookEvery = 200 * time.Millisecond
)

// Up creates the cluster: its files, units, primary and replicas. It returns once one instance
// is the primary, streams to all the others, and holds the VIP. If ctx ends first, the error
// says what was still missing.
func Up(ctx context.Context, spec Spec) (*Cluster, error) {
	spec, err := spec.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("set up PostgreSQL: %w", err)
	}
	c := &Cluster{spec: spec}
	for i, m := range spec.Machines {
		name := fmt.Sprintf("%s-%d", spec.Cluster, i+1)
		if spec.Installed != nil {
			name = spec.Installed.Instances[i]
		}
		c.instances = append(c.instances, instance{name, m})
	}
	if err := c.up(ctx); err != nil {
		return nil, fmt.Errorf("set up PostgreSQL cluster %s: %w", spec.Cluster, err)
	}
	return c, nil
}

func (c *Cluster) up(ctx context.Context) error {
	if err := c.choosePasswords(); err != nil {
		return err
	}
	// One at a time, because Random may not be safe for concurrent use.
	var files [][]file
	for _, i := range c.instances {
		own, err := c.filesFor(ctx, i)
		if err != nil {
			return err
		}
		files = append(files, own)
	}
	err := c.each(func(n int, i instance) error {
		if err := i.install(ctx, c.spec.Clock(), files[n]); err != nil {
			return err
		}
		return i.selectPatroni(ctx, c.spec.Settings.Version)
	})
	if err != nil {
		return err
	}
	first := c.instances[0]
	if err := c.start(ctx, first); err != nil {
		return err
	}
	if err := await(ctx, lookEvery, func(ctx context.Context) error { return c.leads(ctx, first) }); err != nil {
		return err
	}
	err = c.each(func(_ int, i instance) error {
		switch {
		case i.Name != first.Name:
			return c.start(ctx, i)
		case c.spec.StandbyOf != nil: // it has copied the load's table
			return nil
		}
		return i.prepareLoad(ctx, c.password)
	})
	if err != nil {
		return err
	}
	return await(ctx, lookEvery, c.Settled)
}

// remove is a script that undoes Up, whatever the state of the instance.
const remove = `systemctl kill --signal=KILL --kill-whom=all patroni vip-manager 2>/dev/null
systemctl disable --now patroni vip-manager 2>/dev/null
for data in ` + dataDir + ` ` + packagedDataDir + `; do
	runuser -u postgres -- ` + binDir + `/pg_ctl stop -m immediate -D $data 2>/dev/null
done
ip -4 address flush secondary
rm -rf /etc/systemd/system/patroni.service* /etc/systemd/system/vip-manager.service* ` + packagedDataDir + `
rm -rf /pg /var/run/postgresql/.s.PGSQL.* ` + home + ` ` + PatroniPath + ` ` + VIPManagerPath

// Remove stops the instance on a machine, if it has one, and deletes its data and its
// configuration files.
func Remove(ctx context.Context, m Machine) error {
	if _, err := m.Run(ctx, "sh", "-c", remove); err != nil {
		return fmt.Errorf("remove PostgreSQL from %s: %w", m.Host(), err)
	}
	return nil
}

// Logs writes the logs of Patroni, PostgreSQL and vip-manager on a machine.
func Logs(ctx context.Context, m Machine, to io.Writer) error {
	return m.Exec(ctx, nil, to, "sh", "-c", "cat /pg/log/patroni/*.log 2>/dev/null; journalctl --no-pager -o short-iso-precise -u patroni -u vip-manager")
}

// choosePasswords sets the passwords of the cluster's users.
func (c *Cluster) choosePasswords() (err error) {
	if source := c.spec.StandbyOf; source != nil {
		c.secrets, c.password = source.secrets, source.password
		return nil
	}
	for _, s := range []*string{&c.secrets.replication, &c.secrets.superuser, &c.secrets.rewind, &c.password} {
		if *s, err = c.newSecret(); err != nil {
			return err
		}
	}
	return nil
}

// newSecret returns a password that never needs quoting.
func (c *Cluster) newSecret() (string, error) {
	b := make([]byte, 16)
	if _, err := io.ReadFull(c.spec.Random, b); err != nil {
		return "", fmt.Errorf("make a password: %w", err)
	}
	return hex.EncodeToString(b), nil
}

// each calls do for all instances in parallel.
func (c *Cluster) each(do func(n int, i instance) error) error {
	errs := make([]error, len(c.instances))
	var running sync.WaitGroup
	for n, i := range c.instances {
		running.Go(func() {
			if err := do(n, i); err != nil {
				errs[n] = fmt.Errorf("%s on %s: %w", i.Name, i.Machine.Host(), err)
			}
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

// selectPatroni makes one of the image's versions the machine's Patroni. It sets the default too,
// because an earlier cluster on the machine may have selected another.
func (i instance) selectPatroni(ctx context.Context, version string) error {
	const link = `cd /opt/patroni && ls -d "$1" && ln -sfn "$1" current`
	version = cmp.Or(version, "newest")
	if _, err := i.Machine.Run(ctx, "sh", "-c", link, "sh", version); err != nil {
		return fmt.Errorf("select Patroni %s: %w", version, err)
	}
	return nil
}

// install writes the files with one tar stream, and sets their owners by name. With -P, tar
// follows the links that it has just created.
func (i instance) install(ctx context.Context, made time.Time, files []file) error {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, f := range files {
		h := &tar.Header{Name: strings.TrimPrefix(f.path, "/"), Mode: f.mode, Uname: f.owner, Gname: f.group, ModTime: made, Format: tar.FormatPAX}
		switch {
		case f.link != "":
			h.Typeflag, h.Linkname = tar.TypeSymlink, f.link
		case f.content == nil:
			h.Typeflag, h.Name = tar.TypeDir, h.Name+"/"
		default:
			h.Typeflag, h.Size = tar.TypeReg, int64(len(f.content))
		}
		if err := w.WriteHeader(h); err != nil {
			return fmt.Errorf("pack %s: %w", f.path, err)
		}
		if _, err := w.Write(f.content); err != nil {
			return fmt.Errorf("pack %s: %w", f.path, err)
		}
	}
	if err := w.Close(); err != nil {
		return fmt.Errorf("pack files: %w", err)
	}
	if err := i.Machine.Exec(ctx, &b, io.Discard, "tar", "-C", "/", "-x", "-p", "-P"); err != nil {
		return fmt.Errorf("put files in place: %w", err)
	}
	return i.systemctl(ctx, "daemon-reload")
}

func (c *Cluster) start(ctx context.Context, i instance) error {
	if !c.spec.hasVIP() {
		return i.systemctl(ctx, "enable", "--now", "patroni.service")
	}
	return i.systemctl(ctx, "enable", "--now", "patroni.service", "vip-manager.service")
}

func (i instance) systemctl(ctx context.Context, args ...string) error {
	if _, err := i.Machine.Run(ctx, append([]string{"systemctl"}, args...)...); err != nil {
		return fmt.Errorf("systemctl %s on %s: %w", strings.Join(args, " "), i.Machine.Host(), err)
	}
	return nil
}

// prepareLoad creates the load's table and its owner. The password is passed on standard
// input.
func (i instance) prepareLoad(ctx context.Context, password string) error {
	sql := fmt.Sprintf(`CREATE ROLE %s LOGIN PASSWORD '%s';
CREATE TABLE public.%s (id bigint PRIMARY KEY, at timestamptz NOT NULL DEFAULT clock_timestamp());
ALTER TABLE public.%s OWNER TO %s;
`, loadUser, password, loadTable, loadTable, loadUser)
	_, err := i.psql(ctx, sql)
	return err
}

// empty truncates the load's table.
func (c *Cluster) empty(ctx context.Context) error {
	t, err := c.topology(ctx)
	if err != nil {
		return err
	}
	leader, err := c.instance(t.Leader)
	if err != nil {
		return err
	}
	_, err = leader.psql(ctx, "TRUNCATE public."+loadTable+";")
	return err
}

// psql runs statements as the superuser over the machine's local socket, and returns their
// rows.
func (i instance) psql(ctx context.Context, sql string) ([]string, error) {
	var out bytes.Buffer
	err := i.Machine.Exec(ctx, strings.NewReader(sql), &out,
		"runuser", "-u", "postgres", "--", "psql", "-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-d", loadDatabase, "-f", "-")
	if err != nil {
		return nil, fmt.Errorf("psql on %s: %w", i.Machine.Host(), err)
	}
	return strings.Fields(out.String()), nil
}

// Settled returns an error unless the cluster is healthy: there is one primary, all other
// instances stream on its timeline, and only the primary holds the VIP.
func (c *Cluster) Settled(ctx context.Context) error {
	t, err := c.topology(ctx)
	if err != nil {
		return err
	}
	if err := t.settled(len(c.instances)); err != nil {
		return err
	}
	if !c.spec.hasVIP() {
		return nil
	}
	for _, i := range c.instances {
		held, err := c.holds(ctx, i)
		if err != nil {
			return err
		}
		if leads := i.Name == t.Leader; held != leads {
			return fmt.Errorf("VIP %s: %s holds it: %t, leads: %t", c.spec.VIP.Addr(), i.Name, held, leads)
		}
	}
	return nil
}

// holds reports whether the VIP is on an instance's machine.
func (c *Cluster) holds(ctx context.Context, i instance) (bool, error) {
	out, err := i.Machine.Run(ctx, "ip", "-o", "address", "show", "to", c.spec.VIP.Addr().String())
	if err != nil {
		return false, fmt.Errorf("look for the VIP on %s: %w", i.Name, err)
	}
	return out != "", nil
}

// Rows returns the sorted IDs of the load's rows on every instance. It first waits until the
// replicas have replayed everything that the primary had at the time of the call.
func (c *Cluster) Rows(ctx context.Context) (map[string][]int64, error) {
	primary, err := c.primary(ctx)
	if err != nil {
		return nil, err
	}
	lsn, err := primary.psql(ctx, "SELECT pg_current_wal_flush_lsn();")
	if err != nil {
		return nil, err
	}
	rows := make([][]int64, len(c.instances))
	err = c.each(func(n int, i instance) error {
		if i.Name != primary.Name {
			if err := await(ctx, lookEvery, func(ctx context.Context) error { return i.replayed(ctx, lsn[0]) }); err != nil {
				return err
			}
		}
		words, err := i.psql(ctx, "SELECT id FROM public."+loadTable+" ORDER BY id;")
		if err != nil {
			return err
		}
		rows[n] = []int64{}
		for _, w := range words {
			id, err := strconv.ParseInt(w, 10, 64)
			if err != nil {
				return fmt.Errorf("read rows: %w", err)
			}
			rows[n] = append(rows[n], id)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read what the load wrote: %w", err)
	}
	all := map[string][]int64{}
	for n, i := range c.instances {
		all[i.Name] = rows[n]
	}
	return all, nil
}

func (i instance) replayed(ctx context.Context, lsn string) error {
	words, err := i.psql(ctx, fmt.Sprintf("SELECT pg_last_wal_replay_lsn() >= '%s', pg_last_wal_replay_lsn();", lsn))
	if err != nil {
		return err
	}
	if len(words) != 1 || !strings.HasPrefix(words[0], "t|") {
		return fmt.Errorf("%s has not replayed up to %s: %v", i.Name, lsn, words)
	}
	return nil
}

func (c *Cluster) instance(name string) (instance, error) {
	n := slices.IndexFunc(c.instances, func(i instance) bool { return i.Name == name })
	if n < 0 {
		return instance{}, fmt.Errorf("the leader %q that Patroni names is not in this lab", name)
	}
	return c.instances[n], nil
}

// Instances returns the instances' names in Patroni, in the order of their machines.
func (c *Cluster) Instances() []string {
	var names []string
	for _, i := range c.instances {
		names = append(names, i.Name)
	}
	return names
}

// await polls look until it returns nil. If ctx ends first, the error includes look's last
// error.
func await(ctx context.Context, every time.Duration, look func(ctx context.Context) error) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	var last error
	for {
		err := look(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil || last == nil {
			last = err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ctx.Err(), last)
		}
	}
}
