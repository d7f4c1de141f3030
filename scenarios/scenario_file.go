package scenarios

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/layout"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/command"
)

// A scenarioFile turns one YAML file into a Scenario. docs/scenarios.md and
// scenario.schema.json describe the format.
type scenarioFile struct {
	yamlReader
	sc Scenario
	// at has the value of each key that the file sets, those of expect included.
	at  map[string]*yaml.Node
	dir string // that paths are relative to
	// snapshots are the files that commands write, as the scenario file names them.
	snapshots     []string
	postgresHosts []string
}

func (f *scenarioFile) extras() *scenarioExtras { return &f.sc.extras }

// keys are the keys of the file. Those without a function depend on others, and are read
// by the methods that read calls.
func (f *scenarioFile) keys() yamlKeys {
	return f.noting(yamlKeys{
		"name":        func(n *yaml.Node) { f.sc.Name = f.text(n) },
		"description": func(n *yaml.Node) { f.extras().description = f.text(n) },
		"dir":         nil,
		"load":        f.load,
		"workload":    func(n *yaml.Node) { f.extras().workload, f.extras().shellChecks = f.text(n), true },
		"inventory":   nil,
		"from":        nil,
		"layout":      nil,
		"group":       nil,
		"hosts":       func(n *yaml.Node) { f.sc.Start.SpareHosts = f.hosts(n) },
		"etcd":        f.version,
		"versions":    nil,
		"snapshot":    f.snapshot,
		"lab":         f.lab,
		"postgres":    f.postgres,
		"before":      nil,
		"run":         nil,
		"script":      nil,
		"timeout":     nil,
		"faults":      nil,
		"after":       nil,
		"expect":      func(n *yaml.Node) { f.mapping(n, f.expectKeys()) },
		"checks":      f.checks,
	})
}

func (f *scenarioFile) expectKeys() yamlKeys {
	ending := &f.sc.Ending
	return f.noting(yamlKeys{
		"exit-status":   f.exitStatus,
		"refusal":       f.refusal,
		"output":        func(n *yaml.Node) { ending.Says = f.text(n) },
		"rerun":         func(n *yaml.Node) { ending.rerun = f.boolean(n) },
		"may-stop":      func(n *yaml.Node) { ending.mayStop = f.boolean(n) },
		"members":       func(n *yaml.Node) { f.members(n, allMembers) },
		"voters":        func(n *yaml.Node) { f.members(n, onlyVoters) },
		"max-write-gap": f.maxWriteGap,
		"failovers":     func(n *yaml.Node) { f.extras().postgresLimits.failovers = f.number(n, 255) },
		"demotions":     func(n *yaml.Node) { f.extras().postgresLimits.demotions = f.number(n, 255) },
		"max-sql-gap":   f.maxSQLGap,
		"violations":    nil,
		"changes":       f.intendedChanges,
	})
}

// noting makes each key record its value in f.at.
func (f *scenarioFile) noting(keys yamlKeys) yamlKeys {
	for key, read := range keys {
		keys[key] = func(n *yaml.Node) {
			if f.at[key] = n; read != nil {
				read(n)
			}
		}
	}
	return keys
}

// items returns the list under a key, which may be absent.
func (f *scenarioFile) items(key string) []*yaml.Node {
	if f.at[key] == nil {
		return nil
	}
	return f.list(f.at[key])
}

// errNotScenario marks a YAML file of another kind, such as an inventory or a playbook.
var errNotScenario = errors.New("not a scenario file")

// readScenarioFile reads a file. The error lists all that is wrong with it.
func readScenarioFile(ctx context.Context, path string, inventories *inventories) (Scenario, error) {
	content, err := readUpToLimit(path)
	if err != nil {
		return Scenario{}, err
	}
	f := &scenarioFile{yamlReader: yamlReader{path: path}, at: map[string]*yaml.Node{}, sc: Scenario{Suites: []string{"files"}}}
	f.extras().file = path
	switch roots := f.documents(content); {
	case len(f.errs) > 0:
	case len(roots) == 0 || !isScenario(roots[0]):
		return Scenario{}, errNotScenario
	case len(roots) > 1:
		f.fail(roots[1], "a file holds one scenario; move this document to a file of its own")
	default:
		f.read(ctx, roots[0], inventories)
	}
	return f.sc, f.err()
}

