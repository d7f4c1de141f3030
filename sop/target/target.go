package target

import (
	"context"

	"github.com/etcdrill/etcdrill/internal/targetinfo"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// A Declaration is all that etcdrill knows about a target. Name, Summary and Examples are required.
type Declaration struct {
	Name     string // as it is typed: "addMember", "lab:up"
	Summary  string // completes a sentence that begins with the name
	About    string // further sentences, with code marked as in Markdown
	Args     []Arg
	Flags    []Flag   // in the order of the parameters of its Mage function
	Examples []string // shell commands, with a comment after " # "
	See      string   // its page in docs/

	// Site is set if it connects to the hosts of the inventory. Build implies it.
	Site bool
	// Alone is set if it cannot share a command line with other targets. Site implies it.
	Alone bool

	// Discards is set if it can take data or a member away, so that it is never offered as a guess.
	Discards bool

	// Build returns the procedure of a call. A target without it needs a handler in cmd/cli.
	Build func(context.Context, Builder) (plan.Procedure, error)
	// Check rejects flags of a procedure that contradict each other, before the inventory is read.
	Check func(targetinfo.Flags) error
	// Access is what a run of the procedure does on the hosts. The default is targetinfo.ChangesHosts.
	Access func(targetinfo.Flags) targetinfo.Access
	// ReadsAllJournals is set if Build needs the earlier runs of other targets too.
	ReadsAllJournals bool

	purpose string
}

// An Arg is a positional argument. HOSTS is a list, and a procedure's FILE is made absolute.
type Arg struct{ Name, Help string }

// All returns every declaration, in the order of the manual.
func All() (all []Declaration) {
	add := func(purpose string, group []Declaration) {
		for _, d := range group {
			d.purpose = purpose
			all = append(all, d)
		}
	}
	add("Your own procedures", customTargets())
	add("Inspect a cluster", inspectTargets())
	add("Change the members", membershipTargets())
	add("Maintain a cluster", maintenanceTargets())
	add("Stop and start a cluster", outageTargets())
	add("Back up and repair", recoveryTargets())
	add("Create and destroy", lifecycleTargets())
	add("Rehearse in a lab", labTargets())
	add("Test under faults", scenarioTargets())
	add("About etcdrill", programTargets())
	add("Develop etcdrill", developTargets())
	return all
}

// Named returns the declaration of a target. It is empty for an unknown name.
func Named(name string) Declaration {
	for _, d := range All() {
		if d.Name == name {
			return d
		}
	}
	return Declaration{}
}

// Info returns the part of the declaration that only the front end needs.
func (d Declaration) Info() targetinfo.Info {
	info := targetinfo.Info{
		Purpose: d.purpose, About: d.About, See: d.See, Examples: d.Examples, MoreAboutFlags: map[string]string{},
		IsProcedure: d.Build != nil, Check: d.Check, Access: d.Access,
	}
	for _, f := range d.Flags {
		if f.More != "" {
			info.MoreAboutFlags[f.Name] = f.More
		}
	}
	return info
}
