package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/target"
)

// A reader turns one YAML document into a Scenario. docs/lab/scenarios.md and
// scenario.schema.json describe the format.
type reader struct {
	yamlReader
	sc      scenario.Scenario
	targets []target.Target
	// at has the value of each key that the file sets, those of expect included.
	at  map[string]*yaml.Node
	dir string // that paths are relative to
	// snapshots are the files that commands write, as the scenario file names them.
	snapshots     []string
	postgresHosts []string
	outcome       string       // the value of expect.outcome
	preparations  []*yaml.Node // the fault specs under before
}

// keys are the keys of the file. Those without a function depend on others, and are read
// by the methods that read calls.
func (f *reader) keys() yamlKeys {
	return f.noting(yamlKeys{
		"name":           func(n *yaml.Node) { f.sc.Name = f.text(n) },
		"description":    func(n *yaml.Node) { f.sc.Description = f.text(n) },
		"tier":           f.tier,
		"suites":         f.suites,
		"dir":            nil,
		"cluster":        f.cluster,
		"with":           nil,
		"load":           f.load,
		"workload":       f.workload,
		"advice":         func(n *yaml.Node) { f.sc.Advice = f.text(n) },
		"inventory":      nil,
		"from":           nil,
		"layout":         nil,
		"group":          nil,
		"hosts":          func(n *yaml.Node) { f.sc.Start.SpareHosts = f.hosts(n) },
		"etcd":           f.version,
		"versions":       nil,
		"snapshot":       f.snapshot,
		"lab":            f.lab,
		"postgres":       f.postgres,
		"before":         nil,
		"run":            nil,
		"script":         nil,
		"timeout":        nil,
		"leader-timeout": func(n *yaml.Node) { f.sc.Patience = f.duration(n, "leader-timeout", "8s") },
		"faults":         nil,
		"random-faults":  nil,
		"after":          nil,
		"expect":         func(n *yaml.Node) { f.mapping(n, f.expectKeys()) },
		"checks":         f.checks,
	})
}

