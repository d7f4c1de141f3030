package maintenance

import (
	"fmt"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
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

// Traits implements plan.HasTraits.
func (p MoveLeadership) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{IgnoresClients: true}
}

// Plan implements Procedure. It has only the essential safeguards, so that the leadership
// can leave an unhealthy host while another member is down.
func (p MoveLeadership) Plan(v view.View) (plan.Plan, error) {
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, procedure.StatusHint())
	}
	if err := p.checkPossible(v); err != nil {
		return plan.Plan{}, err
	}
	return step.UnlessDone(plan.Plan{
		Needs:  guard.ClusterServes(guard.VotersKeepUp()),
		Stages: []plan.Stage{procedure.Stage("transfer the leadership", p.transfer(v))},
	}, v), nil
}

// checkPossible refuses if there is no voter to transfer the leadership to, or no leader to move.
func (p MoveLeadership) checkPossible(v view.View) error {
	switch {
	case len(v.Voters()) < 2:
		return &plan.Refusal{
			Safeguard: safeguard.Heir,
			Found:     "the cluster has only one voter, so no other member can become the leader",
			Hint:      advice.Say("add a member first: %s", advice.AddMember("HOST")),
		}
	case p.To != "":
		return p.checkTargetIsVoter(v)
	case p.From == "":
		// An election was in progress. Its winner may be the member that the user wants to
		// move the leadership away from.
		return &plan.Refusal{
			Safeguard: safeguard.Heir,
			Found:     "the cluster had no leader when it was checked",
			Hint:      advice.Say("run the same command again, or choose the new leader: -to=HOST"),
		}
	}
	return nil
}

// checkTargetIsVoter refuses a target host without a voter, because only a voter can become the leader.
func (p MoveLeadership) checkTargetIsVoter(v view.View) error {
	if err := view.CheckHostName(p.To); err != nil {
		return procedure.RefuseInvalidHost(p.To, err)
	}
	m, listed := v.At(p.To)
	if !listed {
		return &plan.Refusal{
			Safeguard: safeguard.KnownHost, Host: p.To,
			Found: fmt.Sprintf("no member is on %s", p.To),
			Hint:  procedure.ListMembersHint(),
		}
	}
	if m.Learner {
		return &plan.Refusal{
			Safeguard: safeguard.Heir, Host: p.To,
			Found: fmt.Sprintf("member %s is a learner, and a learner cannot become the leader", view.ID(m.ID)),
			Hint:  advice.Say("promote it first: %s", advice.AddMember(p.To)),
		}
	}
	return nil
}

func (p MoveLeadership) transfer(v view.View) plan.Step {
	if p.To == "" {
		needs := procedure.VotersAgree(procedure.HasTransferee(p.From))
		return procedure.TransferLeadership(p.From, nil, guard.LeaderElsewhere(p.From), needs...)
	}
	leader, _ := v.Leader()
	from := v.HostOf(leader)
	return procedure.TransferLeadership(from, []string{p.To}, procedure.LeaderIsOn(p.To), procedure.VotersAgree(p.targetReady(from))...)
}

// targetReady is hasTransferee for the voter that the user has chosen.
func (p MoveLeadership) targetReady(from string) plan.Safeguard {
	s := procedure.HasTransferee(from)
	s.Holds = func(v view.View) error {
		m, _ := v.At(p.To)
		if !v.Alive(m) {
			problem := textfmt.FirstLine(v.LookOf(m.ID).Problem)
			return &plan.Refusal{
				Host:      p.To,
				Found:     fmt.Sprintf("voter %s does not answer: %s", view.ID(m.ID), problem),
				Needed:    "an available voter",
				Hint:      advice.Say("bring the member back, or choose another one with -to=HOST"),
				Permanent: true,
			}
		}
		if plan.IsPartitionedFromQuorum(v, p.To) {
			return &plan.Refusal{
				Host:      p.To,
				Found:     "this voter is not connected to a quorum",
				Needed:    "a voter that reaches a quorum",
				Hint:      advice.Say("to check the links: %s", advice.Status()),
				Permanent: true,
			}
		}
		return checkLag(v, m)
	}
	return s
}

// checkLag returns an error if a voter lags too far behind to become the leader
// immediately.
func checkLag(v view.View, m view.Member) error {
	var head uint64
	for _, o := range v.LivingVoters() {
		head = max(head, v.LookOf(o.ID).Index)
	}
	if l := v.LookOf(m.ID); head > l.Applied && head-l.Applied > plan.MaxLag {
		return fmt.Errorf("the voter on %s is %d entries behind, at most %d are allowed",
			v.HostOf(m), head-l.Applied, plan.MaxLag)
	}
	return nil
}

// InterruptedMove returns the last leadership transfer without a transferee that was
// interrupted after its action was recorded, within the hour before now. That transfer may
// have happened, and must not be repeated. The history is that of moveLeader.
func InterruptedMove(history journal.History, now time.Time) (MoveLeadership, bool) {
	if len(history) == 0 {
		return MoveLeadership{}, false
	}
	last := history[len(history)-1][0].Procedure
	from, hasNoTarget := strings.CutPrefix(last, "moveLeader from ")
	_, wasInterrupted := history.InterruptedAt(last, now)
	return MoveLeadership{From: from}, hasNoTarget && wasInterrupted
}
