package guard

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// InventoryAgrees requires that the inventory and the cluster have the same hosts, apart from
// those that the procedure changes.
func InventoryAgrees(except ...string) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.InventoryAgrees, func(v view.View) error {
		missing, extra := InventoryDrift(v, except...)
		var parts []string
		if len(missing) > 0 {
			parts = append(parts, "in the inventory but not in the cluster: "+strings.Join(missing, ", "))
		}
		if len(extra) > 0 {
			parts = append(parts, "in the cluster but not in the inventory: "+strings.Join(extra, ", "))
		}
		if len(parts) == 0 {
			return nil
		}
		return &plan.Refusal{
			Found:  strings.Join(parts, "; "),
			Needed: "an inventory that lists exactly the cluster's members",
			Hint: advice.Say("if this is an outdated copy of the inventory, edit " + v.Inventory.Path +
				"; if an earlier addMember or removeMember is unfinished, run it again"),
		}
	}))
}

// InventoryDrift compares the inventory's hosts with the members' hosts.
func InventoryDrift(v view.View, except ...string) (missing, extra []string) {
	for _, h := range v.Wanted.Hosts {
		if _, ok := v.At(h.Name); !ok && !slices.Contains(except, h.Name) {
			missing = append(missing, h.Name)
		}
	}
	for _, m := range v.Members {
		h := v.HostOf(m)
		if _, ok := v.Wanted.Host(h); !ok && !slices.Contains(except, h) {
			extra = append(extra, h)
		}
	}
	return missing, extra
}

// InventoryWritable requires that the inventory file can be edited. This is tested before the
// first change.
func InventoryWritable() plan.Safeguard {
	return plan.Check(safeguard.InventoryWritable, func(v view.View) error {
		if v.Inventory.Unwrites != "" {
			return &plan.Refusal{
				Found:  v.Inventory.Unwrites,
				Needed: "an inventory that can be edited",
				Hint:   advice.Say("make the file writable, or use -inventory=patch or -inventory=none"),
			}
		}
		return nil
	})
}

// InventoryValid requires that the inventory lint found no error.
func InventoryValid() plan.Safeguard {
	return plan.Check(safeguard.InventorySound, func(v view.View) error {
		if len(v.Inventory.Faults) > 0 {
			return &plan.Refusal{
				Found:  strings.Join(v.Inventory.Faults, "\n"),
				Needed: "an inventory without errors",
				Hint:   advice.Say("correct those lines of " + v.Inventory.Path + ", or of the file that an error names"),
			}
		}
		return nil
	})
}

// UnknownValues refuses every change while the inventory leaves something unknown
// about a member: a plan would have defaults in its place.
func UnknownValues(traits plan.ProcedureTraits, v view.View) error {
	if traits.OnlySaves || len(v.Inventory.UnresolvedValues) == 0 {
		return nil
	}
	return plan.AsRefusal(v, InventoryValid(), &plan.Refusal{
		Found:  strings.Join(v.Inventory.UnresolvedValues, "\n"),
		Show:   advice.Run(advice.TargetInventoryCheck),
		Needed: "an inventory whose files and values can all be resolved",
		Hint:   advice.Say("follow the advice in parentheses, then run the same command again"),
	})
}

// WithInventorySafeguards adds to a plan what the state of the inventory asks for.
func WithInventorySafeguards(traits plan.ProcedureTraits, v view.View, pl plan.Plan) plan.Plan {
	if traits.OnlySaves {
		for _, text := range v.Inventory.UnresolvedValues {
			plan.Warn(&pl, v, advice.NewNote("unknown in the inventory: "+text))
		}
		return pl
	}
	plan.WarnOfFollowUp(&pl, v, manualInventoryEdits(pl, v)...)
	plan.Warn(&pl, v, advice.NewNote(sharedGroupWarning(pl, v))) // before the edit, when it can still be avoided
	if s := clientsKnown(); !traits.IgnoresClients && s.Holds(v) != nil {
		pl = prependSafeguard(pl, s)
	}
	if s := portsRolledOut(pl, v); s.Holds(v) != nil {
		pl = prependSafeguard(pl, s)
	}
	if s := notSecondCluster(); !pl.Empty() && s.Holds(v) != nil {
		pl = prependSafeguard(pl, s)
	}
	if s := machinesDistinct(pl); s.Holds(v) != nil {
		pl = prependSafeguard(pl, s)
	}
	// A host that only lacks a password must not be taken for a dead one.
	hosts := slices.Clone(pl.Subjects)
	if slices.ContainsFunc(slices.Concat(pl.Needs, pl.Reached), func(s plan.Safeguard) bool { return slices.Contains(reachabilitySafeguards, s.Name) }) {
		hosts = append(hosts, v.Wanted.HostNames()...)
	}
	if s := sudoWorks(hosts); s.Holds(v) != nil {
		pl = prependSafeguard(pl, s)
	}
	if s := GroupHasOneCluster(); s.Holds(v) != nil {
		pl = prependSafeguard(pl, s)
	}
	return pl
}

