package inventory

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

var (
	// ErrLastHost means that a group would be left without hosts.
	ErrLastHost = errors.New("the last host of the group cannot be removed")
	// ErrByHand means that the edit would change more than the one host and must be made by
	// hand. Nothing was changed.
	ErrByHand = errors.New("edit by hand")
)

// AddHost adds a host with its etcd_seq to a group, after the last host and in the same style.
// In a group whose hosts have no etcd_seq, it gets none.
// If the host is commented out in the group, it is uncommented and given the requested
// etcd_seq. If it is already present, the content is returned unchanged. The content is one
// YAML, JSON or INI file. The error is ErrNoGroup, ErrByHand or a syntax error.
func AddHost(content []byte, group, host string, seq int) ([]byte, error) {
	v, err := parseForEdit(content, group)
	if err != nil {
		return nil, fmt.Errorf("add host %s: %w", host, err)
	}
	if v, err = v.Add(context.Background(), group, host, seq); err != nil {
		return nil, err
	}
	return v.content, nil
}

// RemoveHost removes a host from a group. Comments on the host's own lines are removed, and
// all others are kept. If the host is absent or commented out, the content is returned
// unchanged. The error is ErrNoGroup, ErrLastHost, ErrByHand or a syntax error.
func RemoveHost(content []byte, group, host string) ([]byte, error) {
	v, err := parseForEdit(content, group)
	if err != nil {
		return nil, fmt.Errorf("remove host %s: %w", host, err)
	}
	if v, err = v.Remove(context.Background(), group, host); err != nil {
		return nil, err
	}
	return v.content, nil
}

func parseForEdit(content []byte, group string) (*Inventory, error) {
	if !utf8.Valid(content) && !anyINIHeading.Match(content) {
		return nil, fmt.Errorf("%w: the file is not UTF-8", ErrByHand)
	}
	v, err := parse("", content)
	if err != nil {
		return nil, err
	}
	if _, ok := v.groups[group]; !ok {
		return nil, v.noGroup(group)
	}
	return v, nil
}

// editor is one edit of one YAML or JSON file.
type editor struct {
	root    *yaml.Node
	json    bool
	v       *Inventory
	group   *group
	content []byte
	lines   lines
	shared  map[*yaml.Node]bool // nodes that an alias points to
	inOrder []*yaml.Node        // all nodes, in file order
}

func newEditor(content []byte, name string) (*editor, error) {
	v, err := parseForEdit(content, name)
	if err != nil {
		return nil, err
	}
	e := &editor{v: v, root: v.sources[0].root, json: json.Valid(content), group: v.groups[name], content: content, lines: splitLines(content), shared: map[*yaml.Node]bool{}}
	var walk func(n *yaml.Node)
	walk = func(n *yaml.Node) {
		e.inOrder = append(e.inOrder, n)
		if n.Kind == yaml.AliasNode {
			e.shared[n.Alias] = true
		}
		for _, c := range n.Content {
			walk(c)
		}
	}
	walk(e.root)
	return e, nil
}

func byHand(line int, format string, args ...any) error {
	return fmt.Errorf("line %d: %w: %s", line, ErrByHand, fmt.Sprintf(format, args...))
}

func (e *editor) add(a addition) ([]byte, error) {
	m, err := e.target()
	var hosts *yaml.Node
	if err == nil {
		hosts, err = e.keyOf(m)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; add %s", err, a.flow(true))
	}
	if after, ok := e.uncomment(m, hosts, a); ok && a.numbered {
		return after, nil
	}
	var after []byte
	var ok bool
	if m.Kind == yaml.MappingNode && m.Style&yaml.FlowStyle != 0 {
		after, ok = e.addFlow(m, a)
	} else {
		after, ok = e.addBlock(m, hosts, a)
	}
	if !ok || e.json && !json.Valid(after) {
		return nil, byHand(hosts.Line, "etcdrill cannot edit the way the hosts are written; add %s", a.flow(true))
	}
	return after, nil
}

// withHostsKey returns the content with an empty hosts: before the children: of a group that
// has none. It returns the content unchanged if the group is not written in block style.
func (e *editor) withHostsKey() []byte {
	for i, n := range e.inOrder[1:] {
		if len(e.group.mappings) > 0 || e.inOrder[i].Value != e.group.name || n.Kind != yaml.MappingNode || n.Style&yaml.FlowStyle != 0 {
			continue
		}
		for pair := range slices.Chunk(n.Content, 2) {
			if at, ok := e.lines.offset(pair[0]); ok && pair[0].Value == "children" && e.lines.begins(at) {
				return splice(e.content, at, at, "hosts:"+e.lines.newline()+string(e.lines.indent(pair[0].Line)))
			}
		}
	}
	return e.content
}

