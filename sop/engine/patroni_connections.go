package engine

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/view"
)

// patronisCanReconnect returns a failing safeguard if the plan ends connections to a member, and a Patroni
// works only through those that it has open, because its user can no longer read its TLS files.
func (cc clientChecker) patronisCanReconnect(ctx context.Context, pl plan.Plan, v view.View) []plan.Safeguard {
	leader, hasLeader := v.Leader()
	if !hasLeader || !endsConnections(pl, v) {
		return nil
	}
	atRisk := map[[2]string]bool{} // by host and file
	for _, h := range v.Hosts {
		for _, i := range h.PatroniInstances() {
			m, err := view.InstanceStatus(v, h, i)
			if err == nil && health.SeesLeaderKey(h, m) && i.Access(h.Facts).Request.Opener.User != "" {
				atRisk[[2]string{h.Name, i.Path}] = true
			}
		}
	}
	if len(atRisk) == 0 {
		return nil
	}
	var refusals plan.RefusalList
	for _, p := range cc.probe(ctx, v, v.HostOf(leader)) {
		if p.KeyDenied && atRisk[[2]string{p.Host, p.File}] {
			refusals = append(refusals, &plan.Refusal{
				Host:   p.Host,
				Found:  p.Client() + " could not connect again after this change: " + p.Reason,
				Needed: "a Patroni that can open a new connection to etcd",
				Hint:   advice.Say("let Patroni's user read that file, then run the same command again"),
			})
		}
	}
	if len(refusals) == 0 {
		return nil
	}
	s := rules.ClientsAccepted()
	s.Holds = func(view.View) error { return refusals }
	return []plan.Safeguard{s}
}

// endsConnections reports whether a plan has yet to restart or remove a member that serves.
func endsConnections(pl plan.Plan, v view.View) bool {
	started := rules.EffectsOf(pl).Started
	return slices.ContainsFunc(pl.Steps(), func(s plan.Step) bool {
		kind := plan.KindOf(s.Act)
		restarts := kind == plan.ActRestartEtcd || (kind == plan.ActStopEtcd && slices.Contains(started, s.Host))
		return (restarts || kind == plan.ActRemoveMember) && rules.IsServingVoter(v, s.Host) && s.Until(v) != nil
	})
}
