package reconcile

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/view"
)

// endpointChange has what reloadConfig would do for the clients. A member's own list is no difference, unless a run
// still owes its update: etcd reads it only at its first start, and installers leave it as it was then.
func endpointChange(v view.View) Change {
	pl, err := rollout.ReloadConfig{}.Plan(v)
	if err != nil { // there is a cluster, and no option that could be wrong
		return Change{}
	}
	pending := slices.DeleteFunc(pl.PendingSteps(v), func(s plan.Step) bool {
		isForMember := s.ID == plan.StepRefreshConfig || s.ID == plan.StepDaemonReload
		return isForMember && !slices.Contains(v.Admin.PendingUpdates, s.Host)
	})
	isEdit := func(s plan.Step) bool { return plan.KindOf(s.Act) == plan.KindOf(plan.Refresh{}) }
	hasEdits := slices.ContainsFunc(pending, isEdit)
	var found tally
	for _, s := range pending {
		if s.Act != nil && (isEdit(s) || !hasEdits) { // the other steps follow from the edits
			found.add(s.Host, Difference{Text: s.Title})
		}
	}
	return newChange(Endpoints, advice.ReloadConfig(), found.differences(nil)...)
}
