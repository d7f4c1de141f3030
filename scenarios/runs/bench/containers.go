package bench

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

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/runs/rehearse"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// machineBenchmarks returns the benchmarks that run on a container lab, over SSH.
func machineBenchmarks() []benchmark {
	var names []string
	for _, r := range machineInvocations() {
		if r.Name != "" {
			names = append(names, r.Name)
		}
	}
	return []benchmark{{names, machineRound}}
}

// machineInvocations is memberInvocations for a container lab.
// ReloadRestart restarts every member, as Pigsty's playbook does to refresh the configuration.
func machineInvocations() []execute.Invocation {
	return []execute.Invocation{
		{Name: "CreateCluster", Command: "createCluster"},
		{Name: "ReloadRestart", Command: "reloadConfig -restart=true -soak=0s", UnderLoad: true},
		{Name: "AddMember", Command: "addMember 10.10.10.13", UnderLoad: true},
		{Name: "RemoveFollower", Command: "removeMember FOLLOWER", UnderLoad: true},
		{Name: "RollingRestart", Command: "restart -soak=0s", UnderLoad: true},
		{Command: "addMember 10.10.10.14", UnderLoad: true},
		{Name: "RemoveLeader", Command: "removeMember LEADER", UnderLoad: true},
	}
}

// upTo returns the invocations up to the last one that is named, because each leaves the cluster
// as the next needs it. Without names it returns all.
func upTo(invocations []execute.Invocation, names []string) []execute.Invocation {
	for n := len(invocations); n > 0 && len(names) > 0; n-- {
		if slices.Contains(names, invocations[n-1].Name) {
			return invocations[:n]
		}
	}
	return invocations
}

// A comparison is one procedure, as etcdrill and the manual script ran it.
type comparison struct {
	name   string
	own    measurement
	manual *result.Procedure // nil if the runbook lacks the procedure
}

// machineRound prints a line for each procedure. With latency it measures twice, and expresses
// the time that the latency adds in round trips.
func machineRound(ctx context.Context, b *session) error {
	direct, err := b.compare(ctx, 0)
	all := direct
	if err == nil && b.spec.Latency > 0 {
		all, err = b.compare(ctx, b.spec.Latency)
	}
	if err != nil {
		return err
	}
	roundTrips := func(with, without measurement) float64 { return float64(with.op-without.op) / float64(b.spec.Latency) }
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

// compare measures the manual script and then etcdrill, each on a fresh lab.
func (b *session) compare(ctx context.Context, latency time.Duration) (all []comparison, err error) {
	invocations := upTo(machineInvocations(), b.spec.Only)
	var names []string
	for _, r := range invocations {
		names = append(names, rehearse.ListOf(r.Name)...)
	}
	manual, err := b.runOnContainers(ctx, latency, func(ex *execute.Executor, sshConfig string) ([]execute.Invocation, error) {
		return byHand(ex, upTo(manualInvocations(), names), sshConfig)
	})
	if err != nil {
		return nil, fmt.Errorf("manual script: %w", err)
	}
	busy := make([]float64, len(invocations))
	own, err := b.runOnContainers(ctx, latency, func(*execute.Executor, string) ([]execute.Invocation, error) {
		for i := range invocations {
			invocations[i].Command += " -verbose=true" // for sshCounts
			if b.spec.Latency > 0 {                    // only SSH is delayed, so the calls to etcd must go through it
				invocations[i].Command += " -tunnel=true"
			}
			lap := func(ctx context.Context, _ []string) error {
				now, err := busySeconds(ctx)
				busy[i] = now - busy[i]
				return err
			}
			invocations[i].Begin, invocations[i].End = lap, lap
		}
		return invocations, nil
	})
	if err != nil {
		return nil, err
	}
	for i, p := range own.Procedures {
		if invocations[i].Name == "" {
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

// runOnContainers runs invocations on a fresh container lab, and returns an error unless the verdict
// is pass. sshConfig is the file for ssh -F.
func (b *session) runOnContainers(ctx context.Context, latency time.Duration, prepare func(ex *execute.Executor, sshConfig string) ([]execute.Invocation, error)) (sum result.Summary, err error) {
	r := rig.Spec{Group: "etcd"}
	r.Inventory, r.Spares = rig.BuiltIn()
	if r.Stand, err = rig.NewStandFor(ctx, rig.MachineSpec{Root: b.spec.Machines, Cache: b.spec.Cache, Path: b.spec.Path}, r, b.spec.Report); err != nil {
		return sum, err
	}
	defer func() { err = errors.Join(err, rig.RemoveStand(ctx, r.Stand)) }()
	info := r.Stand.Containers.Info()
	links := &slowLinks{sshConfig: info.SSHConfig}
	defer links.close()
	return b.runOnLab(ctx, func(_ context.Context, ex *execute.Executor) ([]execute.Invocation, error) {
		if latency > 0 {
			if err := links.open(info, latency); err != nil {
				return nil, err
			}
		}
		ex.Quiet = plan.HealthInterval + execute.HealthIntervalSlack
		ex.Profile.Rate = cmp.Or(ex.Profile.Rate, MachineRate)
		ex.FixedEndpoints = true // polling the containers would take CPU time from the procedure
		invocations, err := prepare(ex, links.sshConfig)
		for i := range invocations {
			invocations[i].Check = moveClients
		}
		return invocations, err
	}, r, execute.LoadAlone(100*time.Millisecond)) // it measures the first write if createCluster is the only command
}

// moveClients spreads the workload over the current members.
func moveClients(_ context.Context, ex *execute.Executor, _ rig.Outcome) error {
	if ex.Load != nil {
		ex.Load.UseEndpoints(rig.Endpoints(ex.Members...))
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
