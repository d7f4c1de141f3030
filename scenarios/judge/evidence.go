package judge

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/gateway"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/judge/starvation"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// Evidence collects the facts of a run. It has the lab, the state that the commands so far should have
// left, and what the run has recorded. It hands records of them to package rules, and adds the results to the summary.
type Evidence struct {
	Rig      *rig.Rig
	Dir      result.Dir
	Summary  *result.Summary
	Seed     int64
	Progress func(format string, args ...any) // prints progress
	Executor executor
	Scope    Scope
	Meter    *starvation.Meter // nil if the scheduling delay is not measured

	// Members lists the hosts that are currently expected to be members.
	Members       []string
	FormerMembers []string // hosts whose member was removed
	LostHosts     []string // hosts that a fault has switched off for good
	// ChangeUnfinished is set when a run that changes the membership stops before its goal. It is
	// cleared when such a run succeeds.
	ChangeUnfinished bool
	// UnfinishedOnPurpose is set when a scenario ends in that state on purpose.
	UnfinishedOnPurpose bool
	// GaveUp is set if the command may stop, and no run of it has succeeded.
	GaveUp bool
	// MainBegan is when the command under test began. It is zero if that never ran.
	MainBegan time.Time
	// isStopped says why Members is empty; see NoMemberRuns.
	isStopped bool
	// InventoryMayDiffer is set when the inventory need not list the members: either it did not list them
	// initially, or a run was not expected to edit it.
	InventoryMayDiffer bool

	// StubHosts have the units of Patroni and vip-manager, with programs that do nothing.
	StubHosts []string
	// LostUnsyncedData is set if a fault has cut the power of a member's disk.
	LostUnsyncedData bool

	Damage inheritedDamage
	// FirstInstallation is the installation of the first member of a layout, at the start.
	FirstInstallation layout.Description
	StartTerm         uint64 // raft term at the start of the main run; 0 if unknown
	WastedBytes       int64  // bytes of unused space that each backend was given at the start

	Load            *workload.Load // nil unless it runs
	History         *workload.History
	IntendedPeers   []string // the peer URLs of the members when the load stopped; empty if they are unknown
	LostWrites      []workload.Op
	Collected       check.Evidence // collected after the workload stopped
	Quorum          quorumEvidence
	Changes         changeTracker
	Disaster        *rules.Disaster // nil unless a script began with one
	keys            *keyHistory
	clientsBefore   *rules.SiteAccess   // nil unless a script or a shell command runs
	marginsBefore   *[]report.Diagnosis // nil unless a script runs
	patroniLockouts []wording.HostText  // see NotePatroniLog
	isSplit         bool                // one-cluster has found several clusters
	recoveryFault   report.Diagnosis    // with which cluster-recovers has given up, if any
	checksNotRun    map[notRun][]string // their names, by the reason
	// unserved is when AwaitClients began to wait, if that was in vain.
	unserved time.Time
	// Moments has the times at which violations happened, by check, where the check has found that.
	Moments map[string]time.Time
	// LeaseHolder is the load's client of the HTTP gateway. It is nil if there is none.
	LeaseHolder *gateway.Holder
	noGateway   notRun // why the cluster does not allow that client
	// acked lists the acknowledged writes that faults made.
	acked []rules.AckedWrite
	// marker is what was written last before the cluster was destroyed. It must be
	// found in the data that was set aside. It is empty if the write failed.
	marker string
}

// UnlessInterrupted returns v as the verdict for a failure. If ctx has ended it returns Unknown, because
// the interruption may be the cause.
func (ev *Evidence) UnlessInterrupted(ctx context.Context, v result.Verdict) result.Verdict {
	if ctx.Err() != nil {
		return result.Unknown
	}
	return v
}

