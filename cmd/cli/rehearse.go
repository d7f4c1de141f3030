package cli

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/etcdrill/etcdrill/cmd/internal/labdir"
	"github.com/etcdrill/etcdrill/scenarios"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/command"
)

// drill runs a cluster's whole life in a lab.
func (p Program) drill(ctx context.Context, c command.Call) error {
	spec, err := p.drillSpec(c)
	if err != nil {
		return infrastructure(err)
	}
	p.sayBuiltIn(c)
	sum, err := scenarios.Drill(ctx, spec)
	if errors.Is(err, scenarios.ErrLab) {
		return exit(sop.ExitUsage, err)
	}
	return judged(ctx, sum.Verdict, err)
}

// rehearse runs this call on a twin of the cluster, in a lab of its own. Production is
// only read.
func (s *session) rehearse(ctx context.Context, p sop.Procedure, faults []scenarios.Strike) (err error) {
	var snapshot string
	if s.call.Has("snapshot") {
		if snapshot, err = filepath.Abs(s.call.Text("snapshot")); err != nil {
			return failed(err)
		}
		if _, err := sop.ReadSnapshot(snapshot); err != nil {
			return failed(sop.Restore{Problem: err.Error()}.Unsound())
		}
	}
	v, err := s.observe(ctx, sop.Scope{})
	if err != nil {
		return failed(err)
	}
	spec, err := s.drillSpec(s.call)
	if err != nil {
		return infrastructure(err)
	}
	args := command.Line(s.Args[1:], command.Targets())
	if s.call.Target == "restore" { // the run in the twin has another working directory
		if args[1], err = filepath.Abs(args[1]); err != nil {
			return failed(err)
		}
	}
	if s.call.Target == "removeMember" { // members of the twin have other IDs
		hosts := sop.SubjectsOf(p)
		if len(hosts) == 0 {
			return exitf(sop.ExitUsage, "member %s is on no host of the inventory, so its removal cannot be rehearsed; use -plan for a dry run", args[1])
		}
		args[1] = hosts[0]
	}
	twin := scenarios.RehearseSpec{
		Source: s.inv, Group: s.site.Group, Args: args, Faults: faults,
		Executable: spec.Executable, Root: spec.Root, Out: spec.Out, Seed: spec.Seed, Report: spec.Report,
		Lab: spec.Lab, Machines: spec.Machines,
		Snapshot: snapshot, Revision: v.Revision(), Alarms: sop.AlarmsOf(v).Alarms,
	}
	if _, twin.Cache, err = labdir.Container(); err != nil {
		return infrastructure(err)
	}
	twin.Members, twin.Unlike = twinMembers(v, s.call.Target == "removeMember")
	if versions := v.Versions(); len(versions) > 0 {
		twin.Version = versions[0]
	}
	sum, err := scenarios.Rehearse(ctx, twin)
	if errors.Is(err, scenarios.ErrScenario) || errors.Is(err, scenarios.ErrLab) {
		return exit(sop.ExitUsage, err)
	}
	return judged(ctx, sum.Verdict, err)
}

func (p Program) faultList(context.Context, command.Call) error {
	_, err := fmt.Fprint(p.Stdout, scenarios.FaultList())
	return err
}

// twinMembers gives the hosts that have a member in the twin, and how the twin differs
// from the cluster. Members of a twin all vote, and all run.
func twinMembers(v sop.View, withLearners bool) (hosts, unlike []string) {
	for _, m := range v.Members {
		h := v.HostOf(m)
		switch {
		case m.Learner && !withLearners:
			unlike = append(unlike, "the learner on "+h+", which the twin does not have yet")
			continue
		case m.Learner:
			unlike = append(unlike, "that the member on "+h+" is a learner: in the twin it votes")
		case !v.Alive(m):
			unlike = append(unlike, "the effects of the unreachable member on "+h+": in the twin it is running")
		}
		hosts = append(hosts, h)
	}
	return hosts, unlike
}
