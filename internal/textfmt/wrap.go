package textfmt

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// LineWidth is the maximum width of a line of prose.
const LineWidth = 80

// CommandIndent begins a line of a text that is a command.
const CommandIndent = "  "

// IsCommandLine reports whether a line of a text is a command.
func IsCommandLine(line string) bool { return strings.HasPrefix(line, CommandIndent) }

// HasCommand reports whether a line of a text is a command.
func HasCommand(text string) bool {
	return IsCommandLine(text) || strings.Contains(text, "\n"+CommandIndent)
}

// OwnLine returns a command as a part of a text. Whatever is joined to it stays out of its line.
func OwnLine(command string) string { return "\n" + CommandIndent + command + "\n" }

// leadingPunctuation is what a sentence has after a command.
var leadingPunctuation = regexp.MustCompile(`^[.,;:](?: |$)`)

// Lines splits a text into its lines, and drops the punctuation that follows a command.
func Lines(text string) (lines []string) {
	followsCommand := false
	for line := range strings.SplitSeq(text, "\n") {
		if followsCommand {
			line = leadingPunctuation.ReplaceAllString(line, "")
		}
		if line != "" || !followsCommand {
			lines = append(lines, line)
		}
		followsCommand = IsCommandLine(line)
	}
	return lines
}

// WrapText breaks each line of a text at 80 columns, between words. It never breaks a command.
func WrapText(head, indent, text string) string {
	var b strings.Builder
	for _, line := range Lines(text) {
		if IsCommandLine(line) {
			b.WriteString(head + line + "\n")
		} else {
			b.WriteString(wrapLine(head, indent, line))
		}
		head = indent
	}
	return b.String()
}

func wrapLine(head, indent, s string) string {
	var b strings.Builder
	b.WriteString(head)
	at := utf8.RuneCountInString(head)
	fresh := true
	for i, word := range strings.Split(s, " ") {
		n := utf8.RuneCountInString(word)
		switch {
		case !fresh && at+1+n > LineWidth:
			b.WriteString("\n" + indent + word)
			at = len(indent) + n
		case i > 0:
			b.WriteString(" " + word)
			at += 1 + n
		default:
			b.WriteString(word)
			at += n
		}
		fresh = false
	}
	return strings.TrimRight(b.String(), " ") + "\n"
}

// WrapList breaks a comma-separated list at 80 columns.
func WrapList(head, list string) string {
	const width = 80
	var b strings.Builder
	line := head
	for i, word := range strings.SplitAfter(list, ", ") {
		if i > 0 && len(line)+len(strings.TrimRight(word, " ")) > width {
			b.WriteString(strings.TrimRight(line, " ") + "\n")
			line = strings.Repeat(" ", len(head))
		}
		line += word
	}
	b.WriteString(line + "\n")
	return b.String()
}
