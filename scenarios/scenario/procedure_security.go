package scenario

import (
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// securityProcedures change certificates and authentication.
func securityProcedures() []Procedure {
	return []Procedure{{
		Name: "rotateCerts",
		Steps: slices.Concat([]plan.StepID{
			plan.StepIssueCert, plan.StepWriteCert, plan.StepWaitCertServed, plan.StepWaitCluster,
			plan.StepMakeCA, plan.StepTrustCALocally, plan.StepTrustCA, plan.StepSwitchCA, plan.StepCheckClientTLS, plan.StepReissueClientCert,
			plan.StepDistrustCA, plan.StepDistrustCALocally, plan.StepArchiveCA, plan.StepRestartVIPManager, plan.StepWaitVIP,
		}, rollingSteps()),
		Invariants:     rollingInvariants(),
		GoalsFromStart: judge.RotationGoals,
	}, {
		Name: "enableAuth",
		Steps: []plan.StepID{
			plan.StepMakeDir, plan.StepWritePassword, plan.StepAddLogin,
			plan.StepAddRootRole, plan.StepRemoveRootUser, plan.StepAddRootUser, plan.StepGrantRootRole,
			plan.StepAddClientUser, plan.StepWriteClientLogin, plan.StepReloadPatroni, plan.StepRestartVIPManager, plan.StepWaitVIP,
			plan.StepAddTemporaryUser, plan.StepChangePassword, plan.StepRemoveTemporaryUser,
			plan.StepEnableAuth, plan.StepWaitClientsLogIn, plan.StepCheckPostgres,
		},
		GapFactor: 3, // all clients log in at once, and checking passwords is slow
		RehearsalCaveat: "whether production's clients and etcdctl have the right credentials: in the twin they do; " +
			"-plan checks their files. Nor does the twin change a password",
	}}
}
