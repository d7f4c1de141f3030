package scenario

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/moment/hook"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/target"
)

// A Procedure holds what the harness knows about one procedure. The records
// are in the files procedure_*.go. Only Name and Steps are required: with them, a procedure takes
// faults, can be rehearsed, and has a kill sweep.
type Procedure struct {
	Name string // of the target: "addMember"
	// Arguments follow the name in its kill sweep, which runs on a healthy cluster of three. A procedure
	// that needs another start has its sweeps among the scenarios of package suite.
	Arguments string

	// IsCustom is set if a user's program has registered it; see customProcedure.
	IsCustom bool
	// MayReadUsers is set for a runbook, whose checks and conditions can do so before a refusal.
	MayReadUsers bool
	// LeavesStopped is sop.Target.LeavesStopped.
	LeavesStopped bool

	// NeedsPatroni is set if it is refused without a running Patroni. Its kill sweep then runs only on fakes.
	NeedsPatroni bool
	// Steps are the IDs of all steps that its plans can have.
	Steps []plan.StepID
	// waits are the safeguards that it waits for and that a scenario may name like a step.
	waits []string
	// rounds is how often most steps occur in a typical run, if more than once. Random
	// faults are spread over that many.
	rounds int
	// Subject returns the host that the role fault.Subject stands for.
	Subject func(args []string) string
	// SubjectIsNew is set if that host is not a member yet, even if the inventory lists it.
	SubjectIsNew bool

	// Invariants are checked at steps, in every scenario of the procedure.
	Invariants []Invariant
	// Goals must hold whenever the procedure exits with status 0.
	Goals []judge.Goal
	// GoalsFromStart returns more goals for the main command of a scenario. It is called
	// before the command starts, so that they can compare with the state at that time.
	GoalsFromStart func(ctx context.Context, ev *judge.Evidence, args []string) ([]judge.Goal, error)
	// Before is called before every run that may change something, and After is called
	// after every run with status 0. They also apply to drills and rehearsals.
	Before func(ctx context.Context, ev *judge.Evidence)
	After  func(ctx context.Context, ev *judge.Evidence, p judge.CompletedCommand) error

	// UpdateMembers updates the expected members after a run with status 0. It is nil if the
	// procedure does not change the membership.
	UpdateMembers func(ev *judge.Evidence, args []string)
	// Restarts is set if it restarts members, so that etcd's health interval begins again.
	Restarts bool
	// WholeCluster is set if it creates or wipes members without regard to the quorum.
	WholeCluster bool
	// CreatesCluster is set if it creates an empty cluster on blank hosts.
	CreatesCluster bool
	// GapFactor multiplies the time for which clients may be without service. 0 means 1.
	GapFactor int

	// EndsCluster is set if no cluster serves afterwards, so that the load of a rehearsal can only run before it.
	EndsCluster bool
	// ChangesVersion is set if its first argument is an etcd version. A twin must start from production's.
	ChangesVersion bool
	// RehearsalFlag is a boolean flag that a rehearsal always sets.
	RehearsalFlag string
	// RehearsalCaveat is what a rehearsal cannot show about production.
	RehearsalCaveat string
}

// Procedures returns the records of the built-in procedures. Each call makes new ones, because
// an invariant may keep state during a scenario.
func Procedures() []Procedure {
	all := slices.Concat(lifecycleProcedures(), membershipProcedures(), maintenanceProcedures(), securityProcedures(), recoveryProcedures(), repairProcedures(),
		outageProcedures())
	return append(all, applyProcedure(all))
}

// ProcedureOf returns the record for a command line or a target's name. It is empty for
// a target that is not a procedure, such as status.
func ProcedureOf(line string) Procedure {
	name, _, _ := strings.Cut(line, " ")
	for _, p := range append(Procedures(), scriptRecord()) {
		if p.Name == name {
			return p
		}
	}
	if c, isCustom := target.CustomNamed(name); isCustom {
		return customProcedure(c)
	}
	return Procedure{Name: name}
}

// StepNames returns what At.Step can be for this procedure, each name once.
func (p Procedure) StepNames() []string { return append(StepNames(p.Steps), p.waits...) }

// StepNames returns step IDs as strings, each once.
func StepNames(ids []plan.StepID) []string {
	var names []string
	for _, id := range ids {
		if !slices.Contains(names, string(id)) {
			names = append(names, string(id))
		}
	}
	return names
}

