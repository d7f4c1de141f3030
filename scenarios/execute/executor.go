package execute

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// An Executor runs steps on a lab, and collects the evidence that the checks read.
type Executor struct {
	judge.Evidence

	// Quiet is the length of the quiet window before each procedure, in which only the
	// workload runs.
	Quiet time.Duration
	// injectedFaults, if not nil, returns the faults that were injected.
	injectedFaults func() []check.Fault
	// unreachable, if not nil, returns the hosts that faults made unreachable from the admin
	// host during a window.
	unreachable func(w result.Window) []string
	// Env is added to the standard environment of each etcdrill process.
	Env     map[string]string
	Profile workload.Profile // the workload's profile
	// VersionRange names the first and the last version of etcd, if a story upgrades it.
	VersionRange string
	// FixedEndpoints keeps the workload from polling the hosts' endpoint lists.
	FixedEndpoints bool
	// usesGateway adds a client to the workload that holds a lease through the HTTP gateway.
	usesGateway bool
	// user is the etcd user of the workload's clients, with the lab's shared password. If it
	// is empty, they do not log in.
	user string

	script   scriptSettings
	userPath string   // see PlaySpec
	limit    labLimit // the one that a script or a shell command has met

	Postgres *postgresRun // nil if the run has no PostgreSQL
	// Dial, if not nil, replaces the rig's connections for the workload.
	Dial       workload.Dial
	cancelLoad func()       // aborts the calls of the load; nil before it has started
	pending    *pendingLoad // nil unless the load waits for the end of a disaster

	workload      *userWorkload // nil unless the scenario has a user's own client
	postgresSteps scenario.PostgresSteps

	isSettingUp  bool
	setUpFailure string // empty unless the lab's own set-up has failed
	stepNumber   int    // in the names of the output files
	Results      []invocationResult
	lastChange   time.Time // time of the last change to a member

	// installedID is the cluster ID of a layout. With no member running and no record on the
	// admin host, a dry run cannot show that confirmation code, because it does not use sudo.
	installedID string

	fingerprints    map[string]string // the last ones
	fingerprintTime time.Time         // when taking them began
}

// completed describes a command to its goals.
func (ex *Executor) completed(p invocationResult) judge.CompletedCommand {
	c := judge.CompletedCommand{Args: p.args, Subject: scenario.SubjectOf(p.args), Before: p.before, After: p.after, Unreachable: p.unreachable}
	for _, o := range append(slices.Clone(ex.Results), p) {
		c.Named = append(c.Named, strings.Split(strings.Join(o.args, ","), ",")...)
	}
	return c
}

// updateMembers updates the expected members from what a command did, whether or not that result was
// expected. A non-nil err means that it is unknown how the process exited.
func (ex *Executor) updateMembers(p invocationResult, err error) {
	procedure := scenario.ProcedureOf(p.args[0])
	changes := procedure.UpdateMembers != nil
	done := err == nil && !p.Outcome.Killed && p.Outcome.Status == 0
	if refused := err == nil && p.Outcome.Status == 3 && !p.isScript; changes && !refused {
		ex.ChangeUnfinished = !done
	}
	if !done {
		return
	}
	if slices.Contains(p.args, "-inventory=patch") || slices.Contains(p.args, "-inventory=none") {
		ex.InventoryMayDiffer = true
	}
	if changes {
		procedure.UpdateMembers(&ex.Evidence, p.args)
		if err := ex.Rig.UnlistByHand(ex.FormerMembers); err != nil {
			result.Blame(ex.Summary, result.Infra, "edit the inventory: %v", err)
		}
	}
	if changes || procedure.Restarts {
		ex.lastChange = p.Outcome.Ended
	}
}
