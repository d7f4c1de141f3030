// Package invisible names the characters that make a file mean something else than it shows.
//
// Text that is copied from a web page or a chat has characters that look like a space, or like nothing. To
// YAML, Ansible and the shell they are letters. The readers of inventories and of scenario files use this package.
package invisible

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

var characterNames = map[rune]string{
	'\t':     "a tab",
	'\u00a0': "a non-breaking space",
	'\u2007': "a non-breaking space",
	'\u202f': "a narrow non-breaking space",
	'\u200b': "a zero-width space",
	'\u3000': "an ideographic space",
	'\ufeff': "a byte order mark",
}

// Character is a regular expression for Unicode's spaces, except ASCII's, and its formatting characters.
const Character = `(?:[^\P{Zs} ]|\p{Cf})`

var (
	// Anywhere is the pattern for a text that can have no invisible character.
	Anywhere = regexp.MustCompile(Character)
	// tabOrInvisible finds the suspects in a line of invalid YAML. A tab is valid between words.
	tabOrInvisible = regexp.MustCompile(`^ *(?:- *)*\t|` + Character)
	// In a key or a plain value, these are in the place of a space that YAML's syntax needs or ignores.
	inKey     = regexp.MustCompile(`^-?` + Character + `|:` + Character + `|` + Character + `$`)
	inValue   = regexp.MustCompile(`^` + Character + `|^[\w.-]+:` + Character)
	quoted    = regexp.MustCompile(`'[^']*'|"[^"]*"`)
	errorLine = regexp.MustCompile(`line (\d+):`)
	// printedText matches a command that only prints its arguments, up to an operator or a substitution.
	printedText = regexp.MustCompile(`\b(?:echo|printf) [^;&|<>(` + "`]*")
	// hereDocument matches the start of a here-document. Its group is the word that ends it.
	hereDocument = regexp.MustCompile(`(?:^|[^<])<<-? *['"\\]?(\w+)`)
)

// A LineError is an error in a line of a file.
type LineError struct {
	Line int // counted from 1
	Err  error
}

func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }
func (e *LineError) Unwrap() error { return e.Err }

// Check returns an error that names the character which a pattern finds in a text.
func Check(pattern *regexp.Regexp, text string) error {
	match := pattern.FindString(text)
	at := strings.LastIndexFunc(match, func(r rune) bool { return r == '\t' || unicode.In(r, unicode.Zs, unicode.Cf) })
	if at < 0 {
		return nil
	}
	r, _ := utf8.DecodeRuneInString(match[at:])
	fix := "replace it with ordinary spaces"
	if unicode.Is(unicode.Cf, r) {
		fix = "delete it"
	}
	return fmt.Errorf("it has %s (%U); %s", cmp.Or(characterNames[r], "an invisible character"), r, fix)
}

// CheckUTF8 returns a LineError for the first line that is not valid UTF-8.
func CheckUTF8(content []byte) error {
	number := 0
	for line := range bytes.Lines(content) {
		number++
		if !utf8.Valid(line) {
			return &LineError{number, ErrNotUTF8}
		}
	}
	return nil
}

// ErrNotUTF8 is the error of a line in another encoding.
var ErrNotUTF8 = errors.New("the text is not valid UTF-8; save the file as UTF-8")

// ExplainSyntaxError turns an error of the YAML parser into a LineError for the suspect character that is nearest
// to its line. Without such a character, it returns the error as it is.
func ExplainSyntaxError(content []byte, err error) error {
	reported := 1 // the parser leaves out that number
	if m := errorLine.FindStringSubmatch(err.Error()); m != nil {
		reported, _ = strconv.Atoi(m[1])
	}
	explained, nearest, number := err, len(content), 0
	for line := range bytes.Lines(bytes.TrimPrefix(content, []byte("\ufeff"))) {
		number++
		distance := max(number-reported, reported-number)
		if found := Check(tabOrInvisible, withoutComment(string(line))); found != nil && distance < nearest {
			explained = &LineError{number, fmt.Errorf("%w (the parser says: %w)", found, err)}
			nearest = distance
		}
	}
	return explained
}

func withoutComment(line string) string {
	code, _, _ := strings.Cut(line, "#")
	return code
}

// CheckYAML returns a LineError for a character that changes the structure of valid YAML, or is in a value for
// which isCode is true. The key is empty for an item of a list. Quoted text can have any character,
// and so can the text within a command.
func CheckYAML(root *yaml.Node, isCode func(key string) bool) error {
	return checkNode(root, "", isCode)
}

func checkNode(n *yaml.Node, key string, isCode func(key string) bool) error {
	if n.Kind == yaml.ScalarNode {
		return checkValue(n, key, isCode)
	}
	for i, child := range n.Content {
		var err error
		switch {
		case n.Kind != yaml.MappingNode:
			err = checkNode(child, "", isCode)
		case i%2 == 0:
			err = checkPlain(child, inKey)
		default:
			err = checkNode(child, n.Content[i-1].Value, isCode)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func checkValue(n *yaml.Node, key string, isCode func(key string) bool) error {
	if !Anywhere.MatchString(n.Value) {
		return nil
	}
	if !isCode(key) {
		return checkPlain(n, inValue)
	}
	first := n.Line
	switch {
	case n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0:
		first++ // the text begins below the | or >
	case n.Style != 0:
		return nil
	}
	for i, line := range withoutText(n.Value) {
		if err := Check(Anywhere, line); err != nil {
			return &LineError{first + i, err}
		}
	}
	return nil
}

// withoutText returns the lines of a script, without the parts in which any character is harmless: quotes,
// comments, the arguments of echo and printf, and here-documents.
func withoutText(script string) []string {
	lines := strings.Split(script, "\n")
	documentEnd := ""
	for i, line := range lines {
		if documentEnd != "" {
			if strings.TrimSpace(line) == documentEnd {
				documentEnd = ""
			}
			lines[i] = ""
			continue
		}
		if start := hereDocument.FindStringSubmatch(line); start != nil {
			documentEnd = start[1]
		}
		code := withoutComment(quoted.ReplaceAllString(line, ""))
		lines[i] = printedText.ReplaceAllString(code, "")
	}
	return lines
}

// checkPlain is Check for a node, if that is neither quoted nor a block.
func checkPlain(n *yaml.Node, pattern *regexp.Regexp) error {
	if n.Kind != yaml.ScalarNode || n.Style != 0 {
		return nil
	}
	if err := Check(pattern, n.Value); err != nil {
		return &LineError{n.Line, err}
	}
	return nil
}
