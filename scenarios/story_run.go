package scenarios

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// A storyRunner runs a story.
type storyRunner struct {
	*machines
	spec StorySpec
	runs string // the etcd version that all members should run now
	trio *postgres.Cluster
}

// tell starts the lab and runs the story on it. A failure of the lab or its containers is an
// infrastructure error. A broken guarantee is a violation.
func (t *storyRunner) tell(ctx context.Context) error {
	s := t.executor
	fail := func(err error) error {
		s.summary.blame(s.causeOf(ctx, Infra), "%v", err)
		return err
	}
	s.progress("starting the containers")
	machines := []container.MachineSpec{{Host: "10.10.10.10"}, {Host: "10.10.10.11"}, {Host: "10.10.10.12"}}
	for n := range machines {
		machines[n].Etcd = t.runs
	}
	first := slices.Clone(machines)
	machines = append(machines, t.spec.Tale.Spares...)
	var databases []string
	for n := range 3 {
		databases = append(databases, fmt.Sprintf("10.10.10.%d", 21+n))
		machines = append(machines, container.MachineSpec{Host: databases[n], Role: image.Database})
	}
	lab, err := container.Up(ctx, container.Spec{Root: t.spec.Root, Cache: t.spec.Cache, Machines: machines,
		Inventory: []byte(storyInventory), Progress: t.spec.Report})
	if err != nil {
		return fail(fmt.Errorf("start the container lab: %w", err))
	}
	t.lab = lab
	defer func() {
		down, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		t.keepLogs(down)
		if err := lab.Down(down); err != nil {
			s.summary.blame(Infra, "stop the container lab: %v", err)
		}
	}()
	if lab.Info().Gate != "" {
		return fail(errors.New("the containers are reachable only through an SSH gateway, which PostgreSQL clients cannot use"))
	}
	s.progress("createCluster")
	if o, err := t.operate(ctx, "createCluster", []string{"createCluster"}, ""); err != nil {
		return fail(err)
	} else if o.Status != 0 {
		s.summary.blame(verdictOf(o.Status, false), "createCluster: exit status %d: %s", o.Status, lastWords(o.Stderr))
		return nil
	}
	for _, m := range first {
		s.intended = append(s.intended, lab.Info().Host(m.Host))
	}
	s.progress("starting PostgreSQL")
	if err := t.database(ctx, databases); err != nil {
		return fail(err)
	}
	return t.underLoad(ctx, fail)
}

// database starts the PostgreSQL cluster on the given hosts.
func (t *storyRunner) database(ctx context.Context, hosts []string) error {
	const patience = 2 * time.Minute
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	ca, err := t.pki().Load()
	if err != nil {
		return err
	}
	vip, err := vipOf(t.lab.Info().Inventory)
	if err != nil {
		return err
	}
	spec := postgres.Spec{Cluster: storyCluster, VIP: vip, Endpoints: Endpoints(t.executor.intended...), CA: ca, Random: rand.Reader, Clock: time.Now}
	for _, h := range hosts {
		m, err := t.lab.Machine(h)
		if err != nil {
			return err
		}
		spec.Machines = append(spec.Machines, m)
	}
	t.trio, err = postgres.Up(ctx, spec)
	return err
}

// vipOf reads PostgreSQL's virtual IP from a lab's inventory.
func vipOf(path string) (netip.Prefix, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("read the lab's inventory: %w", err)
	}
	var site struct {
		All struct {
			Children map[string]struct {
				Vars struct {
					VIP string `yaml:"pg_vip_address"`
				}
			}
		}
	}
	if err := yaml.Unmarshal(content, &site); err != nil {
		return netip.Prefix{}, fmt.Errorf("read the lab's inventory: %w", err)
	}
	vip, err := netip.ParsePrefix(site.All.Children[storyCluster].Vars.VIP)
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("read pg_vip_address of the lab's inventory: %w", err)
	}
	return vip, nil
}

