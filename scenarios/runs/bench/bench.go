package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/runs/rehearse"
)

// A BenchSpec configures a benchmark run.
type BenchSpec struct {
	Executable string // the etcdrill binary, which runs commands, lab and members
	Root       string // absolute path of the directory of labs
	Out        string // absolute path of the directory that stores runs
	Seed       int64  // seed of the first round; incremented for each round
	Count      int    // number of rounds per benchmark; 0 means 5
	// Lab is the kind of lab, embedded or container. If it is empty, ChooseLab decides. For a
	// container lab, Machines is the directory of labs, Cache is the directory of etcd
	// binaries, and Path is the PATH of the etcdrill processes, which need ssh.
	Lab                   string
	Machines, Cache, Path string
	// Only lists the benchmarks to run, without the Benchmark prefix. If it is empty, all run.
	// Benchmarks that share a round run together. On a container lab, the round ends after the
	// last one that is listed.
	Only []string
	// Rate is the total number of calls per second of all clients. 0 means a closed loop, or
	// MachineRate on a container lab.
	Rate float64
	// Latency is the round-trip time to add between etcdrill and the hosts of a container lab.
	// The clients are not delayed.
	Latency time.Duration
	Report  io.Writer // receives progress and medians; may be nil
}

// MachineRate is the default load of benchmarks on a container lab, in calls per second. The
// containers share this machine's CPUs with the clients, so unthrottled clients would dominate
// the measurement.
const MachineRate = 200

// benchmarks returns the benchmarks in the order in which they run. A round prints one line
// for each of its benchmarks.
func benchmarks() []benchmark {
	return []benchmark{
		{[]string{"LabUp"}, labUpRound},
		{[]string{"LabThroughput", "LabRecording"}, throughputRound},
		{[]string{"CreateCluster", "AddMember", "RemoveFollower", "RollingRestart", "RemoveLeader"}, memberRound},
		{[]string{"Migrate"}, migrateRound},
		{[]string{"MigrateData"}, migrateDataRound},
		{[]string{"Memory"}, memoryRound},
		{[]string{"Upgrade"}, upgradeRound},
		{[]string{"Drill"}, drillRound},
	}
}

// A benchmark is a group of named measurements that one round produces.
type benchmark struct {
	names []string
	round func(ctx context.Context, b *session) error
}

