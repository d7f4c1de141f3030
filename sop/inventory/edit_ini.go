package inventory

import (
	"cmp"
	"slices"
)

// addToINI adds a line after the last host of a group, indented as that one is. If the group has
// no section for hosts and create is set, it gets one.
func addToINI(content []byte, group, entry string, create bool) ([]byte, error) {
	sections, err := parseINI(content)
	if err != nil {
		return nil, err
	}
	heading, last, mention := 0, 0, 0
	for _, s := range sections {
		if s.group != group {
			continue
		}
		if mention = cmp.Or(mention, s.line); s.kind == "hosts" {
			if heading = s.line; len(s.items) > 0 {
				last = s.items[len(s.items)-1].line
			}
		}
	}
	if last == 0 {
		last = heading
	}
	l := splitLines(content)
	if last == 0 && create && len(sections) > 1 {
		at, _ := l.bounds(cmp.Or(mention, sections[1].line))
		nl := l.newline()
		return splice(content, at, at, "["+group+"]"+nl+entry+nl+nl), nil
	}
	if last == 0 {
		return nil, byHand(max(mention, 1), "there is no section [%s]; add this to it or to a child group: %s", group, entry)
	}
	_, end := l.bounds(last)
	line, newline := string(l.indent(last))+entry, string(content[l.end(last):end])
	if newline == "" { // a file without a last newline stays so
		return splice(content, end, end, l.newline()+line), nil
	}
	return splice(content, end, end, line+newline), nil
}

// removeFromINI takes out the first line that lists a host in a group.
func removeFromINI(content []byte, group, host string) ([]byte, error) {
	sections, err := parseINI(content)
	if err != nil {
		return nil, err
	}
	for _, s := range sections {
		for _, item := range s.items {
			if s.group != group || s.kind != "hosts" {
				break
			}
			if names, _, _ := expandPattern(item.name); !slices.Equal(names, []string{host}) {
				continue
			}
			l := splitLines(content)
			start, end := l.bounds(item.line)
			if l.end(item.line) == end && item.line > 1 { // no last newline
				start = l.end(item.line - 1)
			}
			return splice(content, start, end, ""), nil
		}
	}
	return content, nil
}
