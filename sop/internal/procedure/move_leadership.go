package procedure

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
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

func (p MoveLeadership) traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{IgnoresClients: true}
}

// Plan implements Procedure. It has only the essential safeguards, so that the leadership
// can leave an unhealthy host while another member is down.
func (p MoveLeadership) Plan(v view.View) (plan.Plan, error) {
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, "to diagnose the cluster: status")
	}
	if len(v.Voters()) < 2 {
		return plan.Plan{}, plan.Refuse("heir", "", "add a member first: addMember HOST", "the cluster has only one voter, "+
			"so no other member can become the leader")
	}
	if p.From == "" && p.To == "" {
		// An election was in progress. Its winner may be the member that the user wants to
		// move the leadership away from.
		return plan.Plan{}, plan.Refuse("heir", "", "run the same command again, or choose the new leader: -to=HOST", "the cluster had no leader when it was checked")
	}
	from, until := p.From, guard.LeaderElsewhere(p.From)
	if p.To != "" {
		if err := p.checkTargetIsVoter(v); err != nil {
			return plan.Plan{}, err
		}
		until = leaderIsOn(p.To)
		leader, _ := v.Leader()
		from = v.HostOf(leader)
	}
	return step.UnlessDone(plan.Plan{
		Needs: []plan.Safeguard{guard.InventoryValid(), guard.NotManagedByKubeadm(), guard.CredentialsValid(), guard.QuorumHolds(), guard.OneCluster(), guard.ClusterIDAsRecorded(), guard.SameMemberList(), guard.VotersKeepUp()},
		Stages: []plan.Stage{{Title: "transfer the leadership", Steps: []plan.Step{
			{ID: plan.StepTransferLeader, Title: "transfer the leadership", Act: plan.MoveLeader{From: from, To: p.transferees()}, Until: until, Patience: plan.Electing, Etcd: true,
				Needs: []plan.Safeguard{guard.QuorumHolds(), guard.OneCluster(), guard.SameMemberList(), p.transfereeReady(from)}},
		}}},
	}, v), nil
}

// checkTargetIsVoter refuses a target host without a voter, because only a voter can become the leader.
func (p MoveLeadership) checkTargetIsVoter(v view.View) error {
	const hint = "to list the members: status"
	if err := view.CheckHostName(p.To); err != nil {
		return plan.Refuse("valid-host", p.To, "write the host exactly as in the inventory", "%v", err)
	}
	m, ok := v.At(p.To)
	if !ok {
		return plan.Refuse("known-host", p.To, hint, "no member is on %s", p.To)
	}
	if m.Learner {
		return plan.Refuse("heir", p.To, "promote it first: addMember "+p.To, "member %s is a learner, and a learner cannot become the leader", view.ID(m.ID))
	}
	return nil
}

func (p MoveLeadership) transfereeReady(from string) plan.Safeguard {
	s := hasTransferee(from)
	if p.To == "" {
		return s
	}
	s.Holds = func(v view.View) error {
		m, _ := v.At(p.To)
		if !v.Alive(m) {
			return new(plan.WithPermanent(plan.Refusal{Host: p.To, Found: fmt.Sprintf("voter %s does not answer: %s", view.ID(m.ID), view.FirstLine(v.LookOf(m.ID).Problem)),
				Needed: "an available voter", Hint: "bring the member back, or choose another one with -to=HOST"}, true))
		}
		if plan.IsPartitionedFromQuorum(v, p.To) {
			return new(plan.WithPermanent(plan.Refusal{Host: p.To, Found: "this voter is not connected to a quorum", Needed: "a voter that reaches a quorum", Hint: "to check the links: status"}, true))
		}
		return checkLag(v, m)
	}
	return s
}

// transferees returns the transferee's host, or nil if none was specified.
func (p MoveLeadership) transferees() []string {
	if p.To == "" {
		return nil
	}
	return []string{p.To}
}

// leaderIsOn holds when all live voters agree that the leader is on one of these hosts.
func leaderIsOn(names ...string) plan.Condition {
	return func(v view.View) error {
		if err := view.CheckLeaderAgreed(v); err != nil {
			return err
		}
		if leader, _ := v.Leader(); !slices.Contains(names, v.HostOf(leader)) {
			return fmt.Errorf("the leader is on %s, not on %s", v.HostOf(leader), strings.Join(names, " or "))
		}
		return nil
	}
}

// checkLag returns an error if a voter lags too far behind to become the leader
// immediately.
func checkLag(v view.View, m view.Member) error {
	var head uint64
	for _, o := range v.LivingVoters() {
		head = max(head, v.LookOf(o.ID).Index)
	}
	if l := v.LookOf(m.ID); head > l.Applied && head-l.Applied > plan.MaxLag {
		return fmt.Errorf("the voter on %s is %d entries behind, at most %d are allowed", v.HostOf(m), head-l.Applied, plan.MaxLag)
	}
	return nil
}

// CutOffMove returns the last leadership transfer without a transferee that was
// interrupted after its action was recorded, within the hour before now. That transfer may
// have happened, and must not be repeated.
func CutOffMove(s *observe.Site, now time.Time) (MoveLeadership, bool) {
	for _, name := range slices.Backward(observe.GlobIn(s.RunsDir(), "*-moveLeader*/journal.jsonl")) { // names sort by start time
		records := s.ReadOwnRun(name)
		if len(records) == 0 {
			continue
		}
		from, away := strings.CutPrefix(records[0].Procedure, "moveLeader from ")
		_, off := s.CutOff(records[0].Procedure, now)
		return MoveLeadership{From: from}, away && off
	}
	return MoveLeadership{}, false
}
