package wording

import (
	"regexp"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// Columns is the width of the report.
const Columns = 80

// Clip shortens a text to n bytes. It cuts a word only if the first is too long.
func Clip(s string, n int) string {
	s = textfmt.Plain(s, true)
	if len(s) <= n {
		return s
	}
	return WholeWords(s, n-2) + ".."
}

// WholeWords returns the words in the first n bytes of a text, or else the start of its first word.
func WholeWords(s string, n int) string {
	if len(s) <= n {
		return s
	}
	if end := strings.LastIndexAny(s[:n+1], " \t\n"); end > 0 {
		return s[:end]
	}
	return strings.ToValidUTF8(s[:n], "")
}

// List joins names: "a", "a and b", "a, b and c".
func List(names []string) string {
	if n := len(names); n > 1 {
		return strings.Join(names[:n-1], ", ") + " and " + names[n-1]
	}
	return strings.Join(names, "")
}

// A HostText is a statement about one host.
type HostText struct{ Host, Text string }

var numberOrID = regexp.MustCompile(`\b[0-9a-f]{8,}\b|\d+`)

// groupHosts returns the statements in groups that differ only in addresses, numbers and IDs.
func groupHosts(all []HostText) (groups [][]HostText) {
	index := map[string]int{}
	for _, s := range all {
		kind := numberOrID.ReplaceAllString(s.Text, "N")
		if _, isKnown := index[kind]; !isKnown {
			index[kind], groups = len(groups), append(groups, nil)
		}
		groups[index[kind]] = append(groups[index[kind]], s)
	}
	return groups
}

// FoldHosts returns the first statement of each group, followed by the other hosts to which it applies.
func FoldHosts(all []HostText) (texts []string) {
	for _, group := range groupHosts(all) {
		var others []string
		for _, s := range group[1:] {
			if s.Host != "" && s.Host != group[0].Host {
				others = append(others, s.Host)
			} else if s.Text != group[0].Text {
				texts = append(texts, s.Text)
			}
		}
		text := group[0].Text
		if len(others) > 0 {
			text += " (likewise on " + List(others) + ")"
		}
		texts = append(texts, text)
	}
	return texts
}

var address = regexp.MustCompile(`\b\d+\.\d+\.\d+\.\d+\b`)

// FoldLines is FoldHosts for lines in which the only address names the host.
func FoldLines(lines []string) []string {
	all := make([]HostText, len(lines))
	for i, line := range lines {
		all[i].Text = line
		if hosts := address.FindAllString(line, -1); len(hosts) == 1 {
			all[i].Host = hosts[0]
		}
	}
	return FoldHosts(all)
}

// Fold wraps a text at word boundaries.
func Fold(head, s string) string {
	var b strings.Builder
	for i, part := range strings.Split(strings.TrimSpace(textfmt.Plain(s, true)), "\n") {
		line := head
		if i > 0 {
			line = "  "
		}
		empty := true
		for _, word := range strings.Fields(part) {
			if !empty && len(line)+1+len(word) > Columns {
				b.WriteString(strings.TrimRight(line, " ") + "\n")
				line, empty = "  ", true
			}
			if !empty {
				line += " "
			}
			line, empty = line+word, false
		}
		b.WriteString(line + "\n")
	}
	return b.String()
}

// FirstLine returns the first line of a text, with an ellipsis if there are more.
func FirstLine(text string) string {
	line, _, more := strings.Cut(text, "\n")
	if more {
		return line + " ..."
	}
	return line
}

// Suggest names what a wrong name was probably meant to be, or else all valid names.
func Suggest(name string, valid []string) string {
	if near, ok := textfmt.Nearest(name, valid); ok {
		return "did you mean " + near + "?"
	}
	return "use one of " + strings.Join(valid, ", ")
}

// Unfold removes the line breaks that wrapping to the terminal width adds.
func Unfold(text string) string { return strings.Join(strings.Fields(text), " ") }
