package scenarios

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

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/search"
)

// An ExploreSpec describes a search for the faults under which a scenario's command does harm.
type ExploreSpec struct {
	// SuiteSpec names one scenario file in Pattern. Count, Same, Walk, Shrink and ShowCoverage
	// do not apply.
	SuiteSpec
	Budget time.Duration // 0 is five minutes
	Dir    string        // for the findings and the report; empty is etcd-findings
}

// Explore runs a scenario file without faults, and then with faults of its own choice until
// the budget is used. It writes a scenario file for each cause of violations. The verdict is
// empty if nothing was run.
func Explore(ctx context.Context, spec ExploreSpec) (_ Verdict, err error) {
	spec.Report = cmp.Or[io.Writer](spec.Report, io.Discard)
	spec.Budget, spec.Dir = cmp.Or(spec.Budget, 5*time.Minute), cmp.Or(spec.Dir, "etcd-findings")
	x := &exploration{ExploreSpec: spec, results: map[string]Result{}, files: map[string]string{}}
	if err := x.prepare(ctx); err != nil {
		return "", err
	}
	if x.Lab == containerLab {
		if x.Stand, err = raise(ctx, x.Machines, []Scenario{x.scenario}, x.Report); err != nil {
			return "", err
		}
		defer func() { err = errors.Join(err, x.Stand.down(ctx)) }()
		x.AtOnce = 1 // there is only one lab
	}
	x.began = time.Now()
	x.search(ctx)
	return x.verdict(), errors.Join(x.err, x.report())
}

// An exploration is the state of Explore.
type exploration struct {
	ExploreSpec
	scenario Scenario
	document document // of the scenario, without its faults
	trialDir string   // has the scenario file of each trial
	began    time.Time

	baseline Result // the run without faults
	moments  []search.Moment
	found    search.Result
	files    map[string]string // the scenario files of findings, by cause
	err      error             // from writing those

	mu      sync.Mutex
	results map[string]Result // the first run of each trial, by its faults
}

// prepare reads the scenario, and checks what can be checked without a lab.
func (x *exploration) prepare(ctx context.Context) error {
	if err := errors.Join(x.Shard.check(), x.chooseLab(ctx)); err != nil {
		return err
	}
	x.userPath, x.Lean = x.Machines.Path, true
	picked, _, err := x.pick(ctx)
	if err != nil {
		return err
	}
	if len(picked) != 1 || picked[0].extras.file == "" {
		return usageError(fmt.Errorf("%s is not one scenario file; name a file with the key run or script. scenario:init writes some", x.Pattern))
	}
	x.scenario = picked[0]
	if lab := x.scenario.extras.lab; lab != "" && (lab == containerLab) != (x.Lab == containerLab) {
		return usageError(fmt.Errorf("%s needs -lab=%s", x.Pattern, lab))
	}
	if x.document, err = documentOf(x.scenario); err != nil {
		return err
	}
	fmt.Fprint(x.Report, x.preamble(picked, nil))
	if len(x.scenario.Strikes) > 0 {
		fmt.Fprintf(x.Report, "note: the faults of %s are not used\n", x.Pattern)
		x.document = withoutEnding(x.document.without("faults"))
	}
	if err := os.MkdirAll(x.Dir, 0o755); err != nil {
		return usageError(fmt.Errorf("cannot create the directory for the findings: %w", err))
	}
	trials := filepath.Join(x.Out, ".etcdrill", "trials")
	if err := os.MkdirAll(trials, 0o700); err != nil {
		return err
	}
	x.trialDir, err = os.MkdirTemp(trials, x.scenario.Name+"-")
	return err
}

// withoutEnding removes the expectations that depend on the faults.
func withoutEnding(d document) document {
	expect := document(d.get("expect").Content).without("exit-status", "output", "refusal", "rerun", "may-stop", "max-write-gap", "violations")
	return d.withItems("expect", yaml.MappingNode, expect)
}

