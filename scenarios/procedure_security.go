package scenarios

import (
	"context"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/host"
)

// The phases of a CA rotation, as scenarios run them.
const (
	trustCA  = "rotateCerts -ca=trust"
	signCA   = "rotateCerts -ca=sign -waive=unknown-clients -reason=scenario"
	retireCA = "rotateCerts -ca=retire -waive=unknown-clients -reason=scenario"
)

// securityProcedures change certificates and authentication.
func securityProcedures() []procedureRecord {
	return []procedureRecord{{
		name: "rotateCerts",
		steps: slices.Concat([]sop.StepID{
			sop.StepIssueCert, sop.StepWriteCert, sop.StepWaitCertServed, sop.StepWaitCluster,
			sop.StepMakeCA, sop.StepTrustCALocally, sop.StepTrustCA, sop.StepSwitchCA, sop.StepCheckClientTLS, sop.StepReissueClientCert,
			sop.StepDistrustCA, sop.StepDistrustCALocally, sop.StepArchiveCA, sop.StepRestartVIPManager, sop.StepWaitVIP,
		}, rollingSteps()),
		invariants:     rollingInvariants(),
		goalsFromStart: rotationGoals,
	}, {
		name: "enableAuth",
		steps: []sop.StepID{
			sop.StepMakeDir, sop.StepWritePassword, sop.StepAddLogin,
			sop.StepAddRootRole, sop.StepRemoveRootUser, sop.StepAddRootUser, sop.StepGrantRootRole, sop.StepEnableAuth, sop.StepWaitClientsLogIn, sop.StepCheckPostgres,
		},
		gapFactor: 3, // all clients log in at once, and checking passwords is slow
	}}
}

// rotationGoals: every member has other certificates than before. If the trusted CAs
// change, every member was restarted too, because etcd reads them only at its start.
func rotationGoals(ctx context.Context, ev *evidence, args []string) ([]goal, error) {
	// Certificates have times in whole seconds: one of this very second would count as new.
	if err := pause(ctx, time.Until(time.Now().Truncate(time.Second).Add(time.Second))); err != nil {
		return nil, err
	}
	if phase := strideOf(args); phase == "" || phase == sop.Sign {
		return ev.renewed(ctx, "certificates", func(name string, f host.Facts) string { return string(f.Files[ev.rig.paths(name).Cert].Content) })
	}
	trusted, err := ev.renewed(ctx, "certificates", func(name string, f host.Facts) string { return string(f.Files[ev.rig.paths(name).CA].Content) })
	if err != nil {
		return nil, err
	}
	restarted, err := ev.restartedGoal(ctx)
	return append(trusted, restarted...), err
}
