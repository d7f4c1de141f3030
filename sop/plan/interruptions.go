package plan

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/view"
)

// IsEtcdUnit reports whether an action is about this cluster's unit. A user's own procedure may restart
// any other service. A command that takes the member down counts as a restart of its unit.
func IsEtcdUnit(v view.View, on On) bool {
	s, ok := on.Act.(host.Systemctl)
	isNamed := ok && strings.TrimSuffix(s.Unit, ".service") == strings.TrimSuffix(v.UnitName(on.Host), ".service")
	return isNamed || TakesDown(on)
}

// TakesDown reports whether an action is a user's command that takes the member or its host down.
func TakesDown(a Act) bool {
	on, _ := a.(On)
	command, _ := on.Act.(host.Command)
	return command.TakesDown
}

// RestartsEtcd reports whether an action is a restart of etcd, or has the rules of one.
func RestartsEtcd(a Act) bool { return KindOf(a) == ActRestartEtcd || TakesDown(a) }

// StopsOrRestartsEtcd reports whether an action ends the process of etcd's unit.
func StopsOrRestartsEtcd(v view.View, a Act) bool {
	on, _ := a.(On)
	return IsEtcdUnit(v, on) && (KindOf(a) == ActStopEtcd || RestartsEtcd(a))
}

// Interrupts reports whether an action stops, restarts or blocks the member on its host.
func Interrupts(v view.View, a Act) bool {
	return StopsOrRestartsEtcd(v, a) || KindOf(a) == ActDefragment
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
	serves := map[string]bool{} // by the host of each voter
	for _, m := range v.Voters() {
		serves[v.HostOf(m)] = v.CountsForQuorum(m)
	}
	hasQuorumWithout := func(away ...string) bool {
		left := 0
		for name, isServing := range serves {
			if isServing && !slices.Contains(away, name) {
				left++
			}
		}
		return left >= view.Quorum(len(serves))
	}
	for i, s := range steps {
		t := TraitsOfAction(s.Act)
		on, _ := s.Act.(On)
		_, isVoter := serves[t.Host]
		switch {
		case t.Kind == ActPromote:
			serves[t.Host] = true
		case !isVoter:
		case t.Kind == ActRemoveMember:
			delete(serves, t.Host)
			if !hasQuorumWithout() {
				return true
			}
		case Interrupts(v, s.Act):
			if serves[t.Host] && !hasQuorumWithout(InterruptedAtOnce(v, steps, i)...) {
				return true
			}
			serves[t.Host] = t.Kind != ActStopEtcd
		case t.StartsEtcd && IsEtcdUnit(v, on):
			serves[t.Host] = true
		}
	}
	return false
}
