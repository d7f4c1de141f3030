package inventory

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// An inventory can run programs, through SSH options, templates and the paths of programs. So a job with access to
// production does not read a pull request's inventory. It reads its own, with the hosts and plain values of the other.

// proposable are the variables that say what the cluster should be. None of them says how to reach a host, or names a program.
var proposable = []string{
	"etcd_seq", "etcd_member_name", "etcd_cluster", "etcd_data", "etcd_wal_dir", "etcd_port", "etcd_peer_port",
	"etcd_election_timeout", "etcd_heartbeat_interval", "etcd_quota_backend_bytes", "etcd_extra_config",
	"etcd_version", "etcd_package_version", "etcd_binary_sha256", "etcd_safeguard", "etcd_foreign_scopes", "cert_validity",
	"etcd_root_password", "pg_etcd_password", "patroni_etcd_password", "patroni_etcd_username",
	"pg_cluster", "pg_seq", "pg_role", "pg_vip_enabled", "pg_vip_address",
}

var (
	// plainWord has nothing that a shell, SSH or a template reads as more than one word.
	plainWord     = regexp.MustCompile(`^([\w/][\w.,:/@+=~-]*)?$`)
	plainName     = regexp.MustCompile(`^\w[\w.:-]*$`)
	templateStart = regexp.MustCompile(`\{[{%#]`)
)

// A Proposal is a trusted inventory with the changes that could be taken from another.
type Proposal struct {
	Text    []byte
	LeftOut []string // the changed variables that etcdrill does not read
}

// Propose takes the groups, the hosts and the plain values of one YAML inventory into another. It returns an error
// if the proposed one changes any other variable that etcdrill reads.
func Propose(trusted, proposed []byte) (Proposal, error) {
	ours, err := groupsIn(trusted)
	if err != nil {
		return Proposal{}, fmt.Errorf("the inventory: %w", err)
	}
	theirs, err := groupsIn(proposed)
	if err != nil {
		return Proposal{}, fmt.Errorf("the proposed inventory: %w", err)
	}
	var p Proposal
	dropComments(theirs)
	if err := takeNamed(ours.Content[0], theirs.Content[0], p.takeGroup); err != nil {
		return Proposal{}, err
	}
	if p.Text, err = yaml.Marshal(ours); err != nil {
		return Proposal{}, err
	}
	if _, err := groupsIn(p.Text); err != nil { // as when a host has gone that defined an anchor
		return Proposal{}, fmt.Errorf("the inventory with the proposed changes: %w", err)
	}
	return p, nil
}

// dropComments keeps a proposal from marking the inventory as a lab's.
func dropComments(n *yaml.Node) {
	n.HeadComment = ""
	n.LineComment = ""
	n.FootComment = ""
	for _, part := range n.Content {
		dropComments(part)
	}
}

// groupsIn returns a document whose root is a mapping.
func groupsIn(text []byte) (*yaml.Node, error) {
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		return nil, fmt.Errorf("only a YAML inventory can take a proposal: %w", err)
	}
	if len(doc.Content) == 0 || doc.Content[0].Kind != yaml.MappingNode {
		return nil, errors.New("only a YAML inventory with groups can take a proposal")
	}
	// Decoding rejects repeated keys, and aliases that loop or multiply.
	return &doc, doc.Decode(new(map[string]any))
}

// takeNamed gives a mapping of groups or hosts the entries of another, in its order.
func takeNamed(ours, theirs *yaml.Node, take func(ours, theirs *yaml.Node) error) error {
	return takeMapping(ours, theirs, func(key, ours, theirs *yaml.Node) (*yaml.Node, error) {
		switch {
		case theirs == nil:
			return nil, nil
		case ours == nil && !plainName.MatchString(key.Value):
			return nil, fmt.Errorf("line %d: %q is not the plain name of one host or group", key.Line, key.Value)
		case ours == nil:
			ours = &yaml.Node{Kind: yaml.MappingNode}
		}
		return ours, take(ours, theirs)
	})
}

