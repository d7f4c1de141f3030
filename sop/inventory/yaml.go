package inventory

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/internal/invisible"
	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/yamltag"
)

var errEmpty = errors.New("the file is empty")

// parseYAML parses the single document of an inventory file and returns its mapping.
func parseYAML(content []byte) (*yaml.Node, error) {
	root, err := parseDocument(content)
	if err == nil && root.Kind != yaml.MappingNode {
		return nil, errors.New("not an inventory: its top level is not a mapping")
	}
	return root, err
}

// parseDocument parses a YAML or JSON file.
func parseDocument(content []byte) (*yaml.Node, error) {
	root, err := decodeAsAnsible(content)
	switch {
	case errors.Is(err, errEmpty):
		return nil, err
	case err != nil:
		return nil, invisible.ExplainSyntaxError(content, err)
	}
	if lines := yamltag.UnknownLines(content, []*yaml.Node{root}, ansibleTags...); len(lines) > 0 {
		return nil, fmt.Errorf("line %d: %w", lines[0], yamltag.ErrUnknown)
	}
	return root, invisible.CheckYAML(root, isPlainText)
}

// ansibleTags are the tags that Ansible reads, beside the standard ones.
var ansibleTags = []string{
	"!vault", "!vault-encrypted", "!unsafe",
	"!!binary", "!!set", "!!omap", "!!pairs", "!!python/unicode", "!!python/dict",
}

// decodeAsAnsible also accepts syntax that Ansible's parser accepts and package yaml does not.
func decodeAsAnsible(content []byte) (*yaml.Node, error) {
	root, err := decode(content)
	if err == nil || errors.Is(err, errEmpty) {
		return root, err
	}
	if err := invisible.CheckUTF8(content); err != nil {
		return nil, err
	}
	if json.Valid(content) {
		return jsonNodes(content)
	}
	masked, mask := maskQuestionMarks(content)
	if root, err = decode(bytes.Replace(masked, []byte("%YAML 1.2"), []byte("%YAML 1.1"), 1)); err != nil {
		return nil, err
	}
	var unmask func(n *yaml.Node)
	unmask = func(n *yaml.Node) {
		n.Value = strings.ReplaceAll(n.Value, mask, "?")
		for _, c := range n.Content {
			unmask(c)
		}
	}
	unmask(root)
	return root, nil
}

func decode(content []byte) (*yaml.Node, error) {
	d := yaml.NewDecoder(bytes.NewReader(content))
	var doc, more yaml.Node
	switch err := d.Decode(&doc); {
	case errors.Is(err, io.EOF):
		return nil, errEmpty
	case err != nil:
		return nil, servicelog.MaskYAMLError(content, err)
	}
	switch err := d.Decode(&more); {
	case err == nil:
		return nil, fmt.Errorf("line %d: a second YAML document starts here, but an inventory must be one document", more.Line)
	case !errors.Is(err, io.EOF):
		return nil, servicelog.MaskYAMLError(content, err)
	}
	if len(doc.Content) != 1 {
		return nil, errEmpty
	}
	return doc.Content[0], nil
}

// maskQuestionMarks replaces each ? that cannot begin a key by a character that
// the content does not have. Our parser ends a plain value in a flow collection
// at a ?, as in { url: http://a/b?c=d }. Lines and columns stay the same.
func maskQuestionMarks(content []byte) (masked []byte, mask string) {
	r := '\ue000' // the private use area
	for r < '\ue100' && bytes.ContainsRune(content, r) {
		r++
	}
	mask = string(r)
	last := byte('\n') // the last character that is not a space
	for i, c := range content {
		begins := strings.IndexByte("\r\n{[,", last) >= 0 || (last == '-' || last == ':') && isSpace(content[i-1])
		if c == '?' && !begins {
			masked = append(masked, mask...)
		} else {
			masked = append(masked, c)
		}
		if !isSpace(c) {
			last = c
		}
	}
	return masked, mask
}

// reader loads the nodes of one file into an Inventory.
type reader struct {
	v      *Inventory
	source *source
	file   string
	// budget is the number of pairs that may still be read. Aliases can expand a short file
	// without bound.
	budget int
	// ofVars is set while variables are read, ofGroups while names of groups are.
	ofVars, ofGroups bool
	defects          []defect
	err              error // a limit was exceeded
}

// newReader makes a reader for a file of some size. No file without aliases
// uses up its budget.
func newReader(v *Inventory, file string, size int) *reader {
	return &reader{v: v, file: file, budget: 200_000 + max(size, min(10*size, 10_000_000))}
}

