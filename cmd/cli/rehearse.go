package cli

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/cmd/internal/labdir"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/runs/rehearse"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/output/describe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/reconcile"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

// drill runs a cluster's whole life in a lab.
func (p Program) drill(ctx context.Context, c command.Call) error {
	spec, err := p.drillSpec(c)
	if err != nil {
		return infrastructure(err)
	}
	p.sayBuiltIn(c)
	sum, err := rehearse.Drill(ctx, spec)
	if errors.Is(err, rig.ErrLab) {
		return exit(output.ExitUsage, err)
	}
	return judged(ctx, sum.Verdict, err)
}

// rehearse runs this call on a twin of the cluster, in a lab of its own. Production is
// only read. Without a procedure, it rehearses the remedy of status.
func (s *session) rehearse(ctx context.Context, p plan.Procedure, faults []scenario.Strike) (err error) {
	var snapshot string
	if s.call.Has("snapshot") {
		if snapshot, err = filepath.Abs(s.call.Text("snapshot")); err != nil {
			return failed(err)
		}
		if _, err := snapshotfile.ReadSnapshot(snapshot); err != nil {
			return failed(backup.Restore{Problem: err.Error()}.CheckSnapshot())
		}
	}
	v, err := s.observe(ctx, view.Scope{Auth: p != nil && mayChangePasswords(p)})
	if err != nil {
		return failed(err)
	}
	if err := capture.CheckSize(&v.Wanted); err != nil {
		return failed(err)
	}
	lab, err := s.drillSpec(s.call)
	if err != nil {
		return infrastructure(err)
	}
	spec := rehearse.RehearseSpec{
		Source: s.inv, Group: s.site.Group, Args: command.Line(s.Args[1:], target.All()), Faults: faults,
		LabSpec:  lab,
		Snapshot: snapshot, Revision: v.Revision(),
		Prefix: s.prefix(), Verbose: s.call.Bool("verbose"),
	}
	restore, isRestore := p.(backup.Restore)
	if isRestore && filepath.Base(restore.File) != filepath.Base(spec.Args[1]) {
		spec.Args[1] = restore.File // of a directory, from which the twin could choose another file
	}
	if _, spec.Cache, err = labdir.Container(); err != nil {
		return infrastructure(err)
	}
	if !s.call.Bool("inventoryOnly") {
		if spec.Production, err = s.readProduction(ctx, p); err != nil {
			return failed(err)
		}
	}
	if needsTwin(spec.Production) {
		if err := argsForTwin(spec.Args, p); err != nil {
			return err
		}
	}
	sum, err := rehearse.Rehearse(ctx, spec)
	if errors.Is(err, scenario.ErrScenario) || errors.Is(err, rig.ErrLab) {
		return exit(output.ExitUsage, err)
	}
	if s.call.Bool("json") {
		err = errors.Join(err, s.printJSON(sum))
	}
	if refused := rehearsalRefusal(p, spec.Production); refused != nil && err == nil {
		return refused
	}
	return rehearsed(ctx, sum.Verdict, err)
}

// needsTwin reports whether a rehearsal gets as far as building its twin. Production is nil for a
// twin from the inventory alone.
func needsTwin(production *rehearse.Production) bool {
	return production == nil || (production.Capture != nil && production.Preflight.Problem == "")
}

// argsForTwin replaces the arguments that mean something else in a twin.
func argsForTwin(args []string, p plan.Procedure) (err error) {
	switch args[0] {
	case "restore": // the run in the twin has another working directory
		args[1], err = filepath.Abs(args[1])
	case "removeMember": // members of the twin have other IDs
		hosts := plan.TraitsOf(p).Subjects
		if len(hosts) == 0 {
			return exitf(output.ExitUsage, "member %s is on no host of the inventory, so its removal cannot be rehearsed; use -plan for a dry run", args[1])
		}
		args[1] = hosts[0]
	}
	return failed(err)
}

// readProduction captures the cluster, and finds out how the procedure would begin there. The result
// is empty if no host and no member can be reached.
func (s *session) readProduction(ctx context.Context, p plan.Procedure) (*rehearse.Production, error) {
	fmt.Fprintln(s.Stderr, "reading production; nothing is changed there")
	production := &rehearse.Production{}
	if p != nil { // first, because a capture inspects hosts that the real run would not know
		production.Preflight = s.preflight(ctx, p)
	}
	isRefused := production.Preflight.Problem != ""
	if !isRefused {
		if err := readForTwin(ctx, p, production); err != nil {
			return nil, err
		}
	}
	subjects := slices.Concat(plan.TraitsOf(p).Subjects, production.TwinData.Hosts)
	c, err := describe.Capture(ctx, s.site.Observer(), subjects...)
	if errors.Is(err, describe.ErrNothingToCapture) {
		return &rehearse.Production{}, nil
	}
	if p != nil {
		// A cluster that the procedure refuses may also be one that cannot be captured.
		if isRefused {
			err = ctx.Err()
		}
		production.Capture = c
		return production, err
	}
	if err != nil {
		return nil, err
	}
	v, err := diagnose.Examine(ctx, s.site.Observer())
	return &rehearse.Production{Capture: c, Status: report.ReportFor(v, s.caller())}, err
}

// preflight makes the checks of a real run up to its first change.
func (s *session) preflight(ctx context.Context, p plan.Procedure) (pre rehearse.Preflight) {
	r := engine.Runner{Site: s.site, Waive: waived(s.call), Poll: 50 * time.Millisecond}
	res, err := r.Preflight(ctx, p)
	if err == nil {
		if apply, isApply := plan.ProcedureAs[reconcile.Procedure](p); isApply {
			return preflightOfApply(apply, res)
		}
		pre.Plan = res.Plan.Record(p.String(), res.View, r.Waive...)
		return pre
	}
	if refusal, ok := errors.AsType[*plan.Refusal](err); ok {
		pre.Safeguard = refusal.Safeguard
	}
	pre.Problem, pre.Status = strings.TrimSpace(s.ending(p, res, err).Text()), output.ExitStatus(err, false)
	return pre
}

func (p Program) faultList(context.Context, command.Call) error {
	_, err := fmt.Fprint(p.Stdout, scenario.FaultList())
	return err
}
