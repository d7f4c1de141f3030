package plan

import (
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/view"
)

// IsEtcdUnit reports whether an action is about this cluster's unit. A user's own procedure may restart
// any other service.
func IsEtcdUnit(v view.View, a Act) bool {
	unit, _ := EffectOf[ChangesUnit](a, v)
	return unit.IsEtcd
}

// TakesDown reports whether an action is a user's command that takes the member or its host down.
func TakesDown(a Act) bool {
	t := TraitsOfAction(a)
	return t.IsOpaque && t.StartsEtcd
}

// RestartsEtcd reports whether an action is a restart of etcd, or has the rules of one.
func RestartsEtcd(a Act) bool { return KindOf(a) == ActRestartEtcd || TakesDown(a) }

// StopsOrRestartsEtcd reports whether an action ends the process of etcd's unit.
func StopsOrRestartsEtcd(v view.View, a Act) bool {
	unit, _ := EffectOf[ChangesUnit](a, v)
	return unit.IsEtcd && unit.EndsProcess()
}

// Interrupts reports whether an action stops, restarts or blocks the member on its host.
func Interrupts(v view.View, a Act) bool {
	return StopsOrRestartsEtcd(v, a) || HasEffect[BlocksMember](a, v)
}

// InterruptedAtOnce returns the hosts of one step, and of the interruptions that run in parallel with it.
func InterruptedAtOnce(v view.View, steps []Step, at int) (hosts []string) {
	first, last := at, at
	if steps[at].InParallel {
		for first > 0 && steps[first-1].InParallel {
			first--
		}
		for last+1 < len(steps) && steps[last+1].InParallel {
			last++
		}
	}
	for _, s := range steps[first : last+1] {
		if Interrupts(v, s.Act) {
			hosts = textfmt.AppendNew(hosts, HostOfAct(s.Act))
		}
	}
	return hosts
}

// EndsQuorum reports whether one of some steps leaves fewer than a majority of the voters in service.
func EndsQuorum(steps []Step, v view.View) bool {
	for at := range Walk(steps, v) {
		removesVoter := len(at.After.Voters) < len(at.Before.Voters)
		if removesVoter && !at.After.HasQuorumWithout() {
			return true
		}
		interruptsVoter := Interrupts(v, at.Step.Act) && at.Before.Serves(HostOfAct(at.Step.Act))
		if interruptsVoter && !at.Before.HasQuorumWithout(InterruptedAtOnce(v, steps, at.Index)...) {
			return true
		}
	}
	return false
}

// IsReboot reports whether an action reboots its host, as the step Reboot of a runbook does.
func IsReboot(a Act) bool { return TraitsOfAction(a).Reboots }