// isScenario reports whether a document has one of the keys that mark a scenario.
func isScenario(root *yaml.Node) bool {
	for i := 0; root.Kind == yaml.MappingNode && i < len(root.Content); i += 2 {
		if slices.Contains([]string{"name", "description", "run", "script", "faults", "expect", "checks", "before", "inventory", "from", "hosts"}, root.Content[i].Value) {
			return true
		}
	}
	return false
}

func (f *scenarioFile) read(ctx context.Context, root *yaml.Node, inventories *inventories) {
	f.directory(root)
	f.mapping(root, f.keys())
	f.mayStop()
	f.name(root)
	hasInventory := f.inventory(ctx, root, inventories)
	f.commands(root)
	f.versions()
	f.fitPostgres(ctx)
	f.faults(hasInventory)
	for _, key := range []string{"members", "voters"} {
		if n := f.at[key]; n != nil && hasInventory {
			for _, host := range n.Content {
				f.inLab(host, unaliased(host).Value)
			}
		}
	}
	f.ending()
	f.violations()
	if len(f.errs) > 0 {
		return
	}
	if _, err := f.sc.Start.twin(ctx); err != nil {
		f.fail(cmp.Or(f.at["inventory"], f.at["layout"], f.at["from"], root), "%v", err)
	}
}

var notInName = regexp.MustCompile(`[^a-z0-9.]+`)

// name checks the scenario's name, which by default comes from that of the file.
func (f *scenarioFile) name(root *yaml.Node) {
	base := strings.TrimSuffix(filepath.Base(f.path), filepath.Ext(f.path))
	valid := cmp.Or(strings.Trim(notInName.ReplaceAllString(strings.ToLower(cmp.Or(f.sc.Name, base)), "-"), "-"), "scenario")
	f.sc.Name = cmp.Or(f.sc.Name, valid)
	switch at := cmp.Or(f.at["name"], root); {
	case f.sc.Name != valid:
		f.fail(at, "a name has lower-case letters, digits, dots and hyphens; write %s", valid)
	case f.sc.Name == theWalk || isDrawn(f.sc.Name):
		f.fail(at, "the name %s is reserved for the soak test; set another with name:", f.sc.Name)
	}
}

// resolve returns a path that the file names, as seen from the working directory.
func (f *scenarioFile) resolve(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(f.dir, path)
}

// directory reads the key dir, on which all other paths depend.
func (f *scenarioFile) directory(root *yaml.Node) {
	f.dir = filepath.Dir(f.path)
	if n := unaliased(document(root.Content).get("dir")); n.Kind != 0 && n.Tag != "!!null" {
		f.dir = f.resolve(f.text(n))
		if info, err := os.Stat(f.dir); err != nil || !info.IsDir() {
			f.fail(n, "%s is not a directory; dir is relative to the scenario file", f.dir)
		}
	}
}

// absolute is resolve for processes that have another working directory.
func (f *scenarioFile) absolute(n *yaml.Node, path string) string {
	abs, err := filepath.Abs(f.resolve(path))
	if err != nil {
		f.fail(n, "%v", err)
	}
	return abs
}

// inventory loads the scenario's inventory, and reports whether that succeeded.
func (f *scenarioFile) inventory(ctx context.Context, root *yaml.Node, all *inventories) bool {
	if n := f.at["from"]; n != nil {
		return f.from(n)
	}
	if n := f.at["layout"]; n != nil {
		return f.layout(n)
	}
	path, group := all.fallback, ""
	if n := f.at["group"]; n != nil {
		group = f.text(n)
	}
	if n := f.at["inventory"]; n != nil {
		if path = f.text(n); path == "" {
			return false
		}
		path = f.resolve(path)
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			f.fail(n, "inventory %s does not exist%s", path, cmp.Or(nearestFile(path), "; paths are relative to the scenario file"))
			return false
		}
	}
	if path == "" {
		if group != "" {
			f.fail(f.at["group"], "group needs an inventory: add inventory:, or run with -inventory=FILE")
		}
		return true
	}
	if err := all.use(ctx, &f.sc, path, group); err != nil {
		f.fail(cmp.Or(f.at["inventory"], root), "%v", err)
		return false
	}
	return true
}

