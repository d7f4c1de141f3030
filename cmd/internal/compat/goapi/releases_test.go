package goapi

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// releases are the commits that have a client in testdata, the oldest first.
var releases = []string{"0486b30", "cdc751e", "f3a3c9f", "730d342", "94ee255", "ea62eff", "9dc2760", "c020071", "64db33e", "9c26240"}

const additionsFile = "testdata/additions.txt"

var (
	record = flag.String("record", "", "write a client to this file, for a new release")
	source = flag.String("source", "../../../..", "the directory of the module")
)

func TestReleases(t *testing.T) {
	testenv.Slow(t)
	m := load(t, *source)
	current := generateClient(t, m)
	require.Empty(t, compile(t, m, current), "the generator is wrong")
	if *record != "" {
		require.NoError(t, os.WriteFile(*record, []byte(current), 0o644))
		return
	}
	var clients []string
	for _, release := range releases {
		clients = append(clients, read(t, filepath.Join("testdata", release+".txt")))
	}
	var additions []string
	for line := range strings.Lines(read(t, additionsFile)) {
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			additions = append(additions, words[0])
		}
	}
	for i, client := range clients {
		for _, b := range compile(t, m, client) {
			if b.isNewerEtcd() {
				continue
			}
			// Structs have gained fields between releases, so only the last one's order is kept.
			if !b.isUnkeyed() || i == len(clients)-1 && !b.hasNewField(additions) {
				t.Errorf("a program for release %s breaks on %s: %s\n\t%s", releases[i], b.label, b.message, b.code)
			}
		}
	}
	added := unreleased(current, clients...)
	for _, label := range added {
		if !slices.Contains(additions, label) {
			t.Errorf("%s has become public: hide it, or add it to %s if users need it", label, additionsFile)
		}
	}
	for _, label := range additions {
		if !strings.HasSuffix(label, unkeyedSuffix) && !slices.Contains(added, label) {
			t.Errorf("%s is released or does not exist: remove it from %s", label, additionsFile)
		}
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(content)
}

// A breakage is a line of a client that does not compile.
type breakage struct{ label, code, message string }

func (b breakage) isUnkeyed() bool { return strings.HasSuffix(b.label, unkeyedSuffix) }

// isNewerEtcd reports whether the line pins the value of the one constant that follows etcd's releases.
func (b breakage) isNewerEtcd() bool {
	return b.label == "image.DefaultEtcd" && strings.Contains(b.message, "duplicate key")
}

// hasNewField reports whether the struct of an unkeyed literal was extended on purpose.
func (b breakage) hasNewField(additions []string) bool {
	prefix := strings.TrimSuffix(b.label, unkeyedSuffix) + "."
	return slices.ContainsFunc(additions, func(a string) bool { return a == b.label || strings.HasPrefix(a, prefix) })
}

func compile(t *testing.T, m *module, client string) (all []breakage) {
	t.Helper()
	file, err := parser.ParseFile(m.fset, "client.go", client, parser.SkipObjectResolution)
	require.NoError(t, err)
	lines := strings.Split(client, "\n")
	config := types.Config{Importer: m, Error: func(err error) {
		e := err.(types.Error)
		code, label := splitLabel(lines[m.fset.Position(e.Pos).Line-1])
		all = append(all, breakage{label, code, e.Msg})
	}}
	_, _ = config.Check("client", m.fset, []*ast.File{file}, nil) // Error has received them all
	return all
}

func splitLabel(line string) (code, label string) {
	if i := strings.LastIndex(line, labelSeparator); i >= 0 {
		return line[:i], strings.TrimSpace(line[i+len(labelSeparator):])
	}
	return line, ""
}

// unreleased returns the names, fields and methods that only the current client uses.
func unreleased(current string, released ...string) (labels []string) {
	known := map[string]bool{}
	for line := range strings.Lines(strings.Join(released, "\n")) {
		_, label := splitLabel(line)
		known[label] = true
	}
	for line := range strings.Lines(current) {
		if _, label := splitLabel(line); !known[label] && !strings.HasSuffix(label, unkeyedSuffix) {
			known[label] = true
			labels = append(labels, label)
		}
	}
	return labels
}
