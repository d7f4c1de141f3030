package inventory

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
)

// ErrNoGroup means that there is no group with the given name, or that no name was given and
// there are several groups. The error lists the existing groups.
var ErrNoGroup = errors.New("no such group")

// Limits of an inventory. One that exceeds them is refused.
const (
	maxFileSize = 64 << 20
	maxHosts    = 200_000
	maxEntries  = 2_000_000 // hosts, counted once for each group that lists them
	maxValues   = 1_500_000 // in one file; each takes a few hundred bytes of memory
	maxMembers  = 255       // hosts of the group that is used; several checks compare each with each
	depthLimit  = 64        // of groups, directories, values and references
)

// errLimit marks the errors of an inventory that exceeds a limit.
var errLimit = errors.New("limit exceeded")

// checkValues refuses a file that would take too much memory to parse. Without parsing it, it
// counts the characters that can begin a value.
func checkValues(content []byte) error {
	n := 0
	for _, mark := range []string{",", ":", "[", "{", "- ", "? ", "\n"} {
		n += bytes.Count(content, []byte(mark))
	}
	if n > maxValues {
		return fmt.Errorf("%w: the file has more than %d values and lines; split it", errLimit, maxValues)
	}
	return nil
}

// An Inventory is the content of an inventory file or directory, together with the group_vars,
// host_vars and ansible.cfg that apply to it. It is immutable and safe for concurrent use.
type Inventory struct {
	Path string
	// Lab is the control socket of the lab that the file belongs to, from a leading comment "#
	// etcdrill lab: /path/control.sock". It is "" for real hosts.
	Lab string

	origin  origin
	content []byte    // of Path; nil for a directory
	sources []*source // inventory files, in the order of reading
	groups  map[string]*group
	order   []string // names of groups, in the order of first mention
	edges   map[[2]string]bool
	hosts   map[string]*hostRecord
	names   []string // of hosts, in the order of first mention
	entries int
	defects []defect

	config   *Config
	settings layer      // what ansible.cfg and the environment set
	varsDirs []*varsDir // lowest precedence first
	watched  map[string]fileState
	answers  map[question]answer
	// encrypted has the paths of the files that come from the vault.
	encrypted map[string]bool
	isFrozen  atomic.Bool // see Freeze

	mu          sync.Mutex // guards the caches below
	ancestors   map[string][]string
	plains      map[*yaml.Node]any
	expansion   int // how many more pairs of values may be read
	clusters    []string
	allNumbered *bool // whether there are etcd groups, and all are numbered
}

// A source is one inventory file.
type source struct {
	path    string
	file    string // as Finding.File has it
	index   int
	content []byte
	format  format
	root    *yaml.Node // of YAML
	ini     []iniSection
}

// format is the language of a source.
type format int

const (
	formatYAML format = iota
	formatINI
	formatDynamic // a script or a plugin's configuration, which Ansible runs
	formatPlanned // no file: a host that is about to be added
)

// group is one group, gathered from every place that mentions it.
type group struct {
	name     string
	at       place
	entries  []entry
	vars     layer // set in inventory files
	children []string
	parents  []string
	mappings []*yaml.Node // the `hosts` values, empty ones included
	depth    int          // length of the longest path from all, as in Ansible
	priority int64        // ansible_group_priority
}

// hostRecord is one host, gathered from every place that mentions it.
type hostRecord struct {
	entries []entry
	vars    layer // set in inventory files
	listed  layer // where ansible-inventory differs; see Config.needsAnsible
}

// entry is one host in one group.
type entry struct {
	host    string
	group   string
	source  *source
	key     *yaml.Node
	mapping *yaml.Node // the mapping that contains the entry
	ranged  bool       // the key is a range of hosts
	vars    []variable
}

func (e entry) at() place { return place{e.source.file, e.key.Line} }

// variable is a value and the place where it was set.
type variable struct {
	name  string
	key   *yaml.Node
	value *yaml.Node // never an alias
	on    string     // "all.vars", "group NAME" or "host NAME"
	file  string
	// secrets are the words of the value that must not be shown. Only values.get sets them.
	secrets []string
	// unresolved is why the value is still a template or encrypted. Only
	// values.get sets it.
	unresolved *unresolved
}

func (x variable) at() place { return place{x.file, x.key.Line} }

// place is a line of a file. The file is "" for the one at Inventory.Path.
type place struct {
	file string
	line int
}

func (p place) String() string {
	switch {
	case p.file == "":
		return fmt.Sprintf("line %d", p.line)
	case p.line == 0:
		return p.file
	}
	return fmt.Sprintf("%s:%d", p.file, p.line)
}

func (p place) finding(level Level, text, fix string) Finding {
	return Finding{File: p.file, Line: p.line, Level: level, Text: text, Fix: fix}
}

// defect is a finding about structure. It affects only the group it is in.
type defect struct {
	group string // "" for the inventory as a whole
	// hides is set where hosts or variables of the group could not be read.
	hides bool
	Finding
}

