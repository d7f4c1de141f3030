package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
)

// A SuiteSpec says which scenarios to run, and how.
type SuiteSpec struct {
	PlaySpec
	// Pattern selects scenarios as for Pick. It may also name scenario files, and
	// directories of them.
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
	Machines MachineSpec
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
	Shrink   bool // minimize failing scenarios and print them
	// Strict makes a scenario fail if it has a warning or is skipped.
	Strict bool
	// Etcd, if not empty, replaces the etcd version at the start of each scenario.
	Etcd string
	// ShowCoverage prints the coverage table even for three runs or fewer.
	ShowCoverage bool
	// Prefix precedes the target name in the commands that the report suggests.
	Prefix string
	Report io.Writer // receives progress and the report; may be nil
}

// A SuiteResult is the result of running scenarios.
type SuiteResult struct {
	Verdict  Verdict
	Results  []Result // in scenario order, with repeated runs adjacent
	Seconds  float64
	Seed     int64
	Coverage Coverage
	Index    string // path of the HTML index over the reports; empty for a single run
}

// ErrLab means that the requested kind of lab is unknown, or not available on this system.
var ErrLab = errors.New("cannot use this lab")

// RunSuite runs scenarios, each on a lab of its own. An error means that none was run.
func RunSuite(ctx context.Context, spec SuiteSpec) (res SuiteResult, err error) {
	anyLab := spec.Lab == "" && !spec.Loopback
	if err := spec.chooseLab(ctx); err != nil {
		return SuiteResult{}, err
	}
	spec.userPath = spec.Machines.Path
	if err := spec.Shard.check(); err != nil {
		return SuiteResult{}, err
	}
	picked, ignored, err := spec.pick(ctx)
	if err != nil {
		return SuiteResult{}, err
	}
	if anyLab && len(picked) > 0 && !slices.ContainsFunc(picked, func(s Scenario) bool { return s.Start.Postgres == nil }) {
		spec.Lab, spec.Loopback = containerLab, false
	}
	onMachines := spec.Lab == containerLab
	walks := len(picked) == 1 && picked[0].Name == theWalk && picked[0].extras.unfit == ""
	if spec.Walk > 0 && !walks {
		return SuiteResult{}, fmt.Errorf("%w: -walk applies only to soak, but %s was selected", ErrScenario, spec.Pattern)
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
		if lab := picked[i].extras.lab; lab != "" && (lab == "container") != onMachines {
			picked[i].extras.unfit = "it needs -lab=" + lab
		}
		if picked[i].Start.Postgres != nil && !onMachines {
			picked[i].extras.unfit = needsContainers
		}
		bad = append(bad, picked[i].Check())
	}
	if err := errors.Join(bad...); err != nil {
		return SuiteResult{}, fmt.Errorf("%w: %w", ErrScenario, err)
	}
	if spec.Report == nil {
		spec.Report = io.Discard
	}
	fmt.Fprint(spec.Report, spec.preamble(picked, ignored))
	fitting := slices.DeleteFunc(slices.Clone(picked), func(s Scenario) bool { return s.extras.unfit != "" })
	if runs, _ := spec.schedule(picked); onMachines && len(runs) > 0 && len(fitting) > 0 {
		if spec.Stand, err = raise(ctx, spec.Machines, fitting, spec.Report); err != nil {
			return SuiteResult{}, err
		}
		defer func() { err = errors.Join(err, spec.Stand.down(ctx)) }()
		spec.AtOnce = 1 // there is only one lab
	}
	if walks {
		return walk(ctx, spec)
	}
	return spec.run(ctx, picked)
}

// chooseLab determines the kind of lab.
func (spec *SuiteSpec) chooseLab(ctx context.Context) (err error) {
	if spec.Loopback {
		spec.Lab = cmp.Or(spec.Lab, loopbackLab)
	}
	spec.Lab, err = ChooseLab(ctx, spec.Lab, spec.Executable, spec.Report)
	spec.Loopback = spec.Lab == loopbackLab
	return err
}

