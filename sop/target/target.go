package target

import (
	"context"
	"time"

	"github.com/etcdrill/etcdrill/sop/plan"
)

// A Target is all that etcdrill knows about a target. Name, Summary and Examples are required.
type Target struct {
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
	Check func(Flags) error
	// Access is what a run of the procedure does on the hosts. The default is ChangesHosts.
	Access func(Flags) Access
	// ReadsAllJournals is set if Build needs the earlier runs of other targets too.
	ReadsAllJournals bool

	// Purpose is the title of its group in the manual. All sets it.
	Purpose string
}

// An Arg is a positional argument. HOSTS is a list, and a procedure's FILE is made absolute.
type Arg struct{ Name, Help string }

// All returns every target, in the order of the manual.
func All() (all []Target) {
	add := func(purpose string, group []Target) {
		for _, d := range group {
			d.Purpose = purpose
			d.Site = d.Site || d.IsProcedure()
			d.Alone = d.Alone || d.Site
			all = append(all, d)
		}
	}
	add("Your own procedures", customTargets())
	add("Inspect a cluster", inspectTargets())
	add("Follow the inventory", applyTargets())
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

// Named returns the target with a name. It is empty for an unknown name.
func Named(name string) Target {
	for _, d := range All() {
		if d.Name == name {
			return d
		}
	}
	return Target{}
}

// IsProcedure reports whether the target builds a procedure.
func (t Target) IsProcedure() bool { return t.Build != nil }

// ArgNames returns the names of the positional arguments, such as HOST.
func (t Target) ArgNames() (names []string) {
	for _, arg := range t.Args {
		names = append(names, arg.Name)
	}
	return names
}

// TakesList reports whether the last argument is a list. An empty list is accepted by the parser, and
// refused by the procedure.
func (t Target) TakesList() bool { return len(t.Args) > 0 && t.Args[len(t.Args)-1].Name == "HOSTS" }

// Flags are the flags that a call was given. command.Call implements it.
type Flags interface {
	Has(flag string) bool
	Text(flag string) string
	List(flag string) []string
	Bool(flag string) bool
	Override(flag string) *bool
	Int(flag string) int
	Duration(flag string) time.Duration
}

// Access is what a run of a procedure does on the hosts.
type Access int

// The kinds of access.
const (
	ChangesHosts Access = iota // it changes the hosts of the inventory, with sudo
	AddsHosts                  // it also changes the hosts in its last argument, which the inventory may lack
	ReadsHosts                 // it changes nothing, and needs no sudo
	ReadsData                  // it reads data directories as root, even in a dry run
)