// target returns the hosts mapping to add the host to.
func (e *editor) target() (*yaml.Node, error) {
	all := e.group.mappings
	filled := slices.DeleteFunc(slices.Clone(all), func(m *yaml.Node) bool { return len(m.Content) == 0 })
	switch {
	case len(filled) > 0:
		return filled[len(filled)-1], nil
	case len(all) > 0:
		return all[len(all)-1], nil
	case len(e.v.hostsOf(e.group.name)) > 0:
		return nil, byHand(e.group.at.line, "all hosts of the group are in its child groups")
	}
	return nil, byHand(e.group.at.line, "the group has no hosts: key to add the host to")
}

// keyOf returns the key whose value is m. It fails if an alias elsewhere in the file refers to
// m or to a node that contains it.
func (e *editor) keyOf(m *yaml.Node) (*yaml.Node, error) {
	var key *yaml.Node
	var find func(n *yaml.Node) bool
	find = func(n *yaml.Node) bool {
		for i, c := range n.Content {
			if c != m && !find(c) {
				continue
			}
			if c == m && n.Kind == yaml.MappingNode && i%2 == 1 {
				key = n.Content[i-1]
			}
			if e.shared[c] {
				key = nil
			}
			return true
		}
		return false
	}
	if !find(e.root) {
		return nil, byHand(m.Line, "host %s is the only host and has no colon", m.Content[0].Value)
	}
	if key == nil {
		return nil, byHand(m.Line, "the hosts are shared with other parts of the file by an anchor")
	}
	return key, nil
}

// quoteHost formats a host as a key. An unquoted IPv6 address can be parsed as another type.
func quoteHost(host string, style yaml.Style) string {
	switch {
	case style&yaml.SingleQuotedStyle != 0:
		return "'" + host + "'"
	case style&yaml.DoubleQuotedStyle != 0 || strings.Contains(host, ":") || readPlain(host).kind != text:
		return `"` + host + `"`
	}
	return host
}

// entryLike formats a host in flow style, with the quoting and spacing of a neighbouring
// entry.
func (e *editor) entryLike(key, value *yaml.Node, a addition) string {
	padded := true
	if value != nil && value.Kind == yaml.MappingNode && value.Style&yaml.FlowStyle != 0 {
		if i, ok := e.opening(value); ok && i+1 < len(e.content) {
			padded = isSpace(e.content[i+1]) || breakAt(e.content, i+1) > 0
		}
	}
	if e.json {
		return a.json()
	}
	s := a.flow(padded)
	if key != nil {
		if plain := quoteHost(a.host, 0); plain == a.host {
			s = quoteHost(a.host, key.Style) + strings.TrimPrefix(s, plain)
		}
	}
	return s
}

// lastPair returns the last pair that is not a merge key, or nil if there is none.
func lastPair(m *yaml.Node) (key, value *yaml.Node) {
	for i := len(m.Content) - 2; i >= 0; i -= 2 {
		if !isMerge(m.Content[i]) {
			return m.Content[i], m.Content[i+1]
		}
	}
	return nil, nil
}

func (e *editor) addBlock(m, hosts *yaml.Node, a addition) ([]byte, bool) {
	var indent string
	var entry []string
	last := hosts.Line
	if len(m.Content) == 0 {
		at, ok := e.lines.offset(hosts)
		if !ok || !e.lines.begins(at) {
			return nil, false
		}
		indent = string(e.lines.indent(hosts.Line)) + "  "
		entry = []string{a.flow(true)}
	} else {
		at, ok := e.lines.offset(m.Content[0])
		if !ok || !e.lines.begins(at) {
			return nil, false
		}
		indent = string(e.lines.indent(m.Content[0].Line))
		key, value := lastPair(m)
		entry = []string{e.entryLike(key, value, a)}
		if value != nil && value.Kind == yaml.MappingNode && value.Style&yaml.FlowStyle == 0 && len(value.Content) > 0 {
			step, ok := strings.CutPrefix(string(e.lines.indent(value.Content[0].Line)), indent)
			if pairs := a.pairs(": "); ok && step != "" && len(pairs) > 0 {
				name, _, _ := strings.Cut(entry[0], ": {")
				entry = []string{name + ":"}
				for _, pair := range pairs {
					entry = append(entry, step+pair)
				}
			}
		}
		last = e.lastLine(m)
	}
	entry[0] = strings.TrimSuffix(entry[0], " {}")
	for line := last; line < e.nextLine(m) && line-last < candidates; line++ {
		_, end := e.lines.bounds(line)
		nl := string(e.content[e.lines.end(line):end])
		var b strings.Builder
		if nl == "" {
			nl = e.lines.newline()
			b.WriteString(nl + indent + strings.Join(entry, nl+indent))
		} else {
			for _, s := range entry {
				b.WriteString(indent + s + nl)
			}
		}
		after := splice(e.content, end, end, b.String())
		if e.isAdded(after, m, a, true) {
			return after, true
		}
	}
	return nil, false
}

