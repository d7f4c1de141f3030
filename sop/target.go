package sop

import (
	"time"

	"github.com/etcdrill/etcdrill/internal/targetinfo"
)

// A Target declares a procedure of your own as a command, such as "patchHost HOST". Pass it to Register of
// package cmd/cli. The command then has the options of a built-in procedure, and scenarios can run it.
// Package sop/runbook makes one from a list of steps, which is simpler. For a planner, see docs/lab/go-planners.md.
type Target struct {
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
	Options []TargetOption
	// Safeguards declares the safeguards of your own that its plans can have, so that -waive and
	// a scenario's expect.refusal accept their names.
	Safeguards []TargetSafeguard
	// Steps are the IDs of the steps that its plans can have, built-in ones included. Faults can start at
	// these. If StepPromote or StepRemoveMember is among them, the lab expects the hosts of the inventory to
	// be the members after a run. Otherwise it expects the same members as before.
	Steps []StepID
	// LeavesStopped declares that a run leaves etcd stopped on the hosts of its first argument.
	// Without it, a member that stays down is a violation.
	LeavesStopped bool
	// Files are the absolute paths of small files that its plans read, besides etcd's own. A View has them in
	// Facts.Files of each inspected host.
	Files []string
	// Build returns the procedure for one call. It must change nothing, because dry runs call it too.
	// An error is reported as a wrong argument, with ExitUsage, unless it is a *Refusal.
	Build func(TargetCall) (Procedure, error)

	//lint:ignore U1000 targetinfo.RunbookOf reaches it through an interface
	fromRunbook
}

// fromRunbook hides what only package runbook sets; see targetinfo.RunbookOf.
//
//lint:ignore U1000 targetinfo.RunbookOf reaches it through an interface
type fromRunbook = targetinfo.HiddenRunbook

// A TargetOption is an option of a [Target], written -name=value.
type TargetOption struct {
	Name     string // without the dash
	Help     string // one line
	IsSwitch bool   // it is true or false, and needs no value
}

// A TargetSafeguard names a [Safeguard] of your own.
type TargetSafeguard struct {
	Name string // lower-case words with hyphens, such as not-primary
	// Risk says what a waiver risks. If it is empty, the safeguard cannot be waived. It is the default
	// for the Risk of each Safeguard with this name.
	Risk string
}

// A TargetCall is what [Target.Build] makes a procedure from.
type TargetCall struct {
	Args []string // one for each of Target.Args
	// Options has the value of each of Target.Options that was given. That of a switch is "true" or "false".
	Options map[string]string
	// Began is when the work began: now, or at the start of an interrupted run of the same command within
	// the last hour. Use it instead of time.Now for a goal such as Restart.Since, so that a second run resumes.
	Began time.Time
}