// Read reads an inventory file or directory as a zero Loader does: with its
// group_vars and host_vars, and without an ansible.cfg.
func Read(path string) (*Inventory, error) {
	return new(Loader).Load(context.Background(), path)
}

// Parse parses one inventory file from memory. The path is used only as a name. Parse reads no
// other files and never runs Ansible. It fails only on a syntax error or if the file is not an
// inventory.
func Parse(path string, content []byte) (*Inventory, error) {
	v, err := parse(path, content)
	if err != nil {
		return nil, fmt.Errorf("inventory %s: %w", path, err)
	}
	return v, nil
}

func parse(path string, content []byte) (*Inventory, error) {
	return origin{path: path, files: map[string][]byte{path: bytes.Clone(content)}}.load(context.Background())
}

// Bytes is the file at Path as it was read. It is nil for a directory.
func (v *Inventory) Bytes() []byte { return bytes.Clone(v.content) }

// Groups returns the names of the groups that contain members: groups with a host that has its
// own etcd_seq, and a group named etcd that has any host. Without those, it is the group
// etcd_cluster.
func (v *Inventory) Groups() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.etcdGroups())
}

func (v *Inventory) etcdGroups() []string {
	if v.clusters != nil {
		return v.clusters
	}
	numbered := func(e entry) bool { return v.hostVars(e.host).setOnHost("etcd_seq") }
	inline := func(e entry) bool {
		return slices.ContainsFunc(e.vars, func(x variable) bool { return x.name == "etcd_seq" })
	}
	candidates := slices.DeleteFunc(slices.Clone(v.order), func(name string) bool { return name == "all" || name == "ungrouped" })
	holds, members := map[string]bool{}, map[string]bool{}
	for _, name := range candidates {
		g := v.groups[name]
		_, named := v.ownVars(name).raw("etcd_cluster")
		if name == defaultCluster || slices.ContainsFunc(g.entries, inline) || named && slices.ContainsFunc(g.entries, numbered) {
			for _, e := range v.hostsOf(name) {
				holds[name], members[e.host] = true, true
			}
		}
	}
	// An etcd_seq in host_vars does not say which of the host's groups it is for.
	v.clusters = slices.DeleteFunc(candidates, func(name string) bool {
		entries := v.groups[name].entries
		return !holds[name] && (len(entries) == 0 || slices.ContainsFunc(entries, func(e entry) bool { return members[e.host] || !numbered(e) }))
	})
	if len(v.clusters) == 0 && len(v.hostsOf(autobaseGroup)) > 0 {
		v.clusters = []string{autobaseGroup}
	}
	return v.clusters
}

// Choose returns the name of the group to work on. If name is empty, it chooses etcd, or else
// the only group with members. It never guesses among several. The error is ErrNoGroup.
func (v *Inventory) Choose(name string) (string, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	names := v.etcdGroups()
	if name = cmp.Or(name, v.groupVars("all").text(varname.MembersGroup, "")); name != "" {
		if _, ok := v.groups[name]; ok {
			return name, nil
		}
		return "", v.noGroup(name)
	}
	if slices.Contains(names, defaultCluster) {
		return defaultCluster, nil
	}
	if len(names) == 1 {
		return names[0], nil
	}
	return "", v.noGroup("")
}

func (v *Inventory) noGroup(name string) error {
	there := "it has no hosts in a group etcd or etcd_cluster, and none with etcd_seq"
	if names := v.etcdGroups(); len(names) > 0 {
		there = "groups with members: " + strings.Join(names, ", ")
	}
	for _, d := range v.defects {
		if d.Unresolved || d.group == cmp.Or(name, defaultCluster) {
			there += "; " + d.String()
		}
	}
	if len(v.etcdGroups()) == 0 {
		there += v.howToChooseGroup()
	}
	where := ""
	if v.Path != "" {
		where = "inventory " + v.Path + ": "
	}
	if name == "" {
		return fmt.Errorf("%s%w: %s, the default; %s", where, ErrNoGroup, defaultCluster, there)
	}
	return fmt.Errorf("%s%w: %s; %s", where, ErrNoGroup, name, there)
}

// Marked returns the text after a marker in the leading comments of an inventory, or "" if the
// marker is absent.
func Marked(content []byte, mark string) string {
	content = bytes.TrimPrefix(content, []byte("\ufeff"))
	for line := range strings.Lines(string(content)) {
		line = strings.TrimSpace(line)
		if rest, ok := strings.CutPrefix(line, mark); ok {
			return strings.TrimSpace(rest)
		}
		if line != "" && line != "---" && !strings.HasPrefix(line, "#") {
			return ""
		}
	}
	return ""
}

// declare returns the group with that name, and creates it if necessary.
func (v *Inventory) declare(name string, at place) *group {
	g, ok := v.groups[name]
	if !ok {
		g = &group{name: name, at: at, priority: 1, vars: layer{}}
		v.groups[name] = g
		v.order = append(v.order, name)
	}
	return g
}