// candidates is the maximum number of lines tried for one edit. Each attempt is fully
// verified.
const candidates = 40

func (e *editor) addFlow(m *yaml.Node, a addition) ([]byte, bool) {
	open, ok := e.opening(m)
	if !ok {
		return nil, false
	}
	spans, _, ok := flowSpans(e.content, open)
	if !ok || len(spans) != len(m.Content)/2 {
		return nil, false
	}
	entry := e.entryLike(nil, nil, a)
	if len(spans) == 0 {
		s := " " + entry
		if e.content[open+1] == '}' {
			s += " "
		}
		after := splice(e.content, open+1, open+1, s)
		return after, e.isAdded(after, m, a, true)
	}
	entry = e.entryLike(m.Content[len(m.Content)-2], m.Content[len(m.Content)-1], a)
	last := spans[len(spans)-1]
	var after []byte
	tail, comma := last.end, last.comma >= 0
	if comma {
		tail = last.comma + 1
	}
	// If the last entry is on its own line, the new entry gets its own line too.
	if e.lines.begins(last.start) && e.lines.at(last.end) == e.lines.at(tail) {
		indent := string(e.lines.indent(e.lines.at(last.start)))
		line := e.lines.at(tail - 1)
		nothing, comment := e.lines.blank(tail)
		_, end := e.lines.bounds(line)
		nl := string(e.content[e.lines.end(line):end])
		switch {
		case nl == "" || !nothing && !comment: // more text follows on the line
			if nl == "" {
				nl = e.lines.newline()
			}
			s := nl + indent + entry
			if comma {
				s += ","
			} else {
				s = "," + s
			}
			after = splice(e.content, tail, tail, s)
		case comma:
			after = splice(e.content, end, end, indent+entry+","+nl)
		default:
			after = splice(e.content, end, end, indent+entry+nl)
			after = splice(after, tail, tail, ",")
		}
	} else if comma {
		after = splice(e.content, tail, tail, " "+entry+",")
	} else {
		after = splice(e.content, tail, tail, ", "+entry)
	}
	return after, e.isAdded(after, m, a, true)
}

// splice replaces b[from:to].
func splice(b []byte, from, to int, s string) []byte {
	return slices.Concat(b[:from], []byte(s), b[to:])
}

// commented matches a commented-out line. The groups are the indent, the # signs, the spaces
// and the rest.
var commented = regexp.MustCompile(`^([ \t]*)(#+)([ \t]*)(.*)$`)

// heading matches the key of a group or of one of its sections.
var heading = regexp.MustCompile(`^[A-Za-z_][\w-]*:\s*(#.*)?$`)

// uncomment restores a commented-out host in place.
func (e *editor) uncomment(m, hosts *yaml.Node, a addition) ([]byte, bool) {
	tried := 0
	for line := hosts.Line + 1; line < e.nextLine(m) && tried < candidates; line++ {
		c := commented.FindSubmatch(e.lines.text(line))
		if c == nil {
			continue
		}
		if heading.Match(c[4]) {
			return nil, false // the remaining lines belong to another group
		}
		if key, ok := keyIn(string(c[4])); !ok || !sameHost(key, a.host) {
			continue
		}
		tried++
		for _, after := range e.uncommented(m, hosts, line) {
			value, ok := e.added(after, m, a.host)
			if !ok {
				continue
			}
			if after, ok := e.withSeq(after, value, m, a); ok {
				return after, true
			}
		}
	}
	return nil, false
}