// VerdictFor returns the verdict for the error of a check. It is a violation, unless the check
// could not be made.
func (ev *Evidence) VerdictFor(ctx context.Context, err error) result.Verdict {
	if errors.Is(err, starvation.ErrStarved) || errors.Is(err, check.ErrUnknown) {
		return result.Unknown
	}
	if labFailed(err) || ev.Rig.IsDown(ctx) {
		return ev.UnlessInterrupted(ctx, result.Infra)
	}
	return ev.UnlessInterrupted(ctx, result.Violation)
}

// labFailed reports whether an error comes from the lab, and not from the cluster.
func labFailed(err error) bool {
	causes := []error{rig.ErrInfrastructure, rules.ErrNothingToCompare, host.ErrUnreachable, context.DeadlineExceeded}
	failed := slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
	return failed && !errors.Is(err, fault.ErrBroken)
}

// NoteUntested adds something that the run could not check to the summary, once.
func (ev *Evidence) NoteUntested(what string) {
	if !slices.Contains(ev.Summary.Unknown, what) {
		ev.Summary.Unknown = append(ev.Summary.Unknown, what)
	}
}

// Record adds the result of a check to the summary.
func (ev *Evidence) Record(ctx context.Context, name string, err error) {
	found := result.Finding{Checker: name, Verdict: result.Pass}
	if err != nil {
		found.Verdict, found.Reason = ev.VerdictFor(ctx, err), err.Error()
		result.BlameFinding(ev.Summary, found)
	}
	ev.Summary.Checks = append(ev.Summary.Checks, found)
}

// noteOutcome adds the warnings and the untested parts of an outcome to the summary, and returns its error.
func (ev *Evidence) noteOutcome(o rules.Outcome) error {
	ev.Summary.Warnings = append(ev.Summary.Warnings, o.Warnings...)
	for _, what := range o.Untested {
		ev.NoteUntested(what)
	}
	return o.Err
}

// RunCheckers runs the checkers on the evidence and records their results.
func (ev *Evidence) RunCheckers(ctx context.Context, e check.Evidence, checkers ...check.Checker) {
	for _, f := range check.Judge(ctx, e, checkers...) {
		found := result.Finding{Checker: f.Checker, Verdict: result.Verdict(f.Verdict)}
		if f.Err != nil {
			found.Reason = f.Err.Error()
			result.BlameFinding(ev.Summary, found)
		}
		ev.Summary.Checks = append(ev.Summary.Checks, found)
		if lost := (*check.LostError)(nil); errors.As(f.Err, &lost) {
			ev.LostWrites = lost.Writes
			if n := len(lost.Writes); n > 0 && e.History != nil { // the last one still existed then
				ev.noteMoment(f.Checker, e.History.Base.Add(lost.Writes[n-1].Return))
			}
		} else if quoted, ok := errors.AsType[opError](f.Err); ok && e.History != nil {
			ev.noteMoment(f.Checker, e.History.Base.Add(quoted.Returned()))
		}
	}
}

// An opError is the error of a checker that quotes an operation of the load.
type opError interface {
	error
	Returned() time.Duration
}

// noteMoment keeps the earliest time for a check. A zero time is ignored.
func (ev *Evidence) noteMoment(check string, at time.Time) {
	if ev.Moments == nil {
		ev.Moments = map[string]time.Time{}
	}
	if known := ev.Moments[check]; !at.IsZero() && (known.IsZero() || at.Before(known)) {
		ev.Moments[check] = at
	}
}

// hasOtherFailure reports whether the run has failed, or is expected to fail a check.
func (ev *Evidence) hasOtherFailure() bool {
	return ev.Summary.Verdict != result.Pass || len(ev.Summary.ExpectedViolations) > 0
}

// recordHarm is Record for an error that is a violation even if it wraps a timeout.
func (ev *Evidence) recordHarm(name string, harm error) {
	found := result.Finding{Checker: name, Verdict: result.Pass}
	if harm != nil {
		found.Verdict, found.Reason = result.Violation, harm.Error()
		result.BlameFinding(ev.Summary, found)
	}
	ev.Summary.Checks = append(ev.Summary.Checks, found)
}
