package membership

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ForgetHost removes permanently lost hosts from the inventory of a cluster that has no
// quorum, so that Restore can build the new cluster on the remaining hosts. It changes
// only the inventory. With a quorum, use RemoveMember.
type ForgetHost struct {
	Hosts []string // inventory names
}

// String implements Procedure.
func (p ForgetHost) String() string { return "forgetHost " + strings.Join(p.Hosts, ",") }

// Traits implements plan.HasTraits.
func (p ForgetHost) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		Precheck:  p.precheck,
		LostHosts: p.stillInInventory,
	}
}

// stillInInventory are the hosts that the inventory still has.
func (p ForgetHost) stillInInventory(v view.View) []string {
	return slices.DeleteFunc(slices.Clone(p.Hosts),
		func(h string) bool { return guard.InventoryOmits(h)(v) == nil })
}

// precheck refuses a host that is not in the inventory, unless
// this repeats an earlier run.
func (p ForgetHost) precheck(v view.View) error {
	if slices.Contains(v.Admin.Begun, p.String()) {
		return nil
	}
	return procedure.CheckHosts(v, p.Hosts)
}

// Plan implements Procedure.
func (p ForgetHost) Plan(v view.View) (plan.Plan, error) {
	for _, h := range p.Hosts {
		if manual := plan.ManualRemovalHint(v, h); manual != "" {
			return plan.Plan{}, &plan.Refusal{
				Safeguard: safeguard.InventoryWritable, Host: h,
				Found: manual,
				Hint: advice.Say(
					"edit the inventory yourself; %s changes nothing else", advice.Run(advice.TargetForgetHost)),
			}
		}
	}
	names := p.stillInInventory(v)
	if len(names) >= len(v.Wanted.Hosts) {
		return plan.Plan{}, &plan.Refusal{
			Safeguard: safeguard.EnoughHosts,
			Found:     fmt.Sprintf("no host would be left in group %s", v.Wanted.Name),
			Hint: advice.Say("add the hosts of the new cluster to " +
				v.Inventory.Path + " first"),
		}
	}
	var steps []plan.Step
	for _, h := range names {
		steps = append(steps, removeFromInventory(h))
	}
	pl := plan.Plan{
		NoCluster: true,
		Needs: []plan.Safeguard{
			guard.InventoryValid(),
			guard.CredentialsValid(),
			hostsLost(names),
			guard.InventoryWritable(),
		},
		Stages: []plan.Stage{{Title: "remove the lost hosts from the inventory", Steps: steps}},
	}
	plan.Warn(&pl, v, advice.Notef("etcd must never start on %s again: old members could form a second cluster "+
		"(split brain)", strings.Join(names, ", ")))
	return step.UnlessDone(pl, v), nil
}

// hostsLost requires that nothing answers on these hosts, and that their cluster has no quorum. After
// a split brain or a loss of data, the cluster that answers may be another one.
func hostsLost(names []string) plan.Safeguard {
	return plan.Check(safeguard.HostLost, func(v view.View) error {
		const needed = "an unreachable host, in a cluster without a quorum"
		for _, h := range names {
			switch s := view.MemberStateOn(v, h); {
			case (v.Linear || v.Votes().HasQuorum()) && (s.Listed || !health.ServesOtherHistory(v)):
				return &plan.Refusal{
					Host:   h,
					Found:  "the cluster has a quorum",
					Needed: needed,
					Hint:   advice.Say("remove its member: %s", advice.RemoveMember(h)),
				}
			case s.Reachable || s.Report.Answers():
				return &plan.Refusal{
					Host:   h,
					Found:  h + " can be reached",
					Needed: needed,
					Hint:   advice.Say("keep it in the inventory: restore gives it a new member"),
				}
			}
		}
		return nil
	})
}