// run runs the selected scenarios, and then the kill points of the sweeps among them.
func (spec SuiteSpec) run(ctx context.Context, picked []Scenario) (SuiteResult, error) {
	began := time.Now()
	runs, twins := spec.schedule(picked)
	swept := slices.ContainsFunc(picked, func(s Scenario) bool { return s.Sweep != nil })
	spec.Lean = len(picked)*max(spec.Count, 1) > 1 || swept
	res := SuiteResult{Seed: spec.Seed}
	fmt.Fprintf(spec.Report, "scenarios %s%s, seed %d: %d to run\n", spec.Pattern, spec.Shard.label(), spec.Seed, len(runs))
	res.Results = append(spec.playAll(ctx, runs, began), twins...)
	return res, spec.conclude(ctx, &res, began)
}

// schedule returns the runs of the shard, and the results of the scenarios that are
// skipped because a kill sweep of the shard runs them first.
func (spec SuiteSpec) schedule(picked []Scenario) (runs []*act, twins []Result) {
	left, twins := spec.withoutTwins(picked)
	runs = spec.Shard.share(spec.acts(left))
	return runs, slices.DeleteFunc(twins, func(r Result) bool {
		sweep := picked[r.Scenario.twinIn(picked)]
		return !slices.ContainsFunc(runs, func(a *act) bool { return a.sweeps && !a.borrowed && a.sc.Name == sweep.Name })
	})
}

// conclude gives the results their verdict and reports them. A shard that had nothing
// to run passes: the other shards run the selection.
func (spec SuiteSpec) conclude(ctx context.Context, res *SuiteResult, began time.Time) error {
	res.finish(began)
	if len(res.Results) == 0 && spec.Shard.Count > 1 && ctx.Err() == nil {
		res.Verdict = Pass
		fmt.Fprintf(spec.Report, "shard %s is empty: the other shards run all of %s\n", spec.Shard, spec.Pattern)
	}
	return spec.tell(ctx, res)
}

// withoutTwins removes the scenarios that a selected kill sweep also runs as its uninterrupted
// run. It returns a skipped result for each.
func (spec SuiteSpec) withoutTwins(picked []Scenario) (left []Scenario, twins []Result) {
	for _, s := range picked {
		i := s.twinIn(picked)
		if i < 0 {
			left = append(left, s)
			continue
		}
		twins = append(twins, spec.skipped(s, spec.Seed, "the sweep "+picked[i].Name+" runs it first"))
	}
	return left, twins
}

// twinIn returns the index of the first kill sweep that is a twin of the scenario, or -1.
func (s Scenario) twinIn(picked []Scenario) int {
	return slices.IndexFunc(picked, func(t Scenario) bool { return t.Sweep != nil && s.twin(t) })
}

// twin reports whether s and the uninterrupted run of the sweep t are identical except for
// their names.
func (s Scenario) twin(t Scenario) bool {
	if s.Sweep != nil || s.extras.file != "" || len(s.Swarm)+len(s.Strikes)+len(t.Strikes)+len(s.Inspections)+len(t.Inspections) > 0 {
		return false
	}
	return s.Procedure == t.Procedure && s.Quiet == t.Quiet && s.Mutant == t.Mutant &&
		reflect.DeepEqual(s.Start, t.Start) && reflect.DeepEqual(s.Ending, t.Ending)
}

// pointsOf returns the kill points of a sweep to run: those that the pattern names, or the
// sweep's own selection if the pattern names the sweep. The result missing lists the named
// points that the uninterrupted run did not reach.
func (spec SuiteSpec) pointsOf(sweep Scenario, base Result) (points []Scenario, missing []string) {
	whole := sweep
	whole.Sweep = &Sweep{Elsewhere: sweep.Sweep.Elsewhere, Unseat: sweep.Sweep.Unseat}
	if len(whole.points(base, spec.Seed)) == 0 {
		return nil, []string{"at which to kill etcdrill"}
	}
	for _, p := range strings.Split(spec.Pattern, ",") {
		if !sweep.matches(p) {
			continue
		}
		var some []Scenario
		if strings.HasPrefix(p, sweep.Name+".") || strings.ContainsAny(p, "*?[") && strings.Contains(p, ".") {
			some = whole.pointsNamed(p, base)
			if name, _, _ := strings.Cut(p, "."); len(some) == 0 && !strings.ContainsAny(name, "*?[") {
				missing = append(missing, p)
			}
		} else {
			some = sweep.points(base, spec.Seed)
		}
		for _, s := range some {
			if !slices.ContainsFunc(points, func(o Scenario) bool { return o.Name == s.Name }) {
				points = append(points, s)
			}
		}
	}
	return points, missing
}

