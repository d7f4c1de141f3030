package rules

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Patroni that is stopped cancels what it is doing. If that is pg_rewind, it may then delete the data directory.
// So no action stops a Patroni while that destroys something, and a plan names any other activity that it interrupts.

// unitsStoppedBy returns the units that an action stops or restarts on its host, directly or together with etcd.
func unitsStoppedBy(v view.View, a plan.Act) (units []string) {
	if call, _ := plan.EffectOf[plan.ChangesUnit](a, v); call.EndsProcess() {
		units = append(units, call.Unit)
	}
	if !endsProcess(v, a) {
		return units
	}
	for _, d := range guard.DependenciesOn(v, plan.HostOfAct(a)) {
		for _, dependent := range d.Units {
			units = append(units, dependent.Name)
		}
	}
	return units
}

// interruptedBy returns the instances whose Patronis an action stops in an activity that ends by itself.
func interruptedBy(v view.View, a plan.Act) (all []recovery.Instance) {
	units, isReboot := unitsStoppedBy(v, a), plan.IsReboot(a)
	if len(units) == 0 && !isReboot {
		return nil
	}
	h := v.HostOrZero(plan.HostOfAct(a))
	for _, config := range h.PatroniInstances() {
		isStopped := config.Unit != "" && slices.Contains(units, config.Unit) && h.RunsClient(config.Client)
		if (isStopped || isReboot) && v.InstanceState(h, config).EndsByItself() {
			all = append(all, recovery.ReadInstance(v, h, config))
		}
	}
	return all
}

// StopDestroysNothing refuses an action that stops a Patroni while that would destroy data, as during pg_rewind.
func StopDestroysNothing(a plan.Act) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.PatroniBusy, func(v view.View) error {
		var refusals plan.RefusalList
		for _, i := range interruptedBy(v, a) {
			if lost := i.State().LostByStop(); lost != "" {
				refusals = append(refusals, &plan.Refusal{
					Host:   i.Host,
					Found:  fmt.Sprintf("%s is %s, and this run would stop its Patroni. That destroys %s", i, i.State(), lost),
					Needed: "a Patroni that can be stopped without harm",
					Hint:   advice.Say("wait until that has ended, and run the same command again"),
				})
			}
		}
		return refusals.OrElse(nil)
	}))
}

// withBusyPatronis checks all actions of a plan before the first.
func withBusyPatronis(pl plan.Plan, v view.View) plan.Plan {
	for _, s := range pl.PendingSteps(v) {
		for _, i := range interruptedBy(v, s.Act) {
			if i.State().LostByStop() != "" {
				pl.Needs = append(slices.Clip(pl.Needs), StopDestroysNothing(s.Act))
				continue
			}
			plan.Warn(&pl, v, advice.NoteOn(i.Host,
				"%s is %s. The stop of its Patroni interrupts that, and destroys no data", i, i.State().Activity))
		}
	}
	return pl
}
