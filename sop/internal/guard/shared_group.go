package guard

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// sharedGroupWarning says what a plan's edits of the inventory do to the database hosts, if etcd's group is
// their only one. Otherwise it returns "".
func sharedGroupWarning(pl plan.Plan, v view.View) string {
	edits := plan.InventoryEdits(pl, v)
	if len(edits) == 0 {
		return ""
	}
	group, databases := v.Wanted.Name, databasesOnlyInEtcdGroup(v)
	var added, removed, effects []string
	for _, edit := range edits {
		_, isListed := v.Wanted.Host(edit.Host)
		isTakenBack := slices.Contains(edits, plan.EditInventory{Host: edit.Host, Remove: !edit.Remove})
		switch {
		case isListed != edit.Remove, isTakenBack: // the group stays as it is
		case edit.Remove && slices.Contains(databases, edit.Host):
			removed = textfmt.AppendNew(removed, edit.Host)
		case !edit.Remove && !v.HostOrZero(edit.Host).HasPostgres():
			added = textfmt.AppendNew(added, edit.Host)
		}
	}
	if len(added) > 0 {
		effects = append(effects, "would install PostgreSQL on "+strings.Join(added, ", ")+" too")
	}
	if len(removed) > 0 {
		effects = append(effects, "would no longer manage PostgreSQL on "+strings.Join(removed, ", ")+
			", which etcdrill does not stop")
	}
	if len(databases) == 0 || len(effects) == 0 {
		return ""
	}
	split := "list %s directly in a group such as postgres_cluster, and give only that group the database's " +
		"variables and plays"
	if !strings.Contains(group, "etcd") {
		split = "keep %s in it, and list the members, with their etcd variables, in a new group named etcd"
	}
	return fmt.Sprintf("the group %s is also the only group of the database hosts. After the edit of the "+
		"inventory, a playbook for the database %s. To split the group, %s",
		group, strings.Join(effects, ", and "), fmt.Sprintf(split, strings.Join(databases, ", ")))
}

// databasesOnlyInEtcdGroup returns the database hosts that have no other group. A host that cannot be reached is
// taken to be like the others.
func databasesOnlyInEtcdGroup(v view.View) (names []string) {
	inv, err := plan.SourceInventory(v.Inventory)
	if err != nil {
		return nil // inventory-writable refuses the edit
	}
	isSeen := false
	for _, spec := range v.Wanted.Hosts {
		h := v.HostOrZero(spec.Name)
		mayHaveDatabase := h.HasPostgres() || !h.Reachable()
		if mayHaveDatabase && inv.IsOnlyDatabaseGroup(v.Wanted.Name, spec.Name) {
			names = append(names, spec.Name)
			isSeen = isSeen || h.Reachable()
		}
	}
	if !isSeen {
		return nil
	}
	return names
}
