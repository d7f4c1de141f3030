package procedure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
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
	if err := checkHosts(v, p.Hosts); err != nil {
		return plan.Plan{}, err
	}
	// A stray cluster is stopped whole. Safeguard remembered-cluster has to be waived for that.
	stray := view.JoinHosts(health.StrayMembers(v)) == strings.Join(p.Hosts, ",")
	var quorum []plan.Safeguard
	if !stray {
		quorum = append(quorum, keepsQuorum(p.Hosts))
	}
	needs := append([]plan.Safeguard{guard.InventoryValid(), guard.NotManagedByKubeadm(), guard.HostsReachable(p.Hosts...), guard.CredentialsValid(), guard.ClusterIDAsRecorded()}, quorum...)
	pl := plan.Plan{Needs: needs, Reached: []plan.Safeguard{guard.HostsReachable(p.Hosts...)}, NoCluster: !v.Linear || stray, Parting: p.Hosts}
	var staying []string
	for _, m := range v.LivingVoters() {
		if h := v.HostOf(m); !slices.Contains(p.Hosts, h) {
			staying = append(staying, h)
		}
	}
	var steps []plan.Step
	for _, h := range p.Hosts {
		if s := view.MemberStateOn(v, h); s.Data == view.DataForeign {
			pl.Needs = append(pl.Needs, guard.DataBelongsToCluster(h))
		} else if v.Linear && s.Alive && !s.Member.Learner && !stray {
			steps = append(steps, plan.Step{ID: plan.StepTransferLeader, Title: "transfer the leadership", Host: h, Act: plan.MoveLeader{From: h, To: staying},
				Until: plan.AnyOf(guard.UnitStopped(h), othersAgreeOnLeader(s.Member.ID, h)), Patience: plan.Electing, Etcd: true, Needs: []plan.Safeguard{hasTransferee(h, staying...)}})
		}
		stop := step.WithSafeguards(step.StopUnit(v, h), quorum...)
		stop.Patience = plan.Starting // systemd kills a process that hangs only after its own timeout
		steps = append(steps, stop)
	}
	pl.Stages = []plan.Stage{{Title: "stop etcd", Steps: steps}}
	return step.UnlessDone(pl, v), nil
}

// keepsQuorum: a cluster that serves, or may serve out of our sight, has a quorum without
// the members on some hosts.
func keepsQuorum(names []string) plan.Safeguard {
	return plan.Safeguard{Name: "votes", Show: "etcdctl endpoint status --cluster",
		Holds: func(v view.View) error {
			now := view.MemberStatesWhere(v, func(s view.MemberState) bool {
				if v.Linear {
					return s.Alive && !s.Member.Learner && view.CountsForQuorum(v, s.Member)
				}
				return (s.Listed || !v.Exists()) && !s.Member.Learner && !s.HasLostData() && (s.Alive || s.Unit.Active == "active")
			})
			left := slices.DeleteFunc(slices.Clone(now), func(s view.MemberState) bool { return slices.Contains(names, s.Host) })
			if need := view.Quorum(view.ClusterSize(v)); (v.Linear || len(now) >= need) && len(left) < need && len(left) < len(now) {
				return &plan.Refusal{Found: fmt.Sprintf("%d of %d voters would be left", len(left), view.ClusterSize(v)), Needed: fmt.Sprintf("%d running voters", need),
					Hint: "stop fewer members, or start the stopped ones first"}
			}
			return nil
		}}
}
