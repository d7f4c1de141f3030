package manual

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/command"
)

// A group collects the targets that have one purpose.
type group string

const (
	inspect  group = "Inspect a cluster"
	members  group = "Change the members"
	maintain group = "Maintain a cluster"
	rescue   group = "Back up and repair"
	lifetime group = "Create and destroy"
	labs     group = "Rehearse in a lab"
	chaos    group = "Test under faults"
	program  group = "About etcdrill"
	develop  group = "Develop etcdrill"
)

var groups = []group{inspect, members, maintain, rescue, lifetime, labs, chaos, program, develop}

// A page is what the manual says about a target beyond its declaration. All of it is optional.
type page struct {
	group    group
	about    string
	options  map[string]string // more about a flag of this target
	examples []string          // shell commands, with a comment after " # "
	see      string            // a file in docs/
}

func groupOf(t command.Target) group {
	switch namespace, _, _ := strings.Cut(t.Name, ":"); {
	case pages[t.Name].group != "":
		return pages[t.Name].group
	case namespace == "lab":
		return labs
	case namespace == "scenario", namespace == "fault":
		return chaos
	}
	return maintain
}

func (g group) targets(all []command.Target) []command.Target {
	return slices.DeleteFunc(slices.Clone(all), func(t command.Target) bool { return groupOf(t) != g })
}

// signature is a target's name with its arguments.
func signature(t command.Target) string {
	words := append([]string{t.Name}, t.Args...)
	for _, f := range t.Flags {
		if f.Bare {
			words = append(words, "["+placeholder(t, f)+"]")
		}
	}
	return strings.Join(words, " ")
}

// A row is a term with its description.
type row struct{ term, text string }

func arguments(t command.Target) (rows []row) {
	for i, name := range t.Args {
		rows = append(rows, row{name, t.ArgHelp[i]})
	}
	return rows
}

// options describes the flags of a target: its own, and those that it shares with the procedures.
func options(t command.Target) (own, common []row) {
	for _, f := range t.Flags {
		term := "-" + f.Name
		if f.Type != "bool" {
			term += "=" + placeholder(t, f)
		}
		more, shared := commonOptions[f.Name]
		_, isProcedure := t.Flag("-plan")
		text := f.Help
		if more = strings.TrimSpace(more + " " + pages[t.Name].options[f.Name]); more != "" {
			text += ". " + more
		}
		if shared && isProcedure && pages[t.Name].options[f.Name] == "" {
			common = append(common, row{term, text})
		} else {
			own = append(own, row{term, text})
		}
	}
	return own, common
}

// placeholder stands for the value of a flag.
func placeholder(t command.Target, f command.Flag) string {
	switch {
	case len(f.Choices) > 0:
		return strings.Join(f.Choices, "|")
	case f.Type == "int":
		return "N"
	case f.Type == "time.Duration":
		return "DURATION"
	}
	return cmp.Or(placeholders[f.Name], strings.ToUpper(f.Name))
}

// summary is the first sentence about a target, with its longer description.
func summary(t command.Target) string {
	return strings.TrimSpace("`" + t.Name + "` " + t.Help + ". " + pages[t.Name].about)
}

// examples returns the examples of a target, with their comments aligned if they fit.
func examples(t command.Target, called string) (lines []string) {
	var commands, comments []string
	longest := 0
	for _, e := range pages[t.Name].examples {
		line, comment, _ := strings.Cut(e, " # ")
		line = strings.ReplaceAll(line, "etcdrill ", called)
		commands, comments = append(commands, line), append(comments, comment)
		if comment != "" {
			longest = max(longest, len(line))
		}
	}
	for i, line := range commands {
		switch comment := "# " + comments[i]; {
		case comments[i] == "":
			lines = append(lines, line)
		case longest+len(comment)+4 <= width:
			lines = append(lines, line+strings.Repeat(" ", longest-len(line)+2)+comment)
		default:
			lines = append(lines, comment, line)
		}
	}
	return lines
}