// Bench measures the lab and the procedures. It writes one line to w for each round, in the
// format of Go benchmarks, which benchstat reads. ns/op is the time of:
//
//	LabUp           creating 4 hosts without etcd
//	LabThroughput   one acknowledged write over the lab's healthy links; ratio compares
//	                the rate with plain loopback, measured just afterwards
//	LabRecording    the same, with every call and reply written to a file; ratio compares
//	                the rate with plain loopback without recording
//	CreateCluster   the procedure, up to the first acknowledged write of a client
//	Upgrade         upgrading 3 members from 3.5 to 3.6 and then to 3.7
//	ReloadRestart   reloadConfig -restart; only on the container lab
//	Migrate         migrating from three hosts to three others; times-etcd compares it
//	                with the minimum for this order of steps: the waits for etcd and
//	                its full HealthInterval
//	MigrateData     the same with 1 GiB of data; copies-s is the time to copy that three
//	                times over the same switch, and times-copies is the time beyond the
//	                median of Migrate in the same run, divided by copies-s
//	Memory          addMember, snapshot and restore with 100 MiB and with 1 GiB;
//	                peak-MiB is the peak resident memory of the etcdrill process
//	others          the procedure, without the wait for etcd's HealthInterval,
//	                which is health-wait-s
//
// gap-ms is the longest write gap, minus that of the quiet window. ssh-connections
// and ssh-commands are the highest counts of any host. On a container lab,
// manual-s and manual-gap-ms are those of a runbook of plain ssh and etcdctl, and
// times-manual is ns/op divided by manual-s. cpu-s is the processor time of this
// machine, hosts included. With Latency, round-trips and manual-round-trips are the
// time that it adds, divided by it. A write that was lost, or any other verdict than
// pass, is an error.
func Bench(ctx context.Context, spec BenchSpec, w io.Writer) error {
	if spec.Latency > 0 && spec.Lab != "container" {
		return fmt.Errorf("%w: -latency delays SSH, which only -lab=container uses", ErrNoBenchmark)
	}
	if spec.Count == 0 {
		spec.Count = 5
	}
	if spec.Report == nil {
		spec.Report = io.Discard
	}
	kind, err := rig.ChooseLab(ctx, spec.Lab, spec.Executable, nil)
	if err != nil {
		return err
	}
	if spec.Lab = kind; kind == rig.LoopbackLab {
		return fmt.Errorf("%w: benchmarks need namespaces (lab:doctor says how to allow them) or -lab=container", rig.ErrLab)
	}
	b := &session{spec: spec, out: w, seen: map[string][]measurement{}}
	b.printf("goos: %s\ngoarch: %s\npkg: github.com/etcdrill/etcdrill\n", runtime.GOOS, runtime.GOARCH)
	all := benchmarks()
	if spec.Lab == "container" {
		all = machineBenchmarks()
	}
	ran := false
	for _, m := range all {
		if len(spec.Only) > 0 && !slices.ContainsFunc(m.names, func(n string) bool { return slices.Contains(spec.Only, n) }) {
			continue
		}
		ran = true
		for i := range spec.Count {
			b.seed = spec.Seed + int64(i)
			fmt.Fprintf(spec.Report, "# %s, round %d of %d\n", m.names[0], i+1, spec.Count)
			if err := m.round(ctx, b); err != nil {
				return fmt.Errorf("benchmark %s: %w", m.names[0], err)
			}
		}
	}
	if !ran {
		return fmt.Errorf("%w: %s", ErrNoBenchmark, strings.Join(spec.Only, ", "))
	}
	b.medians(spec.Report)
	return b.failed
}

// ErrNoBenchmark means that the chosen kind of lab has none of the requested benchmarks.
var ErrNoBenchmark = errors.New("this kind of lab has no such benchmark")

// session holds the state of a benchmark run.
type session struct {
	spec   BenchSpec
	out    io.Writer
	seed   int64 // seed of the current round
	seen   map[string][]measurement
	order  []string
	failed error // first error writing to out
}

// A measurement is one line of benchmark output.
type measurement struct {
	ops     int
	op      time.Duration
	metrics []metric
}

type metric struct {
	unit  string
	value float64
}

func (b *session) printf(format string, args ...any) {
	if _, err := fmt.Fprintf(b.out, format, args...); err != nil && b.failed == nil {
		b.failed = fmt.Errorf("print benchmark: %w", err)
	}
}

// line prints one measurement.
func (b *session) line(name string, r measurement) {
	if _, ok := b.seen[name]; !ok {
		b.order = append(b.order, name)
	}
	b.seen[name] = append(b.seen[name], r)
	b.printf("Benchmark%s-%d\t%d\t%d ns/op", name, runtime.GOMAXPROCS(0), r.ops, r.op.Nanoseconds())
	for _, m := range r.metrics {
		b.printf("\t%.3f %s", m.value, m.unit)
	}
	b.printf("\n")
}

// medians prints the median of each metric, for users without benchstat.
func (b *session) medians(w io.Writer) {
	for _, name := range b.order {
		var ops []float64
		units := map[string][]float64{}
		for _, r := range b.seen[name] {
			ops = append(ops, float64(r.op)/float64(time.Millisecond))
			for _, m := range r.metrics {
				units[m.unit] = append(units[m.unit], m.value)
			}
		}
		fmt.Fprintf(w, "# median of %d: %-15s %8.2f ms", len(ops), name, median(ops))
		for _, m := range b.seen[name][0].metrics {
			fmt.Fprintf(w, "  %.2f %s", median(units[m.unit]), m.unit)
		}
		fmt.Fprintln(w)
	}
}

