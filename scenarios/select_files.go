package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// usageError returns an ErrScenario that has the text of err.
func usageError(err error) error { return invalidUse{err} }

type invalidUse struct{ error }

func (invalidUse) Is(target error) bool { return target == ErrScenario }

// Select returns the scenarios that RunSuite would run in all shards. It reads and checks
// the files that the pattern names, and starts no lab.
func (spec SuiteSpec) Select(ctx context.Context) ([]Scenario, error) {
	picked, _, err := spec.pick(ctx)
	return picked, err
}

// A SuiteSource replaces where a suite gets its scenarios and inventories from.
type SuiteSource struct {
	// Scenarios take the place of the built-in ones. An empty Pattern then selects them all.
	Scenarios []Scenario
	// ReadInventory loads an inventory; nil is inventory.Read.
	ReadInventory func(ctx context.Context, path string) (*inventory.Inventory, error)
}

func (spec SuiteSpec) source() SuiteSource { return *cmp.Or(spec.Source, &SuiteSource{}) }

// pick is Select, and also returns the YAML files in directories that are not scenarios.
func (spec SuiteSpec) pick(ctx context.Context) (picked []Scenario, ignored []string, err error) {
	all := spec.source().Scenarios
	if all == nil {
		if all, err = All(spec.Pattern, spec.Seed); err != nil {
			return nil, nil, err
		}
		if spec.Lab == containerLab {
			all = forMachines(all)
		}
	}
	inventories := spec.inventories()
	if spec.Inventory != "" {
		if err := inventories.use(ctx, &Scenario{}, spec.Inventory, ""); err != nil {
			return nil, nil, usageError(fmt.Errorf("-inventory: %w", err))
		}
	}
	names, paths := splitPattern(all, spec.Pattern)
	if spec.source().Scenarios != nil && spec.Pattern == "" {
		picked = slices.Clone(all)
	} else if len(names) > 0 {
		if picked, err = Pick(all, strings.Join(names, ",")); err != nil {
			if spec.Lab == containerLab {
				err = fmt.Errorf("%w; the container lab runs neither kill sweeps nor the soak test", err)
			}
			return nil, nil, err
		}
	}
	for i := range picked {
		if spec.Inventory != "" && picked[i].Start.Inventory == nil && picked[i].Start.from == nil {
			if picked[i], err = picked[i].onTwin(ctx, inventories); err != nil {
				return nil, nil, usageError(err)
			}
		}
	}
	files, ignored, err := readScenarioFiles(ctx, paths, inventories)
	if err != nil {
		return nil, nil, usageError(err)
	}
	for _, sc := range files {
		if i := slices.IndexFunc(picked, func(o Scenario) bool { return o.Name == sc.Name }); i >= 0 {
			return nil, nil, usageError(fmt.Errorf("%s: the name %s is also used by %s; set another with the key name", sc.extras.file, sc.Name, cmp.Or(picked[i].extras.file, "a built-in scenario")))
		}
		picked = append(picked, sc)
	}
	return picked, ignored, spec.setVersion(picked)
}

// setVersion applies spec.Etcd.
func (spec SuiteSpec) setVersion(all []Scenario) error {
	if spec.Etcd == "" {
		return nil
	}
	if !labHas(spec.Etcd) {
		return usageError(fmt.Errorf("-etcd: labs have no etcd %s; use a release from 3.5.0 on, such as 3.5.21", spec.Etcd))
	}
	for i := range all {
		if all[i].Start.from != nil {
			return usageError(fmt.Errorf("-etcd: %s takes its versions from a capture; edit them there", all[i].extras.file))
		}
		all[i].Start.Etcd, all[i].extras.etcdFlag = spec.Etcd, " -etcd="+spec.Etcd
	}
	return nil
}

func (spec SuiteSpec) inventories() *inventories {
	return &inventories{fallback: spec.Inventory, group: spec.Group, read: spec.source().ReadInventory, loaded: map[string]*inventory.Inventory{}}
}

// splitPattern separates the paths in a pattern from tiers, suites and names. A directory
// that is named like one of those needs a slash.
func splitPattern(all []Scenario, pattern string) (names, paths []string) {
	exists := func(path string) bool { _, err := os.Stat(path); return err == nil }
	if strings.Contains(pattern, ",") && exists(pattern) {
		return nil, []string{pattern}
	}
	for p := range strings.SplitSeq(pattern, ",") {
		named := slices.ContainsFunc(all, func(s Scenario) bool { return s.matches(p) })
		if strings.Contains(p, "/") || isYAML(p) || !named && exists(p) {
			paths = append(paths, p)
		} else {
			names = append(names, p)
		}
	}
	return names, paths
}

func isYAML(path string) bool { return filepath.Ext(path) == ".yml" || filepath.Ext(path) == ".yaml" }

