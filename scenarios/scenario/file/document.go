package file

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// A Document is a mapping of a scenario file, as keys and values in turn. It is used to write
// variants of the file. Its methods return copies.
type Document []*yaml.Node

// parsedFiles has the documents of each file that was read, by path, and then by the name that selects them.
// All documents of a file are also under the empty name.
type parsedFiles map[string]map[string][]*yaml.Node

// asWritten returns the document of a scenario that was read from a file.
func (files parsedFiles) asWritten(sc scenario.Scenario) (Document, error) {
	if files[sc.File] == nil {
		content, err := os.ReadFile(sc.File)
		if err != nil {
			return nil, err
		}
		files[sc.File] = byName((&yamlReader{}).documents(content))
	}
	name := sc.Name
	if sc.Selector == "" {
		name = ""
	}
	roots := files[sc.File][name]
	if len(roots) != 1 {
		return nil, fmt.Errorf("%s has changed since it was read", sc.File)
	}
	return plainNode(roots[0]).Content, nil
}

func byName(roots []*yaml.Node) map[string][]*yaml.Node {
	named := map[string][]*yaml.Node{}
	for _, root := range roots {
		name := unquoted(unaliased(Document(root.Content).Get("name"))).Value
		named[name] = append(named[name], root)
	}
	named[""] = roots
	return named
}

// DocumentOf returns the file of a scenario, in a form that can be saved in any directory. A scenario
// without a file gets one, unless it has a part that no file can say.
func DocumentOf(sc scenario.Scenario) (Document, error) {
	d, err := parsedFiles{}.documentFor(sc)
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(sc.Dir)
	if err != nil {
		return nil, err
	}
	d = d.WithText("name", nameInFile(sc)).WithText("dir", dir)
	if sc.EtcdFlag != "" {
		d = d.WithText("etcd", sc.Start.Etcd)
	}
	if sc.Start.Inventory == nil {
		return d, nil
	}
	if sc.InventoryFlag != "" { // it came from the command line
		path, err := filepath.Abs(sc.InventoryPath)
		if err != nil {
			return nil, err
		}
		d = d.WithText("inventory", PathFrom(dir, path))
	}
	return d.WithText("group", scenario.GroupOf(sc.Start)), nil
}

func (files parsedFiles) documentFor(sc scenario.Scenario) (Document, error) {
	if sc.File == "" {
		return write(sc)
	}
	return files.asWritten(sc)
}

// plainNode copies a node without comments and aliases, which may refer to what is removed.
func plainNode(n *yaml.Node) *yaml.Node {
	n = unaliased(n)
	plain := &yaml.Node{Kind: n.Kind, Style: n.Style, Tag: n.Tag, Value: n.Value}
	for _, child := range n.Content {
		plain.Content = append(plain.Content, plainNode(child))
	}
	return plain
}

// PathFrom returns an absolute path as seen from an absolute directory. The directory may
// be behind a symbolic link, in which case ".." would lead elsewhere.
func PathFrom(dir, path string) string {
	resolved, errLink := filepath.EvalSymlinks(dir)
	relative, err := filepath.Rel(dir, path)
	if err != nil || errLink == nil && resolved != dir && !filepath.IsLocal(relative) {
		return path
	}
	return relative
}

func textNode(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
}

// Get returns the value of a key, or an empty node.
func (d Document) Get(key string) *yaml.Node {
	for pair := range slices.Chunk(d, 2) {
		if pair[0].Value == key {
			return pair[1]
		}
	}
	return &yaml.Node{}
}

// Without returns a copy without some keys.
func (d Document) Without(keys ...string) (rest Document) {
	for pair := range slices.Chunk(d, 2) {
		if !slices.Contains(keys, pair[0].Value) {
			rest = append(rest, pair...)
		}
	}
	return rest
}

// With returns a copy in which a key has a value.
func (d Document) With(key string, value *yaml.Node) Document {
	if i := slices.Index(d, d.Get(key)); i >= 0 {
		return slices.Replace(slices.Clone(d), i, i+1, value)
	}
	return append(slices.Clone(d), textNode(key), value)
}

// WithText is With for a text.
func (d Document) WithText(key, text string) Document { return d.With(key, textNode(text)) }

// WithItems sets a list or a mapping, or removes the key if there are no items.
func (d Document) WithItems(key string, kind yaml.Kind, items []*yaml.Node) Document {
	if len(items) == 0 {
		return d.Without(key)
	}
	return d.With(key, &yaml.Node{Kind: kind, Content: items})
}

// WithFaults returns a copy with other fault specs.
func (d Document) WithFaults(specs []string) Document {
	var items []*yaml.Node
	for _, spec := range specs {
		items = append(items, textNode(spec))
	}
	return d.WithItems("faults", yaml.SequenceNode, items)
}

func (d Document) encode() ([]byte, error) {
	var content bytes.Buffer
	encoder := yaml.NewEncoder(&content)
	encoder.SetIndent(2)
	err := errors.Join(encoder.Encode(&yaml.Node{Kind: yaml.MappingNode, Content: d}), encoder.Close())
	return wrapDescription(content.Bytes()), err
}

// Save writes the document into a directory, and returns the path. It replaces no file.
func (d Document) Save(dir string) (string, error) {
	abs, err := filepath.Abs(dir)
	if err = errors.Join(err, os.MkdirAll(dir, 0o755)); err != nil {
		return "", err
	}
	d = d.WithText("dir", PathFrom(abs, d.Get("dir").Value))
	for n, name := 1, d.Get("name").Value; ; n++ {
		if n > 1 {
			d = d.WithText("name", fmt.Sprintf("%s.%d", name, n))
		}
		content, err := d.encode()
		if err != nil {
			return "", err
		}
		path := filepath.Join(dir, d.Get("name").Value+".yml")
		switch old, err := os.ReadFile(path); {
		case errors.Is(err, os.ErrNotExist):
			return path, result.WriteFile(path, content)
		case err != nil || bytes.Equal(old, content):
			return path, err
		}
	}
}
