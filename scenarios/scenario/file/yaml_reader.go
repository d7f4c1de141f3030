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
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/internal/invisible"
	"github.com/etcdrill/etcdrill/internal/yamltag"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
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
		if looksLikeScenario(content) { // otherwise it is no scenario
			r.errs = append(r.errs, lineError{1, fmt.Sprintf("a scenario file may have %d MiB; move long commands into scripts", maxScenarioBytes>>20)})
		}
		return nil
	}
	hasScenario := false
	for decoder := yaml.NewDecoder(bytes.NewReader(content)); ; {
		var doc yaml.Node
		switch err := decoder.Decode(&doc); {
		case errors.Is(err, io.EOF):
			return roots
		case err != nil:
			r.failToParse(cmp.Or(invisible.CheckUTF8(content), invisible.ExplainSyntaxError(content, err)))
			return roots
		}
		root := doc.Content[0]
		hasScenario = hasScenario || isScenario(root) // every later document is then read as a scenario
		if hasScenario && !r.withinLimits(root) {
			return nil
		}
		if root.Tag != "!!null" {
			roots = append(roots, root)
		}
	}
}

// failToParse records an error of the parser, or one of package invisible.
func (r *yamlReader) failToParse(err error) {
	if at, ok := errors.AsType[*invisible.LineError](err); ok {
		r.errs = append(r.errs, lineError{at.Line, at.Err.Error()})
		return
	}
	m := yamlSyntaxError.FindStringSubmatch(err.Error())
	line, _ := strconv.Atoi(m[1]) // none is 0
	r.errs = append(r.errs, lineError{line, "invalid YAML: " + m[2]})
}

// checkCharacters reports an invisible character in a document. All values but the description are names
// or commands, in which it would make the scenario fail without a visible reason.
func (r *yamlReader) checkCharacters(root *yaml.Node) {
	if err := invisible.CheckYAML(root, func(key string) bool { return key != "description" }); err != nil {
		r.failToParse(err)
	}
}

// checkTags reports each unknown tag. Without its "!", a command would do the opposite.
func (r *yamlReader) checkTags(content []byte, roots []*yaml.Node) {
	for _, line := range yamltag.UnknownLines(content, roots) {
		r.errs = append(r.errs, lineError{line, yamltag.ErrUnknown.Error()})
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
			var hint string
			if key.Value == "name" {
				hint = "; to begin another scenario, put a line with --- before it"
			}
			r.fail(key, "%s is already set in line %d%s", key.Value, lines[key.Value], hint)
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

// oneOf reads a word that must be known. The noun is for the error.
func (r *yamlReader) oneOf(known []string, n *yaml.Node, noun string) string {
	word := r.text(n)
	if word != "" && !slices.Contains(known, word) {
		r.fail(n, "there is no %s %q; %s", noun, word, wording.Suggest(word, known))
		return ""
	}
	return word
}

// unquoted returns a value as if it had no quotes. Templates and editors add them to numbers and booleans.
func unquoted(n *yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: n.Kind, Value: strings.TrimSpace(n.Value)}
}

// asBoolean also reads yes, no, on and off, as Ansible does.
func asBoolean(n *yaml.Node) (on, ok bool) {
	var value *bool // stays nil for an empty text
	if err := unquoted(n).Decode(&value); err != nil || value == nil {
		return false, false
	}
	return *value, true
}

func (r *yamlReader) boolean(n *yaml.Node) bool {
	on, ok := asBoolean(n)
	if !ok {
		r.fail(n, "expected true or false")
	}
	return on
}

func (r *yamlReader) number(n *yaml.Node, most int) int { return r.numberFrom(n, 0, most) }

func (r *yamlReader) numberFrom(n *yaml.Node, least, most int) (i int) {
	value := unquoted(n)
	isWhole := value.ShortTag() == "!!int" && value.Decode(&i) == nil
	if !isWhole || i < least || i > most {
		r.fail(n, "expected a whole number from %d to %d", least, most)
		return 0
	}
	return i
}

// duration reads the value of a key. The example is for the error.
func (r *yamlReader) duration(n *yaml.Node, key, example string) time.Duration {
	d, err := time.ParseDuration(unquoted(n).Value)
	if err != nil || d <= 0 {
		r.fail(n, "%s is a positive duration with a unit, such as %s", key, example)
		return 0
	}
	return d
}
