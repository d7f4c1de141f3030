package container

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/lab/internal/address"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// mark is the prefix of the first line of a lab's inventory. The lab's directory follows it.
const mark = "# etcdrill machines: "

// DirOf returns the lab directory that is named in an inventory's leading comments. It returns
// false for any other inventory.
func DirOf(content []byte) (dir string, ok bool) {
	dir = inventory.Marked(content, mark)
	return dir, dir != ""
}

// reach holds an inventory's SSH connection settings.
type reach struct {
	Key        string // private key
	CommonArgs string // ssh options
}

// translate derives the lab's inventory from another inventory. It maps the addresses,
// replaces all Ansible connection variables with the lab's, and drops the hosts that are not
// machines of the lab. An alias stays if its ip or its ansible_host is one. It also returns the dropped hosts.
func translate(content []byte, mapped func(netip.Addr) (netip.Addr, bool), machine func(host string) bool, r reach) (text []byte, left []string, err error) {
	if iniHeading.Match(content) {
		text, err = translateINI(address.Replace(content, mapped), machine, r)
		return text, nil, err
	}
	var doc yaml.Node
	if err := yaml.Unmarshal(address.Replace(content, mapped), &doc); err != nil {
		return nil, nil, fmt.Errorf("read inventory: %w", err)
	}
	if len(doc.Content) != 1 || doc.Content[0].Kind != yaml.MappingNode {
		return nil, nil, errors.New("read inventory: its top level is not a mapping")
	}
	root := doc.Content[0]
	t := translator{machine: machine, machineOf: aliasResolver(address.Replace(content, mapped), machine), seen: map[*yaml.Node]bool{}}
	for i := 0; i+1 < len(root.Content); i += 2 {
		t.group(root.Content[i+1])
	}
	all := child(root, "all")
	vars := child(all, "vars")
	set := func(name, value string) {
		vars.Content = append(vars.Content, scalar(name), scalar(value))
	}
	set("ansible_user", "dba")
	set("ansible_ssh_private_key_file", r.Key)
	set("ansible_ssh_common_args", r.CommonArgs)

	var b bytes.Buffer
	enc := yaml.NewEncoder(&b)
	enc.SetIndent(2)
	if err := errors.Join(enc.Encode(&doc), enc.Close()); err != nil {
		return nil, nil, fmt.Errorf("write inventory: %w", err)
	}
	slices.Sort(t.left)
	return b.Bytes(), slices.Compact(t.left), nil
}

var (
	iniHeading    = regexp.MustCompile(`^\[[\w:]+\]\n`)
	iniConnection = regexp.MustCompile(`\b(ansible_\w+)\s*=\s*(\S*)`)
)

// translateINI adds the lab's connection variables to an INI inventory that was written for
// a lab. Its only connection variable may be an ansible_host that is a machine.
func translateINI(content []byte, machine func(host string) bool, r reach) ([]byte, error) {
	for _, set := range iniConnection.FindAllStringSubmatch(string(content), -1) {
		if set[1] != "ansible_host" || !machine(set[2]) {
			return nil, fmt.Errorf("read inventory: its %s may lead outside of the lab", set[1])
		}
	}
	return fmt.Appendf(nil, "%s\n[all:vars]\nansible_user=dba\nansible_ssh_private_key_file=%s\nansible_ssh_common_args='%s'\n", content, r.Key, r.CommonArgs), nil
}

// check parses a lab's inventory as a procedure would, and reports hosts that would be reached
// outside the lab.
func check(text []byte, machine func(host string) bool) error {
	inv, err := inventory.Parse("of the lab", text)
	if err != nil {
		return err
	}
	var errs []error
	for _, name := range inv.Groups() {
		g, err := inv.Group(name)
		if err != nil {
			return err
		}
		for _, h := range g.Hosts {
			_, err := netip.ParseAddr(h.Name)
			if alias := err != nil; !machine(h.Addr) || h.Addr != h.Name && !alias || h.Connection != "ssh" || h.SSHPort != 0 {
				errs = append(errs, fmt.Errorf("host %s of group %s would be reached outside of the lab", h.Name, name))
			}
		}
	}
	return errors.Join(errs...)
}

