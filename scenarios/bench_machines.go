package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/shirou/gopsutil/v4/cpu"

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

// machineInvocations is memberInvocations for a container lab.
// ReloadRestart restarts every member, as Pigsty's playbook does to refresh the configuration.
func machineInvocations() []invocation {
	return []invocation{
		{name: "CreateCluster", command: "createCluster"},
		{name: "ReloadRestart", command: "reloadConfig -restart=true -soak=0s", loaded: true},
		{name: "AddMember", command: "addMember 10.10.10.13", loaded: true},
		{name: "RemoveFollower", command: "removeMember FOLLOWER", loaded: true},
		{name: "RollingRestart", command: "restart -soak=0s", loaded: true},
		{command: "addMember 10.10.10.14", loaded: true},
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

// A comparison is one procedure, as etcdrill and the manual runbook ran it.
type comparison struct {
	name   string
	own    result
	manual *Procedure // nil if the runbook lacks the procedure
}

// machineRound prints a line for each procedure. With latency it measures twice, and expresses
// the time that the latency adds in round trips.
func machineRound(ctx context.Context, b *bench) error {
	direct, err := b.compare(ctx, 0)
	all := direct
	if err == nil && b.spec.Latency > 0 {
		all, err = b.compare(ctx, b.spec.Latency)
	}
	if err != nil {
		return err
	}
	roundTrips := func(with, without result) float64 { return float64(with.op-without.op) / float64(b.spec.Latency) }
	for i, c := range all {
		r := c.own
		if b.spec.Latency > 0 {
			r.metrics = append(r.metrics, metric{"round-trips", roundTrips(r, direct[i].own)})
		}
		if c.manual != nil {
			if r = r.against(*c.manual); b.spec.Latency > 0 {
				r.metrics = append(r.metrics, metric{"manual-round-trips", roundTrips(measured(*c.manual), measured(*direct[i].manual))})
			}
		}
		b.line(c.name, r)
	}
	return nil
}

// compare measures the manual runbook and then etcdrill, each on a fresh lab.
func (b *bench) compare(ctx context.Context, latency time.Duration) (all []comparison, err error) {
	invocations := upTo(machineInvocations(), b.spec.Only)
	var names []string
	for _, r := range invocations {
		names = append(names, listOf(r.name)...)
	}
	manual, err := b.onMachines(ctx, latency, func(s *executor, sshConfig string) ([]invocation, error) {
		return s.byHand(upTo(manualInvocations(), names), sshConfig)
	})
	if err != nil {
		return nil, fmt.Errorf("manual runbook: %w", err)
	}
	busy := make([]float64, len(invocations))
	own, err := b.onMachines(ctx, latency, func(*executor, string) ([]invocation, error) {
		for i := range invocations {
			invocations[i].command += " -verbose=true" // for sshCounts
			if b.spec.Latency > 0 {                    // only SSH is delayed, so the calls to etcd must go through it
				invocations[i].command += " -tunnel=true"
			}
			lap := func(ctx context.Context, _ []string) error {
				now, err := busySeconds(ctx)
				busy[i] = now - busy[i]
				return err
			}
			invocations[i].begin, invocations[i].end = lap, lap
		}
		return invocations, nil
	})
	if err != nil {
		return nil, err
	}
	for i, p := range own.Procedures {
		if invocations[i].name == "" {
			continue // this invocation only prepares the next one
		}
		stderr, err := os.ReadFile(filepath.Join(own.Dir, p.Output+".err"))
		if err != nil {
			return nil, err
		}
		c := comparison{name: p.Name, own: measured(p)}
		opened, run := sshCounts(string(stderr))
		c.own.metrics = append(c.own.metrics, metric{"cpu-s", busy[i]}, metric{"ssh-connections", float64(opened)}, metric{"ssh-commands", float64(run)})
		for _, m := range manual.Procedures {
			if m.Name == p.Name && (c.manual == nil || m.Seconds < c.manual.Seconds) {
				c.manual = &m
			}
		}
		all = append(all, c)
	}
	return all, nil
}

// busySeconds returns the processor time that this machine has used, which includes the hosts of a lab.
func busySeconds(ctx context.Context) (float64, error) {
	times, err := cpu.TimesWithContext(ctx, false)
	if err != nil || len(times) == 0 {
		return 0, fmt.Errorf("read the processor time: %w", cmp.Or(err, errors.ErrUnsupported))
	}
	t := times[0]
	return t.User + t.Nice + t.System + t.Irq + t.Softirq, nil
}

// onMachines runs invocations on a fresh container lab, and returns an error unless the verdict
// is pass. sshConfig is the file for ssh -F.
func (b *bench) onMachines(ctx context.Context, latency time.Duration, prepare func(s *executor, sshConfig string) ([]invocation, error)) (sum Summary, err error) {
	rig := RigSpec{Group: "etcd"}
	rig.Inventory, rig.Spares = BuiltIn()
	if rig.Stand, err = (MachineSpec{Root: b.spec.Machines, Cache: b.spec.Cache, Path: b.spec.Path}).raiseFor(ctx, rig, b.spec.Report); err != nil {
		return sum, err
	}
	defer func() { err = errors.Join(err, rig.Stand.down(ctx)) }()
	info := rig.Stand.lab.Info()
	links := &slowLinks{sshConfig: info.SSHConfig}
	defer links.close()
	return b.play(ctx, func(_ context.Context, s *executor) ([]invocation, error) {
		if latency > 0 {
			if err := links.open(info, latency); err != nil {
				return nil, err
			}
		}
		s.quiet = sop.HealthInterval + settledSlack
		s.profile.Rate = cmp.Or(s.profile.Rate, MachineRate)
		s.fixedEndpoints = true // polling the containers would take CPU time from the procedure
		invocations, err := prepare(s, links.sshConfig)
		for i := range invocations {
			invocations[i].check = moveClients
		}
		// The last one measures the first write if createCluster is the only command.
		return append(slices.Clip(invocations), invocation{loaded: true, quiet: 100 * time.Millisecond}), err
	}, rig)
}

// moveClients spreads the workload over the current members.
func moveClients(_ context.Context, s *executor, _ Outcome) error {
	if s.load != nil {
		s.load.UseEndpoints(Endpoints(s.intended...))
	}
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