// failure returns an error if the file exceeds a limit.
func (r *reader) failure() error {
	if r.err == nil && r.budget <= 0 {
		return fmt.Errorf("%w: aliases repeat too much of the file", errLimit)
	}
	return r.err
}

// pair is one key of a mapping with merge keys (<<) resolved.
type pair struct {
	name    string
	key     *yaml.Node
	value   *yaml.Node // never an alias
	mapping *yaml.Node
}

// pairs returns the keys of a mapping as Ansible sees them. Merged keys come first. A
// duplicate key has the later value and the earlier position.
func (r *reader) pairs(group string, n *yaml.Node, depth int) []pair {
	n = ResolveAlias(n)
	if n == nil || n.Kind != yaml.MappingNode || depth > depthLimit {
		return nil
	}
	var merged, own []pair
	seen := map[string]int{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		if r.budget--; r.budget <= 0 {
			return nil
		}
		key, value := ResolveAlias(n.Content[i]), n.Content[i+1]
		if key == nil || key.Kind != yaml.ScalarNode {
			r.defect(group, n.Content[i].Line, Fault, "a key that is not text", "give it a plain name")
			continue
		}
		if isMerge(key) {
			merged = r.merge(group, merged, value, depth)
			continue
		}
		if readScalar(key).kind != text {
			level := Fault
			if r.ofVars {
				level = Warning // etcdrill uses no variable with such a name
			}
			r.defect(group, key.Line, level, fmt.Sprintf("Ansible does not read the key %q as text", key.Value), "put it in quotes")
		}
		p := pair{key.Value, n.Content[i], ResolveAlias(value), n}
		if p.value == nil {
			r.defect(group, key.Line, Fault, fmt.Sprintf("the alias at %s refers to itself", key.Value), "write the value out")
			continue
		}
		if at, twice := seen[p.name]; twice {
			level := Fault
			if _, ours := known(p.name); r.ofVars && !ours {
				level = Warning // Ansible takes the last one as well, and nothing here depends on it
			}
			about := group
			if r.ofGroups {
				about = p.name
			}
			r.defect(about, key.Line, level,
				fmt.Sprintf("%s appears twice, first on line %d; only the last one counts", p.name, own[at].key.Line),
				"keep one of them")
			own[at] = p
			continue
		}
		seen[p.name] = len(own)
		own = append(own, p)
	}
	var all []pair
	for _, p := range merged {
		if _, over := seen[p.name]; !over {
			all = append(all, p)
		}
	}
	return append(all, own...)
}

// merge adds the pairs of a merge key. A later merge key overrides an earlier one. Within a
// list, an earlier mapping overrides a later one.
func (r *reader) merge(group string, merged []pair, value *yaml.Node, depth int) []pair {
	value = ResolveAlias(value)
	if value == nil {
		return merged
	}
	sources := []*yaml.Node{value}
	if value.Kind == yaml.SequenceNode {
		sources = value.Content
	}
	index := map[string]int{}
	for i, p := range merged {
		index[p.name] = i
	}
	for _, s := range slices.Backward(sources) {
		if r.budget <= 0 {
			return merged
		}
		for _, p := range r.pairs(group, s, depth+1) {
			if at, ok := index[p.name]; ok {
				merged[at] = p
			} else {
				index[p.name], merged = len(merged), append(merged, p)
			}
		}
	}
	return merged
}

func isMerge(key *yaml.Node) bool {
	return key.Value == "<<" && key.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) == 0
}

// ResolveAlias follows aliases. It returns nil if they do not end at a node.
func ResolveAlias(n *yaml.Node) *yaml.Node {
	for range depthLimit {
		if n == nil || n.Kind != yaml.AliasNode {
			return n
		}
		n = n.Alias
	}
	return nil
}

func (r *reader) defect(group string, line int, l Level, text, fix string) {
	r.defects = append(r.defects, defect{group: group, Finding: place{r.file, line}.finding(l, text, fix)})
}

// hidden reports a defect that hides hosts or variables of a group.
func (r *reader) hidden(group string, line int, text, fix string) {
	r.defect(group, line, Fault, text, fix)
	r.defects[len(r.defects)-1].hides = true
}

