package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop"
)

// machineBenchmarks returns the benchmarks that run on a container lab, over SSH.
func machineBenchmarks() []benchmark {
	var names []string
	for _, r := range machineInvocations() {
		if r.name != "" {
			names = append(names, r.name)
		}
	}
	return []benchmark{{names, machineRound}}
}

// machineInvocations is memberInvocations for a container lab. SPARE stands for the next spare host.
// ReloadRestart restarts every member, as Pigsty's playbook does to refresh the configuration.
func machineInvocations() []invocation {
	return []invocation{
		{name: "CreateCluster", command: "createCluster"},
		{name: "ReloadRestart", command: "reloadConfig -restart=true -soak=0s", loaded: true},
		{name: "AddMember", command: "addMember SPARE", loaded: true},
		{name: "RemoveFollower", command: "removeMember FOLLOWER", loaded: true},
		{name: "RollingRestart", command: "restart -soak=0s", loaded: true},
		{command: "addMember SPARE", loaded: true},
		{name: "RemoveLeader", command: "removeMember LEADER", loaded: true},
	}
}

// upTo returns the invocations up to the last one that is named, because each leaves the cluster
// as the next needs it. Without names it returns all.
func upTo(invocations []invocation, names []string) []invocation {
	for n := len(invocations); n > 0 && len(names) > 0; n-- {
		if slices.Contains(names, invocations[n-1].name) {
			return invocations[:n]
		}
	}
	return invocations
}

// machineRound measures the manual runbook and then etcdrill, each on a fresh lab.
func machineRound(ctx context.Context, b *bench) error {
	invocations := upTo(machineInvocations(), b.spec.Only)
	var names []string
	for _, r := range invocations {
		names = append(names, r.name)
	}
	manual, err := b.onMachines(ctx, upTo(manualInvocations(), names), (*benchLab).byHand)
	if err != nil {
		return fmt.Errorf("manual runbook: %w", err)
	}
	own, err := b.onMachines(ctx, invocations, (*benchLab).byEtcdrill)
	if err != nil {
		return err
	}
	for i, p := range own {
		if invocations[i].name == "" {
			continue // this invocation only prepares the next one
		}
		r := measured(p.Procedure)
		opened, run := sshCounts(p.stderr)
		r.metrics = append(r.metrics, metric{"ssh-connections", float64(opened)}, metric{"ssh-commands", float64(run)})
		if j := slices.IndexFunc(manual, func(m timed) bool { return m.Name == p.Name }); j >= 0 {
			r = r.against(manual[j].Procedure)
		}
		b.line(p.Name, r)
	}
	return nil
}

// A benchLab is a container lab on which procedures are timed.
type benchLab struct {
	*machines
	spec      BenchSpec
	sshConfig string       // for ssh -F
	links     []*forwarder // of slowDown
}

// A benchOperator carries out one procedure on a lab. Its output is kept under the name.
type benchOperator func(l *benchLab, ctx context.Context, name string, args []string) (Outcome, error)

// timed is a procedure that was measured, with what it printed.
type timed struct {
	Procedure
	stderr string
}

// byEtcdrill runs a procedure of etcdrill. Only SSH is delayed, so with a latency the
// calls to etcd go through it.
func (m *benchLab) byEtcdrill(ctx context.Context, name string, args []string) (Outcome, error) {
	if m.spec.Latency > 0 {
		args = append(slices.Clip(args), "-tunnel=true")
	}
	return m.operate(ctx, name, args, "")
}

// onMachines times invocations on a fresh lab of six machines, with a client load from this machine.
func (b *bench) onMachines(ctx context.Context, invocations []invocation, operator benchOperator) (all []timed, err error) {
	dir, err := makeRunDir(b.spec.Out, time.Now())
	if err != nil {
		return nil, err
	}
	sum := Summary{Verdict: Pass, Seed: b.seed, Name: "benchmark", Began: time.Now(), Dir: string(dir)}
	m := &benchLab{spec: b.spec, machines: &machines{executable: b.spec.Executable, path: b.spec.Path, executor: &executor{dir: dir, summary: &sum, seed: b.seed}}}
	inventory, spares := BuiltIn()
	m.lab, err = container.Up(ctx, container.Spec{Root: b.spec.Machines, Cache: b.spec.Cache, Machines: machinesFor(inventory, spares), Inventory: inventory, Progress: b.spec.Report})
	if err != nil {
		return nil, err
	}
	defer func() {
		down, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		err = errors.Join(err, m.lab.Down(down))
	}()
	if m.executor.intended, err = hostsIn(m.lab.Info().Inventory, machinesGroup); err != nil {
		return nil, err
	}
	if m.sshConfig = m.lab.Info().SSHConfig; b.spec.Latency > 0 {
		defer m.closeLinks()
		if err := m.slowDown(b.spec.Latency); err != nil {
			return nil, err
		}
	}
	all, err = m.measure(ctx, invocations, spares, operator)
	return all, b.passed(sum, err)
}

