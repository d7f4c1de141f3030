package engine

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/internal/atomicfile"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// recordAddressChanges keeps the hosts' old addresses, before a repair or a restore overwrites them.
func recordAddressChanges(state statedir.Dir, p plan.Procedure, v view.View) error {
	if !plan.TraitsOf(p).Recovers {
		return nil
	}
	recorded := state.ReadAddressChanges()
	isRecorded := func(c view.AddressChange) bool { return slices.Contains(recorded, c) }
	added := slices.DeleteFunc(view.FoundAddressChanges(v), isRecorded)
	for i, earlier := range recorded {
		for _, c := range added {
			if c.Old == earlier.New { // the host has moved again
				recorded[i].Host = c.Host
				recorded[i].New = c.New
			}
		}
	}
	for _, former := range v.FormerHosts() {
		if view.CurrentHost(v, former.Name) == former.Name {
			continue
		}
		if err := atomicfile.Remove(former.RecordPath); err != nil {
			return err
		}
	}
	return state.WriteAddressChanges(slices.Concat(added, recorded))
}

// completeAddressChanges notes that no endpoint list has an old address any more. From then on, a list with
// such an address may mean another cluster.
func completeAddressChanges(state statedir.Dir, v view.View) error {
	recorded := state.ReadAddressChanges()
	if len(recorded) == 0 || !v.AllMembersServe() || hasUnfinishedUpdates(v) {
		return nil
	}
	for i, c := range recorded {
		recorded[i].Completed = cmp.Or(c.Completed, v.Taken.UTC())
	}
	isInUseAgain := func(c view.AddressChange) bool {
		return slices.ContainsFunc(v.Members, func(m view.Member) bool { return v.HasAddress(v.HostOf(m), c.Old) })
	}
	return state.WriteAddressChanges(slices.DeleteFunc(recorded, isInUseAgain))
}

func hasUnfinishedUpdates(v view.View) bool {
	if r := v.Admin.Restoring; r != nil && !r.Done {
		return true
	}
	isUnread := func(name string) bool { return !v.Reaches(name) }
	isDue := func(s plan.Step) bool { return s.Act != nil && s.Until(v) != nil }
	return slices.ContainsFunc(plan.EndpointListHosts(v), isUnread) ||
		slices.ContainsFunc(step.UpdateEndpoints(v, plan.EndpointChange{}).Steps(), isDue)
}
