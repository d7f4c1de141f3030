package sop

import "github.com/etcdrill/etcdrill/sop/internal/plan"

// A StepID says what a step does. It is stable across releases, so programs match
// it instead of the title. Several steps of one plan can have the same ID, for
// example one for each host.
//
// Underlying type:
//
//	string
//
// Methods:
//
//	Known() bool
//	    Known reports whether id is one of StepIDs.
//	Summary() string
//	    Summary says in a few words what a step with this ID does. It is empty for an
//	    unknown ID.
type StepID = plan.StepID

// The step IDs. Their values are stable.
const (
	StepAddLearner           = plan.StepAddLearner
	StepWaitCaughtUp         = plan.StepWaitCaughtUp
	StepPromote              = plan.StepPromote
	StepTransferLeader       = plan.StepTransferLeader
	StepRemoveMember         = plan.StepRemoveMember
	StepUpdatePeerURL        = plan.StepUpdatePeerURL
	StepAddToInventory       = plan.StepAddToInventory
	StepRemoveFromInventory  = plan.StepRemoveFromInventory
	StepRecordClusterID      = plan.StepRecordClusterID
	StepForgetClusterID      = plan.StepForgetClusterID
	StepStart                = plan.StepStart
	StepStop                 = plan.StepStop
	StepRestart              = plan.StepRestart
	StepRestartLearner       = plan.StepRestartLearner
	StepWaitMember           = plan.StepWaitMember
	StepWaitServing          = plan.StepWaitServing
	StepWaitCluster          = plan.StepWaitCluster
	StepSoak                 = plan.StepSoak
	StepEnableUnit           = plan.StepEnableUnit
	StepDisableUnit          = plan.StepDisableUnit
	StepMaskUnit             = plan.StepMaskUnit
	StepUnmaskUnit           = plan.StepUnmaskUnit
	StepBlockStart           = plan.StepBlockStart
	StepUnblockStart         = plan.StepUnblockStart
	StepResetFailed          = plan.StepResetFailed
	StepDaemonReload         = plan.StepDaemonReload
	StepInstallEtcd          = plan.StepInstallEtcd
	StepInstallEtcdctl       = plan.StepInstallEtcdctl
	StepInstallEtcdutl       = plan.StepInstallEtcdutl
	StepAddSystemUser        = plan.StepAddSystemUser
	StepMakeDir              = plan.StepMakeDir
	StepWriteConfig          = plan.StepWriteConfig
	StepCopyData             = plan.StepCopyData
	StepLinkWAL              = plan.StepLinkWAL
	StepBeginRollout         = plan.StepBeginRollout
	StepFinishRollout        = plan.StepFinishRollout
	StepEditSettings         = plan.StepEditSettings
	StepCopyNamedFile        = plan.StepCopyNamedFile
	StepSetStateExisting     = plan.StepSetStateExisting
	StepWriteUnit            = plan.StepWriteUnit
	StepMakeDropInDir        = plan.StepMakeDropInDir
	StepWriteDropIn          = plan.StepWriteDropIn
	StepRemoveDropIn         = plan.StepRemoveDropIn
	StepBackUpConfig         = plan.StepBackUpConfig
	StepBackUpUnit           = plan.StepBackUpUnit
	StepRemoveConfig         = plan.StepRemoveConfig
	StepRemoveUnit           = plan.StepRemoveUnit
	StepRemoveKey            = plan.StepRemoveKey
	StepSetAsideData         = plan.StepSetAsideData
	StepDeleteData           = plan.StepDeleteData
	StepDeleteConfigDir      = plan.StepDeleteConfigDir
	StepRefreshConfig        = plan.StepRefreshConfig
	StepWriteClientEnv       = plan.StepWriteClientEnv
	StepRefreshClientEnv     = plan.StepRefreshClientEnv
	StepRemoveClientEnv      = plan.StepRemoveClientEnv
	StepRefreshPatroni       = plan.StepRefreshPatroni
	StepRefreshPatronictl    = plan.StepRefreshPatronictl
	StepReloadPatroni        = plan.StepReloadPatroni
	StepCheckPostgres        = plan.StepCheckPostgres
	StepWriteLeaderKeys      = plan.StepWriteLeaderKeys
	StepTagPatroni           = plan.StepTagPatroni
	StepUntagPatroni         = plan.StepUntagPatroni
	StepRecordPatroniStop    = plan.StepRecordPatroniStop
	StepStopPatroni          = plan.StepStopPatroni
	StepRecordPatroniStart   = plan.StepRecordPatroniStart
	StepRestartPatroni       = plan.StepRestartPatroni
	StepAddClientUser        = plan.StepAddClientUser
	StepRecordDivergence     = plan.StepRecordDivergence
	StepStartPatroni         = plan.StepStartPatroni
	StepWaitPatroni          = plan.StepWaitPatroni
	StepStartPostgres        = plan.StepStartPostgres
	StepCompareInstances     = plan.StepCompareInstances
	StepElectPrimary         = plan.StepElectPrimary
	StepWaitPrimary          = plan.StepWaitPrimary
	StepPausePatroni         = plan.StepPausePatroni
	StepRecordStop           = plan.StepRecordStop
	StepRecordStart          = plan.StepRecordStart
	StepResumePatroni        = plan.StepResumePatroni
	StepRefreshVIPManager    = plan.StepRefreshVIPManager
	StepRestartVIPManager    = plan.StepRestartVIPManager
	StepWaitVIP              = plan.StepWaitVIP
	StepRollBackVIPManager   = plan.StepRollBackVIPManager
	StepRestartAfterRollback = plan.StepRestartAfterRollback
	StepCheckVIP             = plan.StepCheckVIP
	StepWriteTarget          = plan.StepWriteTarget
	StepRemoveTarget         = plan.StepRemoveTarget
	StepSnapshot             = plan.StepSnapshot
	StepReplayLog            = plan.StepReplayLog
	StepFetchSnapshot        = plan.StepFetchSnapshot
	StepBeginRestore         = plan.StepBeginRestore
	StepSendSnapshot         = plan.StepSendSnapshot
	StepRestoreData          = plan.StepRestoreData
	StepDeleteWorkDir        = plan.StepDeleteWorkDir
	StepFinishRestore        = plan.StepFinishRestore
	StepDefragment           = plan.StepDefragment
	StepCompact              = plan.StepCompact
	StepCompactAgain         = plan.StepCompactAgain
	StepDisarmAlarm          = plan.StepDisarmAlarm
	StepSendRelease          = plan.StepSendRelease
	StepBackUpRelease        = plan.StepBackUpRelease
	StepInstallRelease       = plan.StepInstallRelease
	StepEnableDowngrade      = plan.StepEnableDowngrade
	StepCancelDowngrade      = plan.StepCancelDowngrade
	StepWaitStorageVersion   = plan.StepWaitStorageVersion
	StepWaitClusterVersion   = plan.StepWaitClusterVersion
	StepMakeCA               = plan.StepMakeCA
	StepIssueCert            = plan.StepIssueCert
	StepWriteCACert          = plan.StepWriteCACert
	StepWriteCert            = plan.StepWriteCert
	StepWriteKey             = plan.StepWriteKey
	StepWaitCertServed       = plan.StepWaitCertServed
	StepTrustCALocally       = plan.StepTrustCALocally
	StepTrustCA              = plan.StepTrustCA
	StepSwitchCA             = plan.StepSwitchCA
	StepReissueClientCert    = plan.StepReissueClientCert
	StepCheckClientTLS       = plan.StepCheckClientTLS
	StepDistrustCA           = plan.StepDistrustCA
	StepDistrustCALocally    = plan.StepDistrustCALocally
	StepArchiveCA            = plan.StepArchiveCA
	StepAddRootRole          = plan.StepAddRootRole
	StepRemoveRootUser       = plan.StepRemoveRootUser
	StepAddRootUser          = plan.StepAddRootUser
	StepGrantRootRole        = plan.StepGrantRootRole
	StepWriteClientLogin     = plan.StepWriteClientLogin
	StepEnableAuth           = plan.StepEnableAuth
	StepWaitClientsLogIn     = plan.StepWaitClientsLogIn
	StepWritePassword        = plan.StepWritePassword
	StepAddLogin             = plan.StepAddLogin
	StepRecordUsers          = plan.StepRecordUsers
)

// StepIDs returns the IDs of all steps that the built-in procedures can plan.
func StepIDs() []StepID { return plan.StepIDs() }