// underLoad runs the chapters while clients write to etcd and to PostgreSQL, and then checks
// the result.
func (t *storyRunner) underLoad(ctx context.Context, fail func(error) error) error {
	s := t.executor
	t.dial = func(ctx context.Context, endpoint string) (workload.Etcd, error) {
		config, err := clientTLS(t.pki()) // uses the current signing CA
		if err != nil {
			return nil, err
		}
		return workload.Dialer{TLS: config}.Dial(ctx, endpoint)
	}
	rows, err := t.trio.Load(ctx, postgres.LoadSpec{})
	if err != nil {
		return fail(err)
	}
	defer rows.Stop()
	log, err := workload.CreateLog(s.dir.path(historyFile))
	if err != nil {
		return fail(err)
	}
	puts, err := workload.Start(ctx, workload.Spec{Seed: s.seed, Prefix: loadPrefix, Profile: workload.Profile{Clients: storyEtcdLoad},
		Endpoints: workload.Fixed(Endpoints(s.intended...)...), Dial: t.dial}, log)
	if err != nil {
		return fail(err)
	}
	watching, cancel := context.WithCancel(ctx)
	defer cancel() // ends the watch if Stop is never called
	watch, err := t.trio.Watch(watching)
	if err != nil {
		_, stopping := puts.Stop()
		return fail(errors.Join(err, stopping))
	}
	follow := t.following(watching, puts)
	for n, c := range t.spec.Tale.Chapters {
		if s.summary.Verdict != Pass {
			s.results = append(s.results, invocationResult{invocation: c.invocation(), verdict: Skipped, reason: "skipped because an earlier command did not pass"})
			continue
		}
		p := t.chapter(ctx, n+1, c)
		s.results = append(s.results, p)
		if p.verdict != Pass {
			s.summary.blame(p.verdict, "%s: %s", c.Name, p.reason)
		}
	}
	follow()
	if err := t.trio.Hears(ctx); err != nil && s.summary.Verdict == Pass {
		s.summary.blame(s.causeOf(ctx, Violation), "Patroni has lost access to etcd: %v", err)
	}
	_ = pause(ctx, storyQuiet) // cancellation is handled below
	writes := rows.Stop()
	seen, err := watch.Stop(ctx)
	if err != nil {
		s.summary.blame(s.causeOf(ctx, Unknown), "%v", err)
	}
	seen.Writes = writes
	s.load = puts
	if s.history, err = puts.Stop(); err != nil {
		s.summary.blame(Infra, "the history is incomplete: %v", err)
	}
	s.load = nil
	if ctx.Err() != nil {
		s.summary.blame(Unknown, "interrupted before the history was checked")
		return nil
	}
	t.judge(ctx, seen)
	return nil
}

// followEndpoints is the interval at which the endpoint lists on the PostgreSQL hosts are
// polled.
const followEndpoints = time.Second

// following makes the etcd clients follow the endpoint list in Patroni's file, like other
// clients that are notified of a change. They reconnect when the list changes, and use a new
// certificate when the CA changes. The returned function stops it.
func (t *storyRunner) following(ctx context.Context, load *workload.Load) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		var last []string
		var trusted []byte
		for pause(ctx, followEndpoints) == nil {
			all, err := t.trio.Listed(ctx)
			if err != nil {
				continue // retry at the next poll
			}
			var now []string
			for _, member := range all[t.trio.Instances()[0]].Patroni {
				now = append(now, "https://"+member)
			}
			ca, err := os.ReadFile(t.pki().CACertPath())
			if err != nil {
				continue
			}
			if last != nil && !(slices.Equal(now, last) && bytes.Equal(ca, trusted)) {
				load.UseEndpoints(now)
			}
			last, trusted = now, ca
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}

func (c Chapter) invocation() invocation {
	return invocation{name: c.Name, command: c.Command, loaded: true}
}