// keyIn returns the key at the start of a line.
func keyIn(s string) (string, bool) {
	i := strings.Index(s, ": ")
	if i < 0 {
		i = strings.LastIndex(s, ":")
	}
	if i < 0 {
		return "", false
	}
	return strings.Trim(strings.TrimSpace(s[:i]), `"'`), true
}

// uncommented returns candidate contents in which a line, and the more deeply indented lines
// that follow it, are uncommented. The caller must verify each candidate.
func (e *editor) uncommented(m, hosts *yaml.Node, line int) [][]byte {
	indent := string(e.lines.indent(hosts.Line)) + "  "
	flow := m.Kind == yaml.MappingNode && m.Style&yaml.FlowStyle != 0
	if key, _ := lastPair(m); key != nil {
		at, ok := e.lines.offset(key)
		if !ok || !e.lines.begins(at) {
			return nil
		}
		indent = string(e.lines.indent(key.Line))
	}
	start, end := e.lines.bounds(line)
	first := commented.FindSubmatch(e.lines.text(line))
	width := func(c [][]byte) int { return len(c[1]) + len(c[2]) + len(c[3]) }
	text := indent + string(first[4])
	textEnd := len(text)
	text += string(e.content[e.lines.end(line):end])
	for next := line + 1; next <= e.lines.count(); next++ {
		c := commented.FindSubmatch(e.lines.text(next))
		if c == nil || width(c) <= width(first) || len(c[4]) == 0 {
			break
		}
		_, end = e.lines.bounds(next)
		deeper := strings.Repeat(" ", width(c)-width(first))
		text += indent + deeper + string(e.lines.text(next)[width(c):])
		textEnd = len(text)
		text += string(e.content[e.lines.end(next):end])
	}
	ways := [][]byte{splice(e.content, start, end, text)}
	if !flow {
		return ways
	}
	// In flow style, a comma may be missing before the entry, after it, or both.
	head := "{" + text[:textEnd]
	open, ok := e.opening(m)
	if spans, _, fine := flowSpans([]byte(head+"\n}"), 0); fine && len(spans) == 1 && ok {
		own := text
		if spans[0].comma < 0 {
			own = text[:spans[0].end-1] + "," + text[spans[0].end-1:]
			ways = append(ways, splice(e.content, start, end, own))
		}
		before, _, _ := flowSpans(e.content, open)
		for i := len(before) - 1; i >= 0; i-- {
			if at := before[i].end; at <= start {
				if before[i].comma < 0 {
					for _, t := range []string{text, own} {
						ways = append(ways, splice(splice(e.content, start, end, t), at, at, ","))
					}
				}
				break
			}
		}
	}
	return ways
}

// withSeq sets the etcd_seq of an uncommented host to the requested number.
func (e *editor) withSeq(after []byte, value, m *yaml.Node, a addition) ([]byte, bool) {
	for i := 0; i+1 < len(value.Content); i += 2 {
		n := value.Content[i+1]
		if value.Content[i].Value != "etcd_seq" || n.Kind != yaml.ScalarNode {
			continue
		}
		if now, ok := seqOf(n); !ok || now != a.seq {
			at, ok := splitLines(after).offset(n)
			if !ok || !bytes.HasPrefix(after[at:], []byte(n.Value)) || n.Value == "" {
				return nil, false
			}
			after = splice(after, at, at+len(n.Value), strconv.Itoa(a.seq))
		}
		return after, e.isAdded(after, m, a, false)
	}
	return nil, false
}

// remove removes the first entry of a host. If mayEmpty is set, the host may be the only one
// in its mapping.
func (e *editor) remove(host string, mayEmpty bool) ([]byte, error) {
	i := slices.IndexFunc(e.group.entries, func(x entry) bool { return x.host == host })
	if i < 0 {
		return e.content, nil
	}
	there := e.group.entries[i]
	m := there.mapping
	if _, err := e.keyOf(m); err != nil {
		return nil, err
	}
	at := slices.Index(m.Content, there.key)
	if at < 0 {
		return nil, byHand(there.key.Line, "the host is written as an alias; remove %s", host)
	}
	if e.refersTo(there.key) || e.refersTo(m.Content[at+1]) {
		return nil, byHand(there.key.Line, "other parts of the file refer to an anchor of the host")
	}
	if len(m.Content) == 2 && !mayEmpty {
		return nil, byHand(there.key.Line, "group %s would be left without hosts", there.group)
	}
	var after []byte
	var ok bool
	if m.Style&yaml.FlowStyle != 0 {
		after, ok = e.removeFlow(m, at)
	} else {
		after, ok = e.removeBlock(m, at)
	}
	if !ok {
		return nil, byHand(there.key.Line, "etcdrill cannot edit the way the hosts are written; remove %s", there.host)
	}
	return after, nil
}

