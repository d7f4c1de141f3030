package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/memo"
)

// A document is one YAML mapping and its source bytes, so that a value can be located and
// replaced in the text.
type document struct {
	src   []byte
	lines []int      // offset of the first byte of each line
	root  *yaml.Node // top-level mapping
}

// parseDocument parses src, which must hold exactly one mapping. Documents with the same
// source share their nodes, so an edit must not change a node.
func parseDocument(src []byte) (*document, error) {
	d, err := documentOf(string(src))
	if err != nil {
		return nil, err
	}
	return &document{src: src, lines: d.lines, root: d.root}, nil
}

var documentOf = memo.Of(decodeDocument)

func decodeDocument(text string) (d *document, err error) {
	src := []byte(text)
	// The YAML parser panics on some malformed input.
	defer func() {
		if r := recover(); r != nil {
			d, err = nil, fmt.Errorf("not valid YAML: %v", r)
		}
	}()
	if !utf8.Valid(src) {
		return nil, errors.New("not UTF-8 text")
	}
	var top, more yaml.Node
	dec := yaml.NewDecoder(bytes.NewReader(src))
	switch err := dec.Decode(&top); {
	case errors.Is(err, io.EOF):
		return nil, errors.New("empty")
	case err != nil:
		return nil, fmt.Errorf("not valid YAML: %w", servicelog.MaskYAMLError(src, err))
	}
	switch err := dec.Decode(&more); {
	case err == nil:
		return nil, errors.New("it has more than one YAML document")
	case !errors.Is(err, io.EOF):
		return nil, fmt.Errorf("not valid YAML: %w", servicelog.MaskYAMLError(src, err))
	}
	if len(top.Content) != 1 || top.Content[0].Kind != yaml.MappingNode {
		return nil, errors.New("not a YAML mapping of keys to values")
	}
	return &document{src: src, lines: lineStarts(src), root: top.Content[0]}, nil
}

// lineStarts returns the offset of every line, using YAML's line breaks. A byte order mark is
// not part of the first line.
func lineStarts(src []byte) []int {
	first := 0
	if bytes.HasPrefix(src, []byte("\ufeff")) {
		first = len("\ufeff")
	}
	starts := []int{first}
	for i := first; i < len(src); {
		r, size := utf8.DecodeRune(src[i:])
		i += size
		switch r {
		case '\r':
			if i < len(src) && src[i] == '\n' {
				i++
			}
			starts = append(starts, i)
		case '\n', '\u0085', '\u2028', '\u2029':
			starts = append(starts, i)
		}
	}
	return starts
}

// lineEnd returns the offset of the end of a line, excluding the line break.
func (d *document) lineEnd(line int) int {
	if line >= len(d.lines) {
		return len(d.src)
	}
	end := d.lines[line]
	return d.lines[line-1] + len(bytes.TrimRight(d.src[d.lines[line-1]:end], "\r\n\u0085\u2028\u2029"))
}

// offset returns the byte offset of a node in the text.
func (d *document) offset(n *yaml.Node) (int, error) {
	if n.Line < 1 || n.Line > len(d.lines) {
		return 0, fmt.Errorf("line %d: not found in the text", n.Line)
	}
	at := d.lines[n.Line-1]
	for range n.Column - 1 {
		if at >= len(d.src) {
			return 0, fmt.Errorf("line %d: not found in the text", n.Line)
		}
		_, size := utf8.DecodeRune(d.src[at:])
		at += size
	}
	return at, nil
}

// A place is the location of a value: its key and value nodes, and whether it is inside flow
// brackets, where a plain scalar may not contain a comma.
type place struct {
	key, value *yaml.Node
	flow       bool
	times      int  // number of occurrences of the key in its mapping
	shared     bool // reached through an alias or merge, so other keys may use it too
}

// find follows a path of keys. If a key is repeated, the last one is used, as in etcd. found
// is false if the path does not exist.
func (d *document) find(path ...string) (p place, found bool) {
	m := d.root
	flow, shared := m.Style&yaml.FlowStyle != 0, false
	for i, name := range path {
		p = place{flow: flow, shared: shared}
		if !p.in(m, name, map[*yaml.Node]bool{}) {
			return place{}, false
		}
		if i == len(path)-1 {
			break
		}
		m = WithoutAlias(p.value)
		if m == nil || m.Kind != yaml.MappingNode {
			return place{}, false
		}
		flow = flow || m.Style&yaml.FlowStyle != 0
		shared = p.shared || m != p.value
	}
	return p, true
}

