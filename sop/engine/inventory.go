package engine

import (
	"context"
	"reflect"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

// warnOfChangedInventory reports that the inventory now gives a host other values than the run has used.
func (r *run) warnOfChangedInventory(ctx context.Context) error {
	used := r.observer.Run().Inventory.Load()
	current, err := r.observer.CurrentInventory(ctx, used)
	if err == nil && !hasOtherValues(used.Group, current.Group) {
		return nil
	}
	return r.warn("the inventory was changed during this run, which has used the earlier values; " +
		"status shows what differs from the new ones")
}

// hasOtherValues reports whether a host that is in both groups has different variables in them.
func hasOtherValues(used, current *inventory.Group) bool {
	for _, before := range used.Hosts {
		if now, isListed := current.Host(before.Name); isListed && !reflect.DeepEqual(before.Vars, now.Vars) {
			return true
		}
	}
	return false
}
