package sop

import (
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// inventoryAgrees requires that the inventory and the cluster have the same hosts, apart from
// those that the procedure changes.
func inventoryAgrees(except ...string) Safeguard {
	return waivable(Safeguard{Name: "inventory-agrees", Show: "etcdctl member list",
		Holds: func(v View) error {
			missing, extra := v.drift(except...)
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
			return &Refusal{Found: strings.Join(parts, "; "), Needed: "an inventory that lists exactly the cluster's members",
				Hint: "if this is an outdated copy of the inventory, edit " + v.Inventory.Path + "; if an earlier addMember or removeMember is unfinished, run it again"}
		}})
}

// drift compares the inventory's hosts with the members' hosts.
func (v View) drift(except ...string) (missing, extra []string) {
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

// inventoryWritable requires that the inventory file can be edited. This is tested before the
// first change.
func inventoryWritable() Safeguard {
	return Safeguard{Name: "inventory-writable", Show: "ls -l INVENTORY",
		Holds: func(v View) error {
			if v.Inventory.Unwrites != "" {
				return &Refusal{Found: v.Inventory.Unwrites, Needed: "an inventory that can be edited", Hint: "make the file writable, or use -inventory=patch or -inventory=none"}
			}
			return nil
		}}
}

// inventorySound requires that the inventory lint found no error.
func inventorySound() Safeguard {
	return Safeguard{Name: "inventory-sound", Show: "inventory:check",
		Holds: func(v View) error {
			if len(v.Inventory.Faults) > 0 {
				return &Refusal{Found: strings.Join(v.Inventory.Faults, "\n"), Needed: "an inventory without errors", Hint: "correct " + v.Inventory.Path}
			}
			return nil
		}}
}

// unknownValues refuses every change while the inventory leaves something unknown
// about a member: a plan would have defaults in its place.
func unknownValues(p Procedure, v View) error {
	if traitsOfProcedure(p).onlySaves || len(v.Inventory.unresolved) == 0 {
		return nil
	}
	return refusalOf(inventorySound(), &Refusal{Found: strings.Join(v.Inventory.unresolved, "\n"), Show: "inventory:check",
		Needed: "an inventory whose files and values can all be resolved", Hint: "follow the advice in parentheses, then run the same command again"})
}

// withInventoryNeeds adds to a plan what the state of the inventory asks for.
func withInventoryNeeds(p Procedure, v View, plan Plan) Plan {
	if traitsOfProcedure(p).onlySaves {
		for _, text := range v.Inventory.unresolved {
			plan.Warnings = append(slices.Clip(plan.Warnings), "unknown in the inventory: "+text)
		}
		return plan
	}
	plan.Warnings = append(slices.Clip(plan.Warnings), manualEdits(plan, v)...)
	if s := clientsKnown(); !traitsOfProcedure(p).ignoresClients && s.Holds(v) != nil {
		plan = plan.needing(s)
	}
	// A host that only lacks a password must not be taken for a dead one.
	hosts := slices.Clone(plan.Subjects)
	if slices.ContainsFunc(slices.Concat(plan.Needs, plan.Reached), func(s Safeguard) bool { return slices.Contains(reachSafeguards, s.Name) }) {
		for _, h := range v.Wanted.Hosts {
			hosts = append(hosts, h.Name)
		}
	}
	if s := sudoWorks(hosts); s.Holds(v) != nil {
		plan = plan.needing(s)
	}
	return plan
}

var reachSafeguards = []string{"reachable", "unreachable", "references-reachable"}

// needing puts a safeguard before all others, also where there is nothing to do.
func (p Plan) needing(s Safeguard) Plan {
	p.Needs, p.Reached = append([]Safeguard{s}, p.Needs...), append([]Safeguard{s}, p.Reached...)
	return p
}

// clientsKnown: the inventory says which hosts are clients, and how they are reached.
func clientsKnown() Safeguard {
	return waivable(Safeguard{Name: "inventory-clients", Show: "inventory:check",
		Holds: func(v View) error {
			var found []string
			for _, f := range v.Inventory.Warnings {
				if f.Clients {
					found = append(found, f.String())
				}
			}
			if len(found) == 0 {
				return nil
			}
			return &Refusal{Found: strings.Join(found, "\n"), Needed: "an inventory that shows every client of etcd", Hint: "follow the advice in parentheses, then run the same command again"}
		}})
}

// sudoWorks: no host that answers lacks a valid password for sudo.
func sudoWorks(names []string) Safeguard {
	return waivable(Safeguard{Name: "sudo", Show: "ssh HOST sudo -n true",
		Holds: func(v View) error {
			var all refusals
			for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
				if h := v.hostView(name); h.lacksSudo {
					all = append(all, &Refusal{Host: name, Found: h.Problem, Needed: "root privileges on the host", Hint: sudoAdvice})
				}
			}
			return all.or(nil)
		}})
}

const sudoAdvice = "give the password for sudo with -askBecomePass, or as ansible_become_password in the inventory"

// validHost checks that a name can be used in URLs and certificates.
func validHost(name string) error {
	if bare := strings.Trim(name, "[]"); bare != name {
		if _, err := netip.ParseAddr(bare); err == nil {
			return fmt.Errorf("write %s without brackets: %s", name, bare)
		}
	}
	if ip, err := netip.ParseAddr(name); err == nil && ip.Zone() == "" {
		return nil
	}
	if _, err := url.Parse("https://" + name); err != nil || name == "" || strings.ContainsAny(name, "/,:* \t") {
		return fmt.Errorf("%q is not a valid host name or address", name)
	}
	return nil
}
