package sop

import "time"

// A Target declares a procedure of your own as a command, such as "patchHost HOST". Pass it to Register of
// package cmd/cli. The command then has the options of a built-in procedure, and scenarios can run it.
// See docs/lab/go-procedures.md.
type Target struct {
	// Name is what the user types. It has letters, digits and hyphens, and begins with a lower-case letter.
	Name string
	// Summary completes a sentence that begins with the name, for the help.
	Summary string
	// Args names the arguments in capitals. All are required. If the first is HOST or HOSTS (a list with
	// commas), a fault can name that host as "subject".
	Args []string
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
}

// A TargetCall is what [Target.Build] makes a procedure from.
type TargetCall struct {
	Args []string // one for each of Target.Args
	// Began is when the work began: now, or at the start of an interrupted run of the same command within
	// the last hour. Use it instead of time.Now for a goal such as Restart.Since, so that a second run resumes.
	Began time.Time
}