func machinesFor(content []byte, spares []string) []container.MachineSpec {
	hosts, err := labHosts(RigSpec{Inventory: content, Group: machinesGroup, Spares: spares})
	if err != nil {
		return nil // container.Up reports the error
	}
	var all []container.MachineSpec
	for _, h := range hosts {
		all = append(all, container.MachineSpec{Host: h})
	}
	return all
}

// measure runs the invocations, and checks that no acknowledged write was lost.
func (m *benchLab) measure(ctx context.Context, invocations []invocation, spares []string, operator benchOperator) ([]timed, error) {
	s := m.executor
	var load *workload.Load
	var first time.Duration // from the start of createCluster to the first write
	for n, r := range invocations {
		if r.loaded && load == nil {
			log, err := workload.CreateLog(s.dir.path(historyFile))
			if err != nil {
				return nil, err
			}
			if load, err = workload.Start(ctx, workload.Spec{Profile: workload.Profile{Rate: cmp.Or(m.spec.Rate, MachineRate)}, Seed: s.seed, Prefix: loadPrefix, Endpoints: workload.Fixed(Endpoints(s.intended...)...), Dial: m.dial}, log); err != nil {
				return nil, err
			}
			defer func() { _, _ = load.Stop() }() // a second Stop has no effect
		}
		p, err := m.bench(ctx, n+1, r, &spares, operator)
		if err != nil {
			return nil, err
		}
		s.results = append(s.results, p)
		switch {
		case !r.loaded:
			if first, err = m.firstWrite(ctx, p.outcome.Began); err != nil {
				return nil, err
			}
		default:
			load.UseEndpoints(Endpoints(s.intended...))
		}
	}
	var err error
	if load != nil {
		if s.history, err = load.Stop(); err != nil {
			return nil, err
		}
		if err := m.lost(ctx); err != nil {
			return nil, err
		}
	}
	var all []timed
	for _, p := range s.results {
		proc := s.procedure(p)
		if !p.loaded {
			proc.FirstWriteSeconds = seconds(first)
		}
		all = append(all, timed{proc, p.outcome.Stderr})
	}
	return all, nil
}

// bench runs one invocation, after etcd's HealthInterval.
func (m *benchLab) bench(ctx context.Context, n int, r invocation, spares *[]string, operator benchOperator) (invocationResult, error) {
	s := m.executor
	p := invocationResult{invocation: r, verdict: Pass, quiet: window{from: time.Now()}}
	if r.loaded {
		// It is also the quiet window that the write gap is compared with.
		if err := pause(ctx, sop.HealthInterval+settledSlack); err != nil {
			return p, err
		}
	}
	p.quiet.to = time.Now()
	for _, w := range strings.Fields(r.command) {
		var err error
		switch w {
		case "SPARE":
			w, *spares = m.lab.Info().Host((*spares)[0]), (*spares)[1:]
		case "LEADER":
			w, err = m.leader(ctx)
		case "FOLLOWER":
			var leader string
			leader, err = m.leader(ctx)
			w = s.intended[slices.IndexFunc(s.intended, func(h string) bool { return h != leader })]
		}
		if err != nil {
			return p, err
		}
		p.args = append(p.args, w)
	}
	name := fmt.Sprintf("%02d-%s", n, p.args[0])
	p.out = filepath.Join("operators", portableName(name))
	var err error
	if p.outcome, err = operator(m, ctx, name, p.args); err != nil {
		return p, err
	}
	if p.outcome.Status != 0 {
		return p, fmt.Errorf("%v: exit status %d: %s", p.args, p.outcome.Status, lastWords(p.outcome.Stderr))
	}
	if p.args[0] == "createCluster" {
		config, err := clientTLS(m.pki())
		if err != nil {
			return p, err
		}
		m.dial = workload.Dialer{TLS: config}.Dial
		return p, nil
	}
	s.follow(p, nil)
	return p, nil
}

// firstWrite writes a key and returns the time from since to the acknowledgement.
func (m *machines) firstWrite(ctx context.Context, since time.Time) (time.Duration, error) {
	etcd, err := m.dial(ctx, Endpoints(m.executor.intended...)[0])
	if err != nil {
		return 0, err
	}
	defer etcd.Close()
	if _, err := etcd.Put(ctx, "/etcdrill/first", "1"); err != nil {
		return 0, err
	}
	return time.Since(since), nil
}

// lost checks that no acknowledged write of the workload was lost.
func (m *machines) lost(ctx context.Context) error {
	evidence, err := m.evidence(ctx)
	if err != nil {
		return err
	}
	m.executor.findings(ctx, evidence, check.ForLoad(evidence)...)
	return nil
}

// sshCounts parses the SSH statistics that etcdrill printed. It returns the highest number of
// connections and the highest number of commands for any one host.
func sshCounts(said string) (connections, commands int) {
	for line := range strings.Lines(said) {
		_, rest, ok := strings.Cut(line, ": connections opened ")
		if !ok {
			continue
		}
		var c, n int
		if _, err := fmt.Sscanf(rest, "%d, commands run %d", &c, &n); err == nil {
			connections, commands = max(connections, c), max(commands, n)
		}
	}
	return connections, commands
}
