package execute

import (
	"context"
	"errors"
	"os"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

// replaceHostInInventory puts the first spare host in the place of the group's last one. The members stay.
func (p *scenarioRunner) replaceHostInInventory(_ context.Context, ex *Executor) error {
	group, groupErr := ex.Rig.InventoryGroup()
	content, err := os.ReadFile(ex.Rig.Inventory())
	if err := errors.Join(groupErr, err); err != nil {
		return err
	}
	spare, last := ex.Rig.Backend.Here(p.twin.Spares[0]), group.Hosts[len(group.Hosts)-1].Name
	if content, err = inventory.AddHost(content, group.Name, spare, group.NextSeq()); err != nil {
		return err
	}
	if content, err = inventory.RemoveHost(content, group.Name, last); err != nil {
		return err
	}
	return os.WriteFile(ex.Rig.Inventory(), content, 0o600)
}
