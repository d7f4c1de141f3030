package capture

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A Group is a group of the inventory, in Ansible's YAML format.
type Group struct {
	Hosts    Entries          `yaml:"hosts,omitempty"`
	Vars     Vars             `yaml:"vars,omitempty"`
	Children map[string]Group `yaml:"children,omitempty" rule:"name"`
}

// Entries are the hosts of a group, whose order matters.
type Entries []Entry

// An Entry is a host in a group.
type Entry struct {
	Name string
	Vars Vars
}

// Vars are inventory variables with their resolved values.
type Vars map[string]yaml.Node

// MarshalYAML writes the entries as a mapping.
func (e Entries) MarshalYAML() (any, error) {
	all := &yaml.Node{Kind: yaml.MappingNode}
	for _, h := range e {
		var name, vars yaml.Node
		if err := errors.Join(name.Encode(h.Name), vars.Encode(h.Vars)); err != nil {
			return nil, err
		}
		vars.Style = yaml.FlowStyle
		all.Content = append(all.Content, &name, &vars)
	}
	return all, nil
}

// UnmarshalYAML reads the entries from a mapping.
func (e *Entries) UnmarshalYAML(n *yaml.Node) error {
	for pair := range slices.Chunk(n.Content, 2) {
		h := Entry{Name: pair[0].Value}
		if err := pair[1].Decode(&h.Vars); err != nil {
			return err
		}
		*e = append(*e, h)
	}
	return nil
}

// SetInventory takes over the result of inventory.Inventory.Twin.
func (c *Capture) SetInventory(twin []byte) error {
	var file map[string]Group
	err := yaml.Unmarshal(twin, &file)
	c.Inventory = file["all"]
	return err
}

// InventoryFile returns the inventory for a lab. Each of the given variables is replaced
// wherever it is set, or removed if its value is empty. Those in always are also set for all hosts.
func (c *Capture) InventoryFile(replaced map[string]string, always ...string) ([]byte, error) {
	replace := func(vars Vars, added []string) Vars {
		own := Vars{}
		maps.Copy(own, vars)
		for name, value := range replaced {
			if _, set := own[name]; value != "" && (set || slices.Contains(added, name)) {
				own[name] = yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value}
			} else {
				delete(own, name)
			}
		}
		return own
	}
	var edited func(g Group, added []string) Group
	edited = func(g Group, added []string) Group {
		own := Group{Vars: replace(g.Vars, added), Children: map[string]Group{}}
		for _, h := range g.Hosts {
			own.Hosts = append(own.Hosts, Entry{h.Name, replace(h.Vars, nil)})
		}
		for name, child := range g.Children {
			own.Children[name] = edited(child, nil)
		}
		return own
	}
	return encode("", map[string]Group{"all": edited(c.Inventory, always)})
}

func (g *Group) restrict(left *[]string) {
	all := []Vars{g.Vars}
	for _, h := range g.Hosts {
		all = append(all, h.Vars)
	}
	for _, vars := range all {
		if extra, ok := vars[extraConfig]; ok && extra.Kind == yaml.MappingNode {
			var kept []*yaml.Node
			for pair := range slices.Chunk(extra.Content, 2) {
				if checkExtraConfig(&yaml.Node{Kind: yaml.MappingNode, Content: pair}) == nil {
					kept = append(kept, pair...)
				} else {
					*left = append(*left, "a part of "+extraConfig)
				}
			}
			extra.Content = kept
			vars[extraConfig] = extra
		}
		maps.DeleteFunc(vars, func(name string, value yaml.Node) bool {
			refused := checkVariable(name, &value) != nil
			if refused {
				*left = append(*left, "the inventory's "+name)
			}
			return refused
		})
	}
	for _, child := range g.Children {
		child.restrict(left)
	}
}

const extraConfig = "etcd_extra_config"

var (
	// outsideVariables name files on the admin host, software to install, or ways to connect.
	outsideVariables = regexp.MustCompile(`^(ansible_|etcd_binary_|etcd_package|etcd_client_(cert|key|ca)$)`)
	aPlainValue      = regexp.MustCompile(`^(\w[\w.:@+-]*(/\d{1,3})?)?$`)
)

// checkVariable accepts the variables that etcdrill knows, with plain values and no templates.
func checkVariable(name string, value *yaml.Node) error {
	known := slices.ContainsFunc(inventory.Variables, func(v inventory.Variable) bool { return v.Name == name })
	if name != "ansible_group_priority" && (!known || outsideVariables.MatchString(name)) {
		return errors.New("a capture cannot have this variable")
	}
	if name == extraConfig {
		return checkExtraConfig(value)
	}
	items := []*yaml.Node{value}
	if name == "etcd_client_files" && value.Kind == yaml.SequenceNode {
		items = value.Content
	}
	for _, item := range items {
		if item.Kind != yaml.ScalarNode || !strings.HasPrefix(item.ShortTag(), "!!") || item.ShortTag() == "!!binary" ||
			!aPlainValue.MatchString(item.Value) && checkText("path", strings.TrimSuffix(item.Value, "/")) != nil {
			return errors.New("expected a number, a word or an absolute path, without a template")
		}
	}
	return nil
}

func checkExtraConfig(n *yaml.Node) error {
	var m map[string]any
	if n.Decode(&m) != nil {
		return errors.New("expected a mapping of settings")
	}
	values, err := settings.Requested(withInt64(m))
	for name, value := range values {
		if value != "" && err == nil {
			if err = checkSetting(name, value); err != nil {
				err = fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return err
}

func withInt64(m map[string]any) map[string]any {
	for key, value := range m {
		switch value := value.(type) {
		case int:
			m[key] = int64(value)
		case map[string]any:
			withInt64(value)
		}
	}
	return m
}
