package targetinfo

import (
	"context"
	"fmt"

	"go.etcd.io/etcd/api/v3/authpb"
)

// A Runbook is what the front end and the lab know about a target from package sop/runbook.
type Runbook struct {
	// Calls are the built-in procedures that it runs.
	Calls []string
	// Mistake is one in its declaration, or nil.
	Mistake error
	// Build replaces Custom.Build.
	Build func(Call) (fmt.Stringer, error)
}

// HiddenRunbook holds a Runbook. A struct that embeds it gains no exported field or method.
type HiddenRunbook struct{ hidden *Runbook }

func (h *HiddenRunbook) runbook() **Runbook { return &h.hidden }

// RunbookOf returns the Runbook of a *sop.Target, to read or to set it. It is nil for a planner.
func RunbookOf(target interface{ runbook() **Runbook }) **Runbook { return target.runbook() }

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

// HiddenTwinData holds TwinData, as HiddenRunbook holds a Runbook.
type HiddenTwinData struct{ hidden TwinData }

func (h *HiddenTwinData) twinData() *TwinData { return &h.hidden }

// TwinDataOf returns the TwinData of a *scenarios.Production, to read or to set it.
func TwinDataOf(production interface{ twinData() *TwinData }) *TwinData { return production.twinData() }
