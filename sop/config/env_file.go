package config

import (
	"bytes"
	"slices"
	"strings"
)

// An envEntry is one assignment in a systemd environment file.
type envEntry struct {
	name, value string
	line        int
	// The offsets of its line, of the text of its value, and of the end of that text.
	start, valueStart, end int
}

// envEntries parses a file as systemd does for EnvironmentFile=.
func envEntries(content []byte) []envEntry {
	const blanks = " \t\r\n"
	var all []envEntry
	for text := strings.TrimLeft(string(content), blanks); text != ""; text = strings.TrimLeft(text, blanks) {
		line, _, _ := strings.Cut(text, "\n")
		name, _, sets := strings.Cut(line, "=")
		if text[0] == '#' || text[0] == ';' || !sets {
			text = text[len(line):]
			continue
		}
		before := content[:len(content)-len(text)]
		e := envEntry{name: strings.TrimRight(name, blanks), line: 1 + bytes.Count(before, []byte("\n")),
			start: bytes.LastIndexByte(before, '\n') + 1, valueStart: len(before) + len(name) + 1}
		e.value, text = assigned(text[len(name)+1:])
		e.end = len(bytes.TrimSuffix(content[:len(content)-len(text)], []byte("\r")))
		all = append(all, e)
	}
	return all
}

// Variables parses a file as systemd does for EnvironmentFile= and returns its assignments as
// NAME=value. Nothing is expanded. A value may continue on the next line.
func Variables(content []byte) []string {
	var all []string
	for _, e := range envEntries(content) {
		all = append(all, e.name+"="+e.value)
	}
	return all
}

// SetVariable returns an environment file with one assignment of a variable in the place
// of those that it had. It keeps the style of quoting if it can. An empty value removes them.
func SetVariable(content []byte, name, value string) []byte {
	text, eol := `"`+envValue(value)+`"`, lineBreak(content)
	entries := slices.DeleteFunc(envEntries(content), func(e envEntry) bool { return e.name != name })
	if len(entries) == 0 && value != "" {
		if len(content) > 0 && !bytes.HasSuffix(content, []byte("\n")) {
			name = eol + name
		}
		return slices.Concat(content, []byte(name+"="+text+eol))
	}
	for i, e := range slices.Backward(entries) {
		switch old := string(content[e.valueStart:e.end]); {
		case i > 0 || value == "":
			_, rest, _ := bytes.Cut(content[e.end:], []byte("\n"))
			content = slices.Concat(content[:e.start], rest)
			continue
		case strings.ContainsAny(value, " \t\r\n\"'\\`$;&|<>()#"):
		case strings.HasPrefix(old, "'"):
			text = "'" + value + "'"
		case !strings.HasPrefix(old, `"`):
			text = value
		}
		content = splice(content, e.valueStart, e.end, text)
	}
	return content
}

// assigned parses the value at the start of text, up to the end of its line. A quote is
// special only at the start of the value or after another quoted part.
func assigned(text string) (value, rest string) {
	var b strings.Builder
	var quote byte // the open quote, if any
	start, kept := true, 0
	for i := 0; i < len(text); i++ {
		c := text[i]
		escapes := c == '\\' && quote != '\'' && i+1 < len(text)
		blank := quote == 0 && (c == ' ' || c == '\t' || c == '\r')
		switch {
		case quote == 0 && c == '\n':
			return b.String()[:kept], text[i:]
		case escapes && text[i+1] == '\n':
			i++
			continue
		case quote != 0 && c == quote:
			quote, start = 0, true
			continue
		case quote == 0 && start && (c == '"' || c == '\''):
			quote = c
			continue
		case start && blank:
			continue
		case escapes && (quote == 0 || strings.IndexByte("\"\\`$", text[i+1]) >= 0):
			i++
			c = text[i]
		}
		b.WriteByte(c)
		start = false
		if !blank {
			kept = b.Len() // trailing blanks are not part of the value
		}
	}
	return b.String()[:kept], ""
}