// refersTo reports whether any alias points to n or to a node inside it.
func (e *editor) refersTo(n *yaml.Node) bool {
	return e.shared[n] || slices.ContainsFunc(n.Content, e.refersTo)
}

func (e *editor) removeBlock(m *yaml.Node, at int) ([]byte, bool) {
	key, value := m.Content[at], m.Content[at+1]
	offset, ok := e.lines.offset(key)
	if !ok || !e.lines.begins(offset) {
		return nil, false
	}
	start, _ := e.lines.bounds(key.Line)
	last := max(key.Line, e.lastLine(value))
	if empty(value) {
		last = key.Line
	}
	for line := last; line < e.nextLine(value) && line-last < candidates; line++ {
		ways := []int{start}
		_, end := e.lines.bounds(line)
		if e.lines.end(line) == end && key.Line > 1 { // preserve a missing final newline if possible
			ways = []int{e.lines.end(key.Line - 1), start}
		}
		for _, from := range ways {
			if after := splice(e.content, from, end, ""); e.isRemoved(after, m, at) {
				return after, true
			}
		}
	}
	return nil, false
}

func (e *editor) removeFlow(m *yaml.Node, at int) ([]byte, bool) {
	open, ok := e.opening(m)
	if !ok {
		return nil, false
	}
	spans, _, ok := flowSpans(e.content, open)
	if !ok || len(spans) != len(m.Content)/2 {
		return nil, false
	}
	i := at / 2
	s, isLast := spans[i], i == len(spans)-1
	tail := s.end
	if s.comma >= 0 {
		tail = s.comma + 1
		if bytes.IndexByte(e.content[s.end:s.comma], '#') >= 0 {
			return nil, false
		}
	}
	// Examine the text between the preceding comma and this entry.
	before, onlySpace := s.start, false
	if i > 0 && spans[i-1].comma >= 0 {
		before = spans[i-1].comma + 1
		onlySpace = len(bytes.TrimSpace(e.content[before:s.start])) == 0
	}
	nothing, comment := e.lines.blank(tail)
	ownLines := e.lines.begins(s.start) && (nothing || comment)
	from, to := s.start, tail
	switch {
	case ownLines:
		from, _ = e.lines.bounds(e.lines.at(s.start))
		_, to = e.lines.bounds(e.lines.at(tail - 1))
	case isLast && onlySpace:
		from = before
	case i > 0 && onlySpace && e.lines.at(before) == e.lines.at(s.start):
		from = before
	default:
		for to < len(e.content) && isSpace(e.content[to]) {
			to++
		}
	}
	after := splice(e.content, from, to, "")
	if isLast && s.comma < 0 && i > 0 { // remove the preceding comma, which would now be trailing
		after = splice(after, spans[i-1].comma, spans[i-1].comma+1, "")
	}
	return after, e.isRemoved(after, m, at)
}

func empty(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Value == "" && n.Style == 0 }

// opening returns the offset of the bracket that opens a flow collection, after its anchor and
// tag.
func (e *editor) opening(n *yaml.Node) (int, bool) {
	i, ok := e.lines.offset(n)
	if !ok {
		return 0, false
	}
	for i < len(e.content) {
		switch c := e.content[i]; {
		case c == '{' || c == '[':
			return i, true
		case c == '&' || c == '!':
			for i < len(e.content) && !isSpace(e.content[i]) && breakAt(e.content, i) == 0 {
				i++
			}
		case isSpace(c) || breakAt(e.content, i) > 0:
			i += max(1, breakAt(e.content, i))
		default:
			return 0, false
		}
	}
	return 0, false
}

