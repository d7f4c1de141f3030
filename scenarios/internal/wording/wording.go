package wording

import (
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/command"
)

// Columns is the width of the report.
const Columns = 80

// Clip shortens a text to n characters.
func Clip(s string, n int) string {
	s = sop.Plain(s, true)
	if len(s) > n {
		return s[:n-2] + ".."
	}
	return s
}

// Fold wraps a text at word boundaries.
func Fold(head, s string) string {
	var b strings.Builder
	for i, part := range strings.Split(strings.TrimSpace(sop.Plain(s, true)), "\n") {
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
	if near, ok := command.Nearest(name, valid); ok {
		return "did you mean " + near + "?"
	}
	return "use one of " + strings.Join(valid, ", ")
}

// Count returns a number with a noun: "1 key", "2 keys".
func Count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// Unfold removes the line breaks that wrapping to the terminal width adds.
func Unfold(text string) string { return strings.Join(strings.Fields(text), " ") }
