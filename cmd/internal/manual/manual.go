package manual

import (
	"cmp"
	"strings"

	"github.com/etcdrill/etcdrill/sop/target"
)

// A group collects the targets that have one purpose.
type group struct {
	purpose string
	targets []target.Target
}

// groupsOf splits targets that are in the order of the manual.
func groupsOf(targets []target.Target) (groups []group) {
	for _, t := range targets {
		purpose := t.Purpose
		if len(groups) == 0 || groups[len(groups)-1].purpose != purpose {
			groups = append(groups, group{purpose: purpose})
		}
		last := &groups[len(groups)-1]
		last.targets = append(last.targets, t)
	}
	return groups
}

// signature is a target's name with its arguments.
func signature(t target.Target) string {
	words := append([]string{t.Name}, t.ArgNames()...)
	for _, f := range t.Flags {
		if f.Bare {
			words = append(words, "["+placeholder(t, f)+"]")
		}
	}
	return strings.Join(words, " ")
}

// A row is a term with its description.
type row struct{ term, text string }

func arguments(t target.Target) (rows []row) {
	for _, arg := range t.Args {
		rows = append(rows, row{arg.Name, arg.Help})
	}
	return rows
}

// options describes the flags of a target: its own, and those that it shares with the procedures.
func options(t target.Target) (own, common []row) {
	for _, f := range t.Flags {
		term := "-" + f.Name
		if f.Type != "bool" {
			term += "=" + placeholder(t, f)
		}
		more, shared := commonOptions[f.Name]
		text := f.Help
		if more = strings.TrimSpace(more + " " + f.More); more != "" {
			text += ". " + more
		}
		if shared && t.IsProcedure() && f.More == "" {
			common = append(common, row{term, text})
		} else {
			own = append(own, row{term, text})
		}
	}
	return own, common
}

// placeholder stands for the value of a flag.
func placeholder(t target.Target, f target.Flag) string {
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
func summary(t target.Target) string {
	return strings.TrimSpace("`" + t.Name + "` " + t.Summary + ". " + t.About)
}

// examples returns the examples of a target, with their comments aligned if they fit.
func examples(t target.Target, called string) (lines []string) {
	var commands, comments []string
	longest := 0
	for _, e := range t.Examples {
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
