package membership

import (
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// planSeveral is the plan of AddMember for a list of hosts: a Relocation that removes nobody. It checks
// every host first, and updates the clients once.
func (p AddMember) planSeveral(v view.View) (plan.Plan, error) {
	hosts := p.hosts()
	if err := checkHostList(v, hosts, "list the hosts to add, separated by commas"); err != nil {
		return plan.Plan{}, err
	}
	if !v.Exists() {
		return plan.Plan{}, procedure.RefuseNoClusterToJoin(v)
	}
	r := Relocation{Targets: hosts, Joining: newRelocation(v, hosts, "").Joining}
	pl := r.plan(v)
	needs := procedure.WithoutSafeguard(r.safeguards(v, guard.ClusterSafeguards(hosts...)), safeguard.Spare)
	pl.Needs = append(needs, pl.Needs...)
	plan.Warn(&pl, v, step.NewMemberLoginWarnings(v)...)
	plan.Warn(&pl, v, view.LayoutWarnings(v)...)
	if voters := len(v.Voters()) + len(r.Joining); voters%2 == 0 {
		plan.Warn(&pl, v, evenVotersWarning(voters))
	}
	pl.Subjects, pl.Expected = hosts, "" // as for one host, there is no estimate
	pl.GiveUp = giveUpCommand(p, v, hosts, nil)
	return step.UnlessDone(pl, v), nil
}
