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
	Group     string // of inventories, unless a file names one; empty chooses as procedures do
	// UnusedInventory is the value of INVENTORY. The run says that it does not apply.
	UnusedInventory string

	Shard Shard  // the part of the selection to run; the zero value is all of it
	Lab   string // the kind of lab, as ChooseLab takes it; not every kind supports every fault
	// Machines says where those of -lab=container are made.
	Machines MachineSpec
	Count    int // how often each is played, each time with the next seed; 1 when 0
	// Same has the seed stay the same each time, to see how often something happens again.
	Same bool
	// AtOnce is how many are played at once; 0 is two for each processor, since they
	// wait for etcd most of the time.
	AtOnce int
	Mutant string        // who the operators are, to see what that looks like; empty for sane ones
	Walk   time.Duration // how long the walk goes on; 0 is until told to stop
	JUnit  string        // file to write; empty for none
	// Markdown is a file to write a summary to, as for a CI job; empty for none.
	Markdown string
	Shrink   bool // make what failed smaller, and print it
	// ShowCoverage prints the coverage table even for three runs or fewer.
	ShowCoverage bool
	// Prefix is what stands before the name of a target in a command to type.
	Prefix string
	Report io.Writer // progress and the report; nil for none
}

// A SuiteResult is the result of running scenarios.
type SuiteResult struct {
	Verdict  Verdict
	Results  []Result // in the order of the rows, a scenario's counts together
	Seconds  float64
	Seed     int64
	Coverage Coverage
	Index    string // path of the HTML index over the reports; empty for a single run
}

// ErrLab means that the requested kind of lab is unknown, or not available on this system.
var ErrLab = errors.New("cannot use this lab")

