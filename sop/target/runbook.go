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

// The values of -resume.
const (
	ResumeContinue   = "continue"
	ResumeRepeatStep = "repeat-step"
	ResumeSkipStep   = "skip-step"
	ResumeStartOver  = "start-over"
	ResumeAbandon    = "abandon"
)

// EnvRehearsal is set for the commands of a rehearsal. It counts only in a lab. Its value is the Answers of
// the TwinData, as JSON.
const EnvRehearsal = "ETCDRILL_REHEARSAL"

// A RunningRunbook is the procedure of a call of a Runbook.
type RunningRunbook interface {
	// Rehearse says that the cluster is a twin, and that this machine's files and services are production's.
	// It gets the Answers of the TwinData.
	Rehearse(productionAnswers map[string]bool)
	// HasResumed reports whether a run has applied its -resume to the record.
	HasResumed() bool
	// ReadForTwin reads what a twin needs. A dry run or a preflight check must have come first.
	ReadForTwin(ctx context.Context) (TwinData, error)
}

// TwinData is what a runbook reads or changes in etcd, without the values of keys and without passwords.
type TwinData struct {
	Keys  map[string]bool                 // by name, whether it has a lease
	Users map[string][]string             // roles by user
	Roles map[string][]*authpb.Permission // permissions by role
	// Answers say whether a check holds on production, for the checks that depend on the values of keys.
	Answers map[string]bool
	// Limits say what a rehearsal of the runbook leaves out.
	Limits []string
}
