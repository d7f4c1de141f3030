package config

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"
)

// SetKey returns a YAML configuration with the key at path set to value, which is one
// line of YAML. An empty value removes the key. All other lines stay as they are. The
// caller has to read the result back, since anchors can make other keys depend on this one.
func SetKey(content []byte, path []string, value string) ([]byte, error) {
	d, err := parseDocument(content)
	if err != nil {
		return nil, err
	}
	name := strings.Join(path, ".")
	p, found := d.find(path...)
	if !found {
		if value == "" {
			return content, nil
		}
		return d.appendKey(path, value)
	}
	if err := p.own(name); err != nil {
		return nil, err
	}
	if start, end, err := d.span(p.value); err == nil && value != "" && p.times == 1 {
		return splice(content, start, end, value), nil
	}
	if p.flow {
		return nil, fmt.Errorf("line %d: %s is inside brackets and is not edited automatically", p.key.Line, name)
	}
	return SetKey(splice(content, d.lines[p.key.Line-1], d.entryEnd(p.key), ""), path, value)
}

// entryEnd returns the offset after the last line of a key's value in a block mapping.
func (d *document) entryEnd(key *yaml.Node) int {
	last := key.Line
	for line := key.Line + 1; line <= len(d.lines); line++ {
		text := string(d.src[d.lines[line-1]:d.lineEnd(line)])
		rest := strings.TrimLeft(text, " \t")
		if rest == "" || rest[0] == '#' {
			continue
		}
		if column := 1 + len(text) - len(rest); column < key.Column || column == key.Column && !strings.HasPrefix(rest, "- ") {
			break
		}
		last = line
	}
	if last == len(d.lines) {
		return len(d.src)
	}
	return d.lines[last]
}

// appendKey adds a key at the end of the innermost of its sections that exists.
func (d *document) appendKey(path []string, value string) ([]byte, error) {
	section, depth := d.root, 0
	for ; depth < len(path)-1; depth++ {
		p, found := d.find(path[:depth+1]...)
		if !found {
			break
		}
		if isNull(p.value) && !p.flow && !p.shared { // a heading with nothing under it
			return SetKey(splice(d.src, d.lines[p.key.Line-1], d.entryEnd(p.key), ""), path, value)
		}
		section = p.value
	}
	if section.Kind != yaml.MappingNode || section.Style&yaml.FlowStyle != 0 || section.Anchor != "" {
		return nil, fmt.Errorf("line %d: %s is not added automatically to a section that is in brackets or shared by an anchor", section.Line, strings.Join(path, "."))
	}
	last, eol := section.Content[len(section.Content)-2], lineBreak(d.src)
	var lines []string
	for i, key := range path[depth:] {
		lines = append(lines, strings.Repeat(" ", last.Column-1+2*i)+key+":")
	}
	text, at := strings.Join(lines, eol)+" "+value+eol, d.entryEnd(last)
	if d.src[at-1] != '\n' {
		text = eol + text
	}
	return splice(d.src, at, at, text), nil
}
