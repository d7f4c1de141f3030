package recovery

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// An observation searches WAL for damage only briefly. If that time runs out, the instance may start with fewer rows
// than its WAL shows. It then leads only after a whole search, while a pause keeps the others from being rewound.

// IsUnsearched reports whether it is not known if the instance can replay the WAL that it has.
func (i Instance) IsUnsearched() bool {
	return i.inspection.IsUnsearched() && i.EndUnknown == nil && !i.runsAsPrimary()
}

// AwaitsSearch reports whether the Primary is unsearched, and another instance may have the rows that it would lose.
func (p Paused) AwaitsSearch() bool {
	hasItsRows := func(i Instance) bool {
		return !i.is(p.Primary) && i.hasData() && !isWaived(p.waived, i.Host)
	}
	return p.Primary.IsUnsearched() && !p.IsStandbyCluster() && slices.ContainsFunc(p.Instances, hasItsRows)
}

// SearchesBeforeRepair reports whether the search has to end before etcd is back, because no pause can wait for it.
func (r Return) SearchesBeforeRepair() bool {
	return r.Precaution == Fence && r.AwaitsSearch() && r.whyPauseIsUnusable() != ""
}

func (p Paused) checkIsSearched() error {
	if !p.AwaitsSearch() {
		return nil
	}
	return &plan.Refusal{
		Host:   p.Primary.Host,
		Found:  fmt.Sprintf("the WAL of %s has not been searched for damage to its end", p.Primary),
		Needed: "an instance that can replay all its WAL",
		Hint:   advice.Say(runAgain + ", which finishes that search"),
	}
}