// in searches a mapping for a key, and then the mappings that are merged into it ("<<:
// *name"). The first merged mapping with the key is used.
func (p *place) in(m *yaml.Node, name string, seen map[*yaml.Node]bool) bool {
	if m = WithoutAlias(m); m == nil || m.Kind != yaml.MappingNode || seen[m] {
		return false
	}
	seen[m] = true // a mapping may be merged into itself
	var merged []*yaml.Node
	for k := 0; k+1 < len(m.Content); k += 2 {
		switch key, value := m.Content[k], m.Content[k+1]; {
		case key.Kind != yaml.ScalarNode:
		case key.Value == name:
			p.key, p.value = key, value
			p.times++
		case key.ShortTag() == "!!merge":
			if from := WithoutAlias(value); from != nil && from.Kind == yaml.SequenceNode {
				merged = append(merged, from.Content...)
			} else {
				merged = append(merged, value)
			}
		}
	}
	if p.times > 0 {
		return true
	}
	p.shared = slices.ContainsFunc(merged, func(from *yaml.Node) bool { return p.in(from, name, seen) })
	return p.times > 0
}

// own returns an error if the value may be shared with other keys and must therefore be edited
// by hand.
func (p place) own(name string) error {
	if p.shared {
		return fmt.Errorf("line %d: %s comes from a YAML alias (*name, <<) that other keys may share; it is not edited automatically", p.key.Line, name)
	}
	return nil
}

// text returns a scalar's value, or "" if the key is absent or has no value.
func (d *document) text(path ...string) (string, error) {
	p, found := d.find(path...)
	if !found || isNull(p.value) {
		return "", nil
	}
	v := WithoutAlias(p.value)
	if v == nil || v.Kind != yaml.ScalarNode {
		return "", fmt.Errorf("line %d: %s is not a single value", p.key.Line, strings.Join(path, "."))
	}
	return v.Value, nil
}

// number returns an integer, or 0 if the key is absent or has no value. Like etcd, it rejects
// a quoted number.
func (d *document) number(path ...string) (int64, error) {
	p, found := d.find(path...)
	if !found || isNull(p.value) {
		return 0, nil
	}
	var n int64
	if v := WithoutAlias(p.value); v == nil || v.ShortTag() == "!!str" || v.Decode(&n) != nil {
		return 0, fmt.Errorf("line %d: %s is not a whole number", p.key.Line, strings.Join(path, "."))
	}
	return n, nil
}

// list returns the items of a list that is written as a sequence or as a comma-separated
// string.
func (d *document) list(path ...string) ([]string, error) {
	p, found := d.find(path...)
	if !found || isNull(p.value) {
		return nil, nil
	}
	v := WithoutAlias(p.value)
	if v != nil && v.Kind == yaml.SequenceNode {
		var items []string
		for _, n := range v.Content {
			if n = WithoutAlias(n); n == nil || n.Kind != yaml.ScalarNode {
				return nil, fmt.Errorf("line %d: %s has an item that is not a single value", p.key.Line, strings.Join(path, "."))
			}
			items = append(items, n.Value)
		}
		return items, nil
	}
	s, err := d.text(path...)
	if err != nil {
		return nil, err
	}
	return textfmt.Items(s), nil
}