// readYAML reads the top-level mapping of a source. Each key is a group, including the group
// all.
func (v *Inventory) readYAML(s *source) error {
	r := newReader(v, s.file, len(s.content))
	r.source = s
	r.groups("", "all", s.root, 1)
	v.defects = append(v.defects, r.defects...)
	return r.failure()
}

// groups reads a mapping of groups.
func (r *reader) groups(within, parent string, n *yaml.Node, depth int) {
	r.ofGroups = true
	pairs := r.pairs(within, n, 0)
	r.ofGroups = false
	for _, p := range pairs {
		r.group(p.name, p.key, p.value, parent, depth)
	}
}

func (r *reader) group(name string, key, n *yaml.Node, parent string, depth int) {
	if r.budget <= 0 || r.err != nil {
		return
	}
	if depth > depthLimit+1 { // the group all does not count
		r.err = fmt.Errorf("line %d: %w", key.Line, nestedTooDeep(name))
		return
	}
	g := r.v.declare(name, place{r.file, key.Line})
	r.v.link(parent, name)
	if readScalar(n).kind == null {
		return
	}
	if n.Kind != yaml.MappingNode {
		r.defect(name, key.Line, Fault, "group "+name+" is not a mapping", "give it hosts: and vars:")
		return
	}
	// Keys are read in file order, as in Ansible. If a host is in several groups, the
	// variables that are read last take precedence.
	for _, p := range r.pairs(name, n, 0) {
		if (p.name == "hosts" || p.name == "children") && readScalar(p.value).kind == text {
			p.value = alone(p.value)
		}
		if slices.Contains([]string{"hosts", "vars", "children"}, p.name) && p.value.Kind != yaml.MappingNode && readScalar(p.value).kind != null {
			r.hidden(name, p.key.Line, fmt.Sprintf("%s of group %s is not a mapping", p.name, name), "write one `name: value` for each")
			continue
		}
		switch p.name {
		case "vars":
			for _, x := range r.vars(name, onGroup(name), p.value) {
				r.v.setGroupVar(g, x)
			}
		case "children":
			r.groups(name, name, p.value, depth+1)
		case "hosts":
			r.hosts(g, p.value)
		default:
			fix := "a group has hosts, vars and children"
			for _, word := range []string{"hosts", "vars", "children"} {
				if textfmt.Distance(p.name, word) <= 2 {
					fix = "did you mean " + word + "?"
				}
			}
			r.defect(name, p.key.Line, Warning, fmt.Sprintf("group %s has the unknown key %s, which Ansible ignores", name, p.name), fix)
		}
	}
}

// alone converts a single name without a colon, which Ansible allows, into the equivalent
// mapping. That mapping is not in the file, so it cannot be edited.
func alone(name *yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Line: name.Line, Column: name.Column, Content: []*yaml.Node{name, {Kind: yaml.ScalarNode, Line: name.Line}}}
}

func (r *reader) hosts(g *group, n *yaml.Node) {
	g.mappings = append(g.mappings, n)
	for _, h := range r.pairs(g.name, n, 0) {
		key := h.key
		if key.Kind == yaml.AliasNode {
			key = &yaml.Node{Kind: yaml.ScalarNode, Value: h.name, Line: key.Line, Column: key.Column}
		}
		e := entry{group: g.name, source: r.source, key: key, mapping: h.mapping}
		switch {
		case h.value.Kind == yaml.MappingNode:
			e.vars = r.vars(g.name, "host "+h.name, h.value)
		case readScalar(h.value).kind != null:
			r.hidden(g.name, key.Line, fmt.Sprintf("host %s has a value that is not a mapping", h.name), "write { etcd_seq: N }")
		}
		if err := r.v.addHosts(e); errors.Is(err, errLimit) {
			r.err = fmt.Errorf("line %d: %w", key.Line, err)
			return
		} else if err != nil {
			r.hidden(g.name, key.Line, err.Error(), "write a name, an IP, or a range such as db[01:20]")
		}
	}
}

func (r *reader) vars(group, on string, n *yaml.Node) []variable {
	r.ofVars = true
	defer func() { r.ofVars = false }()
	var vars []variable
	for _, p := range r.pairs(group, n, 0) {
		vars = append(vars, variable{name: p.name, key: p.key, value: p.value, on: on, file: r.file})
	}
	return vars
}

// pairsOf lists the keys of a mapping within a value.
func (v *Inventory) pairsOf(n *yaml.Node) []pair {
	r := &reader{budget: v.expansion}
	pairs := r.pairs("", n, 0)
	v.expansion = r.budget
	return pairs
}
