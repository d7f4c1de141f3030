package explore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/scenario/file"
	"github.com/etcdrill/etcdrill/scenarios/scenario/search"
)

// An ExploreSpec describes a search for the faults under which a scenario's command does harm.
type ExploreSpec struct {
	// SuiteSpec names one scenario file in Pattern. Count, Same, Walk, Shrink and ShowCoverage
	// do not apply.
	runner.SuiteSpec
	Budget time.Duration // 0 is five minutes
	Dir    string        // for the findings and the report; empty is etcd-findings
}

// Explore runs a scenario file without faults, and then with faults of its own choice until
// the budget is used. It writes a scenario file for each cause of violations. The verdict is
// empty if nothing was run.
func Explore(ctx context.Context, spec ExploreSpec) (_ result.Verdict, err error) {
	spec.Report = cmp.Or[io.Writer](spec.Report, io.Discard)
	spec.Budget, spec.Dir = cmp.Or(spec.Budget, 5*time.Minute), cmp.Or(spec.Dir, "etcd-findings")
	x := &exploration{ExploreSpec: spec, results: map[string]execute.Result{}, files: map[string]string{}}
	if err := x.prepare(ctx); err != nil {
		return "", err
	}
	defer func() {
		if x.Stand != nil {
			err = errors.Join(err, rig.RemoveStand(ctx, x.Stand))
		}
	}()
	x.began = time.Now()
	x.deadline = x.began.Add(x.Budget - min(x.Budget/20, timeToStop))
	if x.Lab == rig.ContainerLab {
		if err := x.useContainers(ctx); err != nil {
			return "", err
		}
	}
	if x.mayChooseLab() && execute.CallsAnsible(x.scenario) {
		x.baseline = execute.LimitedResult(x.PlaySpec, x.scenario, execute.AnsibleLimit)
	} else {
		x.search(ctx)
	}
	if x.mayChooseLab() && x.baseline.Limit != "" {
		x.fallBack(ctx)
	}
	return x.verdict(), errors.Join(x.err, x.report())
}

// timeToStop is the part of the budget that is kept for stopping the last trials and removing their labs.
const timeToStop = 3 * time.Second

// useContainers starts the container lab for all runs. That may build its images, so the budget
// does not count it.
func (x *exploration) useContainers(ctx context.Context) (err error) {
	began := time.Now()
	if x.Stand, err = runner.NewStand(ctx, x.Machines, []scenario.Scenario{x.scenario}, x.Report); err != nil {
		return err
	}
	x.AtOnce = 1 // there is only one lab
	x.deadline = x.deadline.Add(time.Since(began))
	return nil
}

// mayChooseLab reports whether the search may move to the container lab, because the user chose none.
func (x *exploration) mayChooseLab() bool {
	return x.PlaySpec.FallbackLock != nil && x.scenario.Lab == "" && x.Stand == nil
}

// fallBack starts the search again on the container lab.
func (x *exploration) fallBack(ctx context.Context) {
	limit := x.baseline.Limit
	x.progress("%s; trying the container lab", limit)
	if err := x.useContainers(ctx); err != nil {
		x.baseline = runner.WithoutFallback(x.baseline, err.Error())
		return
	}
	x.PlaySpec = execute.AsFallback(x.PlaySpec, x.Stand, limit)
	x.search(ctx)
}

// An exploration is the state of Explore.
type exploration struct {
	ExploreSpec
	scenario scenario.Scenario
	document file.Document     // of the scenario, without its faults
	setup    scenario.Scenario // what that document says
	trialDir string            // has the scenario file of each trial
	began    time.Time
	deadline time.Time // of the last trial

	baseline        execute.Result // the run without faults
	baselineTooSlow bool           // the budget has ended it
	firstFinding    time.Duration  // since began
	moments         []search.Moment
	found           search.Result
	files           map[string]string // the scenario files of findings, by cause
	err             error             // from writing those

	mu      sync.Mutex
	results map[string]execute.Result // by the faults of a trial: its last violation, or else its first run
}

