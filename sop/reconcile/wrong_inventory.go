package reconcile

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These safeguards look for signs that an inventory is old, is another site's, or has lost a group. A sign is no
// proof, so each can be waived.

// namesMatch refuses an inventory that numbers or names the members otherwise. Sites often share their private
// addresses, and nothing else in an inventory identifies a cluster.
func namesMatch() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.RememberedCluster, func(v view.View) error {
		for _, s := range wantedStates(v) {
			h := v.Spec(s.Host)
			expected := v.Wanted.MemberName(h)
			if !h.HasSeq || h.MemberName != "" || s.Member.Name == "" || s.Member.Name == expected {
				continue
			}
			return &plan.Refusal{
				Host:   s.Host,
				Found:  fmt.Sprintf("the member is called %s, and etcd_cluster and etcd_seq describe %s", s.Member.Name, expected),
				Needed: "an inventory that is known to be this cluster's",
				Hint: advice.Say("it may belong to another site, or have lost etcd_cluster. If it is the right one, " +
					"give the host etcd_member_name: " + s.Member.Name),
			}
		}
		return nil
	}))
}

// mostMembersStay refuses an inventory that has little in common with the cluster.
func mostMembersStay(c Comparison) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.InventoryAgrees, func(v view.View) error {
		staying := stayingHosts(v)
		if len(c.Leaving) <= len(staying) {
			return nil
		}
		return &plan.Refusal{
			Found:  fmt.Sprintf("the inventory has only %d of the %d members", len(staying), len(staying)+len(c.Leaving)),
			Needed: "an inventory that keeps at least half of the members",
			Hint:   advice.Say("it may be old, belong to another site, or have lost a group. ").Join(howToMigrate(v)),
		}
	}))
}

func howToMigrate(v view.View) advice.Text {
	return advice.Say("If the cluster is to move to these hosts, list all its members in the inventory, and run %s", migration(v))
}

// noMemberReturns refuses an inventory from before a change of the members.
func noMemberReturns(c Comparison) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.InventoryAgrees, func(v view.View) error {
		for _, name := range c.Joining {
			if _, hasBegun := v.At(name); hasBegun {
				continue
			}
			if sign := signOfFormerMember(v, v.Spec(name), c.Leaving); sign != "" {
				return &plan.Refusal{
					Host:   name,
					Found:  "the inventory seems to be older than the cluster: " + sign,
					Needed: "the newest inventory",
					Hint:   advice.Say("get the newest one. ").Join(howToMigrate(v)),
				}
			}
		}
		return nil
	}))
}

func signOfFormerMember(v view.View, h inventory.Host, leaving []string) string {
	facts := v.HostOrZero(h.Name).Facts
	if owner, err := view.Identify(view.WALHead(facts, h)); err == nil && owner.Cluster == v.ClusterID() {
		return "the host has the data of a member that was removed"
	}
	if aside := facts.Dirs[h.DataDir].Aside; len(aside) > 0 {
		return "the host has had a member, whose data was set aside"
	}
	for _, name := range leaving {
		m, _ := v.At(name)
		number, isNumbered := strings.CutPrefix(m.Name, v.Wanted.Cluster+"-")
		if seq, err := strconv.Atoi(number); isNumbered && err == nil && h.HasSeq && h.Seq < seq {
			return fmt.Sprintf("etcd_seq %d would replace the later member %s", h.Seq, m.Name)
		}
	}
	return ""
}

// everyPatroniIsListed refuses an inventory that has lost database hosts. No command would update or check them.
func everyPatroniIsListed() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.InventoryClients, func(v view.View) error {
		refusal := &plan.Refusal{
			Found:  "the keys of Patroni could not be read",
			Needed: "an inventory that shows every client of etcd",
			Hint:   advice.Say("log in as root, and run the same command again"),
		}
		if _, wereRead := v.LiveScopes(); !wereRead {
			return refusal
		}
		var unlisted []string
		for _, scope := range recovery.UnlistedScopes(v, false) {
			if !scope.IsForeign {
				unlisted = append(unlisted, scope.Instances()...)
			}
		}
		if len(unlisted) == 0 {
			return nil
		}
		refusal.Found = "these Patronis use the cluster, and the inventory lacks their hosts: " + plan.JoinFirstFew(unlisted)
		refusal.Hint = advice.Say("put their group or its variables back. A host that leaves the group " +
			v.Wanted.Name + " has to stay in another while it runs Patroni")
		return refusal
	}))
}

// noDatabaseExists refuses to create a cluster for clients that have had one. Without records, wiped hosts look
// like new ones, and an empty cluster lets any instance become the primary.
func noDatabaseExists() plan.Safeguard {
	return plan.Check(safeguard.MovedAway, func(v view.View) error {
		for _, h := range v.Hosts {
			if len(h.PatroniInstances()) > 0 {
				return &plan.Refusal{
					Host:   h.Name,
					Found:  "no etcd member answers, and Patroni is set up on this host, so there may have been a cluster",
					Needed: "a site without databases",
					Hint: advice.Say("to find the cluster: %s; if it is lost: %s, or %s",
						advice.StatusAsRoot(), advice.Restore(), advice.Run(advice.TargetCreateCluster)),
				}
			}
		}
		return nil
	})
}