// aliasResolver returns a function that gives the machine which an alias of an inventory stands for, or "".
func aliasResolver(content []byte, machine func(host string) bool) func(name string) string {
	inv, err := inventory.Parse("of the lab", content)
	return func(name string) string {
		if err != nil || machine(name) { // check reports the error
			return ""
		}
		h := inv.Host(name)
		if _, err := netip.ParseAddr(name); err != nil && machine(cmp.Or(h.IP, h.Addr)) {
			return cmp.Or(h.IP, h.Addr)
		}
		return ""
	}
}

type translator struct {
	machine   func(host string) bool
	machineOf func(alias string) string
	left      []string
	seen      map[*yaml.Node]bool // aliases may form cycles
}

// group translates a group and its descendants.
func (t *translator) group(n *yaml.Node) {
	n = inventory.ResolveAlias(n)
	if n == nil || n.Kind != yaml.MappingNode || t.seen[n] {
		return
	}
	t.seen[n] = true
	for i := 0; i+1 < len(n.Content); i += 2 {
		value := inventory.ResolveAlias(n.Content[i+1])
		switch n.Content[i].Value {
		case "<<":
			t.merged(value, t.group)
		case "vars":
			t.vars(value)
		case "hosts":
			t.hosts(value)
		case "children":
			if value != nil && value.Kind == yaml.MappingNode {
				for j := 1; j < len(value.Content); j += 2 {
					t.group(value.Content[j])
				}
			}
		}
	}
}

func (t *translator) hosts(n *yaml.Node) {
	if n == nil || n.Kind != yaml.MappingNode || t.seen[n] {
		return
	}
	t.seen[n] = true
	var kept []*yaml.Node
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		switch {
		case key.Value == "<<":
			t.merged(inventory.ResolveAlias(value), t.hosts)
		case t.machineOf(key.Value) != "":
			own := &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle}
			if vars := inventory.ResolveAlias(value); vars != nil && vars.Kind == yaml.MappingNode {
				t.vars(vars)
				own.Content = slices.Clone(vars.Content)
			}
			own.Content = append(own.Content, scalar("ansible_host"), scalar(t.machineOf(key.Value)))
			value = own
		case !t.machine(key.Value):
			t.left = append(t.left, key.Value)
			continue
		default:
			t.vars(inventory.ResolveAlias(value))
		}
		kept = append(kept, key, value)
	}
	n.Content = kept
}

// vars removes the ansible_ variables, which control how a host is reached.
func (t *translator) vars(n *yaml.Node) {
	if n == nil || n.Kind != yaml.MappingNode || t.seen[n] {
		return
	}
	t.seen[n] = true
	var kept []*yaml.Node
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		if strings.HasPrefix(key.Value, "ansible_") {
			continue
		}
		if key.Value == "<<" {
			t.merged(inventory.ResolveAlias(value), t.vars)
		}
		kept = append(kept, key, value)
	}
	n.Content = kept
}

// merged calls through for each mapping of a merge key, which may have one or several.
func (t *translator) merged(n *yaml.Node, through func(*yaml.Node)) {
	if n == nil {
		return
	}
	if n.Kind == yaml.SequenceNode {
		for _, c := range n.Content {
			through(inventory.ResolveAlias(c))
		}
		return
	}
	through(n)
}

// child returns the mapping under a key, and creates it if it is missing or empty.
func child(n *yaml.Node, name string) *yaml.Node {
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value != name {
			continue
		}
		v := inventory.ResolveAlias(n.Content[i+1])
		if v == nil || v.Kind != yaml.MappingNode {
			v = &yaml.Node{Kind: yaml.MappingNode}
			n.Content[i+1] = v
		}
		v.Style &^= yaml.FlowStyle
		return v
	}
	v := &yaml.Node{Kind: yaml.MappingNode}
	n.Content = slices.Insert(n.Content, 0, scalar(name), v)
	return v
}

func scalar(s string) *yaml.Node {
	n := &yaml.Node{}
	n.SetString(s)
	return n
}