// link makes one declared group the child of another.
func (v *Inventory) link(parent, child string) {
	if edge := [2]string{parent, child}; child != "all" && !v.edges[edge] {
		v.edges[edge] = true
		v.groups[child].parents = append(v.groups[child].parents, parent)
		v.groups[parent].children = append(v.groups[parent].children, child)
	}
}

// setGroupVar sets a variable of a group in an inventory file.
func (v *Inventory) setGroupVar(g *group, x variable) {
	if x.name != "ansible_group_priority" {
		v.set(g.vars, x)
	} else if n, ok := number(readScalar(x.value)); ok {
		g.priority = n
	}
}

func onGroup(name string) string {
	if name == "all" {
		return "all.vars"
	}
	return "group " + name
}

// addHosts adds the hosts that the key of e expands to, to e's group. It fails if the key is
// invalid, or with errLimit.
func (v *Inventory) addHosts(e entry) error {
	names, port, err := expandPattern(e.key.Value)
	if err != nil {
		return err
	}
	e.ranged = len(names) > 1
	for _, e.host = range names {
		_, known := v.hosts[e.host]
		if err := v.addHost(e); err != nil {
			return err
		}
		h := v.hosts[e.host]
		if port != "" && !known { // Ansible takes the port of the first mention only
			h.vars["ansible_port"] = variable{name: "ansible_port", key: e.key, value: plainNode(port, e.key.Line), on: "host " + e.host, file: e.source.file}
		}
		for _, x := range e.vars {
			x.on = "host " + e.host
			v.set(h.vars, x)
		}
	}
	return nil
}

// addHost adds one host to e's group, without variables.
func (v *Inventory) addHost(e entry) error {
	h, ok := v.hosts[e.host]
	if !ok {
		h = &hostRecord{vars: layer{}}
		v.hosts[e.host], v.names = h, append(v.names, e.host)
	}
	if v.entries++; len(v.names) > maxHosts {
		return fmt.Errorf("%w: the inventory has more than %d hosts", errLimit, maxHosts)
	} else if v.entries > maxEntries {
		return fmt.Errorf("%w: the groups list more than %d hosts in total", errLimit, maxEntries)
	}
	h.entries = append(h.entries, e)
	v.groups[e.group].entries = append(v.groups[e.group].entries, e)
	return nil
}

// setDepths computes the depth of every group. It breaks the cycles that groups can form by
// listing each other as children.
func (v *Inventory) setDepths() error {
	const open = -1
	done := map[string]int{"all": 0}
	var depth func(name string) int
	depth = func(name string) int {
		if d, ok := done[name]; ok {
			return d // open in a cycle; the caller ignores it
		}
		done[name] = open
		g, d := v.groups[name], 1
		for _, p := range g.parents {
			at := depth(p)
			if at == open {
				v.defects = append(v.defects, defect{group: name,
					Finding: g.at.finding(Fault, fmt.Sprintf("group %s is its own ancestor", name), "remove it from one of its parent groups")})
				continue
			}
			d = max(d, at+1)
		}
		done[name], g.depth = d, d
		return d
	}
	for _, name := range v.order {
		if depth(name) > depthLimit {
			return fmt.Errorf("%s: %w", v.groups[name].at, nestedTooDeep(name))
		}
	}
	return nil
}

func nestedTooDeep(group string) error {
	return fmt.Errorf("%w: group %s is nested more than %d levels deep", errLimit, group, depthLimit)
}

// lineage returns a group followed by its ancestors or descendants.
func (v *Inventory) lineage(name string, next func(*group) []string) []string {
	names, seen := []string{name}, map[string]bool{name: true}
	for i := 0; i < len(names); i++ {
		g, ok := v.groups[names[i]]
		if !ok {
			continue
		}
		for _, n := range next(g) {
			if !seen[n] {
				names, seen[n] = append(names, n), true
			}
		}
	}
	return names
}

func (v *Inventory) above(name string) []string {
	names, ok := v.ancestors[name]
	if !ok {
		names = slices.Clip(v.lineage(name, func(g *group) []string { return g.parents }))
		v.ancestors[name] = names
	}
	return names
}

func (v *Inventory) below(name string) []string {
	return v.lineage(name, func(g *group) []string { return g.children })
}

// hostsOf returns the hosts of a group and of its descendants, without duplicates.
func (v *Inventory) hostsOf(name string) []entry {
	var hosts []entry
	seen := map[string]bool{}
	for _, n := range v.below(name) {
		g, ok := v.groups[n]
		if !ok {
			continue
		}
		for _, e := range g.entries {
			if !seen[e.host] {
				seen[e.host] = true
				hosts = append(hosts, e)
			}
		}
	}
	slices.SortStableFunc(hosts, compareEntries)
	return hosts
}

func compareEntries(a, b entry) int {
	return cmp.Or(cmp.Compare(a.source.index, b.source.index), cmp.Compare(a.key.Line, b.key.Line))
}