// lastLine returns the line on which a node ends. If that is not easy to determine, it returns
// an earlier line.
func (e *editor) lastLine(n *yaml.Node) int {
	switch {
	case n.Kind == yaml.ScalarNode && n.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0:
		if i, ok := e.lines.offset(n); ok && i < len(e.content) && (e.content[i] == '"' || e.content[i] == '\'') {
			return e.lines.at(quoteEnd(e.content, i) - 1)
		}
	case n.Style&yaml.FlowStyle != 0:
		if i, ok := e.opening(n); ok {
			if _, closing, ok := flowSpans(e.content, i); ok {
				return e.lines.at(closing)
			}
		}
	}
	if len(n.Content) == 0 {
		return n.Line
	}
	last := n.Content[len(n.Content)-1]
	if empty(last) && len(n.Content) > 1 {
		last = n.Content[len(n.Content)-2]
	}
	return max(n.Line, e.lastLine(last))
}

// nextLine returns the line of the first node after n that is not part of n.
func (e *editor) nextLine(n *yaml.Node) int {
	inside := map[*yaml.Node]bool{}
	var mark func(n *yaml.Node)
	mark = func(n *yaml.Node) {
		inside[n] = true
		for _, c := range n.Content {
			mark(c)
		}
	}
	mark(n)
	met := false
	for _, o := range e.inOrder {
		if inside[o] {
			met = true
		} else if met {
			return o.Line
		}
	}
	return e.lines.count() + 1
}

// isAdded reports whether after differs from the content only by that host in m. If bare is
// set, the host must have no further variable.
func (e *editor) isAdded(after []byte, m *yaml.Node, a addition, bare bool) bool {
	value, ok := e.added(after, m, a.host)
	return ok && a.isIn(value, bare)
}

// added reports whether after differs from the content only by one pair in m with host as its
// key. It returns the value of that pair.
func (e *editor) added(after []byte, m *yaml.Node, host string) (*yaml.Node, bool) {
	root, err := parseYAML(after)
	if err != nil {
		return nil, false
	}
	var value *yaml.Node
	ok := same(e.root, root, m, func(a, b *yaml.Node) bool {
		if b.Kind != yaml.MappingNode || len(b.Content) != len(a.Content)+2 {
			return false
		}
		if a.Kind == yaml.MappingNode && (a.Style != b.Style || a.Tag != b.Tag || a.Anchor != b.Anchor) {
			return false
		}
		if a.Kind != yaml.MappingNode && (!empty(a) || a.Anchor != "" || b.Anchor != "") {
			return false
		}
		i := 0
		for i+1 < len(a.Content) && same(a.Content[i], b.Content[i], nil, nil) && same(a.Content[i+1], b.Content[i+1], nil, nil) {
			i += 2
		}
		for j := i; j < len(a.Content); j++ {
			if !same(a.Content[j], b.Content[j+2], nil, nil) {
				return false
			}
		}
		key := b.Content[i]
		value = b.Content[i+1]
		return key.Kind == yaml.ScalarNode && readScalar(key).kind == text && sameHost(key.Value, host) &&
			(value.Kind == yaml.MappingNode || empty(value)) && !anchored(key) && !anchored(value)
	})
	return value, ok
}

// isRemoved reports whether after differs from the content only by the pair at that index of
// m.
func (e *editor) isRemoved(after []byte, m *yaml.Node, at int) bool {
	root, err := parseYAML(after)
	if err != nil {
		return false
	}
	return same(e.root, root, m, func(a, b *yaml.Node) bool {
		if len(a.Content) == 2 && a.Anchor == "" && empty(b) {
			return true
		}
		if a.Kind != b.Kind || a.Style != b.Style || a.Tag != b.Tag || a.Anchor != b.Anchor || len(b.Content) != len(a.Content)-2 {
			return false
		}
		rest := slices.Delete(slices.Clone(a.Content), at, at+2)
		for i := range rest {
			if !same(rest[i], b.Content[i], nil, nil) {
				return false
			}
		}
		return true
	})
}

func anchored(n *yaml.Node) bool { return n.Anchor != "" || slices.ContainsFunc(n.Content, anchored) }

// same compares two trees as they are written, and compares aliases by name. At the node at,
// the function differ decides the result.
func same(a, b, at *yaml.Node, differ func(a, b *yaml.Node) bool) bool {
	if a == at {
		return differ(a, b)
	}
	if a.Kind != b.Kind || a.Tag != b.Tag || a.Value != b.Value || a.Anchor != b.Anchor || a.Style != b.Style || len(a.Content) != len(b.Content) {
		return false
	}
	for i := range a.Content {
		if !same(a.Content[i], b.Content[i], at, differ) {
			return false
		}
	}
	return true
}
