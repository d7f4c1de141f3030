package command

import (
	"slices"

	"github.com/etcdrill/etcdrill/internal/targetinfo"
	"github.com/etcdrill/etcdrill/sop/target"
)

// A Target is a command, with its arguments and flags.
type Target struct {
	Name  string   // as it is typed: "addMember", "lab:up"
	Args  []string // names of the positional arguments: "HOST"
	Flags []Flag   // in the order of the magefile's parameters
	// Alone marks a target that cannot be combined with others on one command line, because it
	// acts on a cluster.
	Alone bool
	// Site marks a target that reads the inventory and connects to its hosts.
	Site bool
	// Lists marks a target whose argument is a list. An empty list is accepted here, and
	// refused by the procedure.
	Lists bool
	// Help completes a sentence that begins with the target's name.
	Help string
	// ArgHelp describes each of Args.
	ArgHelp []string

	details
}

// details hides what only etcdrill's own front end needs; see targetinfo.Of.
type details = targetinfo.Hidden

// A Flag is a command-line option, written -name=value.
type Flag struct {
	Name string
	Type string // type of the magefile's parameter: "string", "int", "bool" or "time.Duration"
	// Check validates a value. If it is nil, any value that is not empty is valid.
	Check func(value string) error
	// Beside names a flag that this one requires; empty for none.
	Beside string
	// Bare marks an optional argument, which Mage does not have: the value may be given
	// without the flag's name, after the other arguments.
	Bare bool
	// Help is the line that describes it.
	Help string
	// Choices are all valid values, if there is a fixed list.
	Choices []string

	added int // the first release that has it, if it is newer than its target
}

// Targets are all targets, in the order of the manual.
func Targets() []Target {
	var all []Target
	for _, d := range target.All() {
		all = append(all, targetOf(d))
	}
	return all
}

func targetOf(d target.Declaration) Target {
	site := d.Site || d.Build != nil
	t := Target{Name: d.Name, Help: d.Summary, Site: site, Alone: d.Alone || site, details: targetinfo.Hide(d.Info())}
	for _, arg := range d.Args {
		t.Args = append(t.Args, arg.Name)
		t.ArgHelp = append(t.ArgHelp, arg.Help)
		t.Lists = arg.Name == "HOSTS"
	}
	for _, f := range d.Flags {
		t.Flags = append(t.Flags, Flag{f.Name, f.Type, f.Check, f.Beside, f.Bare, f.Help, f.Choices, f.Added})
	}
	slices.SortStableFunc(t.Flags, func(a, b Flag) int { return a.added - b.added })
	return t
}

// OriginalFlags are the first of Flags: those that the target's function in cmd/targets has as
// parameters. They never change.
func (t Target) OriginalFlags() []Flag {
	return slices.DeleteFunc(slices.Clone(t.Flags), func(f Flag) bool { return f.added != 0 })
}