func median(all []float64) float64 {
	all = slices.Sorted(slices.Values(all))
	n := len(all)
	if n == 0 {
		return 0
	}
	return (all[(n-1)/2] + all[n/2]) / 2
}

func labUpRound(ctx context.Context, b *session) error {
	const ups = 5
	hosts := []string{"10.10.10.10", "10.10.10.11", "10.10.10.12", "10.10.10.13"}
	var took time.Duration
	for range ups {
		began := time.Now()
		lab, err := embedded.Up(ctx, embedded.Spec{Root: b.spec.Root, Hosts: hosts, Executable: b.spec.Executable, Seed: b.seed})
		if err != nil {
			return err
		}
		took += time.Since(began)
		if err := lab.Down(context.WithoutCancel(ctx)); err != nil {
			return err
		}
	}
	b.line("LabUp", measurement{ops: ups, op: took / ups})
	return nil
}

func throughputRound(ctx context.Context, b *session) error {
	const window = 2 * time.Second
	dir, err := os.MkdirTemp(b.spec.Out, "plain")
	if err != nil {
		return fmt.Errorf("make a directory for plain members: %w", err)
	}
	defer os.RemoveAll(dir)
	inventory, _ := rig.BuiltIn()
	r, err := rig.Build(ctx, rig.Spec{Root: b.spec.Root, Executable: b.spec.Executable, Inventory: inventory, Seed: b.seed})
	if err != nil {
		return err
	}
	defer func() { _ = r.Lab.Down(context.WithoutCancel(ctx)) }()
	o, err := r.Command(ctx, rig.Command{Args: []string{"createCluster"}, Out: filepath.Join(dir, "createCluster")})
	if err == nil && o.Status != 0 {
		err = fmt.Errorf("createCluster: exit status %d: %s", o.Status, rig.ErrorMessage(o.Stderr))
	}
	if err != nil {
		return err
	}
	p, err := startBaseline(ctx, dir, b.spec.Executable)
	if err != nil {
		return err
	}
	defer p.close()
	dial, err := r.Dial(embedded.Client)
	if err != nil {
		return err
	}
	hosts, err := r.Hosts()
	if err != nil {
		return err
	}
	loads := []struct {
		where     string
		dial      workload.Dial
		endpoints []string
		recorded  bool
		rate      throughput
	}{
		{where: "the lab", dial: dial, endpoints: rig.Endpoints(hosts...)},
		{where: "the lab, recorded", dial: dial, endpoints: rig.Endpoints(hosts...), recorded: true},
		{where: "plain loopback", dial: p.dial, endpoints: p.endpoints},
	}
	// Alternate between the loads, and start each turn with a different one. Drift in the
	// machine's speed and the effect of an idle period then affect all loads equally.
	for turn := range loads {
		for i := range loads {
			l := &loads[(turn+i)%len(loads)]
			var log *workload.Log
			if l.recorded {
				if log, err = workload.CreateLog(filepath.Join(dir, fmt.Sprintf("history-%d.jsonl", turn))); err != nil {
					return err
				}
			}
			rate, err := measureThroughput(ctx, l.dial, l.endpoints, fmt.Sprintf("/etcdrill/load/%d/%d/", turn, i), b.seed, window, log)
			if err != nil {
				return fmt.Errorf("load on %s: %w", l.where, err)
			}
			l.rate += rate / throughput(len(loads))
		}
	}
	plain := loads[2].rate
	for i, name := range []string{"LabThroughput", "LabRecording"} {
		rate := loads[i].rate
		b.line(name, measurement{ops: int(float64(rate) * float64(len(loads)) * window.Seconds()), op: time.Duration(float64(time.Second) / float64(rate)), metrics: []metric{
			{"puts/s", float64(rate)}, {"plain-puts/s", float64(plain)}, {"ratio", float64(rate / plain)},
		}})
	}
	return nil
}