// documentFor returns the scenario file of a trial.
func (x *exploration) documentFor(t search.Trial) document {
	d := x.document
	if len(t) == 0 {
		return d
	}
	if d.get("script").Value != "" && d.get("timeout").Value == "" { // so that a script that hangs does not use up the budget
		d = d.withText("timeout", (time.Minute * time.Duration(1+int(x.baseline.Seconds)/30)).String())
	}
	d = withoutEnding(d).withText("name", x.scenario.Name+"."+slug(t.String())).withFaults(t.Specs())
	expect := document(d.get("expect").Content).with("may-stop", &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!bool", Value: "true"})
	return d.withItems("expect", yaml.MappingNode, expect)
}

func (x *exploration) search(ctx context.Context) {
	budget, stop := context.WithTimeout(ctx, x.Budget)
	defer stop()
	x.progress("running %s without faults, to learn its moments", x.Pattern)
	if x.baseline = x.playTrial(ctx, nil); x.baseline.Verdict != Pass {
		if x.baseline.Verdict == Violation {
			x.keep(search.Finding{Outcome: outcomeOf(nil, x.baseline)})
		}
		return
	}
	x.moments = momentsOf(x.baseline)
	trials := slices.DeleteFunc(search.Plan(x.moments, supportedKinds(x.supports()), x.Seed), func(t search.Trial) bool { return !x.Shard.owns(int(t.Hash() >> 33)) })
	x.progress("%s, %s%s; budget %v, seed %d", counted(len(x.moments), "moment"), counted(len(trials), "trial"), x.Shard.label(), x.Budget, x.Seed)
	tried := 0
	x.found = search.Search{
		Workers: x.places(),
		Run:     func(ctx context.Context, t search.Trial) search.Outcome { return outcomeOf(t, x.playTrial(ctx, t)) },
		Tried: func(o search.Outcome) {
			tried++
			x.progress("%d of %d  %-12s  %s", tried, len(trials), o.Status, strings.TrimSuffix(o.Trial.String()+": "+clip(o.Reason, 160), ": "))
		},
		Found: x.keep,
	}.Do(ctx, budget, trials)
}

// supportedKinds returns the faults of searches and swarms that a lab supports.
func supportedKinds(supports func(fault.Fault) bool) []search.Kind {
	return slices.DeleteFunc(search.Kinds(), func(k search.Kind) bool { return !supports(faultOfKind(k)) })
}

func faultOfKind(k search.Kind) fault.Fault {
	name, value, _ := strings.Cut(k.Name, "=")
	all := faultKinds()
	kind := all[slices.IndexFunc(all, func(f faultKind) bool { return f.name == name })]
	v, _ := kind.parse(value) // TestExploreMoments parses each
	return kind.build(fault.Role(k.Target), v)
}

func (x *exploration) progress(format string, args ...any) {
	fmt.Fprintf(x.Report, "%6.1f s  %s\n", time.Since(x.began).Seconds(), fmt.Sprintf(format, args...))
}

func (x *exploration) playTrial(ctx context.Context, t search.Trial) Result {
	sc, err := x.scenarioOf(ctx, x.documentFor(t), x.trialDir)
	r := Result{Scenario: x.scenario, Seed: x.Seed, Verdict: Infra, Reasons: []string{fmt.Sprint(err)}}
	if err == nil {
		r = x.play(ctx, sc, x.Seed)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if _, ran := x.results[t.String()]; !ran {
		x.results[t.String()] = r
	}
	return r
}

// keep writes the scenario file of a finding.
func (x *exploration) keep(f search.Finding) {
	path, err := x.documentFor(f.Trial).withText("description", "Found by scenario:explore. "+f.Reason).save(x.Dir)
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

// verdict is a pass only if a fault took effect, and every violation would have been reported.
func (x *exploration) verdict() Verdict {
	switch found := x.found; {
	case x.baseline.Verdict == Skipped:
		return Unknown
	case x.baseline.Verdict != Pass:
		return x.baseline.Verdict
	case slices.ContainsFunc(found.Findings, func(f search.Finding) bool { return f.Confirmed }):
		return Violation
	case len(found.Findings) > 0:
		return Unknown
	case found.Count(search.Passed, search.Stopped, search.Warning) > 0, len(found.Outcomes) == 0 && x.Shard.Count > 1:
		return Pass
	}
	return Unknown
}