// noting makes each key record its value in f.at.
func (f *reader) noting(keys yamlKeys) yamlKeys {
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
func (f *reader) items(key string) []*yaml.Node {
	if f.at[key] == nil {
		return nil
	}
	return f.list(f.at[key])
}

// errNotScenario marks a YAML file of another kind, such as an inventory or a playbook.
var errNotScenario = errors.New("not a scenario file")

// Read reads a file that has one scenario. The error lists all that is wrong with it.
func Read(ctx context.Context, path string, inventories *scenario.Inventories) (scenario.Scenario, error) {
	all, err := readFile(ctx, path, inventories)
	if len(all) == 0 {
		return scenario.Scenario{}, err
	}
	if len(all) > 1 {
		err = errors.Join(err, fmt.Errorf("%s has several scenarios", path))
	}
	return all[0], err
}

func readFile(ctx context.Context, path string, inventories *scenario.Inventories) ([]scenario.Scenario, error) {
	content, err := readUpToLimit(path)
	if err != nil {
		return nil, err
	}
	return parse(ctx, path, content, inventories)
}

// ReadBuiltIn reads the content of a file of the built-in suites. Its scenarios have neither a file nor a directory.
func ReadBuiltIn(path string, content []byte) ([]scenario.Scenario, error) {
	all, err := parse(context.Background(), path, content, &scenario.Inventories{})
	for i := range all {
		all[i].Dir = ""
		all[i].File = ""
		all[i].Selector = ""
	}
	return all, err
}

// parse reads a scenario from each YAML document.
func parse(ctx context.Context, path string, content []byte, inventories *scenario.Inventories) (all []scenario.Scenario, err error) {
	whole := &yamlReader{path: path}
	roots := whole.documents(content)
	if len(roots) > 0 && (isScenario(roots[0]) || looksLikeScenario(content)) {
		for _, root := range roots {
			whole.checkCharacters(root)
		}
	}
	if len(roots) > 0 && isScenario(roots[0]) {
		whole.checkTags(content, roots)
	}
	if len(whole.errs) > 0 {
		return nil, whole.err()
	}
	if len(roots) == 0 || !isScenario(roots[0]) {
		return nil, errNotScenario
	}
	targets := target.All()
	for _, root := range roots {
		f := &reader{yamlReader: yamlReader{path: path}, targets: targets, at: map[string]*yaml.Node{}}
		f.sc.Suites = []string{defaultSuite}
		f.sc.File = path
		f.read(ctx, root, inventories)
		if len(roots) > 1 {
			f.nameAmong(all, root)
		}
		all = append(all, f.sc)
		whole.errs = append(whole.errs, f.errs...)
	}
	return all, whole.err()
}

// nameAmong checks the name of a scenario that shares its file with others.
func (f *reader) nameAmong(earlier []scenario.Scenario, root *yaml.Node) {
	f.sc.Selector = "#" + f.sc.Name
	if f.at["name"] == nil {
		f.fail(root, "this file has several scenarios, so each needs the key name")
	} else if slices.ContainsFunc(earlier, func(sc scenario.Scenario) bool { return sc.Name == f.sc.Name }) {
		f.fail(f.at["name"], "an earlier scenario of this file has the name %s", f.sc.Name)
	}
}

// defaultSuite is the suite of a scenario that names none.
const defaultSuite = "files"

func (f *reader) suites(n *yaml.Node) {
	var names []string
	for _, item := range f.list(n) {
		name := f.text(item)
		if notInName.MatchString(strings.ReplaceAll(name, "-", "")) {
			f.fail(item, "the name of a suite has lower-case letters, digits, dots and hyphens")
		}
		names = append(names, name)
	}
	if len(names) > 0 {
		f.sc.Suites = names
	}
}

func (f *reader) tier(n *yaml.Node) {
	tiers := []string{string(scenario.Smoke), string(scenario.PR), string(scenario.Nightly)}
	f.sc.Tier = scenario.Tier(f.oneOf(tiers, n, "tier"))
}

// isScenario reports whether a document has one of the keys that mark a scenario.
func isScenario(root *yaml.Node) bool {
	for i := 0; root.Kind == yaml.MappingNode && i < len(root.Content); i += 2 {
		if slices.Contains([]string{"name", "description", "run", "script", "workload", "faults", "expect", "checks", "before", "inventory", "from", "hosts"}, root.Content[i].Value) {
			return true
		}
	}
	return false
}

func (f *reader) read(ctx context.Context, root *yaml.Node, inventories *scenario.Inventories) {
	f.directory(root)
	f.mapping(root, f.keys())
	f.mayStop()
	f.name(root)
	hasInventory := f.inventory(ctx, root, inventories)
	f.commands(root)
	f.versions()
	f.terms("with", scenario.StartTerms())
	f.fitPostgres(ctx)
	f.faults(hasInventory)
	f.randomFaults()
	f.namedChecks()
	for _, key := range []string{"members", "voters"} {
		if n := f.at[key]; n != nil && hasInventory {
			for _, host := range n.Content {
				f.inLab(host, unquoted(unaliased(host)).Value)
			}
		}
	}
	f.ending()
	f.diagnosis()
	f.checkWorkload(root)
	f.violations()
	if len(f.errs) > 0 {
		return
	}
	if f.sc.IsPortable {
		f.moveToInventory(ctx, root, inventories)
	}
	if _, err := scenario.TwinOf(ctx, f.sc.Start); err != nil && f.sc.SkipReason == "" {
		f.fail(cmp.Or(f.at["inventory"], f.at["layout"], f.at["from"], f.at["cluster"], root), "%v", err)
	}
}

var notInName = regexp.MustCompile(`[^a-z0-9.]+`)

// name checks the scenario's name, which by default comes from that of the file.
func (f *reader) name(root *yaml.Node) {
	base := strings.TrimSuffix(filepath.Base(f.path), filepath.Ext(f.path))
	valid := cmp.Or(strings.Trim(notInName.ReplaceAllString(strings.ToLower(cmp.Or(f.sc.Name, base)), "-"), "-"), "scenario")
	f.sc.Name = cmp.Or(f.sc.Name, valid)
	switch at := cmp.Or(f.at["name"], root); {
	case f.sc.Name != valid:
		f.fail(at, "a name has lower-case letters, digits, dots and hyphens; write %s", valid)
	case f.sc.Name == scenario.WalkName || scenario.IsWalkRun(f.sc.Name):
		f.fail(at, "the name %s is reserved for the soak test; set another with name:", f.sc.Name)
	}
}

// resolve returns a path that the file names, as seen from the working directory.
func (f *reader) resolve(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(f.dir, path)
}

// directory reads the key dir, on which all other paths depend.
func (f *reader) directory(root *yaml.Node) {
	f.dir = filepath.Dir(f.path)
	if n := unaliased(Document(root.Content).Get("dir")); n.Kind != 0 && n.Tag != "!!null" {
		f.dir = f.resolve(f.text(n))
		if info, err := os.Stat(f.dir); err != nil || !info.IsDir() {
			f.fail(n, "%s is not a directory; dir is relative to the scenario file", f.dir)
		}
	}
}

// absolute is resolve for processes that have another working directory.
func (f *reader) absolute(n *yaml.Node, path string) string {
	abs, err := filepath.Abs(f.resolve(path))
	if err != nil {
		f.fail(n, "%v", err)
	}
	return abs
}
