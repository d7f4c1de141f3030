package reconcile

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Safeguards returns what must hold before the first command of a comparison, and before the lack of any counts as
// good news. None of them relies on a record of the admin host. They read the keys of every Patroni scope.
func Safeguards(v view.View, c Comparison) []plan.Safeguard {
	if c.Has(Cluster) {
		return slices.Concat([]plan.Safeguard{guard.InventoryValid(), passwordsAreKnown(), noDatabaseExists()}, step.EndpointHostsReachable(v))
	}
	needs := slices.Concat([]plan.Safeguard{guard.InventoryValid(), guard.CredentialsValid(), guard.GroupHasOneCluster()}, Protections(), clusterIsSound(v, c))
	needs = append(needs, namesMatch())
	if len(c.Changes) == 0 {
		return slices.Concat(needs, step.EndpointHostsReachable(v), unwritableLists(v))
	}
	return append(needs, mostMembersStay(c), noMemberReturns(c), everyPatroniIsListed(), canPrepareMembers(c))
}

// clusterIsSound refuses a cluster that needs a repair. A member that leaves may be dead.
func clusterIsSound(v view.View, c Comparison) []plan.Safeguard {
	staying := stayingHosts(v)
	changing := slices.Concat(c.Joining, c.Leaving)
	for _, moved := range view.FoundAddressChanges(v) {
		changing = append(changing, moved.Host, moved.Old)
	}
	mayBeDown := slices.Clone(changing)
	for _, name := range staying {
		if v.RolloutOn(name).Member != 0 { // a move of its data may have stopped it
			mayBeDown = append(mayBeDown, name)
		}
	}
	return []plan.Safeguard{
		guard.QuorumHolds(),
		guard.ClusterIDAsRecorded(),
		guard.NoAlarm(),
		guard.EveryVoterAnswers(mayBeDown...),
		guard.NothingPending(changing...),
		guard.InventoryAgrees(changing...),
		guard.HostsReachable(staying...),
		settingsAreKnown(staying),
	}
}

func settingsAreKnown(hosts []string) plan.Safeguard {
	return plan.Check(safeguard.SettingsReadable, func(v view.View) error {
		for _, name := range hosts {
			if _, err := v.SettingsOn(name); err != nil {
				return plan.RefuseUnknownSettings(name, err)
			}
		}
		return nil
	})
}

// unwritableLists refuse a client's file that reloadConfig cannot read or edit. Its plan has no step for that.
func unwritableLists(v view.View) []plan.Safeguard {
	return slices.DeleteFunc(step.UpdateEndpoints(v, plan.EndpointChange{}).Needs, func(s plan.Safeguard) bool {
		return s.Name != safeguard.ReferencesEditable
	})
}

// canPrepareMembers refuses a change that needs every member, before another that removes a dead one.
func canPrepareMembers(c Comparison) plan.Safeguard {
	return plan.Check(safeguard.VotersAnswer, func(v view.View) error {
		dead := deadHosts(v, c)
		if len(dead) == 0 || !slices.ContainsFunc(c.Changes[:c.index(Members)], Change.restartsMembers) {
			return nil
		}
		return &plan.Refusal{
			Found: "a host can join only when the members have the inventory's minor version, ports and quota, " +
				"and they cannot be restarted while the member on " + strings.Join(dead, ", ") + " is down",
			Needed: "a change that only replaces that member",
			Hint:   advice.Say("take the other changes out of the inventory, and apply them afterwards"),
		}
	})
}

func (c Change) restartsMembers() bool { return c.Kind == Settings || c.Kind == Version }

// deadHosts returns the hosts that leave, and whose members do not answer.
func deadHosts(v view.View, c Comparison) []string {
	return slices.DeleteFunc(slices.Clone(c.Leaving), func(name string) bool {
		m, _ := view.MemberOnHost(v, name)
		return v.Alive(m)
	})
}