// prepare reads the scenario, and checks what can be checked without a lab.
func (x *exploration) prepare(ctx context.Context) error {
	if err := errors.Join(runner.CheckShard(x.Shard), runner.ChooseLab(ctx, &x.ExploreSpec.SuiteSpec)); err != nil {
		return err
	}
	x.ExploreSpec.SuiteSpec.PlaySpec.UserPath = x.Machines.Path
	x.Lean = true
	picked, _, err := runner.SelectScenarios(ctx, x.ExploreSpec.SuiteSpec)
	if err != nil {
		return err
	}
	if len(picked) != 1 || picked[0].File == "" {
		return scenario.UsageError(fmt.Errorf("%s is not one scenario file; name a file with the key run or script. scenario:init writes some", x.Pattern))
	}
	x.scenario = picked[0]
	if why := x.scenario.SkipReason; why != "" {
		return scenario.UsageError(fmt.Errorf("%s does not fit the inventory: %s", x.Pattern, why))
	}
	if lab := x.scenario.Lab; lab != "" && (lab == rig.ContainerLab) != (x.Lab == rig.ContainerLab) {
		return scenario.UsageError(fmt.Errorf("%s needs -lab=%s", x.Pattern, lab))
	}
	if x.document, err = file.DocumentOf(x.scenario); err != nil {
		return err
	}
	fmt.Fprint(x.Report, runner.Preamble(x.ExploreSpec.SuiteSpec, picked, nil))
	if len(x.document.Get("faults").Content) > 0 || len(x.scenario.Swarm) > 0 {
		fmt.Fprintf(x.Report, "note: the faults of %s are not used\n", x.Pattern)
		x.document = withoutEnding(x.document.Without("faults", "random-faults"))
	}
	if err := os.MkdirAll(x.Dir, 0o755); err != nil {
		return scenario.UsageError(fmt.Errorf("cannot create the directory for the findings: %w", err))
	}
	trials := filepath.Join(x.Out, ".etcdrill", "trials")
	if err := os.MkdirAll(trials, 0o700); err != nil {
		return err
	}
	if x.trialDir, err = os.MkdirTemp(trials, x.scenario.Name+"-"); err != nil {
		return err
	}
	x.setup, err = x.scenarioFor(ctx, nil)
	return err
}

// withoutEnding removes the expectations that depend on the faults.
func withoutEnding(d file.Document) file.Document {
	expect := file.Document(d.Get("expect").Content).Without(
		"outcome", "exit-status", "output", "refusal", "untouched", "diagnosis", "rerun", "may-stop", "max-write-gap", "violations",
	)
	return d.WithItems("expect", yaml.MappingNode, expect)
}

// trialRate is the requests per second in a trial whose file sets no load. A trial looks for lost
// data and a lost quorum, and does not measure short pauses.
const trialRate = "15"

