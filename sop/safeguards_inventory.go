package sop

import (
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// inventoryAgrees: the inventory and the cluster name the same hosts, except
// for those that the procedure is about.
func inventoryAgrees(except ...string) Safeguard {
	return Safeguard{Name: "inventory-agrees", Show: "etcdctl member list",
		Risk: "endpoints of hosts that are no members would be written to clients, or members left out",
		Holds: func(v View) error {
			missing, extra := v.drift(except...)
			var parts []string
			if len(missing) > 0 {
				parts = append(parts, "in the inventory and no members: "+strings.Join(missing, ", "))
			}
			if len(extra) > 0 {
				parts = append(parts, "members and not in the inventory: "+strings.Join(extra, ", "))
			}
			if len(parts) == 0 {
				return nil
			}
			return &Refusal{Found: strings.Join(parts, "; "), Needed: "an inventory that agrees with the cluster",
				Hint: "is this an old copy of the inventory? Edit " + v.Inventory.Path + ", or finish what was begun there"}
		}}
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

// inventoryWritable: the file can be edited, tried before the first change.
func inventoryWritable() Safeguard {
	return Safeguard{Name: "inventory-writable", Show: "ls -l INVENTORY",
		Holds: func(v View) error {
			if v.Inventory.Unwrites != "" {
				return &Refusal{Found: v.Inventory.Unwrites, Needed: "an inventory that can be edited", Hint: "give leave to write it, or say -inventory=patch or -inventory=none"}
			}
			return nil
		}}
}

// inventorySound: the lint found no fault.
func inventorySound() Safeguard {
	return Safeguard{Name: "inventory-sound", Show: "status",
		Holds: func(v View) error {
			if len(v.Inventory.Faults) > 0 {
				return &Refusal{Found: strings.Join(v.Inventory.Faults, "\n"), Needed: "an inventory without faults", Hint: "correct " + v.Inventory.Path}
			}
			return nil
		}}
}

// validHost: the name can stand in URLs and certificates.
func validHost(name string) error {
	if bare := strings.Trim(name, "[]"); bare != name {
		if _, err := netip.ParseAddr(bare); err == nil {
			return fmt.Errorf("%s is written without brackets: %s", name, bare)
		}
	}
	if ip, err := netip.ParseAddr(name); err == nil && ip.Zone() == "" {
		return nil
	}
	if _, err := url.Parse("https://" + name); err != nil || name == "" || strings.ContainsAny(name, "/,:* \t") && strings.Count(name, ":") < 2 {
		return fmt.Errorf("%q is no host", name)
	}
	return nil
}
