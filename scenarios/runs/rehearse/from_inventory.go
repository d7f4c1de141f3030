package rehearse

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// fromInventory describes a twin without a capture: a new, healthy cluster on the inventory's hosts.
func (rh *rehearsal) fromInventory(spec RehearseSpec) (err error) {
	if rh.args[0] == StatusVerb {
		return errors.New("a twin from the inventory is healthy, so there is no remedy to rehearse")
	}
	inv := spec.Source
	if inv == nil {
		if inv, err = inventory.Parse("inventory", spec.Inventory); err != nil {
			return err
		}
	}
	g, err := inv.Group(spec.Group)
	if err != nil {
		return err
	}
	rh.version = spec.Version
	if rh.version == "" && rh.procedure.CreatesCluster && rig.HasEtcd(g.Version) {
		rh.version = g.Version // the version that hosts without etcd will get
	}
	switch {
	case rh.version == "" && rh.procedure.ChangesVersion:
		return errors.New("an upgrade must start from production's etcd version, which is unknown")
	case rh.version == "":
		rh.Limits = append(rh.Limits, "etcd "+machine.EmbeddedVersion()+" runs in the lab; production's version was not queried")
	case rh.version == machine.EmbeddedVersion():
		rh.version = ""
	}
	var named, left []string
	for _, w := range rh.args[1:] {
		hosts := strings.Split(w, ",")
		if _, err := netip.ParseAddr(rig.AliasResolver(inv)(hosts[0])); err == nil { // a list of hosts, not a flag
			named = append(named, hosts...)
		}
	}
	if rh.Inventory, left, err = rig.TwinInventory(context.Background(), inv, spec.Group, named, cmp.Or(rh.version, machine.EmbeddedVersion())); err != nil {
		return err
	}
	rh.Limits = slices.Concat(rh.Limits, left, []string{"production's times: the twin has the inventory's timing settings, and not production's load, disks and network"})
	if spec.Snapshot == "" {
		rh.Limits = append(rh.Limits, "production's data size")
	}
	if g, err = rig.ParseGroup(rh.Inventory, spec.Group); err != nil {
		return err
	}
	rh.args = append(rh.args[:1], rig.MapHostsInArgs(rh.args[1:], rig.AliasResolver(inv))...)
	for _, h := range g.Hosts {
		if !rh.procedure.SubjectIsNew || !slices.Contains(strings.Split(rh.args[1], ","), h.Name) {
			rh.Members = append(rh.Members, h.Name)
		}
	}
	rh.Limits = append(rh.Limits, "whether production's members match the inventory: they were not queried")
	for _, h := range g.Hosts {
		rh.AddSpare(h.Name)
	}
	for _, h := range rig.MapHosts(named, rig.AliasResolver(inv)) {
		rh.AddSpare(h)
	}
	rh.FoundingInventory, err = rig.FoundingInventory(rh.Inventory, spec.Group, g, rh.Members)
	return err
}

// create returns the steps that build a twin from the inventory.
func (rh *rehearsal) create() []execute.Step {
	if rh.procedure.CreatesCluster && !rh.rebuilds() {
		return nil // the twin of no cluster is blank hosts
	}
	steps := execute.Steps(execute.Invocation{Command: "createCluster", MayRefuse: true, Name: "createCluster for the twin"})
	if rh.Data != nil {
		steps = append(steps, execute.RestoreInvocation("restore the data into the twin", rh.Data))
	}
	return append(steps, execute.InstallInventory(rh.Inventory))
}

// rebuilds reports whether createCluster must first clear an existing cluster.
func (rh *rehearsal) rebuilds() bool {
	return slices.ContainsFunc(rh.args, func(w string) bool {
		name, value, given := strings.Cut(w, "=")
		on, err := strconv.ParseBool(value)
		return name == "-clean" && (!given || err == nil && on)
	})
}
