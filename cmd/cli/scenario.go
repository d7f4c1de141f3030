package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/etcdrill/etcdrill/cmd/internal/labdir"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/runs/bench"
	"github.com/etcdrill/etcdrill/scenarios/runs/rehearse"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/scenario/file"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/output"
)

// envLab is the kind of lab for calls that name none.
const envLab = "ETCDRILL_LAB"

// labKind returns the kind of lab that the user asked for; see scenarios.ChooseLab.
func labKind(c command.Call) string { return cmp.Or(c.Text("lab"), c.Text("kind"), os.Getenv(envLab)) }

// drillSpec is what every run in a lab needs: the program, the directories and a seed.
func (p Program) drillSpec(c command.Call) (spec rehearse.LabSpec, err error) {
	spec.Report, spec.Seed = p.Stderr, rand.Int64() // 63 bits, so that -seed takes it
	if c.Has("seed") {
		spec.Seed = int64(c.Int("seed"))
	}
	if spec.Executable, err = os.Executable(); err != nil {
		return spec, err
	}
	if spec.Root, err = labdir.Embedded(); err != nil {
		return spec, err
	}
	spec.Lab, spec.Machines.Path = labKind(c), os.Getenv("PATH")
	// Only a container lab needs these, and it reports when they are missing.
	spec.Machines.Root, spec.Machines.Cache, _ = labdir.Container()
	spec.Out, err = os.Getwd()
	return spec, err
}

// suiteSpec reads the flags of a run of scenarios. Its errors have their exit status.
func (p Program) suiteSpec(c command.Call, pattern string) (runner.SuiteSpec, error) {
	d, err := p.drillSpec(c)
	spec := runner.SuiteSpec{
		PlaySpec: execute.PlaySpec{Executable: d.Executable, Root: d.Root, Out: d.Out, Seed: d.Seed},
		Machines: d.Machines,
		Pattern:  pattern, Lab: d.Lab, Same: c.Has("seed"), Count: c.Int("count"),
		Walk: c.Duration("walk"), Shrink: c.Bool("shrink"), Mutant: c.Text("mutant"), ShowCoverage: c.Bool("coverage"),
		Report: p.Stderr, Prefix: p.called(),
	}
	if err == nil {
		_, spec.Cache, err = labdir.Container()
	}
	if err != nil {
		return spec, infrastructure(err)
	}
	if c.Has("junit") {
		if spec.JUnit, err = filepath.Abs(c.Text("junit")); err != nil {
			return spec, exit(output.ExitUsage, err)
		}
		if err := os.MkdirAll(filepath.Dir(spec.JUnit), 0o755); err != nil { // not only after the last scenario
			return spec, exitf(output.ExitUsage, "-junit: %w", err)
		}
	}
	if c.Has("shard") {
		if spec.Shard, err = runner.ParseShard(c.Text("shard")); err != nil {
			return spec, exitf(output.ExitUsage, "%s: %w", c.Target, err)
		}
	}
	return spec, nil
}

// userSuiteSpec is suiteSpec for the targets that take the user's files and inventory.
func (p Program) userSuiteSpec(c command.Call) (runner.SuiteSpec, error) {
	spec, err := p.suiteSpec(c, c.Args[0])
	if err != nil {
		return spec, err
	}
	spec.Inventory, spec.Group, spec.UnusedInventory = c.Text("inventory"), os.Getenv(envCluster), os.Getenv(envInventory)
	spec.Markdown, spec.Strict, spec.Etcd = c.Text("markdown"), c.Bool("strict"), c.Text("etcd")
	spec.Source = &runner.SuiteSource{ReadInventory: p.scenarioInventory}
	if spec.Group != "" {
		spec.Prefix = envCluster + "=" + command.Quoted(spec.Group) + " " + spec.Prefix
	}
	return spec, nil
}

func (p Program) scenarioRun(ctx context.Context, c command.Call) error {
	spec, err := p.userSuiteSpec(c)
	if err != nil {
		return err
	}
	spec.Workload, spec.WorkloadOptions = c.Text("workload"), workloadOptions(c)
	res, err := runner.RunSuite(ctx, spec)
	return suiteJudged(ctx, res.Verdict, err)
}

func workloadOptions(c command.Call) scenario.WorkloadOptions {
	o := scenario.WorkloadOptions{
		Instances: c.Int("instances"), Ready: c.Text("ready"),
		Leader: c.Text("leader"), Follower: c.Text("follower"), Lease: c.Duration("lease"),
		Key: c.Text("key"), Sees: c.Text("sees"), Value: c.Text("value"), Within: c.Duration("within"),
	}
	if c.Bool("restart") {
		o.OnExit = scenario.RestartOnExit
	}
	return o
}

// suiteJudged gives the result of scenarios its exit status.
func suiteJudged(ctx context.Context, verdict result.Verdict, err error) error {
	switch {
	case errors.Is(err, scenario.ErrScenario), errors.Is(err, rig.ErrLab):
		return exit(output.ExitUsage, err)
	case err != nil && verdict == "" && ctx.Err() == nil: // nothing was run
		return infrastructure(err)
	}
	return judged(ctx, verdict, err)
}

func (p Program) scenarioInventory(ctx context.Context, path string) (*inventory.Inventory, error) {
	return p.loadAllGroups(ctx, path)
}

