package scenario

import (
	"cmp"
	"context"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// Inventories loads each inventory of a run once.
type Inventories struct {
	Fallback string // path for scenarios that name none; empty for the built-in one
	Group    string // for scenarios that name none
	Read     func(ctx context.Context, path string) (*inventory.Inventory, error)
	Loaded   map[string]*inventory.Inventory

	twins map[twinKey]*rig.Twin
}

// A twinKey has all that TwinOf reads from a Start with an inventory.
type twinKey struct {
	inventory                                      *inventory.Inventory
	group, etcd, spareHosts                        string
	forScripts, hasPostgres, hasSynchronousCluster bool
}

// Use makes a scenario start from a twin of an inventory, with its etcd version.
func (all *Inventories) Use(ctx context.Context, sc *Scenario, path, group string) (err error) {
	inv := all.Loaded[path]
	if inv == nil {
		if all.Read != nil {
			inv, err = all.Read(ctx, path)
		} else {
			inv, err = inventory.Read(path)
		}
		if err != nil {
			return err
		}
		all.Loaded[path] = inv
	}
	if group, err = inv.Choose(cmp.Or(group, all.Group)); err != nil {
		return err
	}
	g, err := inv.Members(group)
	if err != nil {
		return err
	}
	sc.Start.Inventory, sc.Start.Group, sc.InventoryPath = inv, group, path
	if path == all.Fallback {
		sc.InventoryFlag = " " + command.Quoted("-inventory="+path)
	}
	if sc.Start.Etcd == "" && !sc.Start.Points && rig.HasEtcd(g.Version) {
		sc.Start.Etcd = g.Version
	}
	return nil
}

// spareHosts chooses the addresses of the spare hosts of a Start with an inventory. A twin takes several passes
// over the whole inventory, so the hundreds of scenarios of a run share the few that differ.
func (all *Inventories) spareHosts(ctx context.Context, s Start) ([]string, error) {
	key := twinKey{
		inventory:             s.Inventory,
		group:                 s.Group,
		etcd:                  s.Etcd,
		spareHosts:            strings.Join(s.SpareHosts, ","),
		forScripts:            s.ForScripts,
		hasPostgres:           s.Postgres != nil,
		hasSynchronousCluster: s.hasSynchronousCluster,
	}
	if all.twins == nil {
		all.twins = map[twinKey]*rig.Twin{}
	}
	if all.twins[key] == nil {
		t, err := TwinOf(ctx, s)
		if err != nil {
			return nil, err
		}
		all.twins[key] = t
	}
	return freeHostsOf(all.twins[key], s.Spares)
}
