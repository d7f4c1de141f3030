package backup

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// chooseDonor picks the most advanced survivor that is not excluded. Among equals it prefers one
// that has lost no writes, then one that serves, and then one whose log can be replayed right now.
func chooseDonor(v view.View) (view.Survivor, bool) {
	var ready, blocked []view.Survivor
	usable := slices.DeleteFunc(v.Survivors(),
		func(s view.Survivor) bool { return step.WhyDonorExcluded(v, s.Host) != "" })
	for _, s := range usable {
		switch {
		case slices.ContainsFunc(usable, func(o view.Survivor) bool { return hasNewerData(v, o, s) }):
		case s.Serves || procedure.FirstRefusal(v, replaySafeguards(v, s)...) == nil:
			ready = append(ready, s)
		default:
			blocked = append(blocked, s)
		}
	}
	all := append(ready, blocked...)
	best := datadir.Furthest(step.SurvivorLogs(all))
	if best < 0 {
		return view.Survivor{}, false
	}
	return all[best], true
}

// hasNewerData reports whether a has writes that b lacks, while a lacks none and b's log is not ahead.
func hasNewerData(v view.View, a, b view.Survivor) bool {
	return slices.ContainsFunc(step.WritesMissingOn(v, b.Host),
		func(r view.RivalCopy) bool { return r.Host == a.Host }) &&
		!step.LogIsAhead(b, a) && len(step.WritesMissingOn(v, a.Host)) == 0
}

// noSurvivorAhead: no survivor that failed as a donor has more than the one that takes its place.
func noSurvivorAhead(from view.Survivor) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.Survivors, func(v view.View) error {
		var all plan.RefusalList
		for _, s := range v.Survivors() {
			if why := v.BadDonors[s.Host]; why != "" && step.LogIsAhead(s, from) {
				all = append(all, &plan.Refusal{
					Host:   s.Host,
					Needed: "a usable member whose log is at least as long",
					Found: fmt.Sprintf("no snapshot could be made of its data (%s); its log ends at %s, "+
						"and that of the next member, %s, at %s", why, s.Log.Last, from.Host, from.Log.Last),
					Hint: advice.Say("to use " + from.Host + " and lose the difference: -waive=survivors:" + s.Host),
				})
			}
		}
		return all.OrElse(nil)
	}))
}

// hasAllWrites requires a waiver for each host that has writes that the donor lacks.
func hasAllWrites(from view.Survivor) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.Survivors, func(v view.View) error {
		var all plan.RefusalList
		for _, r := range step.WritesMissingOn(v, from.Host) {
			all = append(all, &plan.Refusal{
				Host:   r.Host,
				Found:  r.Evidence,
				Needed: "a member that has the writes of all the others",
				Hint: advice.Say("to compare the copies: %s; ", advice.StatusAsRoot()).
					Add("to give up the data on one of the two hosts: -waive=survivors:HOST"),
			})
		}
		return all.OrElse(nil)
	}))
}

// refuseNoDonor refuses when every survivor is excluded.
func refuseNoDonor(v view.View) error {
	var found []string
	hint := advice.Say("restore an earlier snapshot: %s", advice.Restore())
	for _, s := range v.Survivors() {
		why := v.BadDonors[s.Host]
		if why == "" {
			why, hint = "waived", advice.Say("the data of a waived host is not used: leave out -waive=survivors:"+s.Host)
		}
		found = append(found, s.Host+": "+why)
	}
	return &plan.Refusal{
		Safeguard: safeguard.Survivors,
		Found:     fmt.Sprintf("no member's data can be used (%s)", strings.Join(found, "; ")),
		Hint:      hint,
	}
}

// deleteFailedReplays deletes what failed replays have left on hosts other than the donor's.
func deleteFailedReplays(v view.View, from view.Survivor) []plan.Step {
	var steps []plan.Step
	for _, s := range v.Survivors() {
		if step := deleteReplayDir(v.Spec(s.Host)); s.Host != from.Host && step.Until(v) != nil {
			steps = append(steps, step)
		}
	}
	return steps
}