// sayBuiltIn starts the output of a run that always uses the built-in inventory.
func (p Program) sayBuiltIn(c command.Call) {
	fmt.Fprintln(p.Stderr, "inventory: built-in")
	if os.Getenv(envInventory) != "" {
		fmt.Fprintf(p.Stderr, "note: INVENTORY does not apply to %s; to test on a twin of it, use scenario:run -inventory=FILE, or a procedure with -rehearse\n", c.Target)
	}
}

func (p Program) scenarioInit(ctx context.Context, c command.Call) error {
	var paths []string
	if c.Has("inventory") {
		paths = []string{c.Text("inventory")}
	}
	inv, group, err := p.loadInventory(ctx, paths...)
	if err != nil {
		return failed(err)
	}
	dir := cmp.Or(c.Text("dir"), "etcd-scenarios")
	files, err := file.WriteStarters(ctx, dir, inv, group, scenarios.Schema)
	for _, file := range files {
		fmt.Fprintln(p.Stdout, file)
	}
	if errors.Is(err, scenario.ErrScenario) {
		return exit(output.ExitUsage, err)
	} else if err != nil {
		return failed(err)
	}
	fmt.Fprintf(p.Stderr, "Wrote scenarios for %s, group %s. They run in a lab, and contact none of its hosts.\nRun them: %sscenario:run %s\n",
		inv.Path, group, p.called(), command.Quoted(filepath.Clean(dir)+"/"))
	return nil
}

func (p Program) scenarioMutants(ctx context.Context, c command.Call) error {
	spec, err := p.suiteSpec(c, "mutants")
	if err != nil {
		return err
	}
	p.sayBuiltIn(c)
	verdict, err := runner.RunMutants(ctx, spec, c.List("only"))
	if errors.Is(err, scenario.ErrScenario) || errors.Is(err, rig.ErrLab) {
		return exit(output.ExitUsage, err)
	}
	return judged(ctx, verdict, err)
}

func (p Program) scenarioList(ctx context.Context, c command.Call) error {
	pattern := c.Text("match")
	if c.Bool("yaml") && (pattern == "" || pattern == "mutants") {
		return exitf(output.ExitUsage, "-yaml needs the scenarios to print, such as: %sscenario:list leader-killed-at-promote -yaml", p.called())
	}
	if pattern == "mutants" {
		for _, m := range runner.Mutants() {
			fmt.Fprintf(p.Stdout, "%s\t%s\n", m.Name, m.Does)
		}
		return nil
	}
	all, err := runner.SuiteSpec{Pattern: cmp.Or(pattern, "*"), Inventory: c.Text("inventory"), Group: os.Getenv(envCluster), Source: &runner.SuiteSource{ReadInventory: p.scenarioInventory}}.Select(ctx)
	if err != nil {
		return exit(output.ExitUsage, err)
	}
	switch {
	case c.Bool("yaml"):
		text, err := file.Text(all)
		if err != nil {
			return exit(output.ExitUsage, err)
		}
		fmt.Fprint(p.Stdout, text)
	case isTerminal(p.Stdout):
		fmt.Fprint(p.Stdout, scenario.Overview(all))
	default:
		fmt.Fprint(p.Stdout, scenario.ListText(all))
	}
	return nil
}

func (p Program) scenarioReport(ctx context.Context, c command.Call) error {
	path, err := judge.WriteReport(ctx, c.Args[0])
	switch {
	case errors.Is(err, result.ErrNoRun):
		return exit(output.ExitUsage, err)
	case errors.Is(err, result.ErrDamaged):
		return exit(output.ExitUndecided, err)
	case err != nil:
		return exit(output.ExitInfrastructure, err)
	}
	fmt.Fprintln(p.Stdout, path)
	return nil
}

func (p Program) scenarioCheck(ctx context.Context, c command.Call) error {
	sum, err := judge.Check(ctx, c.Args[0])
	switch {
	case errors.Is(err, result.ErrNoRun):
		return exit(output.ExitUsage, err)
	case err == nil:
		fmt.Fprint(p.Stdout, sum.Text())
	case !errors.Is(err, result.ErrDamaged): // it cannot be read
		return exit(output.ExitInfrastructure, err)
	}
	return judged(ctx, sum.Verdict, err)
}

func (p Program) bench(ctx context.Context, c command.Call) error {
	d, err := p.drillSpec(c)
	if err != nil {
		return infrastructure(err)
	}
	spec := bench.BenchSpec{
		Executable: d.Executable, Root: d.Root, Out: d.Out, Seed: d.Seed, Report: p.Stderr, Path: os.Getenv("PATH"),
		Lab: d.Lab, Only: c.List("only"), Count: c.Int("count"), Rate: float64(c.Int("rate")), Latency: c.Duration("latency"),
	}
	if spec.Machines, spec.Cache, err = labdir.Container(); err != nil {
		return infrastructure(err)
	}
	switch err := bench.Bench(ctx, spec, p.Stdout); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return exitText(output.ExitInterrupted, "interrupted")
	case errors.Is(err, bench.ErrNoBenchmark), errors.Is(err, rig.ErrLab):
		return exit(output.ExitUsage, err)
	case errors.Is(err, container.ErrNoDocker), errors.Is(err, embedded.ErrNoUserNamespaces):
		return infrastructure(err)
	default:
		return exit(output.ExitFailed, err)
	}
}