// WithoutAlias returns the node that an alias stands for, and any other node as it is.
func WithoutAlias(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// span returns the byte range of a scalar in the text, including quotes.
func (d *document) span(n *yaml.Node) (start, end int, err error) {
	fail := func(why string) (int, int, error) {
		return 0, 0, fmt.Errorf("line %d: %s, which is not edited automatically", n.Line, why)
	}
	if n.Kind != yaml.ScalarNode {
		return fail("the value is a list, a mapping or an alias")
	}
	if n.Anchor != "" || n.Style&yaml.TaggedStyle != 0 {
		return fail("the value has an anchor or a tag")
	}
	start, err = d.offset(n)
	if err != nil {
		return 0, 0, err
	}
	rest := d.src[start:]
	switch {
	case n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0:
		return fail("the value is a block of text")
	case n.Style&yaml.DoubleQuotedStyle != 0 && bytes.HasPrefix(rest, []byte(`"`)):
		for i := 1; i < len(rest); i++ {
			switch rest[i] {
			case '\\':
				i++
			case '"':
				return start, start + i + 1, nil
			}
		}
	case n.Style&yaml.SingleQuotedStyle != 0 && bytes.HasPrefix(rest, []byte(`'`)):
		for i := 1; i < len(rest); i++ {
			if rest[i] != '\'' {
				continue
			}
			if i+1 < len(rest) && rest[i+1] == '\'' {
				i++
				continue
			}
			return start, start + i + 1, nil
		}
	case n.Style == 0 && n.Value != "" && bytes.HasPrefix(rest, []byte(n.Value)):
		return start, start + len(n.Value), nil
	case n.Style == 0 && n.Value == "":
		return fail("the key has no value")
	case n.Style == 0:
		return fail("the value runs over several lines")
	}
	return fail("the value could not be found in the text")
}

// plain matches text that needs no quotes outside flow brackets. flowPlain matches text that
// needs none inside them.
var (
	plain     = regexp.MustCompile(`^[A-Za-z0-9/][A-Za-z0-9_./:@+=,\[\]-]*$`)
	flowPlain = regexp.MustCompile(`^[A-Za-z0-9/][A-Za-z0-9_./:@+=-]*$`)
)

// isPlain reports whether both YAML 1.1 and 1.2 parse v as a string without quotes.
func isPlain(v string, flow bool) bool {
	re := plain
	if flow {
		re = flowPlain
	}
	if !re.MatchString(v) || strings.HasSuffix(v, ":") || numeric.MatchString(v) {
		return false
	}
	switch strings.ToLower(v) {
	case "y", "n", "yes", "no", "on", "off", "true", "false", "null":
		return false
	}
	return true
}

// numeric matches unquoted text that some YAML parsers treat as a number or a date. It is
// deliberately broad, because extra quotes are harmless.
var numeric = regexp.MustCompile(`^(0[xXobOB][0-9a-fA-F_]*|[0-9][0-9_,]*(:[0-9_]+)*(\.[0-9_]*)?([eE][+-]?[0-9]+)?|[0-9]{4}-[0-9].*)$`)

// quoted formats v in the style of the scalar that it replaces, or with double quotes if that
// style cannot represent it.
func quoted(v string, style yaml.Style, flow bool) string {
	switch {
	case style&yaml.SingleQuotedStyle != 0 && !strings.ContainsFunc(v, func(r rune) bool { return !strconv.IsPrint(r) }):
		return "'" + strings.ReplaceAll(v, "'", "''") + "'"
	case style == 0 && isPlain(v, flow):
		return v
	}
	return strconv.Quote(v)
}

// splice replaces src[start:end] by text.
func splice(src []byte, start, end int, text string) []byte {
	return slices.Concat(src[:start], []byte(text), src[end:])
}

func isScalar(n *yaml.Node, text string) bool { return n.Kind == yaml.ScalarNode && n.Value == text }

// setScalar returns content with the value at path replaced. A missing key is inserted after
// the keys listed in after, or at the end if none of them is present.
func setScalar(content []byte, value string, after []string, path ...string) ([]byte, error) {
	d, err := parseDocument(content)
	if err != nil {
		return nil, err
	}
	name := strings.Join(path, ".")
	p, found := d.find(path...)
	if found && p.shared && len(path) == 1 && !isScalar(p.value, value) {
		found = false // an explicit key overrides a merged one
	}
	var edited []byte
	switch {
	case found && p.times > 1:
		return nil, fmt.Errorf("line %d: %s appears %d times", p.key.Line, name, p.times)
	case found && isScalar(p.value, value):
		return content, nil
	case found && p.shared:
		return nil, p.own(name)
	case found && p.value.Value == "" && isNull(p.value) && p.value.Anchor == "":
		// The key has no value, like "initial-cluster:" in etcd's sample configuration.
		_, end, err := d.span(p.key)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		colon := bytes.IndexByte(content[end:], ':')
		if colon < 0 {
			return nil, fmt.Errorf("line %d: %s has no value, and one cannot be inserted", p.key.Line, name)
		}
		end += colon + 1
		edited = splice(content, end, end, " "+quoted(value, yaml.DoubleQuotedStyle, p.flow))
	case found:
		start, end, err := d.span(p.value)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		edited = splice(content, start, end, quoted(value, p.value.Style, p.flow))
	case len(path) != 1:
		return nil, fmt.Errorf("%s is not in the file", name)
	default:
		if edited, err = d.insert(path[0], value, after); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return edited, d.check(edited, func(n *yaml.Node) bool { return isScalar(n, value) }, path...)
}

// insert adds a key to the top-level mapping, following the last key of after that is present.
// If an empty line follows that key, the new key is also separated by empty lines.
func (d *document) insert(key string, value string, after []string) ([]byte, error) {
	if d.root.Style&yaml.FlowStyle != 0 {
		return nil, errors.New("missing, and cannot be added automatically to a mapping in brackets")
	}
	entry := strings.Repeat(" ", d.root.Column-1) + key + ": " + quoted(value, yaml.DoubleQuotedStyle, false)
	eol := lineBreak(d.src)
	for _, name := range slices.Backward(after) {
		p, found := d.find(name)
		if !found {
			continue
		}
		_, end, err := d.span(p.value)
		if err != nil {
			continue
		}
		line := 1 + lastAtOrBefore(d.lines, end)
		at := d.lineEnd(line)
		text := eol + entry
		if line < len(d.lines) && d.lines[line] < len(d.src) && len(bytes.TrimSpace(d.src[d.lines[line]:d.lineEnd(line+1)])) == 0 {
			text = eol + text
		}
		return splice(d.src, at, at, text), nil
	}
	text := entry + eol
	if n := len(d.src); n > 0 && d.lines[len(d.lines)-1] != n {
		text = eol + text
	}
	return splice(d.src, len(d.src), len(d.src), text), nil
}

// lastAtOrBefore returns the index of the last start that is not greater than at.
func lastAtOrBefore(starts []int, at int) int {
	i, found := slices.BinarySearch(starts, at)
	if found {
		return i
	}
	return i - 1
}

// lineBreak returns the line break that the text uses.
func lineBreak(src []byte) string {
	if i := bytes.IndexByte(src, '\n'); i > 0 && src[i-1] == '\r' {
		return "\r\n"
	}
	return "\n"
}

// setList returns content with the list at path replaced. The list keeps its current form: a
// comma-separated string, a flow sequence, or one line per item. Items that remain keep their
// bytes. The new order is the order of items.
func setList(content []byte, items []string, path ...string) ([]byte, error) {
	d, err := parseDocument(content)
	if err != nil {
		return nil, err
	}
	name := strings.Join(path, ".")
	p, found := d.find(path...)
	if !found {
		return nil, fmt.Errorf("%s is not in the file", name)
	}
	if err := p.own(name); err != nil {
		return nil, err
	}
	if p.times > 1 {
		return nil, fmt.Errorf("line %d: %s appears %d times", p.key.Line, name, p.times)
	}
	if p.value.Kind == yaml.ScalarNode {
		separator := ","
		if strings.Contains(p.value.Value, ", ") {
			separator = ", "
		}
		return setScalar(content, strings.Join(items, separator), nil, path...)
	}
	if p.value.Kind != yaml.SequenceNode || p.value.Anchor != "" {
		return nil, fmt.Errorf("line %d: %s is neither text nor a list, or has an anchor; it is not edited automatically", p.key.Line, name)
	}
	var edited []byte
	if p.value.Style&yaml.FlowStyle != 0 {
		edited, err = d.setFlowList(p.value, items)
	} else {
		edited, err = d.setBlockList(p.value, items)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return edited, d.check(edited, func(n *yaml.Node) bool {
		return n.Kind == yaml.SequenceNode && slices.EqualFunc(n.Content, items, func(n *yaml.Node, item string) bool {
			return isScalar(n, item)
		})
	}, path...)
}

func (d *document) setFlowList(list *yaml.Node, items []string) ([]byte, error) {
	raw := make(map[string]string)
	style, separator := yaml.DoubleQuotedStyle, ", "
	start, end := 0, 0
	for i, n := range list.Content {
		s, e, err := d.span(n)
		if err != nil {
			return nil, err
		}
		raw[n.Value] = string(d.src[s:e])
		switch i {
		case 0:
			style, start = n.Style, s
		case 1:
			if between := string(d.src[end:s]); strings.Trim(between, " ") == "," {
				separator = between
			}
		}
		if i > 0 && strings.Trim(string(d.src[end:s]), " ,\r\n") != "" {
			return nil, fmt.Errorf("line %d: there is a comment inside the brackets; the list is not edited automatically", n.Line)
		}
		end = e
	}
	if len(list.Content) == 0 {
		at, err := d.offset(list)
		if err != nil {
			return nil, err
		}
		start, end = at+1, at+1
	}
	words := make([]string, len(items))
	for i, item := range items {
		words[i] = raw[item]
		if words[i] == "" {
			words[i] = quoted(item, style, true)
		}
	}
	return splice(d.src, start, end, strings.Join(words, separator)), nil
}

// dash matches the start of a list item's line.
var dash = regexp.MustCompile(`^[ ]*-[ ]+$`)

func (d *document) setBlockList(list *yaml.Node, items []string) ([]byte, error) {
	if len(list.Content) == 0 {
		return nil, fmt.Errorf("line %d: the list is empty", list.Line)
	}
	// An item's chunk is its line and everything up to the next item, so that a comment stays
	// with the item above it.
	chunks := make(map[string]string)
	prefix := ""
	first, last := 0, 0
	for i, n := range list.Content {
		s, e, err := d.span(n)
		if err != nil {
			return nil, err
		}
		begin := d.lines[n.Line-1]
		if !dash.Match(d.src[begin:s]) {
			return nil, fmt.Errorf("line %d: the item is not on its own line; the list is not edited automatically", n.Line)
		}
		end := d.lineEnd(1 + lastAtOrBefore(d.lines, e))
		if i == 0 {
			prefix, first = string(d.src[begin:s]), begin
		}
		if i+1 < len(list.Content) {
			end = d.lineEnd(list.Content[i+1].Line - 1)
		}
		chunks[n.Value] = string(d.src[begin:end])
		last = end
	}
	lines := make([]string, len(items))
	for i, item := range items {
		lines[i] = chunks[item]
		if lines[i] == "" {
			lines[i] = prefix + quoted(item, list.Content[0].Style, false)
		}
	}
	return splice(d.src, first, last, strings.Join(lines, lineBreak(d.src))), nil
}

// check parses edited and verifies that the value at path is the wanted one and that
// everything else is unchanged. This catches errors in locating values in the text.
func (d *document) check(edited []byte, wanted func(*yaml.Node) bool, path ...string) error {
	name := strings.Join(path, ".")
	now, err := parseDocument(edited)
	if err != nil {
		return fmt.Errorf("%s cannot be edited automatically: the edited text would be %w", name, err)
	}
	p, found := now.find(path...)
	if !found || p.times != 1 || !wanted(p.value) {
		return fmt.Errorf("%s cannot be edited automatically: the edit would not give the intended value", name)
	}
	if !same(without(d.root, path), without(now.root, path)) {
		return fmt.Errorf("%s cannot be edited automatically: other keys would change with it", name)
	}
	return nil
}

// without returns a copy of a mapping without the value at path.
func without(m *yaml.Node, path []string) *yaml.Node {
	if m.Kind != yaml.MappingNode {
		return m
	}
	c := *m
	c.Content = nil
	for k := 0; k+1 < len(m.Content); k += 2 {
		key, value := m.Content[k], m.Content[k+1]
		if key.Kind == yaml.ScalarNode && key.Value == path[0] {
			if len(path) == 1 {
				continue
			}
			value = without(value, path[1:])
		}
		c.Content = append(c.Content, key, value)
	}
	return &c
}

// same reports whether two nodes have the same content, ignoring formatting.
func same(a, b *yaml.Node) bool {
	return a.Kind == b.Kind && a.ShortTag() == b.ShortTag() && a.Value == b.Value && a.Anchor == b.Anchor &&
		slices.EqualFunc(a.Content, b.Content, same)
}
