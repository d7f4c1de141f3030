package inventory

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
)

// twinPassword stands in a twin for each password.
const twinPassword = "lab-only-password"

// Twin writes the inventory as one self-contained YAML file for a lab: the same
// groups and hosts, and the variables that etcdrill knows with their resolved
// values. Spares are hosts that may be added to the group; they keep their
// host_vars.
//
// It holds no secret, because it holds nothing else: no comment, no other
// variable and no connection setting. etcd_root_password and pg_etcd_password are replaced.
//
// It fails where something that applies to the group is not known, since the
// twin would then not behave like the cluster.
func (v *Inventory) Twin(ctx context.Context, group string, spares ...string) ([]byte, error) {
	return v.twin(ctx, group, spares, false)
}

func (v *Inventory) twin(ctx context.Context, group string, spares []string, forScripts bool) ([]byte, error) {
	g, err := v.Group(group)
	if err != nil {
		return nil, err
	}
	spares = slices.DeleteFunc(slices.Clone(spares), func(name string) bool { _, member := g.Host(name); return member })
	planned := v
	for i, name := range spares {
		if planned, err = planned.Plan(ctx, group, name, g.NextSeq()+i); err != nil {
			return nil, err
		}
	}
	var unknown []error
	linted := planned.lint(group)
	for _, f := range linted.findings() {
		if f.Unresolved && f.Level == Fault && !slices.Contains(linted.ofConnections, f) {
			unknown = append(unknown, errors.New(f.String()))
		}
	}
	if len(unknown) > 0 {
		return nil, fmt.Errorf("inventory %s: cannot build a twin while values are unknown:\n%w", v.Path, errors.Join(unknown...))
	}
	t := &twin{v: v, forScripts: forScripts, all: mapping(0), entries: map[string]map[string]*yaml.Node{}}
	wanted := map[string]map[string]any{}
	planned.mu.Lock()
	for _, name := range spares {
		x := planned.hostVars(name)
		wanted[name] = t.variables(x)
		if !slices.ContainsFunc(x.files, func(f *varsFiles) bool { _, ok := f.vars["etcd_seq"]; return ok }) {
			delete(wanted[name], "etcd_seq") // addMember chooses it
		}
	}
	planned.mu.Unlock()

	v.mu.Lock()
	defer v.mu.Unlock()
	t.setGroups()
	// What the groups alone give a host shows what it needs of its own.
	bare, err := t.read()
	if err != nil {
		return nil, err
	}
	for _, name := range v.names {
		if wanted[name] == nil {
			t.setHostVars(name, t.variables(v.hostVars(name)), t.variables(bare.hostVars(name)), "")
		}
	}
	for _, name := range spares {
		t.setHostVars(name, wanted[name], t.variables(bare.varsOfGroups(slices.Concat(bare.above(group), bare.groupsOf(name)))), "all")
	}
	if forScripts && v.origin.loader != nil {
		put(part(t.all, "vars"), twinOf, nodeOf(v.escapedPath()))
	}
	return t.text()
}

var secretKey = regexp.MustCompile(`(?i)pass|pwd|secret|://[^/@\s]*:[^/@\s]*@`)

// forTwin gives the resolved values that a twin may have.
func (x values) forTwin() map[string]any {
	vars := map[string]any{}
	for _, k := range Variables {
		y, ok := x.get(x.strongest(k.Name))
		switch {
		case !ok || strings.HasPrefix(k.Name, "ansible_") || slices.Contains(addressVariables, k.Name):
		case k.Name == "etcd_root_password" && readScalar(y.value).kind != null:
			vars[k.Name] = twinPassword
		case k.Name == varname.ClientPassword && !isEmpty(y): // Pigsty's default is an empty one
			vars[k.Name] = twinPassword
		case k.Name == varname.CACertFrom, k.Name == varname.CAKeyFrom: // a twin has a CA of its own
		case k.check == aSecret, k.check == aScopeList: // a twin has no scopes of others
		case y.unresolved == nil:
			vars[k.Name] = withoutSecrets(x.v.plain(y.value))
			if s := readScalar(y.value); s.loose && (k.check == aBool || k.check == anotherBool) {
				if b, ok := looseBool(s.text); ok {
					vars[k.Name] = b
				}
			} else if n, ok := number(s); s.loose && ok && k.check == aSeq {
				vars[k.Name] = n
			}
		}
	}
	if ip := x.address(); ip != "" {
		vars["ip"] = ip
	}
	if x.host != "" && !x.v.isPostgres(x) {
		for _, name := range postgresMarks {
			delete(vars, name) // on the host, it would make it one
		}
	}
	return vars
}

// isEmpty reports whether a variable is known to be null or an empty text.
func isEmpty(y variable) bool {
	s := readScalar(y.value)
	return s.kind == null || (s.kind == text && s.text == "")
}

// withoutSecrets leaves out the settings of a map that look like passwords.
func withoutSecrets(value any) any {
	m, ok := value.(map[string]any)
	if !ok {
		return value
	}
	kept := map[string]any{}
	for key, item := range m {
		if text, _ := item.(string); !secretKey.MatchString(key) && !(strings.Contains(text, "@") && secretKey.MatchString(text)) {
			kept[key] = withoutSecrets(item)
		}
	}
	return kept
}