// memberInvocations returns invocations that change the membership of a three-member cluster. Each change
// starts after etcd's HealthInterval has passed, and follows a quiet window about as long as
// the change.
func memberInvocations(context.Context, *execute.Executor) ([]execute.Invocation, error) {
	return []execute.Invocation{
		{Name: "CreateCluster", Command: "createCluster"},
		{Name: "AddMember", Command: "addMember 10.10.10.13", UnderLoad: true, AfterHealthInterval: true},
		{Name: "RemoveFollower", Command: "removeMember FOLLOWER", UnderLoad: true, AfterHealthInterval: true},
		{Name: "RollingRestart", Command: "restart -soak=0s", UnderLoad: true, AfterHealthInterval: true, Quiet: 10 * time.Second},
		{Command: "addMember 10.10.10.14", UnderLoad: true, AfterHealthInterval: true},
		{Name: "RemoveLeader", Command: "removeMember LEADER", UnderLoad: true, AfterHealthInterval: true},
	}, nil
}

// runOnLab runs invocations on the built-in inventory, and returns an error unless the verdict is pass.
// It sets the paths, seed and inventory of rig, and uses the other fields as given.
func (b *session) runOnLab(ctx context.Context, invocations commandList, r rig.Spec, then ...execute.Step) (result.Summary, error) {
	r.Root, r.Executable, r.Seed = b.spec.Root, b.spec.Executable, b.seed
	r.Inventory, r.Spares = rig.BuiltIn()
	sum, err := execute.Run(ctx, execute.RunSpec{
		Name:    "benchmark",
		Seed:    b.seed,
		Out:     b.spec.Out,
		Report:  io.Discard,
		Phases:  phasesOf(invocations, then...),
		Profile: workload.Profile{Rate: b.spec.Rate},
		Rig:     r,
	})
	return sum, b.passed(sum, err)
}

func memberRound(ctx context.Context, b *session) error {
	sum, err := b.runOnLab(ctx, memberInvocations, rig.Spec{})
	if err != nil {
		return err
	}
	for _, p := range sum.Procedures {
		if p.Name == p.Command {
			continue // this invocation only prepares the next one
		}
		b.line(p.Name, measured(p))
	}
	return nil
}

// migration moves the built-in cluster to its spare hosts.
const migration = "migrate 10.10.10.13,10.10.10.14,10.10.10.15"

// migrateInvocations returns invocations that move a three-member cluster to three other hosts. The cluster
// is past its HealthInterval and holds only the workload's keys.
func migrateInvocations(context.Context, *execute.Executor) ([]execute.Invocation, error) {
	return []execute.Invocation{
		{Command: "createCluster"},
		{Name: "Migrate", Command: migration, UnderLoad: true, AfterHealthInterval: true, Quiet: 10 * time.Second},
	}, nil
}

func migrateRound(ctx context.Context, b *session) error {
	sum, err := b.runOnLab(ctx, migrateInvocations, rig.Spec{})
	if err != nil {
		return err
	}
	for _, p := range sum.Procedures {
		if p.Name != "Migrate" {
			continue
		}
		r := measured(p)
		r.op = time.Duration(p.Seconds * float64(time.Second)) // this benchmark includes the waits
		r.metrics = append(r.metrics, metric{"times-etcd", p.Seconds / p.ImposedSeconds})
		b.line(p.Name, r)
	}
	return nil
}

// upgradeBenchInvocations returns invocations that upgrade three members by two minor versions, one version
// at a time, as etcd requires.
func upgradeBenchInvocations(context.Context, *execute.Executor) ([]execute.Invocation, error) {
	return []execute.Invocation{
		{Command: "createCluster"},
		{Name: "to 3.6", Command: "upgrade 3.6.18 -soak=0s", UnderLoad: true, AfterHealthInterval: true, Quiet: 10 * time.Second},
		{Name: "to 3.7", Command: "upgrade 3.7.5 -soak=0s", UnderLoad: true, AfterHealthInterval: true, Quiet: 10 * time.Second},
	}, nil
}

