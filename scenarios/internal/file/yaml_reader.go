package file

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/scenarios/internal/wording"
)

// A yamlReader reads values from the nodes of one file. It collects all errors, each with
// its line. After an error, a method returns the zero value.
type yamlReader struct {
	path string
	errs []lineError
}

type lineError struct {
	line int
	text string
}

// yamlKeys maps each key of a mapping to the function that reads its value.
type yamlKeys map[string]func(*yaml.Node)

func (r *yamlReader) fail(n *yaml.Node, format string, args ...any) {
	r.errs = append(r.errs, lineError{n.Line, fmt.Sprintf(format, args...)})
}

// err returns the errors as "FILE:LINE: message", in the order of the file.
func (r *yamlReader) err() error {
	slices.SortStableFunc(r.errs, func(a, b lineError) int { return cmp.Compare(a.line, b.line) })
	var errs []error
	for _, e := range r.errs {
		errs = append(errs, fmt.Errorf("%s:%d: %s", r.path, max(e.line, 1), e.text))
	}
	return errors.Join(errs...)
}

var yamlSyntaxError = regexp.MustCompile(`(?s)^(?:yaml: )?(?:line (\d+): )?(.*)$`)

// documents returns the root node of each document, up to a syntax error.
func (r *yamlReader) documents(content []byte) (roots []*yaml.Node) {
	if len(content) > maxScenarioBytes {
		if namesCommand.Match(content) { // otherwise it is no scenario
			r.errs = append(r.errs, lineError{1, fmt.Sprintf("a scenario file may have %d MiB; move long commands into scripts", maxScenarioBytes>>20)})
		}
		return nil
	}
	for decoder := yaml.NewDecoder(bytes.NewReader(content)); ; {
		var doc yaml.Node
		switch err := decoder.Decode(&doc); {
		case errors.Is(err, io.EOF):
			return roots
		case err != nil:
			m := yamlSyntaxError.FindStringSubmatch(err.Error())
			line, _ := strconv.Atoi(m[1]) // none is 0
			r.errs = append(r.errs, lineError{line, "invalid YAML: " + m[2]})
			return roots
		case isScenario(doc.Content[0]) && !r.withinLimits(doc.Content[0]):
			return nil
		case doc.Content[0].Tag != "!!null":
			roots = append(roots, doc.Content[0])
		}
	}
}

func unaliased(n *yaml.Node) *yaml.Node { return cmp.Or(n.Alias, n) }

// mapping reads the values of a mapping. A key without a value counts as absent.
func (r *yamlReader) mapping(n *yaml.Node, keys yamlKeys) {
	names := slices.Sorted(maps.Keys(keys))
	if n.Kind != yaml.MappingNode {
		r.fail(n, "expected a mapping with the keys %s", strings.Join(names, ", "))
		return
	}
	lines := map[string]int{}
	for pair := range slices.Chunk(n.Content, 2) {
		key, value := pair[0], unaliased(pair[1])
		switch read := keys[key.Value]; {
		case read == nil:
			r.fail(key, "unknown key %q; %s", key.Value, wording.Suggest(key.Value, names))
		case lines[key.Value] > 0:
			r.fail(key, "%s is already set in line %d", key.Value, lines[key.Value])
		case value.Tag != "!!null":
			read(value)
		}
		lines[key.Value] = key.Line
	}
}

func (r *yamlReader) list(n *yaml.Node) (items []*yaml.Node) {
	if n.Kind != yaml.SequenceNode {
		r.fail(n, `expected a list: write [a, b], or one item per line after "- "`)
		return nil
	}
	for _, item := range n.Content {
		items = append(items, unaliased(item))
	}
	return items
}

func (r *yamlReader) text(n *yaml.Node) string {
	switch {
	case n.Kind != yaml.ScalarNode:
		r.fail(n, `expected text; put it in quotes if it contains ": " or starts with [ or {`)
	case n.Tag == "!!null" || strings.TrimSpace(n.Value) == "":
		r.fail(n, "the value is empty")
	default:
		return strings.TrimSpace(n.Value)
	}
	return ""
}

func (r *yamlReader) boolean(n *yaml.Node) (on bool) {
	if n.Tag != "!!bool" || n.Decode(&on) != nil {
		r.fail(n, "expected true or false")
	}
	return on
}

func (r *yamlReader) number(n *yaml.Node, most int) (i int) {
	if n.Tag != "!!int" || n.Decode(&i) != nil || i < 0 || i > most {
		r.fail(n, "expected a whole number from 0 to %d", most)
		return 0
	}
	return i
}
