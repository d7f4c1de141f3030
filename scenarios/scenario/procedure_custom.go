package scenario

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/target"
)

// customProcedure derives the record of a target that a user's program has registered.
func customProcedure(c target.Custom) Procedure {
	p := Procedure{Name: c.Name, IsCustom: true, Restarts: true, LeavesStopped: c.LeavesStopped}
	p.Steps = slices.Clone(c.Steps)
	if c.Runbook != nil {
		p.MayReadUsers = true
		for _, called := range Procedures() {
			if slices.Contains(c.Runbook.Calls, called.Name) {
				p.Steps = append(p.Steps, called.Steps...)
				p.GapFactor = max(p.GapFactor, called.GapFactor)
			}
		}
	}
	if c.HasSubject() {
		p.Subject = hostInArgument(1)
	}
	if c.LeavesStopped {
		p.Goals = []judge.Goal{{Name: "member-stopped", Check: namedMembersAreStopped}}
	}
	if slices.Contains(p.Steps, plan.StepPromote) || slices.Contains(p.Steps, plan.StepRemoveMember) {
		p.UpdateMembers = expectInventorysHosts
	}
	return p
}

// HostsLeftStopped returns the hosts on which a command line is meant to leave etcd stopped.
func HostsLeftStopped(args []string) []string {
	if len(args) < 2 || !ProcedureOf(args[0]).LeavesStopped || command.Set(args, "plan") {
		return nil
	}
	return strings.Split(args[1], ",")
}

func namedMembersAreStopped(ctx context.Context, ev *judge.Evidence, c judge.CompletedCommand) error {
	for _, h := range c.Reachable(HostsLeftStopped(c.Args)) {
		unit, err := ev.ReadUnit(ctx, h)
		if err != nil {
			return err
		}
		if unit.Runs() {
			return fmt.Errorf("etcd still runs on %s", h)
		}
	}
	return nil
}