// chapter runs one command. It then checks the members' etcd versions and the endpoint lists
// in the clients' files.
func (t *storyRunner) chapter(ctx context.Context, n int, c Chapter) invocationResult {
	s := t.executor
	p := invocationResult{invocation: c.invocation(), verdict: Pass}
	end := func(v Verdict, format string, args ...any) invocationResult {
		p.verdict, p.reason = v, fmt.Sprintf(format, args...)
		return p
	}
	if c.Etcd != "" {
		if err := t.ask(ctx, c.Etcd); err != nil {
			return end(s.causeOf(ctx, Infra), "set etcd %s in the inventory: %v", c.Etcd, err)
		}
	}
	p.quiet.from = time.Now()
	if err := pause(ctx, storyQuiet); err != nil {
		return end(Unknown, "interrupted")
	}
	p.quiet.to = time.Now()
	p.other.Quiet = seconds(p.quiet.length())
	var spares []string
	for _, m := range t.spec.Tale.Spares {
		spares = append(spares, t.lab.Info().Host(m.Host))
	}
	for _, w := range strings.Fields(c.Command) {
		switch w {
		case "SPARE":
			w = spares[0]
		case "SPARES":
			w = strings.Join(spares, ",")
		case "LEADER":
			var err error
			if w, err = t.leader(ctx); err != nil {
				return end(s.causeOf(ctx, Unknown), "find the leader: %v", err)
			}
		}
		p.args = append(p.args, w)
	}
	s.progress("%s", strings.Join(p.args, " "))
	name := fmt.Sprintf("%02d-%s", n, p.args[0])
	p.out = filepath.Join("operators", portableName(name))
	var err error
	p.outcome, err = t.operate(ctx, name, p.args, c.Until)
	s.follow(p, err)
	if err != nil {
		return end(s.causeOf(ctx, Infra), "%v", err)
	}
	if err := s.dir.journal(p.outcome.Journal); err != nil {
		return end(Infra, "%v", err)
	}
	switch status := p.outcome.Status; {
	case ctx.Err() != nil:
		return end(Unknown, "interrupted")
	case c.Until != "" && status == 0:
		return end(Unknown, "etcdrill finished before it could be interrupted after %q", c.Until)
	case status != 0 && (c.Until == "" || status != interrupted):
		return end(verdictOf(status, false), "exit status %d: %s", status, lastWords(p.outcome.Stderr))
	}
	if err := errors.Join(t.namesVoters(ctx), lists(t.lab.Info().Inventory, machinesGroup, s.intended), t.runEtcd(ctx, c.Until != "")); err != nil {
		return end(s.causeOf(ctx, Violation), "%v", err)
	}
	return p
}

// interrupted is the exit status of an interrupted etcdrill process.
const interrupted = 130

// lists checks that an inventory lists exactly the intended members.
func lists(inventory, group string, intended []string) error {
	listed, err := hostsIn(inventory, group)
	if err != nil {
		return err
	}
	if want := slices.Sorted(slices.Values(intended)); !slices.Equal(slices.Sorted(slices.Values(listed)), want) {
		return fmt.Errorf("the inventory lists %v, but the members should be %v", listed, want)
	}
	return nil
}

// ask sets an etcd version in the inventory, along with a binary of that version on the admin
// host.
func (t *storyRunner) ask(ctx context.Context, version string) error {
	dir, err := t.lab.Programs(ctx, version, t.spec.Report)
	if err != nil {
		return err
	}
	binary := filepath.Join(dir, "etcd")
	content, err := os.ReadFile(binary)
	if err != nil {
		return err
	}
	path := t.lab.Info().Inventory
	inventory, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if inventory, err = asking(inventory, version, binary, fmt.Sprintf("%x", sha256.Sum256(content))); err != nil {
		return err
	}
	t.runs = version
	return os.WriteFile(path, inventory, 0o600)
}

