package rotation

import (
	"errors"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// CARenewable reports whether etcdrill can renew the CA: it is self-signed, and not external.
func CARenewable(v view.View) bool { return !v.Admin.External && pki.SelfIssued(v.Admin.Signer) }

// ClientsNeedRenewedCA says what the user must do between the renewal of the CA and repairMember.
const ClientsNeedRenewedCA = "Copy the renewed files/pki/ca/ca.crt to the clients, " +
	"and renew their expired certificates, before repairMember: " +
	"it restarts the members, which closes the connections that still work."

// planCARenewal is the plan of rotateCerts -ca=renew. It changes only files/pki.
func planCARenewal(v view.View, stamp string) (plan.Plan, error) {
	switch {
	case len(v.Admin.Signer) == 0:
		return plan.Plan{Reached: []plan.Safeguard{guard.SameCA()}}, nil
	case !health.CAExpired(v):
		return plan.OnlyWarning(v, advice.NewNote("the CA has not expired").
			Advise("; to replace it without an outage: %s", advice.RotateCA(view.Trust))), nil
	case !CARenewable(v):
		return plan.Plan{}, &plan.Refusal{
			Safeguard: safeguard.CAKey,
			Found: "the CA is not self-signed, " +
				"or its key is not in files/pki",
			Hint: advice.Say("have its issuer renew it, " +
				"and put the result in files/pki/ca/ca.crt"),
		}
	}
	renewed := func(v view.View) error {
		if health.CAExpired(v) {
			return errors.New("the CA has expired")
		}
		return nil
	}
	pl := plan.Plan{
		NoCluster: true,
		Needs:     []plan.Safeguard{guard.InventoryValid(), guard.NotManagedByKubeadm(), guard.ClocksAgree()},
		Stages: []plan.Stage{{Title: "renew the CA", Steps: []plan.Step{{
			ID:    plan.StepMakeCA,
			Title: string(plan.RenewCAVerb),
			Act:   plan.ChangeCA{Do: plan.RenewCAVerb, Stamp: stamp},
			Until: renewed,
		}}}},
	}
	plan.Warn(&pl, v, advice.NewNote(ClientsNeedRenewedCA))
	return pl, nil
}
