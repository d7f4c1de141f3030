package scenario

import (
	"cmp"
	"context"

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
	g, err := inv.Group(group)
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