// playAll runs scenarios in parallel, including their repetitions and the kill points of
// sweeps. The results are in scenario order, followed by those of the kill points.
func (spec SuiteSpec) playAll(ctx context.Context, all []*act, began time.Time) []Result {
	q := &queue{waiting: inTurn(all), total: len(all)}
	q.changed.L = &q.mu
	var playing sync.WaitGroup
	for range spec.places() {
		playing.Go(func() {
			for a := q.next(); a != nil; a = q.next() {
				a.result = spec.strictly(ctx, spec.play(ctx, a.sc, a.seed))
				if a.sweeps && a.result.Verdict == Pass {
					spec.expand(a)
				}
				q.done(a, func(ended, total int) {
					line := fmt.Sprintf("%6.1f s  %d of %d  %s", time.Since(began).Seconds(), ended, total, a.result.line())
					if len(a.points) > 0 {
						line += fmt.Sprintf(": %d kill points to run", len(a.points))
					}
					fmt.Fprintln(spec.Report, line)
				})
			}
		})
	}
	playing.Wait()
	return resultsOf(all)
}

// expand adds to a kill sweep that has passed the runs of its points in this shard.
func (spec SuiteSpec) expand(a *act) {
	points, missing := spec.pointsOf(a.sc, a.result)
	if len(missing) > 0 {
		a.result.Verdict, a.result.Reasons = Unknown, []string{"there is no kill point " + strings.Join(missing, ", ")}
	}
	for _, p := range points {
		kill := p.Strikes[len(a.sc.Strikes)] // the kill follows the sweep's own faults
		for i := range max(spec.Count, 1) {
			if spec.Shard.ownsPoint(a.sc, kill.At, i) {
				a.points = append(a.points, &act{sc: p, seed: spec.seedOf(i)})
			}
		}
	}
}

// resultsOf lists the results of runs, and then those of their kill points. A borrowed
// run is listed only if it did not pass, because its points were then not run.
func resultsOf(all []*act) []Result {
	var results, points []Result
	for _, a := range all {
		if !a.borrowed || a.result.Verdict != Pass {
			results = append(results, a.result)
		}
		for _, p := range a.points {
			points = append(points, p.result)
		}
	}
	return append(results, points...)
}

// play runs a scenario. It skips the scenario if ctx has ended, if the scenario is unfit, or
// if this machine lacks something that it needs.
func (spec SuiteSpec) play(ctx context.Context, sc Scenario, seed int64) Result {
	if ctx.Err() != nil {
		return spec.skipped(sc, seed, "interrupted")
	}
	if sc.extras.unfit != "" {
		return spec.skipped(sc, seed, sc.extras.unfit)
	}
	if err := spec.lacks(ctx, sc); err != nil {
		return spec.skipped(sc, seed, err.Error())
	}
	one := spec.PlaySpec
	one.Seed = seed
	return Play(ctx, sc, one)
}

// skipped returns the result of a scenario that is not run.
func (spec PlaySpec) skipped(sc Scenario, seed int64, why string) Result {
	return Result{Scenario: sc, Seed: seed, Verdict: Skipped, Reasons: []string{why}, lab: spec.labFlag()}
}

// lacks returns an error if this machine lacks something that a scenario needs: namespaces for
// its shell commands, or Go to build its etcd.
func (spec SuiteSpec) lacks(ctx context.Context, sc Scenario) error {
	if sc.usesShell() && (spec.Loopback || spec.Stand != nil && embedded.Namespaces(ctx, spec.Executable) != nil) {
		return errors.New("its shell commands need Linux namespaces; lab:doctor says how to allow them")
	}
	if _, err := exec.LookPath("go"); err == nil || spec.Stand != nil {
		return nil
	}
	etcds, err := Etcds(ctx, spec.Cache, io.Discard, sc.versions()...)
	if err == nil && sc.Start.Points {
		_, err = withPoints(ctx, spec.Cache, etcds, sc.Start.Etcd)
	}
	return err
}

// An act is one run of a scenario.
type act struct {
	sc     Scenario
	seed   int64
	sweeps bool // also run its kill points
	// borrowed marks a kill sweep that another shard reports. This shard runs it to find its points.
	borrowed bool
	result   Result
	points   []*act
}

// seedOf returns the seed of repetition i, counted from 0.
func (spec SuiteSpec) seedOf(i int) int64 {
	if spec.Same {
		return spec.Seed
	}
	return spec.Seed + int64(i)
}

