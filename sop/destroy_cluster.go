package sop

// DestroyCluster stops the whole cluster and sets its data aside. It honours etcd_clean and
// etcd_safeguard.
type DestroyCluster struct {
	Clean, Safeguard *bool // override the inventory unless nil
	Stamp            string
}

// String implements Procedure.
func (p DestroyCluster) String() string { return "destroyCluster" + overrides(p.Clean, p.Safeguard) }

func (p DestroyCluster) traits() procedureTraits { return procedureTraits{removesCluster: true} }

// Lossy implements Destructive.
func (p DestroyCluster) Lossy() {}

// Plan implements Procedure.
func (p DestroyCluster) Plan(v View) (Plan, error) {
	plan := takingDown(v, mayAdminister())
	if len(v.hostsWithEtcd()) == 0 {
		plan.Stages = []Stage{forgetCluster("delete the record of the cluster")}
		return plan.ifOpen(v), nil
	}
	if err := mayReplace(v, p.Clean, p.Safeguard); err != nil {
		return Plan{}, err
	}
	plan.Consent = v.consent("set aside", p.String())
	plan.Stages = takeDown(v, p.Stamp)
	return plan.ifOpen(v), nil
}
