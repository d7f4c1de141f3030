package scenarios

import (
	"context"
	"fmt"
	"go/format"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/search"
	"github.com/etcdrill/etcdrill/sop"
)

// shrinkTries is how many times a reduced scenario runs before it counts as not failing. A
// failure may be intermittent.
const shrinkTries = 2

// Shrink reduces a failed scenario for as long as it still fails for the same reason, by
// dropping faults, the load, and the commands before and after. It returns the smallest
// version, which keeps the name, because its seeds derive from that.
func Shrink(ctx context.Context, r Result, spec SuiteSpec) Scenario {
	return shrink(r.Scenario, spec.failsLike(ctx, r))
}

// failsLike returns a function that runs a scenario, and reports whether it fails as r did.
func (spec SuiteSpec) failsLike(ctx context.Context, r Result) func(Scenario) bool {
	one := spec.PlaySpec
	one.Seed, one.Lean = r.Seed, true
	return func(s Scenario) bool {
		row, outcome := s.sentence(), "no longer fails in the same way"
		if s.Quiet {
			row += "; without load"
		}
		still := false
		for try := 0; try < shrinkTries && !still && ctx.Err() == nil; try++ {
			still = Play(ctx, s, one).failsAs(r)
		}
		if still {
			outcome = "still fails"
		}
		fmt.Fprintf(spec.Report, "shrink: %s: %s\n", row, outcome)
		return still
	}
}

// failsAs reports whether r contains the first violation of first. A scenario that fails for
// another reason is a different finding, and most reductions cause some other failure.
func (r Result) failsAs(first Result) bool {
	for _, f := range first.Summary.Blamed {
		if f.Verdict == Violation {
			return slices.ContainsFunc(r.Summary.Blamed, func(g Finding) bool { return g.Verdict == Violation && g.kind() == f.kind() })
		}
	}
	return false
}

// kind returns the part of a finding that is the same in every run: the checker, and the first
// line of the reason without the words that contain a digit.
func (f Finding) kind() string {
	line, _, _ := strings.Cut(f.Reason, "\n")
	words := slices.DeleteFunc(strings.Fields(line), func(w string) bool { return strings.ContainsAny(w, "0123456789") })
	return f.Checker + ": " + strings.Join(words, " ")
}

// shrink removes one part of s at a time, as long as the remainder still fails. It returns
// when no more parts can be removed.
func shrink(s Scenario, fails func(Scenario) bool) Scenario {
	return search.Shrink(s, smallerThan, fails)
}

// smallerThan returns the variants of s with one part removed, the largest parts first.
func smallerThan(s Scenario) []Scenario {
	var all []Scenario
	without := func(f func(*Scenario)) {
		c := s
		c.Strikes = slices.Clone(s.Strikes)
		c.Start.Before, c.Ending.Then = slices.Clone(s.Start.Before), slices.Clone(s.Ending.Then)
		f(&c)
		all = append(all, c)
	}
	if n := len(s.Strikes); n > 2 {
		without(func(c *Scenario) { c.Strikes = c.Strikes[:n/2] })
		without(func(c *Scenario) { c.Strikes = c.Strikes[n/2:] })
	}
	for i := range s.Strikes {
		without(func(c *Scenario) { c.Strikes = slices.Delete(c.Strikes, i, i+1) })
	}
	if !s.Quiet && !s.Ending.Untouched {
		without(func(c *Scenario) { c.Quiet = true })
	}
	for i := range s.Start.Before {
		without(func(c *Scenario) { c.Start.Before = slices.Delete(c.Start.Before, i, i+1) })
	}
	// Keep the last follow-up command if the procedure may stop midway. The checks are not
	// meaningful on a half-finished state.
	if n := len(s.Ending.Then); n > 1 || n == 1 && !s.Ending.midway() {
		without(func(c *Scenario) { c.Ending.Then = c.Ending.Then[:n-1] })
	}
	return all
}