func upgradeRound(ctx context.Context, b *session) error {
	versions, err := rig.Etcds(ctx, b.spec.Cache, b.spec.Report, "3.5.37", "3.6.18", "3.7.5")
	if err != nil {
		return err
	}
	sum, err := b.runOnLab(ctx, upgradeBenchInvocations, rig.Spec{Version: "3.5.37", Versions: versions})
	if err != nil {
		return err
	}
	all := result.Procedure{UnderLoad: true}
	for _, p := range sum.Procedures[1:] {
		all.Seconds += p.Seconds
		all.Spent = result.AddTime(all.Spent, p.Spent)
		all.MaxWriteGapMS = max(all.MaxWriteGapMS, p.MaxWriteGapMS-p.QuietGapMS)
	}
	b.line("Upgrade", measured(all))
	return nil
}

// passed returns an error unless the verdict is pass. The measurements of any other run are
// invalid.
func (b *session) passed(sum result.Summary, err error) error {
	if err != nil {
		return err
	}
	if sum.Verdict != result.Pass {
		return fmt.Errorf("verdict %s: %v (see %s)", sum.Verdict, sum.Reasons, sum.Dir)
	}
	return nil
}

// measured returns the benchmark result of a procedure.
func measured(p result.Procedure) measurement {
	op := cmp.Or(p.FirstWriteSeconds, p.Seconds) - p.Health
	r := measurement{ops: 1, op: time.Duration(op * float64(time.Second))}
	if p.UnderLoad {
		r.metrics = append(r.metrics, metric{"gap-ms", addedGap(p)})
	}
	r.metrics = append(r.metrics, metric{"etcd-wait-s", p.Etcd}, metric{"own-s", p.Own}, metric{"watch-s", p.Watch})
	if p.UnderLoad {
		r.metrics = append(r.metrics, metric{"health-wait-s", p.Health})
	}
	return r
}

// addedGap is by how many milliseconds the longest write gap exceeds that of the quiet window.
func addedGap(p result.Procedure) float64 { return max(p.MaxWriteGapMS-p.QuietGapMS, 0) }

func drillRound(ctx context.Context, b *session) error {
	sum, err := rehearse.Drill(ctx, b.drill())
	if err := b.passed(sum, err); err != nil {
		return err
	}
	b.line("Drill", drilled(sum))
	return nil
}

func (b *session) drill() rehearse.LabSpec {
	return rehearse.LabSpec{Executable: b.spec.Executable, Root: b.spec.Root, Out: b.spec.Out, Seed: b.seed, Rate: b.spec.Rate}
}

// drilled returns the benchmark result of a drill.
func drilled(sum result.Summary) measurement {
	worst := 0.0
	for _, p := range sum.Procedures {
		worst = max(worst, p.MaxWriteGapMS-p.QuietGapMS)
	}
	return measurement{ops: 1, op: time.Duration(sum.Seconds * float64(time.Second)), metrics: []metric{
		{"gap-ms", worst}, {"etcd-wait-s", sum.Time.Etcd}, {"own-s", sum.Time.Own}, {"watch-s", sum.Time.Watch},
		{"health-wait-s", sum.Time.Health}, {"quiet-s", sum.Time.Quiet},
	}}
}

// A commandList returns the commands of a benchmark, once its lab is up.
type commandList func(context.Context, *execute.Executor) ([]execute.Invocation, error)

func phasesOf(commands commandList, then ...execute.Step) func(context.Context, *execute.Executor) (execute.Phases, error) {
	return func(ctx context.Context, ex *execute.Executor) (execute.Phases, error) {
		invocations, err := commands(ctx, ex)
		return execute.Phases{Test: append(execute.Steps(invocations...), then...)}, err
	}
}
