package runner

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/localfile"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/internal/suite"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/scenario/file"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// Select returns the scenarios that RunSuite would run in all shards. It reads and checks
// the files that the pattern names, and starts no lab.
func (spec SuiteSpec) Select(ctx context.Context) ([]scenario.Scenario, error) {
	picked, _, err := SelectScenarios(ctx, spec)
	return picked, err
}

// A SuiteSource replaces where a suite gets its scenarios and inventories from.
type SuiteSource struct {
	// Scenarios take the place of the built-in ones. An empty Pattern then selects them all.
	Scenarios []scenario.Scenario
	// ReadInventory loads an inventory; nil is inventory.Read.
	ReadInventory func(ctx context.Context, path string) (*inventory.Inventory, error)
}

func (spec SuiteSpec) sourceOf() SuiteSource { return *cmp.Or(spec.Source, &SuiteSource{}) }

// SelectScenarios is Select, and also returns the YAML files in directories that are not scenarios.
func SelectScenarios(ctx context.Context, spec SuiteSpec) (picked []scenario.Scenario, ignored []string, err error) {
	all := spec.sourceOf().Scenarios
	if all == nil && !hasOnlyPaths(spec.Pattern) {
		if all, err = suite.All(spec.Pattern, spec.Seed); err != nil {
			return nil, nil, err
		}
		if spec.Lab == rig.ContainerLab {
			all = suite.ForContainers(all)
		}
	}
	inventories := spec.inventoriesOf()
	if spec.Inventory != "" {
		if err := inventories.Use(ctx, &scenario.Scenario{}, spec.Inventory, ""); err != nil {
			return nil, nil, scenario.UsageError(fmt.Errorf("-inventory: %w", err))
		}
	}
	names, paths := splitPattern(all, spec.Pattern)
	if spec.sourceOf().Scenarios != nil && spec.Pattern == "" {
		picked = slices.Clone(all)
	} else if len(names) > 0 {
		if picked, err = Pick(all, strings.Join(names, ",")); err != nil {
			if spec.Lab == rig.ContainerLab {
				err = fmt.Errorf("%w; the container lab runs neither kill sweeps nor the soak test", err)
			}
			return nil, nil, err
		}
	}
	for i := range picked {
		if spec.Inventory != "" && picked[i].Start.Inventory == nil && picked[i].Start.Capture == nil {
			if picked[i], err = scenario.MoveToTwin(ctx, picked[i], inventories); err != nil {
				return nil, nil, scenario.UsageError(err)
			}
		}
	}
	files, ignored, err := readFiles(ctx, paths, inventories)
	if err != nil {
		return nil, nil, scenario.UsageError(err)
	}
	for _, sc := range files {
		if i := slices.IndexFunc(picked, func(o scenario.Scenario) bool { return o.Name == sc.Name }); i >= 0 {
			return nil, nil, scenario.UsageError(fmt.Errorf("%s: the name %s is also used by %s; set another with the key name", sc.File, sc.Name, cmp.Or(picked[i].File, "a built-in scenario")))
		}
		picked = append(picked, sc)
	}
	return picked, ignored, cmp.Or(spec.setVersion(picked), spec.setWorkload(picked))
}

// readFiles reads the scenarios of files and directories. After a path, #PATTERN picks some of them.
func readFiles(ctx context.Context, paths []string, inventories *scenario.Inventories) ([]scenario.Scenario, []string, error) {
	var whole, partial []string
	for _, p := range paths {
		if strings.Contains(p, "#") && !localfile.Exists(p) {
			partial = append(partial, p)
		} else {
			whole = append(whole, p)
		}
	}
	all, ignored, err := file.ReadAll(ctx, whole, inventories)
	if err != nil {
		return nil, nil, err
	}
	for _, p := range partial {
		path, name, _ := strings.CutLast(p, "#")
		some, _, err := file.ReadAll(ctx, []string{path}, inventories)
		if err != nil {
			return nil, nil, err
		}
		if some, err = Pick(some, name); err != nil {
			return nil, nil, fmt.Errorf("%s: %w", path, err)
		}
		for _, sc := range some {
			isSame := func(other scenario.Scenario) bool {
				return other.Name == sc.Name && other.File == sc.File
			}
			if !slices.ContainsFunc(all, isSame) {
				all = append(all, sc)
			}
		}
	}
	return all, ignored, nil
}

// setVersion applies spec.Etcd.
func (spec SuiteSpec) setVersion(all []scenario.Scenario) error {
	if spec.Etcd == "" {
		return nil
	}
	if !rig.HasEtcd(spec.Etcd) {
		return scenario.UsageError(fmt.Errorf("-etcd: labs have no etcd %s; use a release from 3.5.0 on, such as 3.5.21", spec.Etcd))
	}
	for i := range all {
		if all[i].Start.Capture != nil {
			return scenario.UsageError(fmt.Errorf("-etcd: %s takes its versions from a capture; edit them there", all[i].File))
		}
		all[i].Start.Etcd, all[i].EtcdFlag = spec.Etcd, " -etcd="+spec.Etcd
	}
	return nil
}