// documentFor returns the scenario file of a trial.
func (x *exploration) documentFor(t search.Trial) file.Document {
	d := x.document
	if len(t) == 0 {
		return d
	}
	if d.Get("script").Value != "" && d.Get("timeout").Value == "" { // so that a script that hangs does not use up the budget
		d = d.WithText("timeout", (time.Minute * time.Duration(1+int(x.baseline.Seconds)/30)).String())
	}
	if d.Get("load").Kind == 0 {
		d = d.WithItems("load", yaml.MappingNode, file.Document{}.With("rate", &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!int", Value: trialRate}))
	}
	d = withoutEnding(d).WithText("name", x.scenario.Name+"."+moment.Slug(t.String())).WithFaults(t.Specs())
	expect := file.Document(d.Get("expect").Content).With("may-stop", &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!bool", Value: "true"})
	return d.WithItems("expect", yaml.MappingNode, expect)
}

// search runs the scenario without faults, and then the trials.
func (x *exploration) search(ctx context.Context) {
	budget, stop := context.WithDeadline(ctx, x.deadline)
	defer stop()
	planned, tried := 0, 0
	x.found = search.Search{
		Pace:    paceOf(x.AtOnce),
		Prepare: x.prepareCluster,
		Plan: func(ctx context.Context) []search.Trial {
			trials := x.plan(ctx)
			planned = len(trials)
			return trials
		},
		Tried: func(o search.Outcome) {
			tried++
			if o.Status == search.Violation && x.files[o.Cause] == "" {
				o.Status = "to confirm"
			}
			x.progress("%d of %d  %-12s  %s", tried, planned, o.Status, strings.TrimSuffix(o.Trial.String()+": "+wording.Clip(o.Reason, 160), ": "))
		},
		Found:       x.keep,
		Unconfirmed: func(o search.Outcome) { x.progress("not confirmed: %s", o.Trial) },
	}.Do(budget)
}

// plan runs the scenario without faults, and returns the shard's trials. There are none unless it passes.
func (x *exploration) plan(ctx context.Context) []search.Trial {
	x.progress("running %s without faults, to learn its moments", x.Pattern)
	spec := x.SuiteSpec
	spec.PlaySpec.FallbackLock = nil // the whole search falls back instead
	x.baseline = runner.RunOne(ctx, spec, x.setup, x.Seed)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) && x.baseline.Verdict != result.Pass {
		x.baseline.Verdict, x.baseline.Reasons = result.Unknown, []string{"the budget ended during this run"}
		x.baselineTooSlow = true
	}
	if x.baseline.Verdict == result.Violation {
		x.keep(outcomeOf(nil, x.baseline))
	}
	if x.baseline.Verdict != result.Pass {
		return nil
	}
	x.moments = momentsOf(x.baseline)
	kinds := scenario.SupportedKinds(execute.FaultFilter(x.PlaySpec))
	ofOtherShard := func(t search.Trial) bool { return !runner.ShardOwns(x.Shard, int(t.Hash()>>33)) }
	trials := slices.DeleteFunc(search.Plan(x.moments, kinds, x.Seed), ofOtherShard)
	x.progress("%s, %s%s; budget %v, seed %d", textfmt.Pluralize(len(x.moments), "moment"), textfmt.Pluralize(len(trials), "trial"), runner.ShardLabel(x.Shard), x.Budget, x.Seed)
	return trials
}

func (x *exploration) progress(format string, args ...any) {
	fmt.Fprintf(x.Report, "%6.1f s  %s\n", time.Since(x.began).Seconds(), fmt.Sprintf(format, args...))
}

func (x *exploration) scenarioFor(ctx context.Context, t search.Trial) (scenario.Scenario, error) {
	return runner.ScenarioOf(ctx, x.SuiteSpec, x.documentFor(t), x.trialDir)
}

func (x *exploration) notRun(err error) execute.Result {
	return execute.Result{Scenario: x.scenario, Seed: x.Seed, Verdict: result.Infra, Reasons: []string{err.Error()}}
}

// conclude keeps the result of a trial, and classifies it. An interruption can cause most
// violations, but not those of lost data or a lost quorum, which it only keeps from being checked.
func (x *exploration) conclude(ctx context.Context, t search.Trial, r execute.Result) search.Outcome {
	o := outcomeOf(t, r)
	lostSomething := o.Cause == result.QuorumCheck || o.Cause == lostWriteCheck
	if ctx.Err() != nil && !lostSomething {
		removeRun(r)
		return search.Outcome{Trial: t, Status: search.NotTried}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if _, ran := x.results[t.String()]; !ran || r.Verdict == result.Violation {
		x.results[t.String()] = r
	}
	return o
}

// keep writes the scenario file of a finding.
func (x *exploration) keep(f search.Outcome) {
	x.firstFinding = cmp.Or(x.firstFinding, time.Since(x.began))
	path, err := x.documentFor(f.Trial).WithText("description", "Found by scenario:explore. "+f.Reason).Save(x.Dir)
	if err != nil {
		x.err = errors.Join(x.err, fmt.Errorf("write a finding: %w", err))
		return
	}
	x.files[f.Cause] = path
	if len(f.Trial) == 0 {
		x.progress("fails without any fault: %s", path)
		return
	}
	x.progress("found: %s", path)
}

// verdict is a pass only if a fault took effect, and no trial has failed.
func (x *exploration) verdict() result.Verdict {
	switch found := x.found; {
	case x.baseline.Verdict == result.Skipped:
		return result.Unknown
	case x.baseline.Verdict != result.Pass:
		return x.baseline.Verdict
	case len(found.Findings) > 0:
		return result.Violation
	case found.Count(search.Unconfirmed) > 0:
		return result.Unknown
	case found.Count(search.Passed, search.Stopped, search.Warning) > 0, len(found.Outcomes) == 0 && x.Shard.Count > 1:
		return result.Pass
	}
	return result.Unknown
}
