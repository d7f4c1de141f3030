package scenarios

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/command"
)

// Pick returns the scenarios that match a pattern: a tier, a suite, or a name in which * is a
// wildcard. Several patterns are separated by commas.
func Pick(all []Scenario, pattern string) ([]Scenario, error) {
	var picked []Scenario
	seen := map[string]bool{}
	for _, p := range strings.Split(pattern, ",") {
		found := false
		for _, s := range all {
			if !s.matches(p) {
				continue
			}
			found = true
			if !seen[s.Name] {
				seen[s.Name] = true
				picked = append(picked, s)
			}
		}
		if !found {
			return nil, unknownPattern(all, p)
		}
	}
	return picked, nil
}

func unknownPattern(all []Scenario, pattern string) error {
	var tiers, suites, names []string
	for _, t := range Tiers() {
		tiers = append(tiers, string(t))
	}
	for _, s := range all {
		suites, names = append(suites, s.Suites...), append(names, s.Name)
	}
	suites = slices.Compact(slices.Sorted(slices.Values(suites)))
	if near, ok := command.Nearest(pattern, slices.Concat(tiers, suites, names)); ok {
		return fmt.Errorf("%w: %q; did you mean %s?", ErrScenario, pattern, near)
	}
	return fmt.Errorf("%w: %q is not a tier (%s), a suite (%s), a name that scenario:list shows, or a file",
		ErrScenario, pattern, strings.Join(tiers, ", "), strings.Join(suites, ", "))
}

func (s Scenario) matches(p string) bool {
	if tier := slices.Index(Tiers(), Tier(p)); tier >= 0 {
		if Tier(p) == Soak { // only the random walk, which runs until it is stopped
			return s.Name == theWalk
		}
		return s.Tier != "" && slices.Index(Tiers(), s.Tier) <= tier
	}
	if slices.Contains(Suites(), p) || slices.Contains(s.Suites, p) {
		return slices.Contains(s.Suites, p) && s.Tier != Soak
	}
	if s.Sweep != nil { // its kill points are known only after it has run
		p, _, _ = strings.Cut(p, ".")
	}
	ok, err := path.Match(p, s.Name)
	return err == nil && ok
}

// All returns all scenarios: those of the suites and the kill sweeps, and those of a
// random walk from the seed if the pattern names them.
func All(pattern string, seed int64) ([]Scenario, error) {
	all := slices.Concat(Rows(), sweep())
	for _, p := range strings.Split(pattern, ",") {
		if s, ok := drawnAs(p, seed); ok && !slices.ContainsFunc(all, func(row Scenario) bool { return row.Name == p }) {
			all = append(all, s)
		}
	}
	seen := map[string]bool{}
	for _, s := range all {
		if seen[s.Name] {
			return nil, fmt.Errorf("%w: two scenarios are named %s", ErrScenario, s.Name)
		}
		seen[s.Name] = true
	}
	return all, nil
}

// ListText is scenario:list: one line for each scenario, with its name, tier, suites and
// a description. A single scenario is described in full.
func ListText(all []Scenario) string {
	var b strings.Builder
	for _, s := range all {
		what := s.sentence()
		if len(all) > 1 {
			what = s.brief()
		}
		if s.Pending != "" {
			what = "PENDING: " + s.Pending
		}
		if s.extras.unfit != "" {
			what = "SKIPPED: " + s.extras.unfit
		}
		fmt.Fprintf(&b, "%s\t%s\t%s\t%s\n", s.Name, cmp.Or(s.Tier, "-"), strings.Join(s.Suites, ","), what)
	}
	return b.String()
}

// brief is a scenario's procedure and first fault.
func (s Scenario) brief() string {
	text, _, _ := strings.Cut(s.Procedure, " ")
	if len(s.Strikes) > 0 {
		text += ": " + s.Strikes[0].Fault.String()
	}
	if len(s.Strikes) > 1 {
		text += ", ..."
	}
	return clip(text, 48)
}