// HasStep reports whether the step of a moment can occur in the procedure.
func (p Procedure) HasStep(at moment.At) bool {
	if moment.IsTask(at.Step) {
		return p.Name == ScriptVerb
	}
	return slices.Contains(p.waits, at.Step) || slices.ContainsFunc(moment.StepIDs(at), func(id plan.StepID) bool { return slices.Contains(p.Steps, id) })
}

// checkMoment returns an error if a moment can never occur in the procedure.
func (p Procedure) checkMoment(at moment.At) error {
	if pattern, ok := moment.OutputPattern(at.Step); ok && p.Name == ScriptVerb {
		_, err := regexp.Compile(pattern)
		return err
	}
	if !p.HasStep(at) {
		return fmt.Errorf("procedure %s has no step %q; it has %s", p.Name, at.Step, strings.Join(p.StepNames(), ", "))
	}
	held := hook.HeldCalls()
	if at.State == moment.Applied && !slices.ContainsFunc(moment.StepIDs(at), func(id plan.StepID) bool { return held[id] != "" }) {
		return fmt.Errorf("step %q has no state %q; these steps have it: %s", at.Step, moment.Applied, strings.Join(StepNames(slices.Sorted(maps.Keys(held))), ", "))
	}
	return nil
}

// checkInvariants returns an error for each invariant that could never be evaluated.
func (p Procedure) checkInvariants() error {
	var errs []error
	for _, w := range p.Invariants {
		for _, at := range MomentsOf(w) {
			if err := p.checkMoment(at); err != nil {
				errs = append(errs, fmt.Errorf("invariant %s: %w", w.Name, err))
			}
		}
	}
	return errors.Join(errs...)
}

// SubjectOf returns the host that a command line is about, if there is one.
func SubjectOf(args []string) string {
	if len(args) == 0 {
		return ""
	}
	if subject := ProcedureOf(args[0]).Subject; subject != nil {
		return subject(args)
	}
	return ""
}

// hostInArgument is a subject: the n-th argument, or its first host if it is a list.
func hostInArgument(n int) func(args []string) string {
	return func(args []string) string {
		if n >= len(args) {
			return ""
		}
		first, _, _ := strings.Cut(args[n], ",")
		return first
	}
}

// Sequences of steps that several procedures share.

func provisionSteps() []plan.StepID {
	return []plan.StepID{
		plan.StepInstallEtcd, plan.StepInstallEtcdctl, plan.StepInstallEtcdutl, plan.StepAddSystemUser, plan.StepIssueCert, plan.StepMakeDir, plan.StepWriteCACert, plan.StepWriteKey, plan.StepWriteCert,
		plan.StepUnblockStart, plan.StepUnmaskUnit, plan.StepWriteUnit, plan.StepWriteClientEnv, plan.StepWritePassword, plan.StepAddLogin,
		plan.StepCopyNamedFile, plan.StepBackUpUnit, plan.StepBackUpConfig, plan.StepWriteConfig, plan.StepDaemonReload, plan.StepResetFailed, plan.StepEnableUnit, plan.StepStart,
		plan.StepLinkWAL,
	}
}

func bootstrapSteps() []plan.StepID {
	return slices.Concat([]plan.StepID{plan.StepMakeCA}, provisionSteps(),
		[]plan.StepID{plan.StepWaitMember, plan.StepWaitCluster, plan.StepSetStateExisting, plan.StepRefreshClientEnv, plan.StepRecordClusterID})
}

func takeDownSteps() []plan.StepID {
	return []plan.StepID{plan.StepSnapshot, plan.StepDisableUnit, plan.StepStop, plan.StepMakeDropInDir, plan.StepBlockStart, plan.StepBackUpConfig, plan.StepRemoveConfig, plan.StepDaemonReload, plan.StepSetAsideData}
}

// refreshSteps rewrite a list of endpoints.
func refreshSteps() []plan.StepID {
	return []plan.StepID{plan.StepRefreshConfig, plan.StepRefreshClientEnv, plan.StepRefreshPatronictl, plan.StepRefreshPatroni, plan.StepRefreshVIPManager}
}

// referenceSteps bring all clients up to date.
func referenceSteps() []plan.StepID {
	return append(refreshSteps(), plan.StepReloadPatroni, plan.StepCheckPostgres, plan.StepWriteTarget, plan.StepRemoveTarget,
		plan.StepRestartVIPManager, plan.StepWaitVIP, plan.StepRollBackVIPManager, plan.StepRestartAfterRollback, plan.StepCheckVIP)
}

func rollingSteps() []plan.StepID { return hook.RollingSteps() }