// Source is the scenario as Go source, to be added to a suite. What cannot be expressed in
// source is noted in comments.
func (s Scenario) Source() string {
	var b strings.Builder
	fmt.Fprintf(&b, "package x\nvar _ = []Scenario{\n{Name: %q, Suites: %#v, Tier: %q,", s.Name, s.Suites, s.Tier)
	if start := s.Start.source(); start != "" {
		fmt.Fprintf(&b, " Start: %s,", start)
	}
	b.WriteString("\n")
	if len(s.Strikes) > 0 {
		b.WriteString("Strikes: []Strike{\n")
		for _, k := range s.Strikes {
			var parts []string
			if k.At != (At{}) {
				parts = append(parts, "At: "+k.At.source())
			}
			parts = append(parts, "Fault: "+k.Fault.Source())
			if k.Until != (At{}) {
				parts = append(parts, "Until: "+k.Until.source())
			}
			if k.For > 0 {
				parts = append(parts, "For: "+fault.DurationSource(k.For))
			}
			if k.Stays {
				parts = append(parts, "Stays: true")
			}
			if k.Perhaps {
				parts = append(parts, "Perhaps: true")
			}
			fmt.Fprintf(&b, "{%s}, // %s: %s\n", strings.Join(parts, ", "), k.At, k.Fault)
		}
		b.WriteString("},\n")
	}
	fmt.Fprintf(&b, "Procedure: %q, Ending: %s,", s.Procedure, s.Ending.source())
	for _, flag := range []struct {
		on   bool
		name string
	}{{s.Quiet, "Quiet"}, {s.Free, "Free"}} {
		if flag.on {
			fmt.Fprintf(&b, " %s: true,", flag.name)
		}
	}
	if s.Patience != 0 {
		fmt.Fprintf(&b, " Patience: %s,", fault.DurationSource(s.Patience))
	}
	if s.Mutant != "" {
		fmt.Fprintf(&b, " Mutant: %q,", s.Mutant)
	}
	if s.Swarm != nil {
		fmt.Fprintf(&b, " Swarm: %#v,", s.Swarm)
	}
	if s.Sweep != nil {
		fmt.Fprintf(&b, " Sweep: &Sweep{Points: %d, Elsewhere: %t, Unseat: %t},", s.Sweep.Points, s.Sweep.Elsewhere, s.Sweep.Unseat)
	}
	if s.Dir != "" {
		fmt.Fprintf(&b, " Dir: %q,", s.Dir)
	}
	if s.Pending != "" {
		fmt.Fprintf(&b, " Pending: %q,", s.Pending)
	}
	b.WriteString("\n")
	for _, look := range s.Inspections {
		fmt.Fprintf(&b, "// Inspections: %s; add it by hand\n", look.Name)
	}
	if d := s.Ending.diagnosis; d != nil {
		fmt.Fprintf(&b, "// diagnosis: the remedy of %s was followed; add it by hand\n", d.id)
	}
	if s.Start.Inventory != nil {
		fmt.Fprintf(&b, "// Inventory: %q; add it by hand\n", s.Start.Inventory.Path)
	}
	if s.extras.like != nil {
		b.WriteString("// like: the final state was compared with that of the sweep's uninterrupted run\n")
	}
	b.WriteString("},\n}\n")
	out, err := format.Source([]byte(b.String()))
	if err != nil {
		return b.String()
	}
	_, rest, _ := strings.Cut(string(out), "[]Scenario{\n")
	return strings.TrimSuffix(rest, "}\n")
}

func (s Start) source() string {
	var parts []string
	if s.Hosts != 0 {
		parts = append(parts, fmt.Sprintf("Hosts: %d", s.Hosts))
	}
	if s.Spares != 0 {
		parts = append(parts, fmt.Sprintf("Spares: %d", s.Spares))
	}
	if s.Infra {
		parts = append(parts, "Infra: true")
	}
	if s.Stale > 0 {
		parts = append(parts, fmt.Sprintf("Stale: %d", s.Stale))
	}
	if s.Hold {
		parts = append(parts, "Hold: true")
	}
	if s.Vars != "" {
		parts = append(parts, fmt.Sprintf("Vars: %q", s.Vars))
	}
	if s.Blank {
		parts = append(parts, "Blank: true")
	}
	if s.Disks {
		parts = append(parts, "Disks: true")
	}
	if s.Points {
		parts = append(parts, "Points: true")
	}
	if s.Waste != 0 {
		parts = append(parts, fmt.Sprintf("Waste: %d", s.Waste))
	}
	if s.Etcd != "" {
		parts = append(parts, fmt.Sprintf("Etcd: %q", s.Etcd))
	}
	if s.Users {
		parts = append(parts, "Users: true")
	}
	if s.Deputy {
		parts = append(parts, "Deputy: true")
	}
	if len(s.Before) > 0 {
		parts = append(parts, fmt.Sprintf("Before: %#v", s.Before))
	}
	if s.Group != "" {
		parts = append(parts, fmt.Sprintf("Group: %q", s.Group))
	}
	if len(s.SpareHosts) > 0 {
		parts = append(parts, fmt.Sprintf("SpareHosts: %#v", s.SpareHosts))
	}
	if s.Layout != "" {
		parts = append(parts, fmt.Sprintf("Layout: %q", s.Layout))
	}
	if s.Postgres != nil {
		parts = append(parts, fmt.Sprintf("Postgres: %#v", s.Postgres))
	}
	if s.Snapshot != "" {
		parts = append(parts, fmt.Sprintf("Snapshot: %q", s.Snapshot))
	}
	if len(parts) == 0 {
		return ""
	}
	return "Start{" + strings.Join(parts, ", ") + "}"
}

func (a At) source() string {
	if a == afterwards() {
		return "afterwards()"
	}
	names := map[sop.State]string{sop.Began: "before", sop.Recorded: "recorded", Applied: "applied", sop.Answered: "answered", sop.Waiting: "waiting", sop.Done: "after"}
	name, ok := names[a.State]
	if !ok {
		return fmt.Sprintf("At{Step: %q, State: %q, Nth: %d}", a.Step, a.State, a.Nth)
	}
	s := fmt.Sprintf("%s(%q)", name, a.Step)
	if a.Nth > 1 {
		s = fmt.Sprintf("nth(%s, %d)", s, a.Nth)
	}
	return s
}

func (e Ending) source() string {
	var parts []string
	if e.Killed {
		parts = append(parts, "Killed: true")
	}
	if e.MayDie {
		parts = append(parts, "MayDie: true")
	}
	if e.Statuses != nil {
		parts = append(parts, fmt.Sprintf("Statuses: %#v", e.Statuses))
	}
	if e.Says != "" {
		parts = append(parts, fmt.Sprintf("Says: %q", e.Says))
	}
	if e.Untouched {
		parts = append(parts, "Untouched: true")
	}
	if e.Then != nil {
		parts = append(parts, fmt.Sprintf("Then: %#v", e.Then))
	}
	return "Ending{" + strings.Join(parts, ", ") + "}"
}
