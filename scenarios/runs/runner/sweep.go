package runner

import (
	"fmt"
	"math/rand/v2"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// killStates returns the states of a step at which the process is killed.
func killStates() []journal.State {
	return []journal.State{journal.Began, journal.Recorded, moment.Applied, journal.Sent, journal.Answered}
}

// killPointsOf returns the kill points that a run passed. stepOf names the step of a moment.
func killPointsOf(base execute.Result, stepOf func(moment.Moment) string) []moment.At {
	var all []moment.At
	counted := moment.Counter{}
	for _, m := range base.Points {
		if !slices.Contains(killStates(), m.State) {
			continue
		}
		a := moment.At{Step: stepOf(m), State: m.State}
		if nth, again := counted.Count(a, m); !again {
			all = append(all, moment.Nth(a, nth))
		}
	}
	return all
}

// pointName is the name of a sweep's scenario for one point: sweep-add.promote.began.1.
func pointName(s scenario.Scenario, a moment.At) string {
	return fmt.Sprintf("%s.%s.%s.%d", s.Name, moment.Slug(a.Step), a.State, a.Nth)
}

// PointScenarios returns the scenarios of a sweep, one for each kill point that the uninterrupted run
// reached. If Sweep.Points is set, it returns a sample of that size.
func PointScenarios(s scenario.Scenario, base execute.Result, seed int64) []scenario.Scenario {
	var all []scenario.Scenario
	for _, a := range killPointsOf(base, moment.StepOf) {
		k := s
		k.Sweep, k.FinalState = nil, base.Remains
		k.Name = pointName(s, a)
		k.Strikes = append(slices.Clone(s.Strikes), scenario.NamedFault{Kind: "kill-operator"}.At(a))
		if s.Sweep.Unseat {
			k.Strikes = append(k.Strikes, scenario.NamedFault{Kind: "move-leader"}.At(moment.Afterwards()))
		}
		k.Ending = scenario.Then(scenario.Ending{MayDie: true}, scenario.SameAgain) // if it is not killed, the injector reports why
		if s.Sweep.Elsewhere {
			k.Ending = scenario.Then(k.Ending, rig.ElsewherePrefix+scenario.SameAgain)
		}
		all = append(all, k)
	}
	n := s.Sweep.Points
	if n == 0 || n >= len(all) {
		return all
	}
	// Divide the points into n equal ranges and pick one from each.
	random := rand.New(rand.NewPCG(uint64(scenario.DeriveSeed(seed, s.Name)), 2))
	var some []scenario.Scenario
	for i := range n {
		from, to := i*len(all)/n, (i+1)*len(all)/n
		some = append(some, all[from+random.IntN(to-from)])
	}
	return some
}

// pointsNamed returns the points of an exhaustive sweep whose names match a pattern. If
// there are none, it tries the names that the first release made from step titles.
func pointsNamed(s scenario.Scenario, pattern string, base execute.Result) []scenario.Scenario {
	all := PointScenarios(s, base, 0)
	var found []scenario.Scenario
	for _, stepOf := range []func(moment.Moment) string{moment.StepOf, moment.LegacyPointStep} {
		points := killPointsOf(base, stepOf)
		for i := range min(len(points), len(all)) {
			if ok, err := path.Match(pattern, pointName(s, points[i])); ok && err == nil {
				found = append(found, all[i])
			}
		}
		if len(found) > 0 {
			break
		}
	}
	return found
}

// withoutDuplicates removes the scenarios that a selected kill sweep also runs as its uninterrupted
// run. It returns a skipped result for each.
func (spec SuiteSpec) withoutDuplicates(picked []scenario.Scenario) (left []scenario.Scenario, twins []execute.Result) {
	for _, s := range picked {
		i := duplicateIn(s, picked)
		if i < 0 {
			left = append(left, s)
			continue
		}
		twins = append(twins, execute.SkippedResult(spec.PlaySpec, s, spec.Seed, "the sweep "+picked[i].Name+" runs it first"))
	}
	return left, twins
}

// duplicateIn returns the index of the first kill sweep that is a twin of the scenario, or -1.
func duplicateIn(s scenario.Scenario, picked []scenario.Scenario) int {
	return slices.IndexFunc(picked, func(t scenario.Scenario) bool { return t.Sweep != nil && duplicatesSweep(s, t) })
}

// duplicatesSweep reports whether s and the uninterrupted run of the sweep t are identical except for
// their names.
func duplicatesSweep(s scenario.Scenario, t scenario.Scenario) bool {
	if s.Sweep != nil || s.File != "" || len(s.Swarm)+len(s.Strikes)+len(t.Strikes)+len(s.Inspections)+len(t.Inspections) > 0 {
		return false
	}
	return s.Procedure == t.Procedure && s.Quiet == t.Quiet && s.Mutant == t.Mutant &&
		reflect.DeepEqual(s.Start, t.Start) && reflect.DeepEqual(s.Ending, t.Ending)
}

// selectPoints returns the kill points of a sweep to run: those that the pattern names, or the
// sweep's own selection if the pattern names the sweep. The result missing lists the named
// points that the uninterrupted run did not reach.
func (spec SuiteSpec) selectPoints(sweep scenario.Scenario, base execute.Result) (points []scenario.Scenario, missing []string) {
	whole := sweep
	whole.Sweep = &scenario.Sweep{Elsewhere: sweep.Sweep.Elsewhere, Unseat: sweep.Sweep.Unseat}
	if len(PointScenarios(whole, base, spec.Seed)) == 0 {
		return nil, []string{"at which to kill etcdrill"}
	}
	if spec.Pattern == "" { // it selects all scenarios of a SuiteSource
		return PointScenarios(sweep, base, spec.Seed), nil
	}
	for _, p := range strings.Split(spec.Pattern, ",") {
		if !matches(sweep, p) {
			continue
		}
		var some []scenario.Scenario
		if strings.HasPrefix(p, sweep.Name+".") || strings.ContainsAny(p, "*?[") && strings.Contains(p, ".") {
			some = pointsNamed(whole, p, base)
			if name, _, _ := strings.Cut(p, "."); len(some) == 0 && !strings.ContainsAny(name, "*?[") {
				missing = append(missing, p)
			}
		} else {
			some = PointScenarios(sweep, base, spec.Seed)
		}
		for _, s := range some {
			if !slices.ContainsFunc(points, func(o scenario.Scenario) bool { return o.Name == s.Name }) {
				points = append(points, s)
			}
		}
	}
	return points, missing
}

// expandSweep adds to a kill sweep that has passed the runs of its points in this shard.
func (spec SuiteSpec) expandSweep(a *job) {
	points, missing := spec.selectPoints(a.sc, a.result)
	if len(missing) > 0 {
		a.result.Verdict, a.result.Reasons = result.Unknown, []string{"there is no kill point " + strings.Join(missing, ", ")}
	}
	for _, p := range points {
		kill := p.Strikes[len(a.sc.Strikes)] // the kill follows the sweep's own faults
		for i := range max(spec.Count, 1) {
			if spec.Shard.ownsPoint(a.sc, kill.At, i) {
				a.points = append(a.points, &job{sc: p, seed: spec.repetitionSeed(i)})
			}
		}
	}
}
