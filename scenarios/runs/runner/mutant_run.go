package runner

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/internal/suite"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// A Catch is the result for one mutant.
type Catch struct {
	Mutant   Mutant
	By       string           // the scenario that detected it; empty if none did
	Why      string           // the reasons that the scenario reported
	Results  []execute.Result // results of all scenarios that ran
	Unproven string           // a scenario that also fails without the mutant, so proves nothing
	Cut      bool             // interrupted before a scenario could detect it
}

// RunMutants runs the scenarios that must detect each mutant: first without the mutant, to
// confirm that they pass, and then with it. The verdict is pass if every mutant caused a
// violation. names selects the mutants, or all if it is empty. spec.Shard selects a part of
// them.
func RunMutants(ctx context.Context, spec SuiteSpec, names []string) (result.Verdict, error) {
	if spec.Report == nil {
		spec.Report = io.Discard
	}
	if err := CheckShard(spec.Shard); err != nil {
		return result.Unknown, err
	}
	if err := ChooseLab(ctx, &spec); err != nil {
		return result.Unknown, err
	}
	if spec.Lab == rig.ContainerLab {
		return result.Unknown, fmt.Errorf("%w: mutants need an embedded lab, and so Linux", rig.ErrLab)
	}
	var mutants []Mutant
	for _, m := range Mutants() {
		if len(names) == 0 || slices.Contains(names, m.Name) {
			mutants = append(mutants, m)
		}
	}
	for _, n := range names {
		if _, err := MutantNamed(n); err != nil {
			return result.Unknown, fmt.Errorf("%w: %w", scenario.ErrScenario, err)
		}
	}
	all, err := suite.All("", 0)
	if err != nil {
		return result.Unknown, err
	}
	rows := map[string]scenario.Scenario{}
	for _, s := range all {
		rows[s.Name] = s
	}
	for _, m := range mutants {
		for _, name := range m.Caught {
			if _, ok := rows[name]; !ok {
				return result.Unknown, fmt.Errorf("%w: mutant %s names the scenario %s, which does not exist", scenario.ErrScenario, m.Name, name)
			}
		}
	}
	began := time.Now()
	spec.Lean = true
	mutants = shareOf(spec.Shard, mutants, func(m Mutant) int { return cost(rows[m.Caught[0]]) })
	fmt.Fprintf(spec.Report, "%d mutants%s, seed %d\n", len(mutants), ShardLabel(spec.Shard), spec.Seed)
	if len(mutants) == 0 {
		fmt.Fprintf(spec.Report, "shard %s is empty: the other shards run all selected mutants\n", spec.Shard)
	}
	spec.Pattern = "" // a kill sweep is run without its points
	sound := spec.controls(ctx, mutants, rows, began)
	catches := make([]Catch, len(mutants))
	places := make(chan struct{}, Workers(spec))
	var playing sync.WaitGroup
	var telling sync.Mutex
	for i, m := range mutants {
		places <- struct{}{}
		playing.Go(func() {
			defer func() { <-places }()
			c := spec.runMutant(ctx, m, rows, sound)
			telling.Lock()
			defer telling.Unlock()
			catches[i] = c
			fmt.Fprintf(spec.Report, "%6.1f s  %s\n", time.Since(began).Seconds(), c.line())
		})
	}
	playing.Wait()
	return tally(spec.Report, catches)
}

// controls runs the scenarios without a mutant, and reports for each whether it passed.
func (spec SuiteSpec) controls(ctx context.Context, mutants []Mutant, rows map[string]scenario.Scenario, began time.Time) map[string]bool {
	var picked []scenario.Scenario
	seen := map[string]bool{}
	for _, m := range mutants {
		for _, name := range m.Caught {
			if !seen[name] {
				seen[name] = true
				picked = append(picked, rows[name])
			}
		}
	}
	sound := map[string]bool{}
	for _, r := range spec.runAll(ctx, spec.jobsOf(picked), began) {
		sound[r.Scenario.Name] = r.Verdict == result.Pass
	}
	return sound
}

// runMutant runs the scenarios of a mutant until one detects it.
func (spec SuiteSpec) runMutant(ctx context.Context, m Mutant, rows map[string]scenario.Scenario, sound map[string]bool) Catch {
	c := Catch{Mutant: m}
	for _, name := range m.Caught {
		if c.Cut = ctx.Err() != nil; c.Cut {
			break
		}
		if !sound[name] {
			c.Unproven = name
			continue
		}
		sc := rows[name]
		sc.Mutant = m.Name
		r := execute.Play(ctx, sc, spec.PlaySpec)
		c.Results = append(c.Results, r)
		if r.Verdict == result.Violation {
			c.By, c.Why = name, cmp.Or(strings.Join(r.Reasons, "; "), "violation")
			break
		}
		c.Cut = ctx.Err() != nil || r.Verdict == result.Infra // inconclusive
	}
	return c
}

func (c Catch) line() string {
	what := fmt.Sprintf("%s (%s)", c.Mutant.Name, c.Mutant.Does)
	if c.By != "" {
		why, _, _ := strings.Cut(c.Why, "\n")
		return fmt.Sprintf("caught   %s: by %s: %s", what, c.By, why)
	}
	var told []string
	for _, r := range c.Results {
		told = append(told, fmt.Sprintf("%s: %s %s", r.Scenario.Name, r.Verdict, strings.Join(r.Reasons, "; ")))
	}
	switch {
	case c.Cut:
		return fmt.Sprintf("stopped  %s", what)
	case c.Unproven != "":
		return fmt.Sprintf("unproven %s: %s", what, strings.Join(append(told, c.Unproven+" does not pass without the mutant"), " | "))
	}
	return fmt.Sprintf("ESCAPED  %s: %s", what, strings.Join(told, " | "))
}

func tally(report io.Writer, catches []Catch) (result.Verdict, error) {
	caught := 0
	v := result.Pass
	for _, c := range catches {
		switch {
		case c.By != "":
			caught++
		case c.Unproven != "" || c.Cut:
			v = result.Worse(v, result.Unknown)
		default:
			v = result.Worse(v, result.Violation)
		}
	}
	_, err := fmt.Fprintf(report, "\n%s: %d of %d mutants were caught\n", v, caught, len(catches))
	return v, err
}
