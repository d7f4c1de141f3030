package scenarios

import (
	"context"
	"errors"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/internal/layout"
	"github.com/etcdrill/etcdrill/sop/host"
)

// Evidence is all that a check may read: the lab, the state that the commands so far should have
// left, and what the run has recorded. Checks add their results to the summary.
type evidence struct {
	rig      *Rig
	dir      runDir
	summary  *Summary
	seed     int64
	progress func(format string, args ...any) // prints progress
	admin    adminHost

	// intended lists the hosts that are currently expected to be members.
	intended []string
	left     []string // hosts whose member was removed
	// midway is set when a run that changes the membership stops before its goal. It is
	// cleared when such a run succeeds.
	midway bool
	// halfway is set when a scenario ends in that state on purpose.
	halfway bool
	// apart is set when the inventory need not list the members: either it did not list them
	// initially, or a run was not expected to edit it.
	apart bool

	damage inheritedDamage
	// model is the installation of the first member of a layout, at the start.
	model  layout.Description
	term   uint64 // raft term at the start of the main run; 0 if unknown
	wasted int64  // bytes of unused space that each backend was given at the start

	load    *workload.Load // nil unless it runs
	history *workload.History
	lost    []workload.Op
	taken   check.Evidence // collected after the workload stopped
	quorum  quorumEvidence
	changes changeTracker
	// acked lists the acknowledged writes that faults made.
	acked []ackedWrite
	// marked is the marker that was written last before the cluster was destroyed. It must be
	// found in the data that was set aside. It is empty if the write failed.
	marked string
}

// An adminHost runs the commands of users' own checks.
type adminHost interface {
	// mustSucceed runs a shell command in a directory. The id names the files of its output.
	mustSucceed(ctx context.Context, id, script, dir string) error
}

// causeOf returns v as the verdict for a failure. If ctx has ended it returns Unknown, because
// the interruption may be the cause.
func (ev *evidence) causeOf(ctx context.Context, v Verdict) Verdict {
	if ctx.Err() != nil {
		return Unknown
	}
	return v
}

// verdictOn returns the verdict for the error of a check. It is a violation, unless the check
// could not be made.
func (ev *evidence) verdictOn(ctx context.Context, err error) Verdict {
	failed := errors.Is(err, errLab) || errors.Is(err, host.ErrUnreachable) || errors.Is(err, context.DeadlineExceeded)
	if failed && !errors.Is(err, fault.ErrBroken) || ev.rig.gone(ctx) {
		return ev.causeOf(ctx, Infra)
	}
	return ev.causeOf(ctx, Violation)
}

// record adds the result of a check to the summary.
func (ev *evidence) record(ctx context.Context, name string, err error) {
	found := Finding{Checker: name, Verdict: Pass}
	if err != nil {
		found.Verdict, found.Reason = ev.verdictOn(ctx, err), err.Error()
		ev.summary.blamed(found)
	}
	ev.summary.Checks = append(ev.summary.Checks, found)
}

// findings runs the checkers on the evidence and records their results.
func (ev *evidence) findings(ctx context.Context, e check.Evidence, checkers ...check.Checker) {
	for _, f := range check.Judge(ctx, e, checkers...) {
		found := Finding{Checker: f.Checker, Verdict: Verdict(f.Verdict)}
		if f.Err != nil {
			found.Reason = f.Err.Error()
			ev.summary.blamed(found)
		}
		ev.summary.Checks = append(ev.summary.Checks, found)
		if lost := (*check.LostError)(nil); errors.As(f.Err, &lost) {
			ev.lost = lost.Writes
		}
	}
}
