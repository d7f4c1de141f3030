package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// A SuiteSpec says which scenarios to run, and how.
//
// If Lab is empty, a scenario whose script meets a limit of the embedded lab runs again on a
// container lab. That needs Machines, Docker, and the variables of container.Environment.
type SuiteSpec struct {
	execute.PlaySpec
	// Pattern selects tiers, suites, names in which * is a wildcard, scenario files and
	// directories of them, separated by commas.
	Pattern string
	// Source is optional. It is a pointer, because SuiteSpec has to stay comparable.
	Source *SuiteSource
	// Inventory is the path of an inventory. Scenarios without one of their own run on a
	// twin of it, or are skipped if they do not fit it.
	Inventory string
	Group     string // inventory group, unless a file names one; default as for procedures
	// UnusedInventory is the value of INVENTORY. The run reports that it is ignored.
	UnusedInventory string

	Shard Shard  // the part of the selection to run; the zero value is all of it
	Lab   string // the kind of lab, as ChooseLab takes it; not every kind supports every fault
	// Machines configures the lab for -lab=container.
	Machines rig.MachineSpec
	Count    int // runs per scenario, each with the next seed; 0 means 1
	// Same uses the same seed for every run, to measure how often a result is reproduced.
	Same bool
	// AtOnce is the number of scenarios that run in parallel. 0 means two per CPU, because
	// they spend most of their time waiting for etcd.
	AtOnce int
	Mutant string        // the mutant to run instead of etcdrill; empty for none
	Walk   time.Duration // duration of the random walk; 0 runs until interrupted
	JUnit  string        // JUnit file to write; empty for none
	// Markdown is a file to write a summary to, as for a CI job; empty for none.
	Markdown string
	Shrink   bool // minimize failing scenarios, and write them as files
	// Strict makes a scenario fail if it has a warning or is skipped, unless it expects that.
	Strict bool
	// Etcd, if not empty, replaces the etcd version at the start of each scenario.
	Etcd string
	// Workload, if not empty, is a command line that replaces the workload of each scenario.
	Workload        string
	WorkloadOptions scenario.WorkloadOptions
	// ShowCoverage prints the coverage table even for three runs or fewer.
	ShowCoverage bool
	// Prefix precedes the target name in the commands that the report suggests.
	Prefix string
	Report io.Writer // receives progress and the report; may be nil
}

// A SuiteResult is the result of running scenarios.
type SuiteResult struct {
	Verdict  result.Verdict
	Results  []execute.Result // in scenario order, with repeated runs adjacent
	Seconds  float64
	Seed     int64
	Coverage Coverage
	Index    string // path of the HTML index over the reports; empty for a single run
}

// RunSuite runs scenarios, each on a lab of its own. An error means that none was run.
func RunSuite(ctx context.Context, spec SuiteSpec) (res SuiteResult, err error) {
	anyLab := spec.Lab == "" && !spec.Loopback
	if err := ChooseLab(ctx, &spec); err != nil {
		return SuiteResult{}, err
	}
	spec.PlaySpec.UserPath = spec.Machines.Path
	if err := CheckShard(spec.Shard); err != nil {
		return SuiteResult{}, err
	}
	picked, ignored, err := SelectScenarios(ctx, spec)
	if err != nil {
		return SuiteResult{}, err
	}
	if slices.ContainsFunc(picked, lacksWorkload) {
		return SuiteResult{}, scenario.UsageError(errNoWorkload)
	}
	if anyLab && len(picked) > 0 && !slices.ContainsFunc(picked, func(s scenario.Scenario) bool { return s.Start.Postgres == nil }) {
		spec.Lab, spec.Loopback = rig.ContainerLab, false
	}
	onMachines := spec.Lab == rig.ContainerLab
	walks := len(picked) == 1 && picked[0].Name == scenario.WalkName && picked[0].SkipReason == ""
	if spec.Walk > 0 && !walks {
		return SuiteResult{}, fmt.Errorf("%w: -walk applies only to soak, but %s was selected", scenario.ErrScenario, spec.Pattern)
	}
	var bad []error
	if spec.Mutant != "" {
		_, err := MutantNamed(spec.Mutant)
		bad = append(bad, err)
		if onMachines {
			bad = append(bad, errors.New("mutants work only in embedded labs"))
		}
	}
	for i := range picked {
		picked[i].Mutant = spec.Mutant
		if lab := picked[i].Lab; lab != "" && (lab == "container") != onMachines {
			picked[i].SkipReason = "it needs -lab=" + lab
		}
		if picked[i].Start.Postgres != nil && !onMachines {
			picked[i].SkipReason = rig.NeedsContainers
		}
		bad = append(bad, picked[i].Check())
	}
	if err := errors.Join(bad...); err != nil {
		return SuiteResult{}, fmt.Errorf("%w: %w", scenario.ErrScenario, err)
	}
	if spec.Report == nil {
		spec.Report = io.Discard
	}
	fmt.Fprint(spec.Report, Preamble(spec, picked, ignored))
	fitting := slices.DeleteFunc(slices.Clone(picked), func(s scenario.Scenario) bool { return s.SkipReason != "" })
	if runs, _ := spec.schedule(picked); onMachines && len(runs) > 0 && len(fitting) > 0 {
		if spec.Stand, err = NewStand(ctx, spec.Machines, fitting, spec.Report); err != nil {
			return SuiteResult{}, err
		}
		defer func() { err = errors.Join(err, rig.RemoveStand(ctx, spec.Stand)) }()
		spec.AtOnce = 1 // there is only one lab
	}
	if walks {
		return walk(ctx, spec)
	}
	return spec.runSelected(ctx, picked)
}