// readScenarioFiles reads files, and the files below directories. The error lists the
// errors of all files.
func readScenarioFiles(ctx context.Context, paths []string, inventories *inventories) (all []Scenario, ignored []string, err error) {
	var errs []error
	seen := map[string]bool{}
	for _, path := range paths {
		files, err := yamlFiles(path)
		found := false
		for _, file := range files {
			sc, err := readScenarioFile(ctx, file, inventories)
			if errors.Is(err, errNotScenario) {
				ignored = append(ignored, file)
				continue
			}
			if found = true; !seen[file] {
				seen[file], all, errs = true, append(all, sc), append(errs, err)
			}
		}
		if err == nil && !found {
			err = fmt.Errorf("%s has no scenario: a scenario is a .yml or .yaml file of at most %d MiB with the key run or script. scenario:init writes some", path, maxScenarioBytes>>20)
		}
		errs = append(errs, err)
	}
	ignored = slices.DeleteFunc(ignored, func(file string) bool { return inventories.loaded[file] != nil })
	return all, ignored, errors.Join(errs...)
}

// yamlFiles returns a file, or the YAML files below a directory, without hidden ones and
// without Ansible's variables.
func yamlFiles(path string) (files []string, err error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s does not exist%s", path, nearestFile(path))
	} else if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return []string{filepath.Clean(path)}, nil
	}
	err = fs.WalkDir(os.DirFS(path), ".", func(name string, e fs.DirEntry, err error) error {
		switch skip := name != "." && err == nil && (e.Name()[0] == '.' || e.Name() == "group_vars" || e.Name() == "host_vars"); {
		case err != nil:
			return fmt.Errorf("%s: %w", path, err)
		case skip && e.IsDir():
			return fs.SkipDir
		case !skip && !e.IsDir() && isYAML(name):
			files = append(files, filepath.Join(path, name))
		}
		return nil
	})
	return files, err
}

// nearestFile suggests a file for a path that does not exist.
func nearestFile(path string) string {
	dir, base := filepath.Split(filepath.Clean(path))
	entries, _ := os.ReadDir(cmp.Or(dir, ".")) // no entries, no suggestion
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if near, ok := command.Nearest(base, names); ok {
		return "; did you mean " + dir + near + "?"
	}
	return ""
}

// inventories loads each inventory of a run once.
type inventories struct {
	fallback string // path for scenarios that name none; empty for the built-in one
	group    string // for scenarios that name none
	read     func(ctx context.Context, path string) (*inventory.Inventory, error)
	loaded   map[string]*inventory.Inventory
}

// use makes a scenario start from a twin of an inventory, with its etcd version.
func (all *inventories) use(ctx context.Context, sc *Scenario, path, group string) (err error) {
	inv := all.loaded[path]
	if inv == nil {
		if all.read != nil {
			inv, err = all.read(ctx, path)
		} else {
			inv, err = inventory.Read(path)
		}
		if err != nil {
			return err
		}
		all.loaded[path] = inv
	}
	if group, err = inv.Choose(cmp.Or(group, all.group)); err != nil {
		return err
	}
	g, err := inv.Group(group)
	if err != nil {
		return err
	}
	sc.Start.Inventory, sc.Start.Group, sc.extras.inventoryPath = inv, group, path
	if path == all.fallback {
		sc.extras.inventoryFlag = " " + command.Quoted("-inventory="+path)
	}
	if sc.Start.Etcd == "" && !sc.Start.Points && labHas(g.Version) {
		sc.Start.Etcd = g.Version
	}
	return nil
}

// preamble is what a run prints first: its inventories, and what it does not use.
func (spec SuiteSpec) preamble(picked []Scenario, ignored []string) string {
	var used []string
	count := map[string]int{}
	for _, sc := range picked {
		name := sc.inventoryName()
		if count[name]++; count[name] == 1 {
			used = append(used, name)
		}
	}
	var b strings.Builder
	for _, name := range used {
		if b.WriteString("inventory: " + name); len(used) > 1 {
			b.WriteString(", for " + counted(count[name], "scenario"))
		}
		b.WriteString("\n")
	}
	if spec.UnusedInventory != "" && count[builtInName] > 0 {
		fmt.Fprintf(&b, "note: INVENTORY does not apply to scenarios; to run them on a twin of it, add %s\n", command.Quoted("-inventory="+spec.UnusedInventory))
	}
	if spec.Inventory != "" && !slices.ContainsFunc(picked, func(s Scenario) bool { return s.extras.inventoryFlag != "" }) {
		b.WriteString("note: -inventory is not used, because every scenario names its own\n")
	}
	if len(ignored) > 0 {
		fmt.Fprintf(&b, "note: ignoring YAML files that are not scenarios: %s\n", strings.Join(ignored, ", "))
	}
	return b.String()
}

const builtInName = "built-in"

func (s Scenario) inventoryName() string {
	if s.Start.from != nil {
		return "twin of the capture " + s.Start.from.path
	}
	if s.Start.Layout != "" {
		return "layout " + s.Start.Layout
	}
	if s.Start.Inventory == nil {
		return builtInName
	}
	return fmt.Sprintf("twin of %s, group %s (%s)", cmp.Or(s.extras.inventoryPath, s.Start.Inventory.Path), s.Start.group(), strings.Join(s.Start.listed(), ", "))
}