// RunSuite runs scenarios, each on a lab of its own. An error means that none was run.
func RunSuite(ctx context.Context, spec SuiteSpec) (res SuiteResult, err error) {
	if err := spec.chooseLab(ctx); err != nil {
		return SuiteResult{}, err
	}
	spec.userPath = spec.Machines.Path
	onMachines := spec.Lab == containerLab
	if err := spec.Shard.check(); err != nil {
		return SuiteResult{}, err
	}
	picked, ignored, err := spec.pick(ctx)
	if err != nil {
		return SuiteResult{}, err
	}
	walks := len(picked) == 1 && picked[0].Name == theWalk && picked[0].unfit == ""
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
		if lab := picked[i].lab; lab != "" && (lab == "container") != onMachines {
			picked[i].unfit = "it needs -lab=" + lab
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
	fitting := slices.DeleteFunc(slices.Clone(picked), func(s Scenario) bool { return s.unfit != "" })
	if runs, _ := spec.schedule(picked); onMachines && len(runs) > 0 && len(fitting) > 0 {
		if spec.Stand, err = raise(ctx, spec.Machines, fitting, spec.Report); err != nil {
			return SuiteResult{}, err
		}
		defer func() { err = errors.Join(err, spec.Stand.down(ctx)) }()
		spec.AtOnce = 1 // there is one lab
	}
	if walks {
		return walk(ctx, spec)
	}
	return spec.run(ctx, picked)
}

// chooseLab settles the kind of lab.
func (spec *SuiteSpec) chooseLab(ctx context.Context) (err error) {
	if spec.Loopback {
		spec.Lab = cmp.Or(spec.Lab, loopbackLab)
	}
	spec.Lab, err = ChooseLab(ctx, spec.Lab, spec.Executable, spec.Report)
	spec.Loopback = spec.Lab == loopbackLab
	return err
}

// run plays the scenarios that were picked, then the points of those that are
// swept.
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

// withoutTwins leaves out scenarios that a kill sweep among them plays as well,
// before it kills anybody, and says which.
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

// twin says whether a scenario, and that of a sweep without its points, are the
// same but for their names.
func (s Scenario) twin(t Scenario) bool {
	if s.Sweep != nil || s.file != "" || len(s.Swarm)+len(s.Strikes)+len(t.Strikes)+len(s.Inspections)+len(t.Inspections) > 0 {
		return false
	}
	return s.Procedure == t.Procedure && s.Quiet == t.Quiet && s.Mutant == t.Mutant &&
		reflect.DeepEqual(s.Start, t.Start) && reflect.DeepEqual(s.Ending, t.Ending)
}

// pointsOf are the points of a sweep to play: those that the pattern names, and a
// sample where it names the sweep itself. Missing are names that it did not come by.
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

// playAll plays scenarios, several at once, each as often as is asked for, and the
// points of those that are swept. The results are in the order of the scenarios,
// and those of points come after all others.
func (spec SuiteSpec) playAll(ctx context.Context, all []*act, began time.Time) []Result {
	q := &queue{waiting: inTurn(all), total: len(all)}
	q.changed.L = &q.mu
	var playing sync.WaitGroup
	for range spec.places() {
		playing.Go(func() {
			for a := q.next(); a != nil; a = q.next() {
				a.result = spec.play(ctx, a.sc, a.seed)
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

// expand gives a kill sweep that has passed the runs of its points in this shard.
func (spec SuiteSpec) expand(a *act) {
	points, missing := spec.pointsOf(a.sc, a.result)
	if len(missing) > 0 {
		a.result.Verdict, a.result.Reasons = Unknown, []string{"there is no kill point " + strings.Join(missing, ", ")}
	}
	for _, p := range points {
		kill := p.Strikes[len(a.sc.Strikes)] // it follows the sweep's own strikes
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

// play plays a scenario, unless it is too late for that, or its etcd cannot be had.
func (spec SuiteSpec) play(ctx context.Context, sc Scenario, seed int64) Result {
	if ctx.Err() != nil {
		return spec.skipped(sc, seed, "interrupted")
	}
	if sc.unfit != "" {
		return spec.skipped(sc, seed, sc.unfit)
	}
	if err := spec.lacks(ctx, sc); err != nil {
		return spec.skipped(sc, seed, err.Error())
	}
	one := spec.PlaySpec
	one.Seed = seed
	return Play(ctx, sc, one)
}

// skipped is the result of a scenario that is not played.
func (spec SuiteSpec) skipped(sc Scenario, seed int64, why string) Result {
	return Result{Scenario: sc, Seed: seed, Verdict: Skipped, Reasons: []string{why}, lab: spec.labFlag()}
}

// lacks says what a scenario needs and this machine does not have: namespaces for its
// shell commands, or Go to build its etcd.
func (spec SuiteSpec) lacks(ctx context.Context, sc Scenario) error {
	if sc.usesShell() && (spec.Loopback || spec.Stand != nil && embedded.Namespaces(ctx, spec.Executable) != nil) {
		return errors.New("its shell commands need Linux namespaces; lab:doctor says how to allow them")
	}
	if _, err := exec.LookPath("go"); err == nil || spec.Stand != nil {
		return nil
	}
	etcds, err := Etcds(ctx, spec.Cache, io.Discard, sc.versions()...)
	if err == nil && sc.Start.Points {
		_, err = withPoints(ctx, spec.Cache, etcds)
	}
	return err
}

// An act is one playing of a scenario.
type act struct {
	sc     Scenario
	seed   int64
	sweeps bool // its points are to be played as well
	// borrowed marks a kill sweep that another shard reports. This shard runs it to find its points.
	borrowed bool
	result   Result
	points   []*act
}

// seedOf is the seed of the playing with a number, which counts from 0.
func (spec SuiteSpec) seedOf(i int) int64 {
	if spec.Same {
		return spec.Seed
	}
	return spec.Seed + int64(i)
}

// acts are all playings of scenarios. One of a walk is drawn anew for each seed, since
// its name and that are all that it is played again by.
func (spec SuiteSpec) acts(picked []Scenario) []*act {
	var all []*act
	for _, sc := range picked {
		for i := range max(spec.Count, 1) {
			a := &act{sc: sc, seed: spec.seedOf(i), sweeps: sc.Sweep != nil && i == 0}
			if drawn, ok := drawnAs(sc.Name, a.seed); ok && a.seed != spec.Seed && sc.unfit == "" {
				drawn.Mutant = sc.Mutant
				a.sc = drawn
			}
			all = append(all, a)
		}
	}
	return all
}

// inTurn puts first what others wait for, and last what is short: refusals, which
// even out the ends of the players.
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

// A queue is what is still to be played. It grows while sweeps find their points.
type queue struct {
	mu      sync.Mutex
	changed sync.Cond
	waiting []*act
	playing int
	ended   int
	total   int
}

// next gives what to play next, or nil when there is nothing more, and nobody plays
// what could bring more.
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

// done notes that one was played, with what it brought, and tells.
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

// finish sums up.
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
		res.Verdict = Unknown // nothing was learnt
	}
}

// tell prints the report, writes the JUnit file, and shrinks what failed.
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
		if r.Verdict != Violation || shrunk[r.Scenario.Name] || ctx.Err() != nil {
			continue
		}
		shrunk[r.Scenario.Name] = true
		small := Shrink(ctx, r, spec)
		if _, err := fmt.Fprintf(spec.Report, "\nThis is the smallest scenario that still fails. Put it in place of %s, then run: %s\n\n%s\n", r.Scenario.Name, r.rerun(spec.Prefix), small.reduced()); err != nil {
			return fmt.Errorf("report: %w", err)
		}
	}
	return nil
}

// writeFile writes a file that somebody asked for by name.
func writeFile(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o644)
}
