package sop

import (
	"context"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

func (s *Site) editInventory(a EditInventory, v View) (string, error) {
	before, err := v.Inventory.source()
	if err != nil {
		return "", err
	}
	after, err := editedInventory(before, a, v)
	if err != nil {
		return "", err
	}
	for _, c := range after.Changes(before) {
		if err := inventory.Write(c.Path, c.Before, c.After); err != nil {
			return "", err
		}
	}
	s.keepEditedInventory(after)
	return "", nil
}

// Patch tests the plan's changes to the inventory and returns them as a diff, for users
// who keep the file elsewhere. The diff is empty if the file is edited in place. The error
// is a Refusal if the file cannot be edited, for example because another group shares its
// hosts.
func (p Plan) Patch(v View) (string, error) {
	var come, leave []EditInventory // additions first, because the last host of a group cannot be removed
	for _, s := range p.Steps() {
		if a, ok := s.Act.(EditInventory); ok && !a.Remove {
			come = append(come, a)
		} else if ok && manualRemoval(v, a.Host) == "" {
			leave = append(leave, a)
		}
	}
	if v.Inventory.Edit == "none" || len(come)+len(leave) == 0 {
		return "", nil
	}
	before, err := v.Inventory.source()
	after := before
	for _, a := range append(come, leave...) {
		if err == nil {
			after, err = editedInventory(after, a, v)
		}
	}
	if err != nil {
		return "", refuse("inventory-writable", "", "edit the inventory yourself, before or after the run, and add -inventory=none", "%v", err)
	}
	if v.Inventory.Edit != "patch" {
		return "", nil
	}
	var patch string
	for _, c := range after.Changes(before) {
		diff, err := inventory.Diff(c.Path, c.Before, c.After)
		if err != nil {
			return "", fmt.Errorf("%w: %w; use -inventory=edit, or use -inventory=none and edit the file yourself", ErrInventory, err)
		}
		patch += diff
	}
	return patch, nil
}

// editedInventory is not cancelled: an edit that has begun is finished.
func editedInventory(inv *inventory.Inventory, a EditInventory, v View) (*inventory.Inventory, error) {
	if a.Remove {
		return inv.Remove(context.Background(), v.Wanted.Name, a.Host)
	}
	return inv.AddNamed(context.Background(), v.Wanted.Name, a.Host, v.Spec(a.Host).Seq, v.MemberName(a.Host))
}

// manualRemoval says what the user has to do to take a host out of the group, or "" if etcdrill
// can do it. Such an edit does not hold up the removal of the member.
func manualRemoval(v View, host string) string {
	inv, err := v.Inventory.source()
	if err != nil {
		return ""
	}
	return inv.ManualRemoval(v.Wanted.Name, host)
}

// manualEdits describes the edits of the inventory that a plan leaves to the user.
func manualEdits(plan Plan, v View) (notes []string) {
	for _, s := range plan.Steps() {
		if a, ok := s.Act.(EditInventory); ok && a.Remove {
			if advice := manualRemoval(v, a.Host); advice != "" {
				notes = append(notes, "Once its member is removed, edit the inventory yourself: "+advice+".")
			}
		}
	}
	return notes
}