func (spec SuiteSpec) inventoriesOf() *scenario.Inventories {
	return &scenario.Inventories{Fallback: spec.Inventory, Group: spec.Group, Read: spec.sourceOf().ReadInventory, Loaded: map[string]*inventory.Inventory{}}
}

// splitPattern separates the paths in a pattern from tiers, suites and names. A directory
// that is named like one of those needs a slash.
func splitPattern(all []scenario.Scenario, pattern string) (names, paths []string) {
	if strings.Contains(pattern, ",") && localfile.Exists(pattern) {
		return nil, []string{pattern}
	}
	for p := range strings.SplitSeq(pattern, ",") {
		named := slices.ContainsFunc(all, func(s scenario.Scenario) bool { return matches(s, p) })
		if isPath(p) || (!named && localfile.Exists(p)) {
			paths = append(paths, p)
		} else {
			names = append(names, p)
		}
	}
	return names, paths
}

func isPath(part string) bool { return strings.ContainsAny(part, "/#") || file.IsYAML(part) }

// hasOnlyPaths reports whether a pattern can do without reading the built-in scenarios.
func hasOnlyPaths(pattern string) bool {
	return !slices.ContainsFunc(strings.Split(pattern, ","), func(part string) bool { return !isPath(part) })
}

// Preamble is what a run prints first: its inventories, and what it does not use.
func Preamble(spec SuiteSpec, picked []scenario.Scenario, ignored []string) string {
	var used []string
	count := map[string]int{}
	for _, sc := range picked {
		name := scenario.InventoryName(sc)
		if count[name]++; count[name] == 1 {
			used = append(used, name)
		}
	}
	var b strings.Builder
	for _, name := range used {
		if b.WriteString("inventory: " + name); len(used) > 1 {
			b.WriteString(", for " + textfmt.Pluralize(count[name], "scenario"))
		}
		b.WriteString("\n")
	}
	if spec.UnusedInventory != "" && count[scenario.BuiltInName] > 0 {
		fmt.Fprintf(&b, "note: INVENTORY does not apply to scenarios; to run them on a twin of it, add %s\n", command.Quoted("-inventory="+spec.UnusedInventory))
	}
	if spec.Inventory != "" && !slices.ContainsFunc(picked, func(s scenario.Scenario) bool { return s.InventoryFlag != "" }) {
		b.WriteString("note: -inventory is not used, because every scenario names its own\n")
	}
	if len(ignored) > 0 {
		fmt.Fprintf(&b, "note: ignoring YAML files that are not scenarios: %s\n", strings.Join(ignored, ", "))
	}
	return b.String()
}

// Pick returns the scenarios that match a pattern: a tier, a suite, or a name in which * is a
// wildcard. Several patterns are separated by commas.
func Pick(all []scenario.Scenario, pattern string) ([]scenario.Scenario, error) {
	var picked []scenario.Scenario
	seen := map[string]bool{}
	for _, p := range strings.Split(pattern, ",") {
		found := false
		for _, s := range all {
			if !matches(s, p) {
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

func unknownPattern(all []scenario.Scenario, pattern string) error {
	var tiers, suites, names []string
	for _, t := range scenario.Tiers() {
		tiers = append(tiers, string(t))
	}
	for _, s := range all {
		suites, names = append(suites, s.Suites...), append(names, s.Name)
	}
	if slices.Contains(suites, "learner") { // the built-in scenarios were searched
		suites = append(suites, suite.ClientFaults)
	}
	suites = slices.Compact(slices.Sorted(slices.Values(suites)))
	if near, ok := textfmt.Nearest(pattern, slices.Concat(tiers, suites, names)); ok {
		return fmt.Errorf("%w: %q; did you mean %s?", scenario.ErrScenario, pattern, near)
	}
	return fmt.Errorf("%w: %q is not a tier (%s), a suite (%s), a name that scenario:list shows, or a file",
		scenario.ErrScenario, pattern, strings.Join(tiers, ", "), strings.Join(suites, ", "))
}

func matches(s scenario.Scenario, p string) bool {
	if tier := slices.Index(scenario.Tiers(), scenario.Tier(p)); tier >= 0 {
		if scenario.Tier(p) == scenario.Soak { // only the random walk, which runs until it is stopped
			return s.Name == scenario.WalkName
		}
		return s.Tier != "" && slices.Index(scenario.Tiers(), s.Tier) <= tier
	}
	if slices.Contains(scenario.Suites(), p) || slices.Contains(s.Suites, p) {
		return slices.Contains(s.Suites, p) && s.Tier != scenario.Soak
	}
	if s.Sweep != nil { // its kill points are known only after it has run
		p, _, _ = strings.Cut(p, ".")
	}
	ok, err := path.Match(p, s.Name)
	return err == nil && ok
}
