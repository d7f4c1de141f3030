// Code generated from sop/target by "go generate ./cmd/..."; DO NOT EDIT.

package advice

// The targets that read the inventory or the cluster.
const (
	TargetClientEnv      TargetName = "clientEnv"
	TargetAlarmList      TargetName = "alarm:list"
	TargetStatus         TargetName = "status"
	TargetInventoryCheck TargetName = "inventory:check"
	TargetApply          TargetName = "apply"
	TargetAddMember      TargetName = "addMember"
	TargetRemoveMember   TargetName = "removeMember"
	TargetReplaceMember  TargetName = "replaceMember"
	TargetMigrate        TargetName = "migrate"
	TargetReloadConfig   TargetName = "reloadConfig"
	TargetRestart        TargetName = "restart"
	TargetUpgrade        TargetName = "upgrade"
	TargetMoveLeader     TargetName = "moveLeader"
	TargetDefrag         TargetName = "defrag"
	TargetCompact        TargetName = "compact"
	TargetAlarmDisarm    TargetName = "alarm:disarm"
	TargetRotateCerts    TargetName = "rotateCerts"
	TargetEnableAuth     TargetName = "enableAuth"
	TargetStopCluster    TargetName = "stopCluster"
	TargetPausePatroni   TargetName = "pausePatroni"
	TargetStartCluster   TargetName = "startCluster"
	TargetSnapshot       TargetName = "snapshot"
	TargetRestore        TargetName = "restore"
	TargetStartMember    TargetName = "startMember"
	TargetStopMember     TargetName = "stopMember"
	TargetRepairMember   TargetName = "repairMember"
	TargetForgetHost     TargetName = "forgetHost"
	TargetCreateCluster  TargetName = "createCluster"
	TargetDestroyCluster TargetName = "destroyCluster"
	TargetPurgeCluster   TargetName = "purgeCluster"
	TargetPurgeHost      TargetName = "purgeHost"
)
