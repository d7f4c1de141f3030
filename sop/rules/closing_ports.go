package rules

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// withEndpointsKept makes sure that no procedure closes an endpoint that a known client depends on. It
// guards each step after which a serving member's configuration lacks a client port that it has open.
// Unless the plan updates the clients before that step, it is refused before its first change.
func withEndpointsKept(pl plan.Plan, v view.View) plan.Plan {
	var pending []plan.Step
	updatesClients := false
	pl.Stages = slices.Clone(pl.Stages)
	for i := range pl.Stages {
		pl.Stages[i].Steps = slices.Clone(pl.Stages[i].Steps)
		for j, s := range pl.Stages[i].Steps {
			t := plan.TraitsOfAction(s.Act)
			updatesClients = updatesClients || t.Kind == plan.ActRefreshEndpoints
			mayClose := s.ID == plan.StepEditSettings || s.ID == plan.StepWriteConfig || t.StartsEtcd
			if !mayClose || pl.NoCluster {
				continue
			}
			if !IsServingVoter(v, t.Host) || s.Until(v) == nil {
				continue
			}
			pending = append(pending, s)
			next, err := guard.ReaderAfterWrites(v, t.Host, pending).Resolve()
			closed := ClosedClientPorts(v, t.Host, next)
			if err != nil || len(closed) == 0 {
				continue
			}
			kept := step.NoClientDependsOn(t.Host, closed)
			pl.Stages[i].Steps[j] = step.WithSafeguards(s, kept)
			if !updatesClients {
				pl.Needs = append(slices.Clip(pl.Needs), kept)
			}
		}
	}
	return pl
}

// ClosedClientPorts returns the ports on which a member serves clients, and would not with other settings.
func ClosedClientPorts(v view.View, name string, next settings.Config) []int {
	const key = "listen-client-urls"
	running, known := view.StartSetting(v, name, key)
	open := view.PortsIn(running)
	if !known {
		open = slices.Clone(v.RolloutOn(name).ClientPorts)
		for _, l := range v.Looks {
			isExpected := view.EndpointPort(l.Endpoint) == v.Spec(name).ClientPort
			isProxied := isExpected && v.ClientListener(name, next).KeepsServing(v)
			if l.Host == name && l.Answers() && !isProxied {
				open = append(open, view.EndpointPort(l.Endpoint))
			}
		}
	}
	kept := view.PortsIn(next.Values[key])
	return slices.DeleteFunc(open, func(port int) bool { return slices.Contains(kept, port) })
}
