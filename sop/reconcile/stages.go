package reconcile

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A built-in command needs an inventory that lists the members as they are when it runs. So each gets the
// inventory's group with other hosts. No file changes.

// HostsFor returns the group's hosts for the command of a change, at its turn.
func (c Comparison) HostsFor(v view.View, kind Kind) []inventory.Host {
	if c.index(kind) > c.index(Members) {
		return v.Inventory.LoadedInventory.Group.Hosts
	}
	return c.HostsBefore(v, kind)
}

// HostsBefore is HostsFor before the members have changed, as for a dry run.
func (c Comparison) HostsBefore(v view.View, kind Kind) []inventory.Host {
	hosts := slices.Clone(v.Inventory.LoadedInventory.Group.Hosts)
	if kind != Members {
		hosts = slices.DeleteFunc(hosts, func(h inventory.Host) bool { return slices.Contains(c.Joining, h.Name) })
	}
	for _, name := range c.Leaving {
		hosts = append(hosts, leavingEntry(v, name))
	}
	return hosts
}

// leavingEntry has the group's variables, but for those that would move a member which is about to be removed.
func leavingEntry(v view.View, name string) inventory.Host {
	h := v.Spec(name)
	h.Vars = maps.Clone(h.Vars)
	for _, variable := range []string{varname.Data, "etcd_data_dir", varname.WALDir, varname.Port, varname.PeerPort} {
		delete(h.Vars, variable)
	}
	if m, isListed := v.At(name); isListed && len(m.ClientURLs) > 0 {
		h.PeerPort, h.ClientPort = view.EndpointPort(m.PeerURLs[0]), view.EndpointPort(m.ClientURLs[0])
	}
	return h
}

// CanBePlanned reports whether the command of a change can be planned before the earlier ones have run. It
// cannot if one of those has to bring a voter back first.
func (c Comparison) CanBePlanned(v view.View, kind Kind) bool {
	follows := func(earlier Kind) bool { return c.Has(earlier) && c.index(earlier) < c.index(kind) }
	lacksVoter := len(deadHosts(v, c)) > 0 || len(v.Learners()) > 0
	isMoving := v.RolloutHasBegun()
	return !follows(Addresses) && !(follows(Members) && lacksVoter) && !(follows(Settings) && isMoving)
}

// IsResolvedEarlier reports whether a refusal of a change's command may end with an earlier change. The command
// checks that safeguard again at its turn.
func (c Comparison) IsResolvedEarlier(kind Kind, r *plan.Refusal) bool {
	resolvedBy := map[Kind][]string{
		Settings: {
			safeguard.InventoryAgrees, safeguard.SameSettings, safeguard.SettingsKnown, safeguard.OptionsKnown,
			safeguard.QuotaHeadroom, safeguard.Quota,
		},
		Version: {
			safeguard.NewcomerVersion, safeguard.Versions, safeguard.KnownVersion, safeguard.AuthVersion,
		},
	}
	return slices.ContainsFunc(c.Changes[:c.index(kind)], func(earlier Change) bool {
		isGone := earlier.Kind == Members && slices.Contains(c.Leaving, r.Host)
		return isGone || slices.Contains(resolvedBy[earlier.Kind], r.Safeguard)
	})
}

// InventoryDigest identifies what the inventory asks for. It leaves out the passwords, because a digest is
// published, and this admin host's own credentials.
func InventoryDigest(v view.View) string {
	g := v.Inventory.LoadedInventory.Group
	private := []string{varname.RootPassword, "etcd_client_cert", "etcd_client_key", "etcd_client_ca", varname.CACertFrom, varname.CAKeyFrom}
	lines := g.Clients()
	for _, h := range g.Hosts {
		lines = append(lines, h.Name+" "+g.PeerURL(h))
		for _, variable := range inventory.Variables {
			if name := variable.Name; strings.HasPrefix(name, "etcd_") && h.IsSet(name) && !slices.Contains(private, name) {
				lines = append(lines, fmt.Sprint(h.Name, " ", name, " ", h.Vars[name]))
			}
		}
	}
	slices.Sort(lines)
	return plan.Digest(strings.Join(lines, "\n"))
}

// PlanDigest identifies what a command's plan changes. Unlike the plan's own digest, it is the same after an
// election, which may well happen between a review and its merge.
func PlanDigest(pl plan.Plan, v view.View) string {
	var digests []string
	for _, s := range pl.Steps() {
		dependsOnTime := s.ID == plan.StepTransferLeader || s.ID == plan.StepSnapshot
		if s.Act != nil && !dependsOnTime {
			alone := plan.Plan{Stamp: pl.Stamp, Stages: []plan.Stage{{Steps: []plan.Step{s}}}}
			digests = append(digests, alone.Digest(v))
		}
	}
	slices.Sort(digests)
	return plan.Digest(strings.Join(digests, " "))
}
