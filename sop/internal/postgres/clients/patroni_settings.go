package clients

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/memo"
)

// patroniSettings is Patroni's local configuration by dotted key, such as "etcd3.hosts". The items of a
// list are joined by commas. A section has an entry whose key ends with a dot.
type patroniSettings map[string]string

// settingsDepth is that of the deepest key that is used, restapi.authentication.username.
const settingsDepth = 3

var yamlOf = memo.Of(func(content string) (top yaml.Node, err error) {
	err = yaml.Unmarshal([]byte(content), &top)
	return top, err
})

// mergeFile applies a file as patch_config in patroni/utils.py does: sections are merged, other
// values are replaced, and null deletes a key.
func (s patroniSettings) mergeFile(content []byte) (err error) {
	defer func() {
		if recover() != nil { // the parser panics on some malformed input
			err = errNotYAML
		}
	}()
	top, err := yamlOf(string(content))
	if err != nil {
		return errNotYAML // the parser's error may quote a password
	}
	if len(top.Content) != 1 || top.Content[0].Kind != yaml.MappingNode {
		return errors.New("not a YAML mapping of keys to values")
	}
	s.mergeSection("", top.Content[0], settingsDepth)
	return nil
}

var errNotYAML = errors.New("not valid YAML")

func (s patroniSettings) mergeSection(prefix string, section *yaml.Node, depth int) {
	if depth == 0 {
		return
	}
	for name, value := range entries(section, map[*yaml.Node]bool{}) {
		key := prefix + name
		isQuoted := value.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0
		switch {
		case strings.Contains(name, "."): // a parameter of PostgreSQL, which must not pass for a section's key
		case value.Kind == yaml.MappingNode:
			delete(s, key)
			s[key+"."] = ""
			s.mergeSection(key+".", value, depth-1)
		case value.ShortTag() == "!!null":
			s.remove(key)
		case isQuoted && keyNamed(key).kind == truthValue:
			s[key] = strconv.FormatBool(value.Value != "")
		default:
			s.remove(key)
			s[key] = textOf(value)
		}
	}
}

func (s patroniSettings) remove(key string) {
	delete(s, key)
	if s.hasSection(key) {
		maps.DeleteFunc(s, func(other, _ string) bool { return strings.HasPrefix(other, key+".") })
	}
}

// isOff reports whether a boolean that is true by default is turned off.
func (s patroniSettings) isOff(key string) bool { return s[key] != "" && !isTrue(s[key]) }

func (s patroniSettings) hasSection(name string) bool {
	_, found := s[name+"."]
	return found
}

// section returns the settings in a section, without its name.
func (s patroniSettings) section(name string) map[string]string {
	inside := map[string]string{}
	for key, value := range s {
		if rest, found := strings.CutPrefix(key, name+"."); found && rest != "" {
			inside[rest] = value
		}
	}
	return inside
}

// entries returns the keys of a mapping, with those that "<<" merges into it. The last of a
// repeated key counts.
func entries(mapping *yaml.Node, seen map[*yaml.Node]bool) map[string]*yaml.Node {
	if mapping.Kind != yaml.MappingNode || seen[mapping] {
		return nil
	}
	seen[mapping] = true
	all := map[string]*yaml.Node{}
	var merged []*yaml.Node
	for pair := range slices.Chunk(mapping.Content, 2) {
		key, value := pair[0], config.WithoutAlias(pair[1])
		switch {
		case key.ShortTag() != "!!merge":
			all[key.Value] = value
		case value.Kind == yaml.SequenceNode:
			merged = append(merged, value.Content...)
		default:
			merged = append(merged, value)
		}
	}
	for _, from := range merged {
		for name, value := range entries(config.WithoutAlias(from), seen) {
			if all[name] == nil {
				all[name] = value
			}
		}
	}
	return all
}

func textOf(n *yaml.Node) string {
	if n.Kind != yaml.SequenceNode {
		return n.Value
	}
	var items []string
	for _, item := range n.Content {
		items = append(items, config.WithoutAlias(item).Value)
	}
	return strings.Join(items, ",")
}

// keepDeclared deletes the values that patroniKeys does not declare as used. The sections stay.
func (s patroniSettings) keepDeclared() {
	maps.DeleteFunc(s, func(name, _ string) bool {
		if inStore, isV2 := strings.CutPrefix(name, "etcd."); isV2 {
			name = "etcd3." + inStore
		}
		k := keyNamed(name)
		isUsed := k.treatment == followed || k.treatment == unfollowed
		return !isUsed && !strings.HasSuffix(name, ".")
	})
}

// An UnfollowedKey is a setting of an instance that etcdrill cannot follow.
type UnfollowedKey struct {
	Name        string
	Consequence string
}

// unfollowedKeys returns those that are set. The section of a store that is not in use does not count.
func (s patroniSettings) unfollowedKeys(store string) (all []UnfollowedKey) {
	for _, k := range patroniKeys {
		section, _, _ := strings.Cut(k.name, ".")
		isSet := s[k.name] != "" || s.hasSection(k.name)
		isInUse := section == store || !k.isOfStore()
		if k.treatment == unfollowed && isSet && isInUse {
			all = append(all, UnfollowedKey{Name: k.name, Consequence: k.note})
		}
	}
	return all
}
