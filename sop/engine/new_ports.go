package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// testNewPorts returns the safeguard that refuses the run if a firewall is in the way of its new members.
func (po *planObserver) testNewPorts(ctx context.Context, v view.View) []plan.Safeguard {
	joining := joiningHosts(po.procedure, v)
	refusal := po.refuseFirewalls(ctx, v, joining)
	if refusal == nil {
		return nil
	}
	refuses := func(view.View) error { return refusal }
	cannotFetchData := func(h string) bool { return guard.PeersReachable(h).Holds(v) != nil }
	if slices.ContainsFunc(joining, cannotFetchData) { // that is no guess, so no waiver helps
		return []plan.Safeguard{plan.Check(safeguard.PeersReach, refuses)}
	}
	return []plan.Safeguard{plan.Waivable(plan.Check(safeguard.PeersReach, refuses))}
}

// joiningHosts returns the reachable hosts whose members a procedure has yet to promote.
func joiningHosts(p plan.Procedure, v view.View) (names []string) {
	if len(plan.TraitsOf(p).Subjects) == 0 {
		return nil
	}
	pl, _ := p.Plan(v) // makePlan reports the error
	for _, s := range pl.Steps() {
		e, _ := plan.EffectOf[plan.ChangesMember](s.Act, v)
		if e.Change == plan.BecomesVoter && v.Reaches(e.Host) && s.Until(v) != nil {
			names = append(names, e.Host)
		}
	}
	return names
}

// withPortTest puts the result of testNewPorts in the place of the plan's own checks of the peer ports, each of
// which would name only one connection.
func withPortTest(pl plan.Plan, test []plan.Safeguard) plan.Plan {
	checksPeers := func(s plan.Safeguard) bool { return s.Name == safeguard.PeersReach }
	at := slices.IndexFunc(pl.Needs, checksPeers)
	if at < 0 || len(test) == 0 {
		return pl
	}
	others := slices.DeleteFunc(slices.Clone(pl.Needs), checksPeers)
	if test[0].Risk != "" { // a guess comes after what the other safeguards know
		at = len(others)
	}
	pl.Needs = slices.Insert(others, at, test...)
	return pl
}

// refuseFirewalls returns nil if no route of some new members seems to be blocked.
func (w waiter) refuseFirewalls(ctx context.Context, v view.View, joining []string) *plan.Refusal {
	if !v.Linear {
		return nil // the cluster has a problem of its own
	}
	blocked := w.observer.BlockedRoutes(ctx, v, guard.RoutesOfNewMembers(v, joining))
	if len(blocked) == 0 {
		return nil
	}
	var hosts []string
	for _, route := range blocked {
		hosts = textfmt.AppendNew(hosts, route.From, route.To)
	}
	return guard.RefuseBlockedRoutes(w.observer.ReadFirewalls(ctx, v, hosts), blocked)
}

// withFirewallAdvice adds to the timeout of a wait for a new member that runs. Before its start, a firewall that
// rejects connections could not be distinguished from a port without a listener.
func (w waiter) withFirewallAdvice(ctx context.Context, v view.View, name string, failed error) error {
	m, _ := v.At(name)
	_, exits := errors.AsType[*guard.CrashLoop](failed)
	if !m.Learner || exits || !v.HasEtcdProcess(name) {
		return failed
	}
	if refusal := w.refuseFirewalls(ctx, v, []string{name}); refusal != nil {
		return fmt.Errorf("%w; %s; %s", failed, refusal.Found, plan.FormatText(v, refusal.Hint))
	}
	if v.Caller.Tunnel && !v.LookAt(name).Answers() { // SSH does not say why a connection fails
		return fmt.Errorf("%w; a firewall may block %s", failed, v.ClientURL(name))
	}
	return failed
}
