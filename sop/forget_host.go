package sop

import (
	"slices"
	"strings"
)

// ForgetHost removes permanently lost hosts from the inventory of a cluster that has no
// quorum, so that Restore can build the new cluster on the remaining hosts. It changes
// only the inventory. With a quorum, use RemoveMember.
type ForgetHost struct {
	Hosts []string // inventory names
}

// String implements Procedure.
func (p ForgetHost) String() string { return "forgetHost " + strings.Join(p.Hosts, ",") }

// listed are the hosts that the inventory still has.
func (p ForgetHost) listed(v View) []string {
	return slices.DeleteFunc(slices.Clone(p.Hosts), func(h string) bool { return unwanted(h)(v) == nil })
}

// Refuses implements Prechecker. It refuses a host that is not in the inventory, unless
// this repeats an earlier run.
func (p ForgetHost) Refuses(v View) error {
	if slices.Contains(v.Admin.Begun, p.String()) {
		return nil
	}
	return v.checkHosts(p.Hosts)
}

// Plan implements Procedure.
func (p ForgetHost) Plan(v View) (Plan, error) {
	for _, h := range p.Hosts {
		if advice := manualRemoval(v, h); advice != "" {
			return Plan{}, refuse("inventory-writable", h, "edit the inventory yourself; forgetHost changes nothing else", "%s", advice)
		}
	}
	names := p.listed(v)
	if len(names) >= len(v.Wanted.Hosts) {
		return Plan{}, refuse("enough-hosts", "", "add the hosts of the new cluster to "+v.Inventory.Path+" first", "no host would be left in group %s", v.Wanted.Name)
	}
	var steps []Step
	for _, h := range names {
		steps = append(steps, strike(h))
	}
	plan := Plan{NoCluster: true, Needs: []Safeguard{inventorySound(), mayAdminister(), hostsLost(names), inventoryWritable()},
		Warnings: []string{"etcd must never start on " + strings.Join(names, ", ") + " again: old members could form a second cluster (split brain)"},
		Stages:   []Stage{{"remove the lost hosts from the inventory", steps}}}
	return plan.ifOpen(v), nil
}

// hostsLost requires that nothing answers on these hosts, and that their cluster has no quorum. After
// a split brain, the cluster that answers may be another one.
func hostsLost(names []string) Safeguard {
	return Safeguard{Name: "host-lost", Show: "ssh HOST true",
		Holds: func(v View) error {
			const needed = "an unreachable host, in a cluster without a quorum"
			for _, h := range names {
				switch s := v.stateOf(h); {
				case (v.Linear || v.Votes().HasQuorum()) && (s.listed || !v.usurped()):
					return &Refusal{Host: h, Found: "the cluster has a quorum", Needed: needed, Hint: "remove its member: removeMember " + h}
				case s.reachable || s.look.Answers():
					return &Refusal{Host: h, Found: h + " can be reached", Needed: needed, Hint: "keep it in the inventory: restore gives it a new member"}
				}
			}
			return nil
		}}
}
