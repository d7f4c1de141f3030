package rules

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A user's procedure can run a command on a host, and call a function with a client of etcd. What those do
// is not known, so their only rules are the general ones, and what a command declares.

// withOpaqueActions names each such action in a warning. The plan then takes the lock, and is refused
// where every built-in one would be.
func withOpaqueActions(pl plan.Plan, v view.View) plan.Plan {
	pl.Stages = slices.Clone(pl.Stages)
	for i := range pl.Stages {
		steps := slices.Clone(pl.Stages[i].Steps)
		for j, s := range steps {
			if !plan.TraitsOfAction(s.Act).IsOpaque {
				continue
			}
			pl.ReadOnly = false
			steps[j].Batched = false                              // it has a timeout of its own
			steps[j].Host = cmp.Or(plan.HostOfAct(s.Act), s.Host) // the gate observes the host of the step
			if s.Until(v) == nil {
				continue
			}
			plan.Warn(&pl, v, opaqueWarning(v, s.Act))
			holds := func(need plan.Safeguard) bool { return need.Holds(v) == nil }
			pl.Needs = slices.Concat(pl.Needs, slices.DeleteFunc(basicSafeguards(pl, s.Act), holds))
		}
		pl.Stages[i].Steps = steps
	}
	return pl
}

func basicSafeguards(pl plan.Plan, a plan.Act) []plan.Safeguard {
	needs := []plan.Safeguard{guard.CredentialsValid(), guard.ClusterIDAsRecorded()}
	if name := plan.HostOfAct(a); name != "" {
		return append(needs, hostIsKnown(name), guard.HostsReachable(name))
	}
	if pl.NoCluster { // an earlier step may start the members
		return needs
	}
	return append(needs, guard.QuorumHolds())
}

func hostIsKnown(name string) plan.Safeguard {
	return plan.Check(safeguard.KnownHost, func(v view.View) error {
		if _, isObserved := v.Host(name); isObserved {
			return nil
		}
		return &plan.Refusal{
			Found: fmt.Sprintf("%q is not among the inventory's hosts of members and of their clients", name),
			Hint:  advice.Say("check the name; for another host, give the procedure the method Subject"),
		}
	})
}

// opaqueWarning is the same for all commands and functions, so a plan says it once. Its stages show each command.
func opaqueWarning(v view.View, a plan.Act) advice.Note {
	if !plan.TakesDown(a) {
		return advice.NewNote("etcdrill does not know what your own commands and functions do")
	}
	return advice.Note{Host: plan.HostOfAct(a), Details: describeTakingDown(v, a)}
}

func describeTakingDown(v view.View, a plan.Act) string {
	if name := plan.HostOfAct(a); plan.IsReboot(a) {
		text := "the run includes a reboot on " + name
		if services := v.ServicesOn(name); len(services) > 0 {
			text += ", which takes down " + strings.Join(services, ", ")
		}
		return text
	}
	text := "etcdrill does not know what this command does, except that it takes the member down: " + a.String()
	if v.PostgresStateOn(plan.HostOfAct(a)).Leads() {
		text += "; that host has a PostgreSQL primary"
	}
	return text
}

// checkOpaqueActions returns an error for an action that could only fail once earlier steps have run.
func checkOpaqueActions(pl plan.Plan) error {
	for _, s := range pl.Steps() {
		on, _ := s.Act.(plan.On)
		if command, ok := on.Act.(host.Command); ok && (on.Host == "" || len(command.Args) == 0) {
			return fmt.Errorf("the plan is invalid: the command of step %q needs both a Host and Args", s.Title)
		}
		if call, ok := s.Act.(plan.CallEtcd); ok && (call.Summary == "" || call.Func == nil) {
			return fmt.Errorf("the plan is invalid: the CallEtcd of step %q needs both a Summary and a Func", s.Title)
		}
	}
	return nil
}

// withQuorumForCommands lets no command begin while the cluster is down, unless the plan declares an outage.
// A command can take long, and the member that the run has stopped may be the missing vote. A cluster of
// one or two voters is down whenever one of them is.
func withQuorumForCommands(pl plan.Plan, v view.View) plan.Plan {
	if declaresOutage(pl, v) || v.ClusterSize() < 3 {
		return pl
	}
	pl.Stages = slices.Clone(pl.Stages)
	for i := range pl.Stages {
		steps := slices.Clone(pl.Stages[i].Steps)
		for j, s := range steps {
			if plan.KindOf(s.Act) != plan.ActCommand {
				continue
			}
			steps[j] = step.WithSafeguards(s, guard.QuorumHolds())
			if !v.Linear && s.Until(v) != nil {
				pl.Needs = append(slices.Clip(pl.Needs), guard.QuorumHolds())
			}
		}
		pl.Stages[i].Steps = steps
	}
	return pl
}
