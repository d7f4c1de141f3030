package sop

import (
	"fmt"
	"slices"
	"strings"
)

// StopMember stops etcd on some hosts. The members stay in the cluster and keep their
// data, and StartMember starts them again. It never stops a quorum that serves.
type StopMember struct {
	Hosts []string // inventory names
}

// String implements Procedure.
func (p StopMember) String() string { return "stopMember " + strings.Join(p.Hosts, ",") }

// Plan implements Procedure.
func (p StopMember) Plan(v View) (Plan, error) {
	if err := v.checkHosts(p.Hosts); err != nil {
		return Plan{}, err
	}
	needs := []Safeguard{inventorySound(), notKubeadm(), reachable(p.Hosts...), mayAdminister(), sameCluster(), keepsQuorum(p.Hosts)}
	plan := Plan{Needs: needs, Reached: []Safeguard{reachable(p.Hosts...)}, NoCluster: !v.Linear, Parting: p.Hosts}
	var staying []string
	for _, m := range v.LivingVoters() {
		if h := v.HostOf(m); !slices.Contains(p.Hosts, h) {
			staying = append(staying, h)
		}
	}
	var steps []Step
	for _, h := range p.Hosts {
		if s := v.stateOf(h); s.data == dataForeign {
			plan.Needs = append(plan.Needs, ownData(h))
		} else if v.Linear && s.alive && !s.member.Learner {
			steps = append(steps, Step{ID: StepTransferLeader, Title: "transfer the leadership", Host: h, Act: MoveLeader{From: h, To: staying},
				Until: either(stopped(h), leadsAmongOthers(s.member.ID, h)), Patience: Electing, Etcd: true, Needs: []Safeguard{hasHeir(h, staying...)}})
		}
		stop := guarded(stopUnit(v, h), keepsQuorum(p.Hosts))
		stop.Patience = Starting // systemd kills a process that hangs only after its own timeout
		steps = append(steps, stop)
	}
	plan.Stages = []Stage{{"stop etcd", steps}}
	return plan.ifOpen(v), nil
}

// keepsQuorum: a cluster that serves, or may serve out of our sight, has a quorum without
// the members on some hosts.
func keepsQuorum(names []string) Safeguard {
	return Safeguard{Name: "votes", Show: "etcdctl endpoint status --cluster",
		Holds: func(v View) error {
			now := v.statesWhere(func(s memberState) bool {
				if v.Linear {
					return s.alive && !s.member.Learner && v.counts(s.member)
				}
				return (s.listed || !v.Exists()) && !s.member.Learner && !s.dataLost() && (s.alive || s.unit.Active == "active")
			})
			left := slices.DeleteFunc(slices.Clone(now), func(s memberState) bool { return slices.Contains(names, s.host) })
			if need := Quorum(v.size()); (v.Linear || len(now) >= need) && len(left) < need && len(left) < len(now) {
				return &Refusal{Found: fmt.Sprintf("%d of %d voters would be left", len(left), v.size()), Needed: fmt.Sprintf("%d running voters", need),
					Hint: "stop fewer members, or start the stopped ones first"}
			}
			return nil
		}}
}
