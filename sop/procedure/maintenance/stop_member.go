package maintenance

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// StopMember stops etcd on some hosts. The members stay in the cluster and keep their
// data, and StartMember starts them again. It never stops a quorum that serves,
// except that of a stray cluster, while the recorded one has its data on a majority of the hosts.
type StopMember struct {
	Hosts []string // inventory names
}

// String implements Procedure.
func (p StopMember) String() string { return "stopMember " + strings.Join(p.Hosts, ",") }

// Plan implements Procedure.
func (p StopMember) Plan(v view.View) (plan.Plan, error) {
	if err := procedure.CheckHosts(v, p.Hosts); err != nil {
		return plan.Plan{}, err
	}
	var steps []plan.Step
	for _, h := range p.Hosts {
		steps = append(steps, p.transferLeadership(v, h)...)
		steps = append(steps, procedure.StopAndAwaitSilence(v, h))
	}
	pl := plan.Plan{
		Needs:     p.safeguards(v),
		Reached:   []plan.Safeguard{guard.HostsReachable(p.Hosts...)},
		NoCluster: !v.Linear || p.stopsStrayCluster(v),
		Leaving:   p.Hosts,
		Stages:    []plan.Stage{procedure.Stage("stop etcd", steps...)},
	}
	plan.Warn(&pl, v, step.ClientsThatCannotStart(v, p.Hosts)...)
	if !pl.NoCluster {
		pl.Needs = append(pl.Needs, p.noOtherIsCorrupt())
	}
	if !p.stopsStrayCluster(v) {
		plan.ForbidOutage(&pl)
	}
	return step.UnlessDone(pl, v), nil
}

// noOtherIsCorrupt keeps a member running whose data may be the right one.
func (p StopMember) noOtherIsCorrupt() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.NoAlarm, func(v view.View) error {
		for _, alarm := range view.ActiveAlarms(v) {
			corrupt, isListed := v.ByID(alarm.Member)
			if alarm.Kind == "CORRUPT" && isListed && !slices.Contains(p.Hosts, v.HostOf(corrupt)) {
				return &plan.Refusal{
					Found: "a CORRUPT alarm is raised for the member on " + v.HostOf(corrupt) +
						", and a member that stops forgets the hash that shows which data is right",
					Needed: "no CORRUPT alarm for another member",
					Hint:   advice.Say("repair the corrupt member first: %s", advice.StatusAsRoot()),
				}
			}
		}
		return nil
	}))
}

// stopsStrayCluster reports whether the hosts are those of a stray cluster, which is stopped whole.
// Safeguard remembered-cluster has to be waived for that.
func (p StopMember) stopsStrayCluster(v view.View) bool {
	return view.JoinHosts(health.StrayMembers(v)) == strings.Join(p.Hosts, ",")
}

// transferLeadership moves the leadership to a voter that keeps running, if the member on h could have it.
func (p StopMember) transferLeadership(v view.View, h string) []plan.Step {
	s := view.MemberStateOn(v, h)
	isOwnLiveVoter := s.Data != view.DataForeign && s.Alive && !s.Member.Learner
	if !isOwnLiveVoter || !v.Linear || p.stopsStrayCluster(v) {
		return nil
	}
	var staying []string
	for _, m := range v.LivingVoters() {
		if other := v.HostOf(m); !slices.Contains(p.Hosts, other) {
			staying = append(staying, other)
		}
	}
	moved := plan.AnyOf(guard.UnitStopped(h), procedure.OthersAgreeOnLeader(s.Member.ID, h))
	transfer := procedure.TransferLeadership(h, staying, moved, procedure.HasTransferee(h, staying...))
	transfer.Host = h
	return []plan.Step{transfer}
}

// safeguards returns the safeguards that must hold before the first change.
func (p StopMember) safeguards(v view.View) []plan.Safeguard {
	needs := []plan.Safeguard{
		guard.InventoryValid(),
		guard.NotManagedByKubeadm(),
		guard.HostsReachable(p.Hosts...),
		guard.CredentialsValid(),
		guard.ClusterIDAsRecorded(),
	}
	for _, h := range p.Hosts {
		if view.MemberStateOn(v, h).Data == view.DataForeign {
			needs = append(needs, guard.DataBelongsToCluster(h))
		}
	}
	return needs
}