// layout reads the key that takes the place of an inventory, and reports whether it is valid.
func (f *scenarioFile) layout(n *yaml.Node) bool {
	for _, key := range []string{"inventory", "group"} {
		if f.at[key] != nil {
			f.fail(f.at[key], "a layout has its own inventory; remove %s or layout", key)
		}
	}
	start := &f.sc.Start
	if start.Layout = f.text(n); start.Layout == "" {
		return false
	}
	_, spares := BuiltIn()
	start.SpareHosts = append(spares, start.SpareHosts...)
	_, err := layout.Named(start.Layout)
	if err != nil {
		f.fail(n, "%v", err)
	}
	return err == nil
}

var hostName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9._-]*$`)

func (f *scenarioFile) hosts(n *yaml.Node) (hosts []string) {
	for _, item := range f.list(n) {
		h := f.text(item)
		switch _, err := netip.ParseAddr(h); {
		case h == "":
		case err != nil && !hostName.MatchString(h):
			f.fail(item, "%q is not an IP address or a host name", h)
		case slices.Contains(hosts, h):
			f.fail(item, "%s is listed twice", h)
		default:
			hosts = append(hosts, h)
		}
	}
	return hosts
}

func (f *scenarioFile) lab(n *yaml.Node) {
	kinds := []string{"embedded", "container"}
	if f.extras().lab = f.text(n); f.extras().lab != "" && !slices.Contains(kinds, f.extras().lab) {
		f.fail(n, "unknown kind of lab %q; %s", f.extras().lab, suggest(f.extras().lab, kinds))
	}
}

func (f *scenarioFile) version(n *yaml.Node) {
	if v := f.text(n); v != "" && f.knownVersion(n, v) {
		f.sc.Start.Etcd = v
	}
}

// versions reads what the hosts can install. Only hosts with a named version have packages.
func (f *scenarioFile) versions() {
	for _, n := range f.items("versions") {
		if v := f.text(n); v != "" && f.knownVersion(n, v) {
			f.extras().packages = append(f.extras().packages, v)
			f.sc.Start.Etcd = cmp.Or(f.sc.Start.Etcd, machine.EmbeddedVersion())
		}
	}
}

func (f *scenarioFile) knownVersion(n *yaml.Node, version string) bool {
	if !labHas(version) {
		f.fail(n, "labs have no etcd %s; use a release from 3.5.0 on, such as %s", version, machine.EmbeddedVersion())
	}
	return labHas(version)
}

func (f *scenarioFile) snapshot(n *yaml.Node) {
	if path := f.text(n); path != "" {
		f.sc.Start.Snapshot = f.absolute(n, path)
		if _, err := sop.ReadSnapshot(f.sc.Start.Snapshot); err != nil {
			f.fail(n, "%v", err)
		}
	}
}

// faults reads the fault specs. Their hosts can be checked only if the inventory was read.
func (f *scenarioFile) faults(checkHosts bool) {
	for _, n := range f.items("faults") {
		specs := f.text(n)
		if specs == "" || f.sc.Procedure == "" { // the steps depend on the procedure
			continue
		}
		strikes, err := ParseFaults(specs, f.sc.Procedure)
		if err != nil {
			f.fail(n, "%v", err)
		}
		for _, k := range strikes {
			f.sc.Start.Disks = f.sc.Start.Disks || needsDisks(k.Fault)
			f.sc.Start.Points = f.sc.Start.Points || needsPoints(k.Fault)
			for _, r := range k.Fault.Roles() {
				if checkHosts && !slices.Contains(fault.Roles(), r) {
					f.inLab(n, string(r))
				}
			}
			if k.Fault.Kind() == fault.KillOperator().Kind() {
				f.sc.Ending.MayDie = true
				if !f.sc.Ending.rerun && f.at["after"] == nil {
					f.fail(n, "this fault kills the command; add rerun: true under expect, or commands that clean up under after")
				}
			}
		}
		f.sc.Strikes = append(f.sc.Strikes, strikes...)
	}
}

func (f *scenarioFile) inLab(n *yaml.Node, host string) {
	if hosts := slices.Concat(f.sc.Start.members(), f.sc.Start.SpareHosts); !slices.Contains(hosts, host) && !slices.Contains(f.postgresHosts, host) {
		f.fail(n, "the lab has no host %s; it has %s. Add spare hosts under hosts", host, strings.Join(hosts, ", "))
	}
}

func (f *scenarioFile) exitStatus(n *yaml.Node) {
	items := []*yaml.Node{n}
	if n.Kind == yaml.SequenceNode && len(n.Content) > 0 {
		items = f.list(n)
	}
	for _, item := range items {
		f.sc.Ending.Statuses = append(f.sc.Ending.Statuses, f.number(item, 255))
	}
}

func (f *scenarioFile) refusal(n *yaml.Node) {
	var names []string
	for _, s := range command.Safeguards() {
		names = append(names, s.Name)
	}
	if name := f.text(n); name != "" && !slices.Contains(names, name) {
		hint := "docs/safeguards.md lists them"
		if near, ok := command.Nearest(name, names); ok {
			hint = "did you mean " + near + "?"
		}
		f.fail(n, "there is no safeguard %q; %s", name, hint)
	}
}

func (f *scenarioFile) maxWriteGap(n *yaml.Node) {
	var err error
	if f.extras().maxWriteGap, err = time.ParseDuration(n.Value); err != nil || f.extras().maxWriteGap <= 0 {
		f.fail(n, "max-write-gap is a positive duration with a unit, such as 10s or 500ms")
	}
}

// members reads a number of members, or their hosts.
func (f *scenarioFile) members(n *yaml.Node, which memberKind) {
	if n.Kind == yaml.SequenceNode {
		f.sc.Inspections = append(f.sc.Inspections, membersOn(which, f.hosts(n)))
		return
	}
	f.sc.Inspections = append(f.sc.Inspections, memberCount(which, f.number(n, 255)))
}

// ending completes the expectations that depend on each other.
func (f *scenarioFile) ending() {
	e := &f.sc.Ending
	f.extras().statesMembers = f.at["members"] != nil
	if n := f.at["refusal"]; n != nil {
		for _, key := range []string{"exit-status", "output"} {
			if f.at[key] != nil {
				f.fail(f.at[key], "refusal already sets the exit status and the output; remove %s", key)
			}
		}
		refused := refuses(n.Value)
		e.Says, e.Statuses = refused.Says, refused.Statuses
		// Faults, logins, Patroni and the load make members write. The checker refusals-harmless applies anyway.
		e.Untouched = len(f.sc.Strikes) == 0 && !f.sc.Start.Users && f.sc.Start.Postgres == nil && len(e.Then) == 0 && !e.rerun && f.extras().maxWriteGap == 0
		if slices.ContainsFunc(f.sc.Strikes, func(k Strike) bool { return k.At != At{} }) {
			e.Statuses = []int{sop.ExitFailed, sop.ExitRefused} // a refusal after the first change has status 1
		}
	}
	if e.rerun && e.Statuses == nil {
		e.Statuses, e.MayDie = []int{sop.ExitOK, sop.ExitFailed, sop.ExitRefused, sop.ExitUndecided, sop.ExitInfrastructure}, true
	}
	if n := f.at["load"]; n != nil && (f.sc.Quiet || e.Untouched) {
		f.fail(n, "no client writes in a scenario that only expects a refusal, or that creates, restores or removes the whole cluster; remove load")
	}
	if f.extras().maxWriteGap > 0 && f.sc.Quiet {
		f.fail(f.at["max-write-gap"], "max-write-gap cannot be measured: no client writes in a scenario that creates, restores or removes the whole cluster")
	}
}

// checks reads the user's check commands.
func (f *scenarioFile) checks(n *yaml.Node) {
	for _, item := range f.list(n) {
		var name, script string
		if errs := len(f.errs); item.Kind != yaml.MappingNode {
			script = f.text(item)
		} else if f.mapping(item, yamlKeys{
			"name":  func(n *yaml.Node) { name = f.text(n) },
			"shell": func(n *yaml.Node) { script = f.text(n) },
		}); script == "" && len(f.errs) == errs {
			f.fail(item, "this check has no shell command")
		}
		if script != "" {
			f.sc.Inspections = append(f.sc.Inspections, shellCheck(cmp.Or(name, firstLine(script)), f.absolute(item, "."), script))
			f.extras().shellChecks = true
		}
	}
}

// violations reads the checks that are expected to fail.
func (f *scenarioFile) violations() {
	names := f.sc.checkNames()
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			f.fail(f.at["checks"], "two checks are named %q; give each its own name:", name)
		}
	}
	for _, n := range f.items("violations") {
		switch name := f.text(n); {
		case name == "":
		case !slices.Contains(names, name):
			f.fail(n, "this scenario has no check %q; %s", name, suggest(name, names))
		default:
			f.extras().violations = append(f.extras().violations, name)
		}
	}
}
