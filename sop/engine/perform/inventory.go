package perform

import (
	"context"

	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// editInventory makes an edit twice. The files get it as they are now, so that they keep what the user has
// changed during the run. The run's own inventory gets the edit and nothing else.
func editInventory(ctx context.Context, s *observe.Observer, a plan.EditInventory, v view.View) error {
	ctx = context.WithoutCancel(ctx) // an edit that has begun is finished
	planned := s.Run().Inventory.Load()
	edited, err := plan.EditedInventory(planned.Inventory, a, v)
	if err != nil {
		return err
	}
	kept, err := s.ResolveGroup(ctx, edited)
	if err != nil {
		return err
	}
	current, err := s.CurrentInventory(ctx, planned)
	if err != nil {
		return err
	}
	if current != planned {
		if edited, err = plan.EditedInventory(current.Inventory, a, v); err != nil {
			return err
		}
	}
	for _, c := range edited.Changes(current.Inventory) {
		if err := inventory.Write(c.Path, c.Before, c.After); err != nil {
			return err
		}
	}
	s.Run().Inventory.Store(kept)
	return nil
}
