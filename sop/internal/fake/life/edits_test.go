package life_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
)

// This file reads and edits the inventory, as the administrator does. The group etcd is its first.

type inventoryState struct {
	text      string
	variables map[string]string
}

// memberLines returns the lines of the inventory, and the range of those that list the members.
func (s *life) memberLines() (lines []string, from, to int) {
	lines = strings.SplitAfter(s.Read(), "\n")
	from = 1 + slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "      hosts:") })
	for to = from; to < len(lines) && strings.HasPrefix(lines[to], "        "); {
		to++
	}
	return lines, from, to
}

// listed returns the hosts of the group etcd.
func (s *life) listed() []string {
	lines, from, to := s.memberLines()
	text := strings.Join(lines[from:to], "")
	return slices.DeleteFunc(slices.Clone(fake.Hosts), func(h string) bool { return !strings.Contains(text, h) })
}

// list adds a host to the group. A sequence number of zero stands for one that no member has had.
func (s *life) list(name string, seq int) {
	if slices.Contains(s.listed(), name) {
		return
	}
	lines, from, to := s.memberLines()
	line := "        " + name + ":"
	if seq == 0 {
		seq = 10 + s.written
	}
	if strings.Contains(strings.Join(lines[from:to], ""), "etcd_seq") {
		line += fmt.Sprintf(" { etcd_seq: %d }", seq)
	}
	s.Write(strings.Join(slices.Insert(lines, from, line+"\n"), ""))
}

// unlist takes a host out of the group, unless it is the last.
func (s *life) unlist(name string) {
	lines, from, to := s.memberLines()
	if at := slices.IndexFunc(lines[from:to], func(line string) bool { return strings.Contains(line, name) }); at >= 0 && to-from > 1 {
		s.Write(strings.Join(slices.Delete(lines, from+at, from+at+1), ""))
	}
}

func (s *life) setVariable(name, value string) {
	s.variables[name] = value
	s.writeVariables()
}

func (s *life) writeVariables() {
	s.Ask(yamlLines("", s.variables))
	s.notePasswords()
	for name := range s.variables {
		s.everSet = append(s.everSet, name)
	}
}

// editInventory applies an event that edits the inventory.
func (s *life) editInventory(e incident.Event) {
	if e.Kind != incident.Revert {
		s.earlier = append(s.earlier, inventoryState{s.Read(), maps.Clone(s.variables)})
	}
	s.hasEdits = true
	switch e.Kind {
	case incident.Set:
		for _, word := range e.Words {
			name, value, _ := strings.Cut(word, "=")
			s.setVariable(name, value)
		}
	case incident.List:
		s.list(fake.Hosts[e.Hosts[0]], 0)
	case incident.Revert:
		if len(s.earlier) > 0 {
			older := s.earlier[len(s.earlier)-1]
			s.earlier, s.variables = s.earlier[:len(s.earlier)-1], older.variables
			s.Write(older.text)
			s.writeVariables()
		}
	}
}
