package rules

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A protection is a variable that keeps a cluster from being destroyed, if any of its hosts has that value.
type protection struct {
	variable string
	value    bool
}

var protections = []protection{{safeguard.EtcdSafeguard, true}, {safeguard.EtcdClean, false}}

// isOn reports whether a host has the protection. As in the inventory, an unclear value protects.
func (p protection) isOn(h inventory.Host) bool {
	opposites := []string{"true", "yes", "on", "y", "t", "1"}
	if p.value {
		opposites = []string{"false", "no", "off", "n", "f", "0"}
	}
	return h.IsSet(p.variable) && !slices.Contains(opposites, strings.ToLower(fmt.Sprint(h.Vars[p.variable])))
}

// withProtectionsKept refuses a plan that takes the last hosts with a protection out of the inventory.
func withProtectionsKept(pl plan.Plan, v view.View) plan.Plan {
	for _, p := range protections {
		if slices.ContainsFunc(v.Wanted.Hosts, p.isOn) && !slices.ContainsFunc(entriesAfter(pl, v), p.isOn) {
			pl.Needs = append(slices.Clip(pl.Needs), p.isLost())
		}
	}
	return pl
}

func (p protection) isLost() plan.Safeguard {
	setting := fmt.Sprintf("%s: %t", p.variable, p.value)
	return plan.Waivable(plan.Check(safeguard.ProtectionKept, func(v view.View) error {
		return &plan.Refusal{
			Found:  "only hosts that leave have " + setting + ", so it would no longer protect the cluster",
			Needed: "a protection that stays in the inventory",
			Hint:   advice.Say("set " + setting + " in the vars of group " + v.Wanted.Name + ", then run the same command again"),
		}
	}))
}

// entriesAfter returns the group's hosts after a plan's edits.
func entriesAfter(pl plan.Plan, v view.View) []inventory.Host {
	hosts := slices.Clone(v.Wanted.Hosts)
	for _, a := range plan.InventoryEdits(pl, v) {
		if a.Remove {
			hosts = slices.DeleteFunc(hosts, func(h inventory.Host) bool { return h.Name == a.Host })
		} else {
			hosts = append(hosts, NewEntry(a, v))
		}
	}
	return hosts
}

// NewEntry returns a host as it is after its addition. It gets the other hosts' protections only if etcdrill
// writes its entry.
func NewEntry(a plan.EditInventory, v view.View) inventory.Host {
	before, err := plan.SourceInventory(v.Inventory)
	if err != nil || v.Inventory.Edit == "none" {
		return v.Spec(a.Host)
	}
	after, err := plan.EditedInventory(before, a, v)
	if err != nil {
		return v.Spec(a.Host)
	}
	return after.Host(a.Host)
}
