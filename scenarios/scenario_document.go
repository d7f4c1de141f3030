package scenarios

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v3"
)

// A document is a mapping of a scenario file, as keys and values in turn. It is used to write
// variants of the file. Its methods return copies.
type document []*yaml.Node

// documentOf returns the file of a scenario, in a form that can be saved in any directory.
func documentOf(sc Scenario) (document, error) {
	content, err := os.ReadFile(sc.extras.file)
	if err != nil {
		return nil, err
	}
	roots := (&yamlReader{}).documents(content)
	if len(roots) != 1 {
		return nil, fmt.Errorf("%s has changed since it was read", sc.extras.file)
	}
	d := document(plainNode(roots[0]).Content).withText("name", sc.Name).withText("dir", sc.Dir)
	if sc.extras.etcdFlag != "" {
		d = d.withText("etcd", sc.Start.Etcd)
	}
	if sc.Start.Inventory == nil {
		return d, nil
	}
	if sc.extras.inventoryFlag != "" { // it came from the command line
		path, err := filepath.Abs(sc.extras.inventoryPath)
		if err != nil {
			return nil, err
		}
		d = d.withText("inventory", pathFrom(sc.Dir, path))
	}
	return d.withText("group", sc.Start.group()), nil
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

// pathFrom returns an absolute path as seen from an absolute directory. The directory may
// be behind a symbolic link, in which case ".." would lead elsewhere.
func pathFrom(dir, path string) string {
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

// get returns the value of a key, or an empty node.
func (d document) get(key string) *yaml.Node {
	for pair := range slices.Chunk(d, 2) {
		if pair[0].Value == key {
			return pair[1]
		}
	}
	return &yaml.Node{}
}

func (d document) without(keys ...string) (rest document) {
	for pair := range slices.Chunk(d, 2) {
		if !slices.Contains(keys, pair[0].Value) {
			rest = append(rest, pair...)
		}
	}
	return rest
}

func (d document) with(key string, value *yaml.Node) document {
	if i := slices.Index(d, d.get(key)); i >= 0 {
		return slices.Replace(slices.Clone(d), i, i+1, value)
	}
	return append(slices.Clone(d), textNode(key), value)
}

func (d document) withText(key, text string) document { return d.with(key, textNode(text)) }

// withItems sets a list or a mapping, or removes the key if there are no items.
func (d document) withItems(key string, kind yaml.Kind, items []*yaml.Node) document {
	if len(items) == 0 {
		return d.without(key)
	}
	return d.with(key, &yaml.Node{Kind: kind, Content: items})
}

func (d document) withFaults(specs []string) document {
	var items []*yaml.Node
	for _, spec := range specs {
		items = append(items, textNode(spec))
	}
	return d.withItems("faults", yaml.SequenceNode, items)
}

// save writes the document into a directory, and returns the path. It replaces no file.
func (d document) save(dir string) (string, error) {
	abs, err := filepath.Abs(dir)
	if err = errors.Join(err, os.MkdirAll(dir, 0o755)); err != nil {
		return "", err
	}
	d = d.withText("dir", pathFrom(abs, d.get("dir").Value))
	for n, name := 1, d.get("name").Value; ; n++ {
		if n > 1 {
			d = d.withText("name", fmt.Sprintf("%s.%d", name, n))
		}
		var content bytes.Buffer
		encoder := yaml.NewEncoder(&content)
		encoder.SetIndent(2)
		if err := errors.Join(encoder.Encode(&yaml.Node{Kind: yaml.MappingNode, Content: d}), encoder.Close()); err != nil {
			return "", err
		}
		path := filepath.Join(dir, d.get("name").Value+".yml")
		switch old, err := os.ReadFile(path); {
		case errors.Is(err, os.ErrNotExist):
			return path, writeFile(path, content.Bytes())
		case err != nil || bytes.Equal(old, content.Bytes()):
			return path, err
		}
	}
}
