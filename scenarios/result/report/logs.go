package report

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A LogLine is one line of a host's log, by etcd or by systemd.
type LogLine struct {
	At    time.Time
	Level string // etcd's; empty for other lines
	Text  string
}

// ParseLog reads the lines that have a time: etcd's JSON, bare or behind a journal's
// prefix, and lines that begin with a time.
func ParseLog(content string) []LogLine {
	var lines []LogLine
	for text := range strings.Lines(content) {
		if line, ok := parseLine(strings.TrimSpace(text)); ok {
			lines = append(lines, line)
		}
	}
	slices.SortStableFunc(lines, func(a, b LogLine) int { return a.At.Compare(b.At) })
	return lines
}

func parseLine(text string) (LogLine, bool) {
	if i := strings.Index(text, `{"level"`); i >= 0 {
		var entry struct{ Level, TS, Msg, Error string }
		if json.Unmarshal([]byte(text[i:]), &entry) == nil {
			at, ok := parseTime(entry.TS)
			if entry.Error != "" {
				entry.Msg += ": " + entry.Error
			}
			return LogLine{at, entry.Level, entry.Msg}, ok
		}
	}
	stamp, rest, _ := strings.Cut(text, " ")
	_, rest, _ = strings.Cut(rest, " ") // the host's name
	at, ok := parseTime(stamp)
	return LogLine{At: at, Text: rest}, ok
}

func parseTime(s string) (time.Time, bool) {
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05.999999999Z0700"} {
		if t, err := time.Parse(layout, s); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

var (
	roleChange   = regexp.MustCompile(`^[0-9a-f]+ became (leader|follower|candidate|pre-candidate) at term (\d+)`)
	configChange = regexp.MustCompile(`^([0-9a-f]+) switched to configuration voters=\(([^)]*)\)(?:.* learners=\(([^)]*)\))?`)
	unitEnd      = regexp.MustCompile(`^systemd\[1\]: .*(Main process exited|Deactivated successfully|Stopped)`)
)

// A memberState is what a host's member was from a time on.
type memberState struct {
	at    time.Time
	state string // leader, follower, candidate, learner, paused or down
	term  int
}

// memberStates follows one member through its log.
func memberStates(lines []LogLine) []memberState {
	var states []memberState
	role, term, learner := "down", 0, false
	for _, line := range lines {
		if m := roleChange.FindStringSubmatch(line.Text); m != nil {
			role = strings.TrimPrefix(m[1], "pre-")
			term, _ = strconv.Atoi(m[2])
		} else if m := configChange.FindStringSubmatch(line.Text); m != nil {
			// A member that has just joined is in no configuration until it has the log.
			learner = !listsMember(m[2], m[1]) && (listsMember(m[3], m[1]) || len(states) == 0 || learner)
		} else if unitEnd.MatchString(line.Text) || line.Text == "closed etcd server" {
			role = "down"
		} else {
			continue
		}
		next := memberState{at: line.At, state: role}
		if role == "follower" && learner {
			next.state = "learner"
		}
		if role == "leader" {
			next.term = term
		}
		if len(states) == 0 && role == "down" {
			continue
		}
		if len(states) == 0 || states[len(states)-1].state != next.state || states[len(states)-1].term != next.term {
			states = append(states, next)
		}
	}
	return states
}

// withSilence adds the periods in which a fault kept a member from logging its state.
func withSilence(states []memberState, host string, faults []Fault) []memberState {
	for _, f := range faults {
		verb, _, _ := strings.Cut(f.Name, " ")
		state := map[string]string{"pause": "paused", "power": "down", "power-cycle": "down"}[verb]
		next := slices.IndexFunc(states, func(s memberState) bool { return s.at.After(f.From) })
		if next < 0 {
			next = len(states)
		}
		if state == "" || next == 0 || !slices.Contains(f.Hosts, host) {
			continue
		}
		added := []memberState{{at: f.From, state: state}}
		// A member that resumes logs a new state at once if it has missed an election.
		if was := states[next-1]; state == "paused" && !f.To.IsZero() && (next == len(states) || states[next].at.After(f.To.Add(time.Second))) {
			was.at = f.To
			added = append(added, was)
		}
		states = slices.Insert(states, next, added...)
	}
	return states
}

// listsMember reports whether a list of raft IDs has the one given in hexadecimal.
// Before etcd 3.7 the list is decimal.
func listsMember(list, id string) bool {
	n, _ := strconv.ParseUint(id, 16, 64)
	ids := strings.Fields(list)
	return slices.Contains(ids, id) || slices.Contains(ids, fmt.Sprint(n))
}

// A leadership is one term with a leader.
type leadership struct {
	Span
	host string
	term int
}

// leaderships lists who led. A leader that is cut off or paused may not notice that it
// was replaced, so a leadership also ends when the next one begins.
func leaderships(states map[string][]memberState) []leadership {
	var all []leadership
	for _, host := range slices.Sorted(maps.Keys(states)) {
		for i, s := range states[host] {
			if s.state != "leader" {
				continue
			}
			l := leadership{Span{From: s.at}, host, s.term}
			if i+1 < len(states[host]) {
				l.To = states[host][i+1].at
			}
			all = append(all, l)
		}
	}
	slices.SortFunc(all, func(a, b leadership) int { return a.From.Compare(b.From) })
	for i := range len(all) - 1 {
		if next := all[i+1].From; all[i].To.IsZero() || all[i].To.After(next) {
			all[i].To = next
		}
	}
	return all
}