// portsRolledOut refuses some plans while the inventory has other ports than the members. A new member
// would get the settings of the old ports. And if no member has the inventory's peer port, the inventory may be
// that of a second cluster on the same hosts, so that this one must not lose a member or its data.
func portsRolledOut(pl plan.Plan, v view.View) plan.Safeguard {
	has := func(is func(plan.ActionTraits) bool) bool {
		return slices.ContainsFunc(pl.Steps(), func(s plan.Step) bool { return is(plan.TraitsOfAction(s.Act)) })
	}
	adds := has(func(t plan.ActionTraits) bool { return t.Kind == plan.ActAddLearner })
	discards := has(func(t plan.ActionTraits) bool {
		setsDataAside := t.Kind == plan.ActSetAside && t.DiscardedPath != "" // not a rollout's old copy
		return t.Kind == plan.ActRemoveMember || t.Kind == plan.ActDelete || setsDataAside
	})
	pending := v.PendingChangesOf(varname.Port, varname.PeerPort)
	members := v.MemberStatesWhere(func(s view.MemberState) bool { return s.Listed || s.Data == view.DataOwn })
	isRollingOut := slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool {
		in := view.InstallationOn(v, h.Name)
		return slices.Contains(in.Rollout.PeerPorts, view.EndpointPort(in.Wanted.PeerURL))
	})
	mayBeOtherCluster := len(v.PendingChangesOf(varname.PeerPort)) >= len(members) && !isRollingOut
	needsSamePorts := adds || (discards && mayBeOtherCluster)
	return plan.Check(safeguard.InventoryAgrees, func(view.View) error {
		if len(pending) == 0 || !needsSamePorts {
			return nil
		}
		return &plan.Refusal{
			Found:  strings.Join(view.DescribeChanges(pending), "; "),
			Needed: "an inventory with the members' ports",
			Hint: advice.Say("roll the change out with %s, or take it back in ", advice.RollOut()).
				Add(v.Inventory.Path +
					". A second cluster on these hosts needs its own etcd_systemd_unit, etcd_conf and etcd_data"),
		}
	})
}

// notSecondCluster refuses an inventory that may describe a second cluster on the same hosts, and lacks
// only a unit of its own. Such an inventory has not been used with this cluster, and gives a member two
// other ports, and another data directory or name.
func notSecondCluster() plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.RememberedCluster,
		Show: show.Shell("etcdctl member list"),
		Holds: func(v view.View) error {
			pending := view.PendingChanges(v)
			isUnrelated := func(h inventory.Host) bool {
				differs := func(variable string) bool {
					return slices.ContainsFunc(pending, func(c view.PendingChange) bool {
						return c.Host == h.Name && c.Variable == variable
					})
				}
				hasOtherName := h.HasSeq && v.Wanted.MemberName(h) != v.MemberName(h.Name)
				hasOtherPorts := differs(varname.Port) && differs(varname.PeerPort)
				return hasOtherPorts && (differs(varname.Data) || hasOtherName)
			}
			isKnownCluster := v.Admin.ClusterID != 0 || v.RolloutHasBegun()
			if isKnownCluster || !slices.ContainsFunc(v.Wanted.Hosts, isUnrelated) {
				return nil
			}
			return &plan.Refusal{
				Found: fmt.Sprintf("this inventory has not been used with cluster %s, and may describe another one: %s",
					view.ID(v.ClusterID()), strings.Join(view.DescribeChanges(pending), "; ")),
				Needed: "an inventory that is known to be this cluster's",
				Hint: advice.Say("a second cluster needs its own etcd_systemd_unit and etcd_conf; " +
					"if this is the right cluster, change one port at a time, or add -waive=remembered-cluster"),
			}
		},
	})
}

// SpareHosts returns the hosts of the inventory that have no member, and no sign of one. An inventory
// that lacks a member is outdated, and so has no spare hosts.
func SpareHosts(v view.View) (names []string) {
	if _, unlisted := InventoryDrift(v); len(unlisted) > 0 {
		return nil
	}
	for _, s := range v.MemberStates() {
		hasTraces := s.Report.Answers() || s.Unit.Runs() || s.Data == view.DataOwn
		if v.Linear && !s.Listed && !hasTraces {
			names = append(names, s.Host)
		}
	}
	return names
}

var reachabilitySafeguards = []string{safeguard.Reachable, safeguard.Unreachable, safeguard.ReferencesReachable}

// prependSafeguard puts a safeguard before all others, also where there is nothing to do.
func prependSafeguard(p plan.Plan, s plan.Safeguard) plan.Plan {
	p.Needs, p.Reached = append([]plan.Safeguard{s}, p.Needs...), append([]plan.Safeguard{s}, p.Reached...)
	return p
}

// clientsKnown: the inventory says which hosts are clients, and how they are reached.
func clientsKnown() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.InventoryClients, func(v view.View) error {
		var found []string
		for _, f := range v.InventoryWarnings() {
			if f.Clients {
				found = append(found, f.String())
			}
		}
		if len(found) == 0 {
			return nil
		}
		return &plan.Refusal{
			Found:  strings.Join(found, "\n"),
			Needed: "an inventory that shows every client of etcd",
			Hint:   advice.Say("follow the advice in parentheses, then run the same command again"),
		}
	}))
}

// sudoWorks: no host that answers lacks a valid password for sudo.
func sudoWorks(names []string) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.Sudo, func(v view.View) error {
		var all plan.RefusalList
		for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
			if h := v.HostOrZero(name); h.LacksSudo {
				all = append(all, &plan.Refusal{
					Host:   name,
					Found:  h.Problem,
					Needed: "root privileges on the host",
					Hint:   advice.Say(view.SudoHint),
				})
			}
		}
		return all.OrElse(nil)
	}))
}

// manualInventoryEdits describes the edits of the inventory that a plan leaves to the user.
func manualInventoryEdits(p plan.Plan, v view.View) (notes []advice.Note) {
	for _, e := range plan.EffectsIn[plan.EditsInventory](p.Steps(), v) {
		if !e.Remove {
			continue
		}
		if manual := plan.ManualRemovalHint(v, e.Host); manual != "" {
			notes = append(notes, advice.NoteOn(e.Host, "edit the inventory yourself, "+
				"after the member is removed: %s", manual))
		}
	}
	return notes
}
