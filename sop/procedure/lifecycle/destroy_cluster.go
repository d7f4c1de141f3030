package lifecycle

import (
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// DestroyCluster stops the whole cluster and sets its data aside. It honours etcd_clean and
// etcd_safeguard.
type DestroyCluster struct {
	Clean, Safeguard *bool // override the inventory unless nil
	Stamp            string
}

// String implements Procedure.
func (p DestroyCluster) String() string {
	return "destroyCluster" + overrideFlags(p.Clean, p.Safeguard)
}

// Traits implements plan.HasTraits.
func (p DestroyCluster) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		IsDestructive:  true,
		RemovesCluster: true,
	}
}

// Plan implements Procedure.
func (p DestroyCluster) Plan(v view.View) (plan.Plan, error) {
	pl := step.TeardownPlan(v, guard.CredentialsValid())
	if len(guard.HostsWithEtcd(v)) == 0 {
		pl.Stages = append(step.RecordAuth(step.AuthToBeLost(v)), step.ForgetCluster("delete the record of the cluster"))
		return step.UnlessDone(pl, v), nil
	}
	if err := step.CheckMayReplace(v, p.Clean, p.Safeguard); err != nil {
		return plan.Plan{}, err
	}
	pl.Consent = plan.ConsentFor(v, "set aside", p.String())
	pl.Stages = step.TearDown(v, p.Stamp)
	return step.UnlessDone(pl, v), nil
}
