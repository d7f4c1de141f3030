package advice

import (
	"regexp"
	"strings"
)

// Hint returns a sentence for the Hint of a refusal, with a call in the place of each %s.
//
// That field is a string in the public API, so Hint puts each call between backquotes. The text can
// be joined with other text. ExpandCalls finds the calls again when it is printed.
func Hint(format string, calls ...Command) string {
	var hint strings.Builder
	for _, call := range calls {
		before, rest, _ := strings.Cut(format, "%s")
		hint.WriteString(before + "`" + call.String() + "`")
		format = rest
	}
	return hint.String() + format
}

// markedCall matches a call that Hint has marked. An operand in single quotes may contain any character.
var markedCall = regexp.MustCompile("`[A-Za-z:]+(?: (?:[^`'\\\\]|\\\\'|'[^']*')+)?`")

// ExpandCalls replaces each call in a hint by what expand returns for its command line.
func ExpandCalls(hint string, expand func(line string) string) string {
	return markedCall.ReplaceAllStringFunc(hint, func(marked string) string {
		line := marked[1 : len(marked)-1]
		if !IsCall(line) { // the user's own text, such as a path
			return marked
		}
		return expand(line)
	})
}

// PlainHint returns a hint without the marks around its calls.
func PlainHint(hint string) string {
	return ExpandCalls(hint, func(line string) string { return line })
}

// FirstCall returns the first call in a hint. It reports false if there is none, or if that call
// has a quoted operand, which ParseCall cannot read.
func FirstCall(hint string) (Command, bool) {
	line := strings.Trim(markedCall.FindString(hint), "`")
	return ParseCall(strings.Fields(line)), IsCall(line) && !strings.Contains(line, "'")
}

// placeholder matches a word of a call that the user has to replace, such as HOST.
var placeholder = regexp.MustCompile(`[ =][A-Z]+( |$)`)

// HasPlaceholder reports whether the user has to complete a call.
func (a Command) HasPlaceholder() bool { return placeholder.MatchString(a.String()) }
