package target

import (
	"time"

	"github.com/etcdrill/etcdrill/sop/plan"
)

// A Custom declares a procedure of your own as a command, such as "patchHost HOST". It is sop.Target. Pass it to Register of
// package cmd/cli. The command then has the options of a built-in procedure, and scenarios can run it.
// Package sop/runbook makes one from a list of steps, which is simpler. For a planner, see docs/lab/runbooks.md.
type Custom struct {
	// Name is what the user types. It has letters, digits and hyphens, and begins with a lower-case letter.
	Name string
	// Summary completes a sentence that begins with the name, for the help.
	Summary string
	// Args names the arguments in capitals. All are required. If the first is HOST or HOSTS (a list with
	// commas), a fault can name that host as "subject".
	Args []string
	// ArgHelp describes each of Args, for the help. It may be shorter than Args.
	ArgHelp []string
	// Options are its own options, besides those of every procedure.
	Options []Option
	// Safeguards declares the safeguards of your own that its plans can have, so that -waive and
	// a scenario's expect.refusal accept their names.
	Safeguards []OwnSafeguard
	// Steps are the IDs of the steps that its plans can have, built-in ones included. Faults can start at
	// these. If StepPromote or StepRemoveMember is among them, the lab expects the hosts of the inventory to
	// be the members after a run. Otherwise it expects the same members as before.
	Steps []plan.StepID
	// LeavesStopped declares that a run leaves etcd stopped on the hosts of its first argument.
	// Without it, a member that stays down is a violation.
	LeavesStopped bool
	// Files are the absolute paths of small files that its plans read, besides etcd's own. A View has them in
	// Facts.Files of each inspected host.
	Files []string
	// Build returns the procedure for one call. It must change nothing, because dry runs call it too.
	// An error is reported as a wrong argument, with ExitUsage, unless it is a *Refusal.
	Build func(Call) (plan.Procedure, error)
	// Runbook is set by package sop/runbook. It is nil for a planner.
	Runbook *Runbook
}

// HasSubject reports whether the first argument names hosts.
func (c Custom) HasSubject() bool {
	return len(c.Args) > 0 && (c.Args[0] == "HOST" || c.Args[0] == "HOSTS")
}

// An Option is an option of a [Custom], written -name=value.
type Option struct {
	Name     string // without the dash
	Help     string // one line
	IsSwitch bool   // it is true or false, and needs no value
}

// An OwnSafeguard names a safeguard of your own.
type OwnSafeguard struct {
	Name string // lower-case words with hyphens, such as not-primary
	// Risk says what a waiver risks. If it is empty, the safeguard cannot be waived. It is the default
	// for the Risk of each Safeguard with this name.
	Risk string
}

// A Call is what [Custom.Build] makes a procedure from.
type Call struct {
	Args []string // one for each of Custom.Args
	// Options has the value of each of Custom.Options that was given. That of a switch is "true" or "false".
	Options map[string]string
	// Began is when the work began: now, or at the start of an interrupted run of the same command within
	// the last hour. Use it instead of time.Now for a goal such as Restart.Since, so that a second run resumes.
	Began time.Time
	// Title is its name in the journal: the target, its arguments, and its own options.
	Title string

	// These are for a runbook.

	Resume string        // the value of -resume
	Soak   time.Duration // the pause between two members
	Twin   TwinAnswers   // zero outside of a rehearsal
}
