package membership

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// safeguards returns the safeguards that are checked before the first change.
func (r Relocation) safeguards(v view.View, common []plan.Safeguard) []plan.Safeguard {
	needs := append(common, guard.InventoryWritable(), guard.EveryVoterAnswers(r.dead...))
	for _, h := range r.Joining {
		forHost := newMemberSafeguards(v, h)
		if slices.Contains(r.withOldData, h) { // the plan sets the old data aside first
			forHost = procedure.WithoutSafeguard(forHost, "blank-host")
		}
		needs = append(needs, forHost...)
	}
	if len(r.dead) == 0 {
		for _, h := range r.Joining {
			needs = append(needs, guard.CanPromote(h))
		}
	}
	for _, h := range r.dead {
		m, _ := v.At(h)
		needs = append(needs, guard.CanRemove(m.ID), unreachableForPeers(h))
	}
	for _, h := range slices.Concat(r.Leaving, r.removedFirst(), r.leftovers, r.withOldData) {
		if !plan.IsMemberHost(v, h) {
			needs = append(needs, guard.NoMemberOnHost(h))
		}
	}
	if r.replacesLiveVoter() && guard.TooLargeToHash(v) {
		needs = append(needs, guard.HashesCompared())
	}
	needs = append(needs, r.toleratesFailure())
	return append(needs, step.EndpointHostsReachable(v, slices.Concat(r.Joining, r.removedFirst())...)...)
}

// toleratesFailure checks that the target cluster tolerates one failure, or as many as the cluster does
// now.
func (r Relocation) toleratesFailure() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.Spare, func(v view.View) error {
		if r.targetTolerance() >= min(1, v.Votes().Spare()) {
			return nil
		}
		return &plan.Refusal{
			Found:  "a cluster of " + textfmt.Pluralize(len(r.Targets), "voter") + " tolerates no failure",
			Needed: "a cluster that still tolerates one failure",
			Hint:   advice.Say("give one more host, or add -waive=spare"),
		}
	}))
}

// keepsTolerance checks that after the removal the cluster tolerates one failure, or as many as
// before the removal, or as many as the target cluster.
func (r Relocation) keepsTolerance(id uint64) plan.Safeguard {
	s := guard.KeepsFailureTolerance(id)
	holds := s.Holds
	s.Holds = func(v view.View) error {
		before := v.Votes()
		after := view.Votes{Voters: before.Voters - 1, Dead: before.Dead}
		if after.Spare() >= min(before.Spare(), r.targetTolerance()) {
			return nil
		}
		return holds(v)
	}
	return s
}

// stillDead checks that a member that is removed first, because it did not respond, has not
// come back. If it has, the removal must satisfy keepsTolerance.
func (r Relocation) stillDead(id uint64) plan.Safeguard {
	return procedure.RewordRefusal(r.keepsTolerance(id), func(_ view.View, refusal *plan.Refusal) {
		refusal.Found = "the member answers again; " + refusal.Found
		refusal.Hint = advice.Say("run the same command again: " +
			"an available member is removed only after the new one is promoted")
	})
}

// unreachableForPeers checks that a member that is removed as dead, because it did not respond to
// etcdrill, is also unreachable for the other members. It may be alive behind a firewall. The
// check uses the member's own host or, if that is unreachable too, the other members' hosts.
func unreachableForPeers(name string) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.SilentMembers, func(v view.View) error {
		m, listed := v.At(name)
		mayRun := guard.IsReachableFromPeers(v, name)
		if v.HostOrZero(name).Reachable() { // the etcd there may belong to another cluster
			mayRun = slices.Contains(guard.UnresponsiveHosts(v), name) && procedure.HasClusterData(v, name)
		}
		if !listed || v.Alive(m) || !mayRun {
			return nil
		}
		const needed = "a member that is unreachable for the other members too"
		return guard.UnresponsiveRefusals(v, []string{name}, needed).OrElse(nil)
	}))
}

// noClientLeftBehind checks that no client is connected only to a member that will be removed. A
// client that was started with that endpoint alone, and never discovers others, would have no
// endpoint left.
//
// Clients are identified by address. A client is assumed to connect to every member that it
// knows, as etcd's own client does. Before the last old member is removed, an address also
// counts if it has more connections to that member than to any new one, because only some of
// the clients behind it may have switched.
//
// PostgreSQL hosts whose files etcdrill updates are skipped. A separate safeguard checks that
// Patroni knows the new members, and vip-manager is restarted if none of its endpoints would
// remain.
func (r Relocation) noClientLeftBehind(m view.Member, name string) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name:       safeguard.StaleClients,
		WaitsUpTo:  r.clientTimeout,
		OtherHosts: slices.Concat(r.Leaving, r.Targets),
		Holds: func(v view.View) error {
			if guard.MemberGone(m.ID)(v) == nil {
				return nil
			}
			if err := checkClientsListed(v, m, name); err != nil {
				return err
			}
			found := step.ClientsOnlyOn(v, name, name == r.removedLast())
			if len(found) == 0 {
				return nil
			}
			return step.StrandedClientsRefusal(name, found)
		},
	})
}

// checkClientsListed returns an error unless the View has the client connections of a member.
func checkClientsListed(v view.View, m view.Member, name string) error {
	const needed = "a list of the member's client connections"
	switch _, err := view.HostFacts(v, name); {
	case err != nil && !v.Alive(m):
		return &plan.Refusal{
			Host:      name,
			Found:     "the member is down, so its clients cannot be listed: " + err.Error(),
			Needed:    needed,
			Hint:      advice.Say("run the same command again: a member that is down is removed first"),
			Permanent: true,
		}
	case err != nil:
		return &plan.Refusal{
			Host:   name,
			Found:  "the member's clients cannot be listed: " + err.Error(),
			Needed: needed,
			Hint:   advice.Say("make the host reachable, or accept that its clients may lose access: -waive=stale-clients"),
		}
	case len(v.HostOrZero(name).LastQuestion.Callers) == 0:
		return fmt.Errorf("the client connections of %s have not been listed yet", name)
	}
	return nil
}
