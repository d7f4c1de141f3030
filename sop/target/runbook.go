package target

import (
	"context"

	"go.etcd.io/etcd/api/v3/authpb"
)

// A Runbook is what the front end and the lab know about a target from package sop/runbook.
type Runbook struct {
	// Calls are the built-in procedures that it runs.
	Calls []string
	// Mistake is one in its declaration, or nil.
	Mistake error
}

// SwitchOverStep is the ID of the step that moves the PostgreSQL primaries away from a host.
const SwitchOverStep = "switch-over"

// The values of -resume.
const (
	ResumeContinue   = "continue"
	ResumeRepeatStep = "repeat-step"
	ResumeSkipStep   = "skip-step"
	ResumeStartOver  = "start-over"
	ResumeAbandon    = "abandon"
	ResumeForget     = "forget"
)

// EnvRehearsal is set for the commands of a rehearsal. It counts only in a lab. Its value is the Answers of
// the TwinData, as JSON.
const EnvRehearsal = "ETCDRILL_REHEARSAL"

// A RunningRunbook is the procedure of a call of a Runbook.
type RunningRunbook interface {
	// Rehearse says that the cluster is a twin, and that this machine's files and services are production's.
	Rehearse(production TwinAnswers)
	// HasResumed reports whether a run has applied its -resume to the record.
	HasResumed() bool
	// ReadForTwin reads what a twin needs. A dry run or a preflight check must have come first.
	ReadForTwin(ctx context.Context) (TwinData, error)
}

// TwinData is what the twin of a runbook needs beyond a capture. It has no password, and no value of a key that the
// runbook does not state itself.
type TwinData struct {
	// Calls are the command lines of its built-in procedures. The twin is prepared for each as if it ran alone.
	Calls [][]string
	// Hosts are those that its steps name, and that a capture would leave out.
	Hosts []string
	Keys  map[string]TwinKey
	Users map[string][]string             // roles by user
	Roles map[string][]*authpb.Permission // permissions by role
	// Limits say what a rehearsal of the runbook leaves out.
	Limits  []string
	Answers TwinAnswers
}

// A TwinKey is a key of production as a twin gets it.
type TwinKey struct {
	Value    string
	HasLease bool
}

// TwinAnswers are what a runbook cannot find out in a twin.
type TwinAnswers struct {
	// Checks say whether a check holds on production, for the checks that depend on the values of keys.
	Checks map[string]bool
	// Variables are those of the inventory that it has asked for, by host and name.
	Variables map[string]map[string]string
	// Renamed has the twin's names for the hosts and files of production that have another name there.
	Renamed map[string]string
}
