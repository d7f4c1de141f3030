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
		sweeps: []sweepSetup{
			{name: "rotate", base: Scenario{Procedure: "rotateCerts"}},
			{name: "rotate-ca-trust", base: Scenario{Procedure: trustCA}},
			{name: "rotate-ca-sign", base: Scenario{Start: Start{Before: []string{trustCA}}, Procedure: signCA}},
			{name: "rotate-ca-retire", base: Scenario{Start: Start{Before: []string{trustCA, signCA}}, Procedure: retireCA}},
			{name: "rotate-ca-abandon", base: Scenario{Start: Start{Before: []string{trustCA}}, Procedure: "rotateCerts -ca=abandon"}},
		},
		twin: twinSetup{
			prepare: func(t *twin, _ RehearseSpec) error {
				if strideOf(t.args) != "" {
					t.unknown = append(t.unknown, "whether production's other clients trust the new CA and have certificates from it: in the twin they do, and unknown-clients is waived")
				}
				return nil
			},
			adjust: (*twin).withEarlierPhases,
		},
	}, {
		name: "enableAuth",
		steps: []sop.StepID{
			sop.StepMakeDir, sop.StepWritePassword, sop.StepAddLogin,
			sop.StepAddRootRole, sop.StepRemoveRootUser, sop.StepAddRootUser, sop.StepGrantRootRole, sop.StepEnableAuth, sop.StepWaitClientsLogIn, sop.StepCheckPostgres,
		},
		gapFactor: 3, // all clients log in at once, and checking passwords is slow
		sweeps: []sweepSetup{{name: "enable-auth", sampled: true,
			base: Scenario{Start: Start{Users: true}, Procedure: "enableAuth", Inspections: []Inspection{asksForUsers()}}}},
		twin: twinSetup{
			caveat: "whether production's clients and etcdctl have the right credentials: in the twin they do; -plan checks their files",
			adjust: func(t *twin, _ *executor, _ *invocation) []invocation {
				if t.production != nil && t.production.Capture.Auth {
					return nil // the twin has its users
				}
				return usersInvocations()
			},
		},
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