// asking returns the inventory with another etcd version and binary. It keeps every other
// line, as an administrator's edit would.
func asking(inventory []byte, version, binary, sum string) ([]byte, error) {
	const before = "etcd_cluster:"
	var b bytes.Buffer
	asked := false
	for line := range bytes.Lines(inventory) {
		key := bytes.TrimLeft(line, " ")
		name, _, _ := strings.Cut(string(key), ":")
		if slices.Contains([]string{"etcd_version", "etcd_binary_from", "etcd_binary_sha256"}, name) {
			continue
		}
		b.Write(line)
		if bytes.HasPrefix(key, []byte(before)) {
			indent := line[:len(line)-len(key)]
			fmt.Fprintf(&b, "%[1]setcd_version: %[2]s\n%[1]setcd_binary_from: %[3]s\n%[1]setcd_binary_sha256: %[4]q\n", indent, version, binary, sum)
			asked = true
		}
	}
	if !asked {
		return nil, fmt.Errorf("the inventory has no %s on a line of its own", before)
	}
	return b.Bytes(), nil
}

// runEtcd checks that every member runs the expected version, and that the binary that systemd
// would start has that version too. With some, for an interrupted upgrade, this must hold for
// some members but not for all.
func (t *storyRunner) runEtcd(ctx context.Context, some bool) error {
	found := map[string]string{}
	for _, h := range t.executor.intended {
		r, err := t.status(ctx, Endpoints(h)[0])
		if err != nil {
			return fmt.Errorf("query the member on %s: %w", h, err)
		}
		m, err := t.lab.Machine(h)
		if err != nil {
			return err
		}
		said, err := m.Run(ctx, "/usr/bin/etcd", "--version")
		if err != nil {
			return err
		}
		found[h] = r.Version
		line, _, _ := strings.Cut(said, "\n")
		if in := strings.TrimPrefix(line, "etcd Version: "); in != r.Version {
			found[h] += ", and will restart as " + in
		}
	}
	return allOf(found, t.runs, some)
}

// allOf checks that all members run a release or, with some, that some but not all do. Each
// value of found is a version, possibly followed by more text.
func allOf(found map[string]string, release string, some bool) error {
	var others []string
	for _, h := range slices.Sorted(maps.Keys(found)) {
		if found[h] != release {
			others = append(others, h+" runs etcd "+found[h])
		}
	}
	switch n := len(others); {
	case some && n == 0:
		return fmt.Errorf("all members run etcd %s, but only some should", release)
	case some && n < len(found), n == 0:
		return nil
	}
	return fmt.Errorf("%s; expected etcd %s", strings.Join(others, ", "), release)
}

// namesVoters checks that the Patroni and vip-manager files on every host list exactly the
// intended voters.
func (t *storyRunner) namesVoters(ctx context.Context) error {
	all, err := t.trio.Listed(ctx)
	if err != nil {
		return err
	}
	var voters []string
	for _, h := range t.executor.intended {
		voters = append(voters, net.JoinHostPort(h, "2379"))
	}
	slices.Sort(voters)
	var errs []error
	for _, name := range t.trio.Instances() {
		for file, named := range map[string][]string{postgres.PatroniPath: all[name].Patroni, postgres.VIPManagerPath: all[name].VIPManager} {
			if !slices.Equal(named, voters) {
				errs = append(errs, fmt.Errorf("%s of %s lists %v, but the voters are %v", file, name, named, voters))
			}
		}
	}
	slices.SortFunc(errs, func(a, b error) int { return cmp.Compare(a.Error(), b.Error()) })
	return errors.Join(errs...)
}

// judge runs all checkers and adds PostgreSQL's figures to the summary.
func (t *storyRunner) judge(ctx context.Context, seen postgres.Evidence) {
	s := t.executor
	s.progress("checking %d acknowledged writes of etcd and %d of PostgreSQL", s.history.Acked(), seen.Acked())
	var err error
	if seen.Rows, err = t.trio.Rows(ctx); err != nil {
		s.summary.blame(s.causeOf(ctx, Unknown), "%v", err)
	}
	evidence, err := t.evidence(ctx)
	if err != nil {
		s.summary.blame(s.causeOf(ctx, Unknown), "%v", err)
		return
	}
	s.findings(ctx, evidence, check.ForLoad(evidence)...)
	s.findings(ctx, evidence, seen.Checkers()...)
	s.summary.Database = account(seen, s.results)
}