// ChooseLab determines the kind of lab. If the spec names none, scripts may fall back to the
// container lab.
func ChooseLab(ctx context.Context, spec *SuiteSpec) (err error) {
	if spec.Lab == "" && !spec.Loopback {
		spec.PlaySpec.FallbackLock = &sync.Mutex{}
	}
	if spec.Loopback {
		spec.Lab = cmp.Or(spec.Lab, rig.LoopbackLab)
	}
	spec.Lab, err = rig.ChooseLab(ctx, spec.Lab, spec.Executable, spec.Report)
	spec.Loopback = spec.Lab == rig.LoopbackLab
	return err
}

// runSelected runs the selected scenarios, and then the kill points of the sweeps among them.
func (spec SuiteSpec) runSelected(ctx context.Context, picked []scenario.Scenario) (SuiteResult, error) {
	began := time.Now()
	runs, twins := spec.schedule(picked)
	swept := slices.ContainsFunc(picked, func(s scenario.Scenario) bool { return s.Sweep != nil })
	spec.Lean = len(picked)*max(spec.Count, 1) > 1 || swept
	res := SuiteResult{Seed: spec.Seed}
	fmt.Fprintf(spec.Report, "scenarios %s%s, seed %d: %d to run\n", spec.Pattern, ShardLabel(spec.Shard), spec.Seed, len(runs))
	res.Results = append(spec.runAll(ctx, runs, began), twins...)
	return res, spec.conclude(ctx, &res, began)
}

// schedule returns the runs of the shard, and the results of the scenarios that are
// skipped because a kill sweep of the shard runs them first.
func (spec SuiteSpec) schedule(picked []scenario.Scenario) (runs []*job, twins []execute.Result) {
	left, twins := spec.withoutDuplicates(picked)
	runs = spec.Shard.share(spec.jobsOf(left))
	return runs, slices.DeleteFunc(twins, func(r execute.Result) bool {
		sweep := picked[duplicateIn(r.Scenario, picked)]
		return !slices.ContainsFunc(runs, func(a *job) bool { return a.sweeps && !a.borrowed && a.sc.Name == sweep.Name })
	})
}

// conclude gives the results their verdict and reports them. A shard that had nothing
// to run passes: the other shards run the selection.
func (spec SuiteSpec) conclude(ctx context.Context, res *SuiteResult, began time.Time) error {
	Finish(res, began)
	if len(spec.skippedFiles(res.Results)) > 0 {
		res.Verdict = result.Worse(res.Verdict, result.Unknown)
	}
	if len(res.Results) == 0 && spec.Shard.Count > 1 && ctx.Err() == nil {
		res.Verdict = result.Pass
		fmt.Fprintf(spec.Report, "shard %s is empty: the other shards run all of %s\n", spec.Shard, spec.Pattern)
	}
	return spec.writeReports(ctx, res)
}

// RunOne runs a scenario. It skips the scenario if ctx has ended, if the scenario is unfit, or
// if this machine lacks something that it needs.
func RunOne(ctx context.Context, spec SuiteSpec, sc scenario.Scenario, seed int64) execute.Result {
	if ctx.Err() != nil {
		return execute.SkippedResult(spec.PlaySpec, sc, seed, "interrupted")
	}
	if sc.SkipReason != "" {
		return execute.SkippedResult(spec.PlaySpec, sc, seed, sc.SkipReason)
	}
	if err := spec.checkPrerequisites(ctx, sc); err != nil {
		return execute.SkippedResult(spec.PlaySpec, sc, seed, err.Error())
	}
	one := spec.PlaySpec
	one.Seed = seed
	return spec.play(ctx, sc, one)
}