func (p *Proposal) takeGroup(ours, theirs *yaml.Node) error {
	return takeMapping(ours, theirs, func(key, ours, theirs *yaml.Node) (*yaml.Node, error) {
		if ours == nil {
			ours = &yaml.Node{Kind: yaml.MappingNode}
		}
		if theirs == nil {
			theirs = &yaml.Node{Kind: yaml.MappingNode}
		}
		switch key.Value {
		case "children":
			return ours, takeNamed(ours, theirs, p.takeGroup)
		case "hosts":
			return ours, takeNamed(ours, theirs, p.takeVariables)
		case "vars":
			return ours, p.takeVariables(ours, theirs)
		}
		return nil, fmt.Errorf("line %d: a group has hosts, vars and children, and no %q", key.Line, key.Value)
	})
}

func (p *Proposal) takeVariables(ours, theirs *yaml.Node) error {
	return takeMapping(ours, theirs, func(key, ours, theirs *yaml.Node) (*yaml.Node, error) {
		name := key.Value
		isRead := slices.ContainsFunc(Variables, func(v Variable) bool { return v.Name == name })
		switch {
		case slices.Contains(proposable, name):
			if theirs != nil && !isPlainValue(name, theirs) {
				return nil, fmt.Errorf("line %d: the proposed %s is not a plain value; write it without a template, "+
					"an alias, spaces or signs of the shell", key.Line, name)
			}
			return theirs, nil
		case isRead, strings.HasPrefix(name, "ansible_"), name == "<<":
			return nil, fmt.Errorf("line %d: a proposal cannot change %s, which can decide what runs and where; "+
				"have an administrator merge that change first", key.Line, name)
		}
		p.LeftOut = append(p.LeftOut, name)
		return ours, nil
	})
}

// takeMapping calls choose for each key whose values differ. A nil value is one that is absent.
func takeMapping(ours, theirs *yaml.Node, choose func(key, ours, theirs *yaml.Node) (*yaml.Node, error)) error {
	for _, n := range []*yaml.Node{ours, theirs} {
		if n.Kind != yaml.MappingNode && n.ShortTag() != "!!null" {
			return fmt.Errorf("line %d: a proposal can change only a mapping that is written out, and no alias or list", n.Line)
		}
	}
	var merged []*yaml.Node
	var seen []string
	for entry := range slices.Chunk(slices.Concat(theirs.Content, ours.Content), 2) {
		key := entry[0]
		if slices.Contains(seen, key.Value) {
			continue
		}
		seen = append(seen, key.Value)
		ownKey, value := entryAt(ours, key.Value)
		_, proposed := entryAt(theirs, key.Value)
		if !isSameTree(value, proposed) {
			var err error
			if value, err = choose(key, value, proposed); err != nil {
				return err
			}
		}
		if value != nil {
			merged = append(merged, cmp.Or(ownKey, &yaml.Node{Kind: yaml.ScalarNode, Value: key.Value}), value)
		}
	}
	*ours = yaml.Node{Kind: yaml.MappingNode, Anchor: ours.Anchor, Content: merged}
	return nil
}

func entryAt(mapping *yaml.Node, name string) (key, value *yaml.Node) {
	for entry := range slices.Chunk(mapping.Content, 2) {
		if entry[0].Value == name {
			return entry[0], entry[1]
		}
	}
	return nil, nil
}

// isSameTree compares two nodes without their comments. An alias is compared by its name.
func isSameTree(a, b *yaml.Node) bool {
	if a == nil || b == nil {
		return a == b
	}
	isSameNode := a.Kind == b.Kind && a.ShortTag() == b.ShortTag() && a.Value == b.Value
	return isSameNode && slices.EqualFunc(a.Content, b.Content, isSameTree)
}

// isPlainValue refuses anchors too: one could take the place of an anchor that an SSH option refers to.
func isPlainValue(name string, n *yaml.Node) bool {
	switch {
	case n.Kind == yaml.AliasNode, n.Anchor != "":
		return false
	case strings.HasSuffix(name, "_password"):
		return n.Kind == yaml.ScalarNode && n.ShortTag() != "!!binary" && !templateStart.MatchString(n.Value)
	case n.Kind == yaml.ScalarNode:
		return strings.HasPrefix(n.ShortTag(), "!!") && n.ShortTag() != "!!binary" && plainWord.MatchString(n.Value)
	}
	return !slices.ContainsFunc(n.Content, func(part *yaml.Node) bool { return !isPlainValue(name, part) })
}
