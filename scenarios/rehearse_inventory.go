package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// fromInventory describes a twin without a capture: a new, healthy cluster on the inventory's hosts.
func (rh *rehearsal) fromInventory(spec RehearseSpec) (err error) {
	if rh.args[0] == statusVerb {
		return errors.New("production was not reached, so there is no remedy to rehearse")
	}
	inv, setup := spec.Source, rh.setup
	if inv == nil {
		if inv, err = inventory.Parse("inventory", spec.Inventory); err != nil {
			return err
		}
	}
	g, err := inv.Group(spec.Group)
	if err != nil {
		return err
	}
	rh.living, rh.alarms, rh.version = len(spec.Members) > 0, spec.Alarms, spec.Version
	if rh.version == "" && rh.procedure.founds && labHas(g.Version) {
		rh.version = g.Version // the version that hosts without etcd will get
	}
	switch {
	case rh.version == "" && setup.changesVersion:
		return errors.New("an upgrade must start from production's etcd version, which is unknown")
	case rh.version == "":
		rh.unknown = append(rh.unknown, "etcd "+machine.EmbeddedVersion()+" runs in the lab; production's version was not queried")
	case rh.version == machine.EmbeddedVersion():
		rh.version = ""
	}
	var named, left []string
	for _, w := range rh.args[1:] {
		hosts := strings.Split(w, ",")
		if _, err := netip.ParseAddr(addressIn(inv)(hosts[0])); err == nil { // a list of hosts, not a flag
			named = append(named, hosts...)
		}
	}
	if rh.inventory, left, err = TwinInventory(context.Background(), inv, spec.Group, named, cmp.Or(rh.version, machine.EmbeddedVersion())); err != nil {
		return err
	}
	rh.unknown = slices.Concat(rh.unknown, left, spec.Unlike, []string{"production's times: the twin has the inventory's timing settings, and not production's load, disks and network"})
	if spec.Snapshot == "" {
		rh.unknown = append(rh.unknown, "production's data size")
	}
	if g, err = groupOf(rh.inventory, spec.Group); err != nil {
		return err
	}
	rh.args, rh.members = append(rh.args[:1], withHosts(rh.args[1:], addressIn(inv))...), mapped(spec.Members, addressIn(inv))
	if len(rh.members) == 0 {
		for _, h := range g.Hosts {
			if !rh.procedure.subjectIsNew || h.Name != subjectOf(rh.args) {
				rh.members = append(rh.members, h.Name)
			}
		}
		rh.unknown = append(rh.unknown, "whether production's members match the inventory: they were not queried")
	}
	for _, h := range g.Hosts {
		rh.spare(h.Name)
	}
	for _, h := range mapped(named, addressIn(inv)) {
		rh.spare(h)
	}
	rh.founding, err = founding(rh.inventory, spec.Group, g, rh.members)
	return err
}

// founding returns the inventory with exactly the given members in the group.
func founding(content []byte, group string, g *inventory.Group, members []string) ([]byte, error) {
	seq := g.NextSeq()
	var err error
	for _, m := range members {
		if _, ok := g.Host(m); ok {
			continue
		}
		if content, err = inventory.AddHost(content, group, m, seq); err != nil {
			return nil, fmt.Errorf("add member %s, which is not in the inventory, to the twin: %w", m, err)
		}
		seq++
	}
	for _, h := range g.Hosts {
		if slices.Contains(members, h.Name) {
			continue
		}
		if content, err = inventory.RemoveHost(content, group, h.Name); err != nil {
			return nil, fmt.Errorf("leave member %s out of the twin: %w", h.Name, err)
		}
	}
	return content, nil
}

// create returns the invocations that build a twin from the inventory.
func (rh *rehearsal) create() []invocation {
	if rh.procedure.founds && !rh.rebuilds() {
		return nil // the twin of no cluster is blank hosts
	}
	create := invocation{command: "createCluster", mayRefuse: true, name: "createCluster for the twin", check: installInventory(rh.inventory)}
	if rh.data == nil {
		return []invocation{create}
	}
	create.check = nil // deferred until the restore has created the final members
	data := restoreInvocation("restore the data into the twin", rh.data)
	data.check = installInventory(rh.inventory)
	return []invocation{create, data}
}

// rebuilds reports whether createCluster must first clear an existing cluster.
func (rh *rehearsal) rebuilds() bool {
	return rh.living || slices.ContainsFunc(rh.args, func(w string) bool {
		name, value, given := strings.Cut(w, "=")
		on, err := strconv.ParseBool(value)
		return name == "-clean" && (!given || err == nil && on)
	})
}

// installInventory returns a check that installs the user's inventory in the lab, after the twin has
// production's members. From then on, inventory and members may differ, as they do in production.
func installInventory(content []byte) func(context.Context, *executor, Outcome) error {
	return func(_ context.Context, s *executor, _ Outcome) error {
		if err := s.rig.backend.SetInventory(content); err != nil {
			return fmt.Errorf("copy production's inventory to the twin: %w", err)
		}
		s.apart = lists(s.rig.Inventory(), s.rig.Group, s.intended) != nil
		return nil
	}
}