// A twin is the YAML of a lab's inventory while it is built.
type twin struct {
	v          *Inventory
	forScripts bool // see TwinForScripts
	all        *yaml.Node
	entries    map[string]map[string]*yaml.Node // the variables of each host, by group
}

func mapping(style yaml.Style) *yaml.Node { return &yaml.Node{Kind: yaml.MappingNode, Style: style} }

// put adds a pair to a mapping, and gives its value.
func put(m *yaml.Node, key string, value *yaml.Node) *yaml.Node {
	m.Content = append(m.Content, nodeOf(key), value)
	return value
}

// part gives the mapping under a key, and makes it where there is none.
func part(m *yaml.Node, key string) *yaml.Node {
	for i := 0; i < len(m.Content); i += 2 {
		if m.Content[i].Value == key {
			return m.Content[i+1]
		}
	}
	return put(m, key, mapping(0))
}

// nodeOf writes a value of Host.Vars so that it is read as the same.
func nodeOf(value any) *yaml.Node {
	switch value := value.(type) {
	case map[string]any:
		m := mapping(0)
		for _, key := range slices.Sorted(maps.Keys(value)) {
			put(m, key, nodeOf(value[key]))
		}
		return m
	case []any:
		list := &yaml.Node{Kind: yaml.SequenceNode}
		for _, item := range value {
			list.Content = append(list.Content, nodeOf(item))
		}
		return list
	case string:
		n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value}
		if isTemplate(value) {
			n.Tag, n.Style = "!unsafe", yaml.DoubleQuotedStyle
		} else if readPlain(value).kind != text {
			n.Style = yaml.DoubleQuotedStyle
		}
		return n
	case template:
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: string(value), Style: yaml.DoubleQuotedStyle}
	case nil:
		return plainNode("null", 0)
	}
	return plainNode(fmt.Sprint(value), 0)
}

// setGroups writes every group as a child of all, with its hosts and variables.
func (t *twin) setGroups() {
	v, children := t.v, mapping(0)
	for _, name := range v.order {
		g, n := v.groups[name], t.all
		if name != "all" {
			n = mapping(0)
		}
		for _, e := range g.entries {
			t.entry(n, e.host, name)
		}
		resolved, own := t.variables(v.groupVars(name)), v.ownVars(name)
		for _, key := range inOrder(resolved) {
			if _, set := own.raw(own.strongest(key)); set {
				put(part(n, "vars"), key, nodeOf(resolved[key]))
			}
		}
		if name == "all" {
			continue
		}
		if g.priority != 1 {
			put(part(n, "vars"), "ansible_group_priority", nodeOf(g.priority))
		}
		for _, child := range g.children {
			put(part(n, "children"), child, plainNode("", 0))
		}
		if name != "ungrouped" || len(n.Content) > 0 {
			put(children, name, n)
		}
	}
	put(t.all, "children", children)
}

// entry gives the variables of a host in a group, and lists the host there first
// if need be.
func (t *twin) entry(n *yaml.Node, host, group string) *yaml.Node {
	if t.entries[host] == nil {
		t.entries[host] = map[string]*yaml.Node{}
	}
	if t.entries[host][group] == nil {
		t.entries[host][group] = put(part(n, "hosts"), host, mapping(yaml.FlowStyle))
	}
	return t.entries[host][group]
}

// setHostVars gives a host the wanted values that it does not inherit. Those of
// etcd go to its entry in an etcd group, so that the others outlast its removal.
// With a group, all go to an entry in that one.
func (t *twin) setHostVars(host string, wanted, inherited map[string]any, group string) {
	for _, key := range inOrder(wanted) {
		value := wanted[key]
		has, inherits := inherited[key]
		mark := slices.Contains(postgresMarks, key) && t.v.hostVars(host).setOnHost(key)
		if inherits && reflect.DeepEqual(has, value) && !mark {
			continue
		}
		in := group
		if in == "" {
			in = t.v.postgresEntry(host).group
			for _, e := range t.v.hosts[host].entries {
				if !strings.HasPrefix(key, "etcd_") && slices.Contains(t.v.etcdGroups(), in) && !t.v.numbered(in) {
					in = e.group
				}
				if strings.HasPrefix(key, "etcd_") && slices.ContainsFunc(t.v.above(e.group), func(name string) bool { return slices.Contains(t.v.etcdGroups(), name) }) {
					in = e.group
				}
			}
		}
		put(t.entry(t.all, host, in), key, nodeOf(value))
	}
}

func (t *twin) text() ([]byte, error) {
	root := mapping(0)
	put(root, "all", t.all)
	var b bytes.Buffer
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	if err := errors.Join(e.Encode(root), e.Close()); err != nil {
		return nil, fmt.Errorf("write the twin's inventory: %w", err)
	}
	return b.Bytes(), nil
}

func (t *twin) read() (*Inventory, error) {
	content, err := t.text()
	if err != nil {
		return nil, err
	}
	return Parse("of the twin", content)
}