// acts returns all runs of the scenarios. A scenario of a random walk is generated again for
// each seed, because a rerun has only its name and the seed.
func (spec SuiteSpec) acts(picked []Scenario) []*act {
	var all []*act
	for _, sc := range picked {
		for i := range max(spec.Count, 1) {
			a := &act{sc: sc, seed: spec.seedOf(i), sweeps: sc.Sweep != nil && i == 0}
			if drawn, ok := drawnAs(sc.Name, a.seed); ok && a.seed != spec.Seed && sc.extras.unfit == "" {
				drawn.Mutant = sc.Mutant
				a.sc = drawn
			}
			all = append(all, a)
		}
	}
	return all
}

// inTurn orders the runs. Sweeps come first, because their kill points wait for them. Refusals
// come last, because they are short and let the workers finish at about the same time.
func inTurn(all []*act) []*act {
	rank := func(a *act) int {
		switch {
		case a.sweeps:
			return 0
		case a.sc.Ending.Untouched && len(a.sc.Ending.Then) == 0:
			return 2
		}
		return 1
	}
	sorted := slices.Clone(all)
	slices.SortStableFunc(sorted, func(a, b *act) int { return cmp.Compare(rank(a), rank(b)) })
	return sorted
}

// A queue holds the pending runs. It grows as sweeps find their kill points.
type queue struct {
	mu      sync.Mutex
	changed sync.Cond
	waiting []*act
	playing int
	ended   int
	total   int
}

// next returns the next run. It returns nil when the queue is empty and no run that could add
// more is in progress.
func (q *queue) next() *act {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.waiting) == 0 && q.playing > 0 {
		q.changed.Wait()
	}
	if len(q.waiting) == 0 {
		return nil
	}
	a := q.waiting[0]
	q.waiting = q.waiting[1:]
	q.playing++
	return a
}

// done records that a run has finished, queues its kill points, and calls tell with the
// progress.
func (q *queue) done(a *act, tell func(ended, total int)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = inTurn(append(q.waiting, a.points...))
	q.playing--
	q.ended++
	q.total += len(a.points)
	tell(q.ended, q.total)
	q.changed.Broadcast()
}

func (spec SuiteSpec) places() int { return cmp.Or(spec.AtOnce, 2*runtime.GOMAXPROCS(0)) }

// finish computes the duration, the verdict and the coverage.
func (res *SuiteResult) finish(began time.Time) {
	res.Seconds = seconds(time.Since(began))
	res.Verdict = Pass
	passed := 0
	for _, r := range res.Results {
		if r.Verdict == Pass {
			passed++
		}
		if r.Verdict != Skipped {
			res.Verdict = worse(res.Verdict, r.Verdict)
		}
		res.Coverage.add(r)
	}
	if passed == 0 && res.Verdict == Pass {
		res.Verdict = Unknown // no scenario passed or failed
	}
}

// tell prints the report, writes the JUnit file, and minimizes the failing scenarios.
func (spec SuiteSpec) tell(ctx context.Context, res *SuiteResult) (err error) {
	if res.Index, err = res.writeIndex(spec); err != nil {
		fmt.Fprintf(spec.Report, "warning: cannot write the index of the reports: %v\n", err)
		res.Index = ""
	}
	if _, err := io.WriteString(spec.Report, res.Text(spec)); err != nil {
		return fmt.Errorf("report: %w", err)
	}
	if spec.JUnit != "" {
		if err := res.writeJUnit(spec); err != nil {
			return err
		}
	}
	if spec.Markdown != "" {
		if err := writeFile(spec.Markdown, []byte(res.markdown(spec))); err != nil {
			return fmt.Errorf("write the summary: %w", err)
		}
	}
	if !spec.Shrink {
		return nil
	}
	shrunk := map[string]bool{}
	for _, r := range res.Results {
		if r.Verdict != Violation || r.failsOnlyStrictly() || shrunk[r.Scenario.Name] || ctx.Err() != nil {
			continue
		}
		shrunk[r.Scenario.Name] = true
		text, err := spec.shrunk(ctx, r)
		if err != nil {
			return fmt.Errorf("shrink %s: %w", r.Scenario.Name, err)
		}
		if _, err := fmt.Fprintf(spec.Report, "\n%s\n", text); err != nil {
			return fmt.Errorf("report: %w", err)
		}
	}
	return nil
}

// writeFile writes a file that the user requested, and creates its directory if necessary.
func writeFile(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o644)
}
