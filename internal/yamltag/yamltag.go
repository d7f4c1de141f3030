// Package yamltag finds the YAML tags that a reader would drop.
//
// To YAML, a word that begins with ! is a tag, and no part of the value after it. So "! grep -q old" is read
// as "grep -q old", and the password !Secret as an empty one. The readers of inventories, captures and scenario
// files use this package.
package yamltag

import (
	"bytes"
	"encoding/binary"
	"errors"
	"regexp"
	"slices"
	"strings"
	"unicode/utf16"

	"go.yaml.in/yaml/v3"
)

// ErrUnknown is the error of a line with an unknown tag. It does not quote the tag, which may be a password.
var ErrUnknown = errors.New("a value begins with !, which YAML reads as a tag and not as text; put the whole value in quotes")

// standard lists the tags that every reader knows.
var standard = []string{"!!str", "!!int", "!!float", "!!bool", "!!null", "!!timestamp", "!!seq", "!!map", "!!merge"}

// UnknownLines returns the numbers of the lines that have a tag which is neither standard nor known.
// The roots are those of the documents that were parsed from the content.
func UnknownLines(content []byte, roots []*yaml.Node, known ...string) []int {
	lone := loneTags(content)
	var lines []int
	var visit func(n *yaml.Node)
	visit = func(n *yaml.Node) {
		isTagged := n.Style&yaml.TaggedStyle != 0
		isKnown := slices.Contains(standard, n.Tag) || slices.Contains(known, n.Tag)
		if (isTagged && !isKnown) || lone[position{n.Line, n.Column}] {
			lines = append(lines, n.Line)
		}
		for _, child := range n.Content {
			visit(child)
		}
	}
	for _, root := range roots {
		visit(root)
	}
	return slices.Compact(lines)
}

// A position is counted as the parser does: in characters, from 1.
type position struct{ line, column int }

var (
	// loneTag matches a ! that stands alone. anchorBeforeLoneTag matches one after an anchor.
	loneTag             = regexp.MustCompile(`^!(?:<!>)?(?:[\s,\]}]|$)`)
	anchorBeforeLoneTag = regexp.MustCompile(`^&[\w-]+\s+!(?:<!>)?(?:[\s,\]}]|$)`)
)

// loneTags returns the positions at which a node, if one begins there, has a lone ! as its tag.
// The parser keeps no trace of that tag in the node.
func loneTags(content []byte) map[position]bool {
	found := map[position]bool{}
	lineBreaks := strings.NewReplacer("\r\n", "\n", "\r", "\n", "\u0085", "\n", "\u2028", "\n", "\u2029", "\n")
	text := lineBreaks.Replace(decoded(content))
	at := position{line: 1, column: 1}
	for i, r := range text {
		switch r {
		case '\n':
			at = position{line: at.line + 1}
		case '!':
			found[at] = loneTag.MatchString(text[i:])
		case '&':
			found[at] = anchorBeforeLoneTag.MatchString(text[i:])
		}
		at.column++
	}
	return found
}

// decoded returns the content as UTF-8 without a byte order mark. The parser also reads UTF-16.
func decoded(content []byte) string {
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(content, []byte{0xff, 0xfe}):
		order = binary.LittleEndian
	case bytes.HasPrefix(content, []byte{0xfe, 0xff}):
		order = binary.BigEndian
	default:
		return strings.TrimPrefix(string(content), "\ufeff")
	}
	var units []uint16
	for i := 2; i+1 < len(content); i += 2 {
		units = append(units, order.Uint16(content[i:]))
	}
	return string(utf16.Decode(units))
}
