package plan

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// FormatCommands writes advice as command lines. The result is never nil.
func FormatCommands(c advice.Caller, v view.View, all []advice.Command) []string {
	lines := []string{}
	for _, a := range all {
		lines = append(lines, FormatCommand(c, v, a))
	}
	return lines
}

// FormatCommand returns a command as a line that the caller can paste into a shell.
func FormatCommand(c advice.Caller, v view.View, a advice.Command) string {
	switch {
	case a.Copy != nil:
		return copyCommand(c, v, *a.Copy)
	case a.Input != "":
		return FormatCommand(c, v, advice.RunOnHost(a.Host, a.Shell)) + " < " + shell.Quote(a.Input)
	case a.Output != "":
		return FormatCommand(c, v, advice.RunOnHost(a.Host, a.Shell)) + " > " + shell.Quote(a.Output)
	case a.Connects && c.Embedded:
		return "# with lab:exec: " + a.Shell
	case a.OnSomeHosts && c.Embedded:
		return "# on each host concerned: " + a.Shell
	case a.OnSomeHosts:
		return shell.Comment(a.Shell, "as root, on each host concerned")
	case a.Shell != "" && a.Host == "":
		return a.Shell
	case a.Shell != "" && !c.Embedded:
		return CommandOnHost(v, a.Host, a.Shell)
	case a.Shell != "":
		return fmt.Sprintf("# on %s: %s", a.Host, a.Shell)
	case a.Group != "":
		c.Prefix = strings.Replace(c.Prefix, shell.Sprintf("CLUSTER=%s ", v.Wanted.Name), "", 1)
		return shell.Sprintf("CLUSTER=%s ", a.Group) + advice.FormatCall(c, a)
	}
	return advice.FormatCall(c, a)
}

// CommandLine returns a command for a text that has to be a string, such as an error. The
// command is complete, and is printed on a line of its own.
func CommandLine(v view.View, a advice.Command) string {
	return textfmt.OwnLine(FormatCommand(v.Caller, v, a))
}

// FormatText is CommandLine for prose with commands in it.
func FormatText(v view.View, t advice.Text) string {
	return t.Lines(func(a advice.Command) string { return FormatCommand(v.Caller, v, a) })
}

// WriteNotes makes the commands in some notes complete, so that they can be printed.
func WriteNotes(v view.View, notes ...advice.Note) []advice.Note {
	return advice.WriteNotes(notes, func(a advice.Command) string { return FormatCommand(v.Caller, v, a) })
}

// FormatNotes groups equal notes, and returns the text of each group.
func FormatNotes(v view.View, notes ...advice.Note) []string {
	return advice.NoteTexts(WriteNotes(v, notes...))
}

// copyCommand makes a copy that only the user can read.
func copyCommand(c advice.Caller, v view.View, f advice.RemoteFile) string {
	read := CommandOnHost(v, f.Source.Host, advice.QuoteWords([]string{"cat", f.From}))
	if c.Embedded { // its hosts are directories, by name or by address
		root := filepath.Join(c.LabHosts, f.Source.Host)
		if _, err := os.Stat(root); err != nil && len(f.Source.Facts.Addrs) > 0 {
			root = filepath.Join(c.LabHosts, f.Source.Facts.Addrs[0])
		}
		read = advice.QuoteWords([]string{"cat", filepath.Join(root, f.From)})
	}
	return "(umask 077; " + read + " > " + advice.QuoteArgument(f.To) + ")"
}
