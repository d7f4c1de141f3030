package scenario

import (
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/sop"
)

// securityProcedures change certificates and authentication.
func securityProcedures() []Procedure {
	return []Procedure{{
		Name: "rotateCerts",
		Steps: slices.Concat([]sop.StepID{
			sop.StepIssueCert, sop.StepWriteCert, sop.StepWaitCertServed, sop.StepWaitCluster,
			sop.StepMakeCA, sop.StepTrustCALocally, sop.StepTrustCA, sop.StepSwitchCA, sop.StepCheckClientTLS, sop.StepReissueClientCert,
			sop.StepDistrustCA, sop.StepDistrustCALocally, sop.StepArchiveCA, sop.StepRestartVIPManager, sop.StepWaitVIP,
		}, rollingSteps()),
		Invariants:     rollingInvariants(),
		GoalsFromStart: judge.RotationGoals,
	}, {
		Name: "enableAuth",
		Steps: []sop.StepID{
			sop.StepMakeDir, sop.StepWritePassword, sop.StepAddLogin,
			sop.StepAddRootRole, sop.StepRemoveRootUser, sop.StepAddRootUser, sop.StepGrantRootRole,
			sop.StepAddClientUser, sop.StepWriteClientLogin, sop.StepReloadPatroni, sop.StepRestartVIPManager, sop.StepWaitVIP,
			sop.StepEnableAuth, sop.StepWaitClientsLogIn, sop.StepCheckPostgres,
		},
		GapFactor: 3, // all clients log in at once, and checking passwords is slow
		RehearsalCaveat: "whether production's clients and etcdctl have the right credentials: in the twin they do; " +
			"-plan checks their files",
	}}
}
