package sop

import (
	"fmt"
	"slices"
	"strings"
)

// MoveLeadership transfers the leadership to the voter on a host, or away from a host to
// the voter that lags least.
//
// If To is empty, the goal is that the leader is no longer on From. From is the host that
// was the leader when the command started, so that resuming an interrupted run does not
// transfer the leadership twice.
type MoveLeadership struct {
	From string // host of the leader when the command started; ignored if To is set
	To   string // host of the transferee; empty for any voter other than From's
}

// String implements Procedure.
func (p MoveLeadership) String() string {
	if p.To != "" {
		return "moveLeader to " + p.To
	}
	return "moveLeader from " + p.From
}

func (p MoveLeadership) traits() procedureTraits { return procedureTraits{ignoresClients: true} }

// Plan implements Procedure. It has only the essential safeguards, so that the leadership
// can leave an unhealthy host while another member is down.
func (p MoveLeadership) Plan(v View) (Plan, error) {
	if !v.Exists() {
		return Plan{}, v.nobody("to diagnose the cluster: status")
	}
	if len(v.Voters()) < 2 {
		return Plan{}, refuse("heir", "", "add a member first: addMember HOST", "the cluster has only one voter, "+
			"so no other member can become the leader")
	}
	if p.From == "" && p.To == "" {
		// An election was in progress. Its winner may be the member that the user wants to
		// move the leadership away from.
		return Plan{}, refuse("heir", "", "run the same command again, or choose the new leader: -to=HOST", "the cluster had no leader when it was checked")
	}
	from, until := p.From, leadsElsewhere(p.From)
	if p.To != "" {
		if err := p.voter(v); err != nil {
			return Plan{}, err
		}
		until = leadsOn(p.To)
		leader, _ := v.Leader()
		from = v.HostOf(leader)
	}
	return Plan{
		Needs: []Safeguard{inventorySound(), notKubeadm(), mayAdminister(), quorate(), oneCluster(), sameCluster(), sameList(), votersKeepUp()},
		Stages: []Stage{{"transfer the leadership", []Step{
			{ID: StepTransferLeader, Title: "transfer the leadership", Act: MoveLeader{From: from, To: p.to()}, Until: until, Patience: Electing, Etcd: true,
				Needs: []Safeguard{quorate(), oneCluster(), sameList(), p.heir(from)}},
		}}},
	}.ifOpen(v), nil
}

// voter refuses a target host without a voter, because only a voter can become the leader.
func (p MoveLeadership) voter(v View) error {
	const hint = "to list the members: status"
	if err := validHost(p.To); err != nil {
		return refuse("valid-host", p.To, "write the host exactly as in the inventory", "%v", err)
	}
	m, ok := v.At(p.To)
	if !ok {
		return refuse("known-host", p.To, hint, "no member is on %s", p.To)
	}
	if m.Learner {
		return refuse("heir", p.To, "promote it first: addMember "+p.To, "member %s is a learner, and a learner cannot become the leader", ID(m.ID))
	}
	return nil
}

func (p MoveLeadership) heir(from string) Safeguard {
	s := hasHeir(from)
	if p.To == "" {
		return s
	}
	s.Holds = func(v View) error {
		m, _ := v.At(p.To)
		if !v.Alive(m) {
			return &Refusal{certain: true, Host: p.To, Found: fmt.Sprintf("voter %s does not answer: %s", ID(m.ID), short(v.LookOf(m.ID).Problem)),
				Needed: "an available voter", Hint: "bring the member back, or choose another one with -to=HOST"}
		}
		if cutOffFromQuorum(v, p.To) {
			return &Refusal{certain: true, Host: p.To, Found: "this voter is not connected to a quorum", Needed: "a voter that reaches a quorum", Hint: "to check the links: status"}
		}
		return closeBehind(v, m)
	}
	return s
}

// to returns the transferee's host, or nil if none was specified.
func (p MoveLeadership) to() []string {
	if p.To == "" {
		return nil
	}
	return []string{p.To}
}

// leadsOn holds when all live voters agree that the leader is on one of these hosts.
func leadsOn(names ...string) Condition {
	return func(v View) error {
		if err := v.agreed(); err != nil {
			return err
		}
		if leader, _ := v.Leader(); !slices.Contains(names, v.HostOf(leader)) {
			return fmt.Errorf("the leader is on %s, not on %s", v.HostOf(leader), strings.Join(names, " or "))
		}
		return nil
	}
}

// closeBehind returns an error if a voter lags too far behind to become the leader
// immediately.
func closeBehind(v View, m Member) error {
	var head uint64
	for _, o := range v.LivingVoters() {
		head = max(head, v.LookOf(o.ID).Index)
	}
	if l := v.LookOf(m.ID); head > l.Applied && head-l.Applied > MaxLag {
		return fmt.Errorf("the voter on %s is %d entries behind, at most %d are allowed", v.HostOf(m), head-l.Applied, MaxLag)
	}
	return nil
}
