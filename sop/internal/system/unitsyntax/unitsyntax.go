package unitsyntax

import (
	"errors"
	"slices"
	"strings"
)

// A Setting is one assignment in a unit.
type Setting struct{ Section, Key, Value string }

// Settings parses systemd's syntax: sections, comments and continuation lines.
func Settings(content []byte) []Setting {
	var settings []Setting
	section, pending := "", ""
	text := strings.TrimPrefix(string(content), "\ufeff")
	for line := range strings.Lines(text + "\n\n") { // the empty line ends a continuation in the last one
		line = strings.TrimSpace(line)
		comment := strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";")
		if comment {
			continue // also between continuation lines
		}
		if rest, more := strings.CutSuffix(line, `\`); more {
			pending += rest + " "
			continue
		}
		line, pending = strings.TrimSpace(pending+line), ""
		if strings.HasPrefix(line, "[") && strings.HasSuffix(line, "]") {
			section = line[1 : len(line)-1]
			continue
		}
		if key, value, ok := strings.Cut(line, "="); ok {
			settings = append(settings, Setting{section, strings.TrimSpace(key), strings.TrimSpace(value)})
		}
	}
	return settings
}

// Words splits a command line or a list of assignments.
func Words(s string) ([]string, error) {
	var words []string
	var word strings.Builder
	inWord := false
	var quote byte
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case c == '\\' && i+1 < len(s):
			i++
			word.WriteByte(s[i])
			inWord = true
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote, inWord = c, true
		case quote == 0 && (c == ' ' || c == '\t'):
			if inWord {
				words = append(words, word.String())
				word.Reset()
				inWord = false
			}
		default:
			word.WriteByte(c)
			inWord = true
		}
	}
	if quote != 0 {
		return nil, errors.New("a quote is not closed")
	}
	if inWord {
		words = append(words, word.String())
	}
	return slices.Clip(unescape(words)), nil
}

// unescape reverses the doubling of % and $.
func unescape(words []string) []string {
	for i, w := range words {
		words[i] = strings.NewReplacer("%%", "%", "$$", "$").Replace(w)
	}
	return words
}

// Environment returns the assignments of Environment= in the text of a unit and its drop-ins.
func Environment(content []byte) (all []string, err error) {
	for _, s := range Settings(content) {
		if s.Section != "Service" || s.Key != "Environment" {
			continue
		}
		words, err := Words(s.Value)
		if err != nil {
			return nil, err
		}
		if all = append(all, words...); s.Value == "" { // an empty one resets the list
			all = nil
		}
	}
	return all, nil
}
