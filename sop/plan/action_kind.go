package plan

// An ActKind says what an action changes. It is stable across releases, so programs
// match it instead of the action's text.
type ActKind string

// Calls to etcd.
const (
	ActAddLearner      ActKind = "add-learner"
	ActPromote         ActKind = "promote"
	ActRemoveMember    ActKind = "remove-member"
	ActUpdatePeerURL   ActKind = "update-peer-url"
	ActTransferLeader  ActKind = "transfer-leader"
	ActEnableDowngrade ActKind = "enable-downgrade"
	ActCancelDowngrade ActKind = "cancel-downgrade"
	ActDefragment      ActKind = "defragment"
	ActCompact         ActKind = "compact"
	ActDisarmAlarm     ActKind = "disarm-alarm"
	ActWriteLeaderKeys ActKind = "write-leader-keys" // Patroni's, in a new cluster
	ActPausePatroni    ActKind = "pause-patroni"
	ActResumePatroni   ActKind = "resume-patroni"
	ActAddRole         ActKind = "add-role"
	ActAddUser         ActKind = "add-user"
	ActRemoveUser      ActKind = "remove-user"
	ActChangePassword  ActKind = "change-password"
	ActGrantRole       ActKind = "grant-role"
	ActEnableAuth      ActKind = "enable-auth"
	ActDisableAuth     ActKind = "disable-auth" // only in a rollback
	ActCallEtcd        ActKind = "call-etcd"    // a function of a user's procedure
)

// Steps of a runbook.
const (
	ActPutKey          ActKind = "put-key"
	ActDeleteKeys      ActKind = "delete-keys"
	ActRemoveRole      ActKind = "remove-role"
	ActGrantPermission ActKind = "grant-permission"
	ActCallLocal       ActKind = "call-local" // a function on the admin host
)

// Changes on the admin host.
const (
	ActSaveSnapshot        ActKind = "save-snapshot"
	ActFetchSnapshot       ActKind = "fetch-snapshot"
	ActAddToInventory      ActKind = "add-to-inventory"
	ActRemoveFromInventory ActKind = "remove-from-inventory"
	ActRecordClusterID     ActKind = "record-cluster-id"
	ActForgetClusterID     ActKind = "forget-cluster-id"
	ActRecordRestore       ActKind = "record-restore"
	ActRecordUsers         ActKind = "record-users"
	ActMakeCA              ActKind = "make-ca"
	ActChangeCA            ActKind = "change-ca"
	ActIssueCert           ActKind = "issue-cert"
)

// Changes on a member's or a client's host.
const (
	ActStartEtcd         ActKind = "start-etcd"
	ActStopEtcd          ActKind = "stop-etcd"
	ActRestartEtcd       ActKind = "restart-etcd"
	ActSystemctl         ActKind = "systemctl" // any other verb, or a client's unit
	ActReloadPatroni     ActKind = "reload-patroni"
	ActStartPostgres     ActKind = "start-postgres"
	ActSearchWAL         ActKind = "search-wal" // of PostgreSQL; it only reads
	ActWriteFile         ActKind = "write-file"
	ActRemoveFile        ActKind = "remove-file"
	ActMakeDir           ActKind = "make-dir"
	ActRefreshEndpoints  ActKind = "refresh-endpoints"
	ActRollBackEndpoints ActKind = "roll-back-endpoints"
	ActEditTrust         ActKind = "edit-trust"
	ActReissueCert       ActKind = "reissue-cert"
	ActSetAside          ActKind = "set-aside"       // moves the contents of a directory aside
	ActDelete            ActKind = "delete"          // deletes the contents of a directory
	ActDeleteWorkDir     ActKind = "delete-work-dir" // deletes a temporary copy of the data
	ActInstallProgram    ActKind = "install-program" // a binary or a package
	ActAddSystemUser     ActKind = "add-system-user"
	ActSendFile          ActKind = "send-file"
	ActRestoreData       ActKind = "restore-data"
	ActReplayLog         ActKind = "replay-log"
	ActCopyData          ActKind = "copy-data"
	ActLinkDir           ActKind = "link-dir"
	ActHostLock          ActKind = "host-lock" // takes or releases a host's lock
	ActHostLog           ActKind = "host-log"  // writes a line to a host's journal
	ActCommand           ActKind = "command"   // of a user's procedure
)

// KindOf returns the kind of an action. It is empty for nil and for a type that this
// package cannot execute.
func KindOf(a Act) ActKind { return TraitsOfAction(a).Kind }

// HostOfAct returns the host that an action is about: the host that it changes, or the
// host of the member that it adds, promotes, removes or takes the leadership from. It is
// empty for an action on the whole cluster.
func HostOfAct(a Act) string { return TraitsOfAction(a).Host }
