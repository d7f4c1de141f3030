package plan

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Patch tests the plan's changes to the inventory and returns them as a diff, for users
// who keep the file elsewhere. The diff is empty if the file is edited in place. The error
// is a Refusal if the file cannot be edited, for example because another group shares its
// hosts.
func (p Plan) Patch(v view.View) (string, error) {
	if v.Inventory.Edit == "none" {
		return "", nil
	}
	edits := slices.DeleteFunc(InventoryEdits(p, v), func(a EditInventory) bool {
		return a.Remove && ManualRemovalHint(v, a.Host) != ""
	})
	if len(edits) == 0 {
		return "", nil
	}
	before, err := SourceInventory(v.Inventory)
	after := before
	for _, a := range edits {
		if err == nil {
			after, err = EditedInventory(after, a, v)
		}
	}
	if err != nil {
		return "", &Refusal{
			Safeguard: safeguard.InventoryWritable,
			Found:     err.Error(),
			Hint:      advice.Say("edit the inventory yourself, before or after the run, and add -inventory=none"),
		}
	}
	if v.Inventory.Edit != "patch" {
		return "", nil
	}
	var patch string
	for _, c := range after.Changes(before) {
		diff, err := inventory.Diff(c.Path, c.Before, c.After)
		if err != nil {
			return "", fmt.Errorf("%w: %w; use -inventory=edit, or use -inventory=none and edit the file yourself", view.ErrInventory, err)
		}
		patch += diff
	}
	return patch, nil
}

// InventoryEdits returns a plan's changes to the inventory. The additions come first, because the last host of
// a group cannot be removed.
func InventoryEdits(p Plan, v view.View) []EditInventory {
	var additions, removals []EditInventory
	for _, e := range EffectsIn[EditsInventory](p.Steps(), v) {
		if e.Remove {
			removals = append(removals, EditInventory(e))
		} else {
			additions = append(additions, EditInventory(e))
		}
	}
	return append(additions, removals...)
}

// EditedInventory is not cancelled: an edit that has begun is finished.
func EditedInventory(inv *inventory.Inventory, a EditInventory, v view.View) (*inventory.Inventory, error) {
	if a.Remove {
		return inv.Remove(context.Background(), v.Wanted.Name, a.Host)
	}
	return inv.AddNamed(context.Background(), v.Wanted.Name, a.Host, v.Spec(a.Host).Seq, v.MemberName(a.Host))
}

// ManualRemovalHint says what the user has to do to take a host out of the group, or "" if etcdrill
// can do it. Such an edit does not hold up the removal of the member.
func ManualRemovalHint(v view.View, host string) string {
	inv, err := SourceInventory(v.Inventory)
	if err != nil {
		return ""
	}
	return inv.ManualRemoval(v.Wanted.Name, host)
}

// NothingToChange is the usual reason why a step is skipped.
const NothingToChange = "nothing to change"

// SkipReason says why a step is skipped although its change has not been made. It is empty if
// there is NothingToChange.
func SkipReason(s Step, v view.View) string {
	edit, ok := s.Act.(EditInventory)
	if !ok {
		return ""
	}
	_, isListed := v.Wanted.Host(edit.Host)
	isMade := isListed != edit.Remove
	switch {
	case isMade:
		return ""
	case v.Inventory.Edit != "edit":
		return "left to you: -inventory=" + v.Inventory.Edit
	}
	return "left to you: it needs a manual edit"
}

// SourceInventory returns the parsed inventory. A View that was not observed has only Content.
func SourceInventory(f view.InventoryFile) (*inventory.Inventory, error) {
	if f.LoadedInventory != nil {
		return f.LoadedInventory.Inventory, nil
	}
	return inventory.Parse(f.Path, f.Content)
}
