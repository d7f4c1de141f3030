package step

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

func searchWAL(i recovery.Instance, until plan.Condition) plan.Step {
	return plan.Step{
		ID:    plan.StepSearchWAL,
		Title: "search the WAL of " + i.Name + " for damage",
		Host:  i.Host,
		Act:   plan.SearchWAL{Host: i.Host, File: i.Config.Path},
		Until: until,
	}
}

func unsearchedError(i recovery.Instance) error {
	return fmt.Errorf("the WAL of %s has not been searched to its end", i)
}

// searches returns a step for each unsearched instance, the most likely primary first. Each is skipped unless the rule
// chooses its instance by then.
func (s pausedScope) searches() (steps []plan.Step) {
	unsearched := slices.DeleteFunc(s.LeaderFirst(), func(i recovery.Instance) bool { return !i.IsUnsearched() })
	slices.SortStableFunc(unsearched, func(a, b recovery.Instance) int { return recovery.CompareWAL(b, a) })
	for _, i := range unsearched {
		steps = append(steps, searchWAL(i, s.when(func(p recovery.Paused, _ view.View) error {
			if p.AwaitsSearch() && isAmong([]recovery.Instance{p.Primary}, i) {
				return unsearchedError(i)
			}
			return nil
		})))
	}
	return steps
}

// searchBeforeRepair fails if it finds damage, so that etcd stays down for a cluster that cannot be paused.
func searchBeforeRepair(i recovery.Instance) plan.Step {
	return searchWAL(i, whenRead(i, func(now recovery.Instance, _ view.View) error {
		switch {
		case now.IsUnsearched():
			return unsearchedError(now)
		case now.EndUnknown != nil:
			return plan.FinalError{Err: &plan.Refusal{
				Safeguard: safeguard.PostgresLeader,
				Host:      now.Host,
				Found:     fmt.Sprintf("%s would lead, but %v", now, now.EndUnknown),
				Needed:    "an instance that can replay all its WAL",
				Hint: advice.Say("repair its WAL from the archive or from a replica, or give that instance up with -waive=" +
					safeguard.OnHost(safeguard.PostgresLeader, now.Host)),
			}}
		}
		return nil
	}))
}