// checkPrerequisites returns an error if this machine lacks something that a scenario needs: namespaces for
// its shell commands, or Go to build its etcd.
func (spec SuiteSpec) checkPrerequisites(ctx context.Context, sc scenario.Scenario) error {
	if scenario.UsesShell(sc) && (spec.Loopback || spec.Stand != nil && embedded.Namespaces(ctx, spec.Executable) != nil) {
		return errors.New("its shell commands need Linux namespaces; lab:doctor says how to allow them")
	}
	if _, err := exec.LookPath("go"); err == nil || spec.Stand != nil {
		return nil
	}
	etcds, err := rig.Etcds(ctx, spec.Cache, io.Discard, scenario.EtcdVersions(sc)...)
	if err == nil && sc.Start.Points {
		_, err = rig.WithFailpoints(ctx, spec.Cache, etcds, sc.Start.Etcd)
	}
	return err
}

// Workers returns how many scenarios run in parallel.
func Workers(spec SuiteSpec) int { return cmp.Or(spec.AtOnce, 2*runtime.GOMAXPROCS(0)) }

// Finish computes the duration, the verdict and the coverage.
func Finish(res *SuiteResult, began time.Time) {
	res.Seconds = result.Seconds(time.Since(began))
	res.Verdict = result.Pass
	passed := 0
	for _, r := range res.Results {
		if r.Verdict == result.Pass {
			passed++
		}
		if r.Verdict != result.Skipped {
			res.Verdict = result.Worse(res.Verdict, r.Verdict)
		}
		res.Coverage.add(r)
	}
	if passed == 0 && res.Verdict == result.Pass {
		res.Verdict = result.Unknown // no scenario passed or failed
	}
}

// writeReports prints the report, writes the JUnit file, and minimizes the failing scenarios.
func (spec SuiteSpec) writeReports(ctx context.Context, res *SuiteResult) (err error) {
	if res.Index, err = res.writeIndex(spec); err != nil {
		fmt.Fprintf(spec.Report, "warning: cannot write the index of the reports: %v\n", err)
		res.Index = ""
	}
	if _, err := io.WriteString(spec.Report, res.Text(spec)); err != nil {
		return fmt.Errorf("report: %w", err)
	}
	if spec.JUnit != "" {
		if err := WriteJUnit(res, spec); err != nil {
			return err
		}
	}
	if spec.Markdown != "" {
		if err := result.WriteFile(spec.Markdown, []byte(res.markdown(spec))); err != nil {
			return fmt.Errorf("write the summary: %w", err)
		}
	}
	if !spec.Shrink {
		return nil
	}
	shrunk := map[string]bool{}
	for _, r := range res.Results {
		if r.Verdict != result.Violation || r.FailsOnlyStrictly || shrunk[r.Scenario.Name] || ctx.Err() != nil {
			continue
		}
		shrunk[r.Scenario.Name] = true
		text, err := spec.shrinkReport(ctx, r)
		if err != nil {
			return fmt.Errorf("shrink %s: %w", r.Scenario.Name, err)
		}
		if _, err := fmt.Fprintf(spec.Report, "\n%s\n", text); err != nil {
			return fmt.Errorf("report: %w", err)
		}
	}
	return nil
}

// NewStand creates the containers that the scenarios need.
func NewStand(ctx context.Context, spec rig.MachineSpec, rows []scenario.Scenario, progress io.Writer) (*rig.Stand, error) {
	var machines []container.MachineSpec
	var from []byte // each scenario replaces it with its own
	for _, s := range rows {
		t, err := scenario.TwinOf(ctx, s.Start)
		if err != nil {
			return nil, err
		}
		hosts, err := rig.HostsOf(t.RigSpec(rig.Spec{Group: scenario.GroupOf(s.Start)}))
		if err != nil {
			return nil, err
		}
		from = t.FoundingInventory
		for _, h := range hosts {
			i := slices.IndexFunc(machines, func(m container.MachineSpec) bool { return m.Host == h })
			if i < 0 {
				i, machines = len(machines), append(machines, container.MachineSpec{Host: h})
			}
			if s.Start.Postgres != nil && slices.Contains(t.PostgresHosts(scenario.GroupOf(s.Start)), h) {
				machines[i].Role = image.Database
			}
			if h == rig.BuiltInHost(3) && s.Start.Inventory == nil || s.Start.Disks && len(t.Spares) > 0 && h == t.Spares[0] {
				machines[i].Disk = rig.SpareDisk
			}
		}
	}
	return rig.NewStand(ctx, spec, machines, from, progress)
}
