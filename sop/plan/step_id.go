package plan

import "github.com/etcdrill/etcdrill/sop/view"

// A StepID says what a step does. It is stable across releases, so programs match
// it instead of the title. Several steps of one plan can have the same ID, for
// example one for each host.
type StepID string

// A StepKind is a step ID with what its steps do.
type StepKind struct {
	ID      StepID
	Summary string
}

// StepAreas declares every step ID. `go generate ./cmd/...` writes their constants and their page of the manual.
var StepAreas = []struct {
	Name  string
	Kinds []StepKind
}{
	{"Membership and leadership", []StepKind{
		{"add-learner", "add a member as a learner"},
		{"wait-caught-up", "wait until the learner is in sync with the leader"},
		{"promote", "promote the learner to a voter"},
		{"transfer-leader", "transfer the leadership"},
		{"remove-member", "remove a member from the cluster"},
		{"update-peer-url", "correct a member's peer URL in the member list"},
		{"add-to-inventory", "add the host to the inventory"},
		{"remove-from-inventory", "remove the host from the inventory"},
		{"record-cluster-id", "record the cluster ID on the admin host"},
		{"forget-cluster-id", "delete the recorded cluster ID"},
	}},
	{"The etcd service", []StepKind{
		{"start", "start etcd"},
		{"stop", "stop etcd"},
		{"restart", "restart etcd"},
		{"restart-learner", "restart a learner that has not published its name"},
		{"wait-member", "wait until the member responds"},
		{"wait-serving", "wait until the new member serves requests"},
		{"wait-cluster", "wait until the members respond and have a leader"},
		{"record-stop", "record on the host that the cluster is stopped for a planned outage"},
		{"record-start", "remove that record"},
		{"soak", "pause between two members"},
		{"enable-unit", "enable the systemd unit"},
		{"disable-unit", "disable the systemd unit"},
		{"mask-unit", "mask the systemd unit (only in journals of the first release)"},
		{"unmask-unit", "unmask the systemd unit"},
		{"block-start", "write the drop-in that keeps a removed member's unit from starting"},
		{"unblock-start", "remove the drop-in of a removed member"},
		{"reset-failed", "clear the failed state of the systemd unit"},
		{"daemon-reload", "make systemd reload its unit files"},
	}},
	{"Programs and files of a member", []StepKind{
		{"install-etcd", "install etcd on a new host"},
		{"install-etcdctl", "install etcdctl"},
		{"install-etcdutl", "install etcdutl"},
		{"add-system-user", "create the system user that runs etcd"},
		{"make-dir", "create a directory"},
		{"write-config", "write etcd.conf"},
		{"edit-settings", "change settings in the configuration"},
		{"copy-named-file", "copy a file that a setting names from another member"},
		{"set-state-existing", "set initial-cluster-state to existing"},
		{"write-unit", "write the systemd unit"},
		{"make-drop-in-dir", "create the directory for the unit's drop-ins"},
		{"write-drop-in", "write a drop-in: it lifts the start timeout during a join, or names moved data"},
		{"remove-drop-in", "remove the join drop-in"},
		{"back-up-config", "copy the configuration before it is removed, replaced or edited"},
		{"back-up-unit", "copy the systemd unit before it is removed"},
		{"remove-config", "remove etcd.conf"},
		{"remove-unit", "remove the systemd unit"},
		{"remove-key", "remove the member's private key"},
		{"set-aside-data", "move the member's data aside"},
		{"copy-data", "copy the member's data to its new directory, and verify the copy"},
		{"link-wal", "link member/wal in the data directory to a WAL that is elsewhere"},
		{"begin-rollout", "record on the host which ports and directories change"},
		{"finish-rollout", "remove that record, apart from the paths of old copies"},
		{"delete-data", "delete the member's data"},
		{"delete-config-dir", "empty the configuration directory"},
	}},
	{"Endpoint lists and clients", []StepKind{
		{"refresh-config", "update initial-cluster in etcd.conf"},
		{"write-client-env", "write etcdctl.sh"},
		{"refresh-client-env", "update the endpoints in etcdctl.sh"},
		{"remove-client-env", "remove etcdctl.sh"},
		{"refresh-patroni", "update the endpoints in patroni.yml"},
		{"refresh-patronictl", "update the endpoints in patronictl.yml"},
		{"reload-patroni", "reload Patroni"},
		{"check-postgres", "check that a PostgreSQL cluster keeps running"},
		{"refresh-vip-manager", "update the endpoints in vip-manager.yml"},
		{"restart-vip-manager", "restart vip-manager"},
		{"wait-vip", "wait until the VIP is up"},
		{"roll-back-vip-manager", "restore the old endpoints if the VIP stays down"},
		{"restart-after-rollback", "restart vip-manager with the old endpoints"},
		{"check-vip", "check that the VIP is up with the new endpoints"},
		{"write-target", "write a monitoring target"},
		{"remove-target", "remove a monitoring target"},
	}},
	{"Recovery under Patroni", []StepKind{
		{"write-leader-keys", "record the keys that a new cluster starts with, which pause Patroni"},
		{"pause-patroni", "pause Patroni for a planned outage or a repair"},
		{"tag-patroni", "fence an instance that may lack rows with the tag nofailover, and wait until Patroni has loaded it"},
		{"untag-patroni", "remove that tag"},
		{"block-host", "keep a silent host whose instance may lack rows from etcd's ports, on the host of a member"},
		{"unblock-host", "lift that block"},
		{"search-wal", "read all the WAL that an instance would replay, to find a damaged record"},
		{"record-patroni-stop", "record on the host that Patroni is stopped for a repair"},
		{"stop-patroni", "stop a Patroni that could promote an instance which lacks rows"},
		{"record-patroni-start", "remove the record of a fence, or the drop-in that blocks the start of Patroni"},
		{"restart-patroni", "restart a Patroni that does not reach etcd while its cluster is paused"},
		{"add-client-user", "create the user that Patroni or vip-manager logs in as"},
		{"record-divergence", "record which instances have different WAL records, for later runs"},
		{"start-patroni", "start a stopped Patroni whose instance may have the newest data, or that a repair has stopped"},
		{"wait-patroni", "wait until Patroni reports the pause, has stopped, or has loaded its tags"},
		{"start-postgres", "have a paused Patroni start PostgreSQL"},
		{"compare-instances", "wait until the instance with the newest data is known"},
		{"elect-primary", "have that instance take the leader key"},
		{"wait-primary", "wait until it runs as the primary, and holds that key"},
		{"resume-patroni", "end Patroni's pause"},
	}},
	{"Snapshots and restore", []StepKind{
		{"snapshot", "save and verify a snapshot"},
		{"replay-log", "replay the WAL in a copy of a member's data"},
		{"fetch-snapshot", "fetch a backend file as a snapshot and verify it"},
		{"begin-restore", "record which snapshot is being restored"},
		{"send-snapshot", "copy the snapshot to the host"},
		{"restore-data", "create the member's data from the snapshot"},
		{"delete-work-dir", "delete a temporary copy of the data"},
		{"finish-restore", "record that the restore is complete"},
	}},
	{"Maintenance", []StepKind{
		{"defragment", "defragment a member"},
		{"compact", "compact the key history"},
		{"compact-again", "compact one more revision, so that etcd reports the free space"},
		{"disarm-alarm", "disarm an alarm"},
	}},
	{"Upgrade and downgrade", []StepKind{
		{"send-release", "copy the new etcd binary to the host"},
		{"back-up-release", "keep a copy of the old etcd binary"},
		{"install-release", "install the new etcd binary or package"},
		{"enable-downgrade", "enable a downgrade"},
		{"cancel-downgrade", "cancel a downgrade"},
		{"wait-storage-version", "wait until the members have converted their data"},
		{"wait-cluster-version", "wait for the cluster version"},
	}},
	{"Certificates", []StepKind{
		{"make-ca", "create a CA"},
		{"issue-cert", "issue the member's certificate"},
		{"write-ca-cert", "write ca.crt"},
		{"write-cert", "write server.crt"},
		{"write-key", "write server.key"},
		{"wait-cert-served", "wait until the member presents the new certificate"},
		{"trust-ca-locally", "trust the new CA on the admin host"},
		{"trust-ca", "add the new CA to a trust bundle on a host"},
		{"switch-ca", "sign with the new CA from now on"},
		{"reissue-client-cert", "sign a client's certificate with the new CA"},
		{"check-client-tls", "check that a client's certificate is accepted"},
		{"distrust-ca", "remove a CA from a trust bundle on a host"},
		{"distrust-ca-locally", "stop trusting a CA on the admin host"},
		{"archive-ca", "move the files of the unused CA aside"},
	}},
	{"Authentication", []StepKind{
		{"add-root-role", "add the root role"},
		{"remove-root-user", "remove a root user whose password cannot be verified"},
		{"add-root-user", "add the root user"},
		{"grant-root-role", "grant the root role to the root user"},
		{"write-client-login", "write a user and a password into the file of Patroni, patronictl or vip-manager"},
		{"add-temporary-user", "add the user that clients log in as while their password changes"},
		{"change-password", "give a user the password in the inventory"},
		{"remove-temporary-user", "remove that temporary user"},
		{"enable-auth", "enable authentication"},
		{"wait-clients-log-in", "wait until all clients can log in"},
		{"write-password", "write etcd.pass"},
		{"add-login", "make etcdctl.sh log in with etcd.pass"},
		{"record-users", "record the users of a cluster that is taken down"},
	}},
}

// The IDs of the steps that write a file, or update the endpoints in it.
var (
	WriteStepIDs   = map[view.File]StepID{view.CACert: StepWriteCACert, view.ServerCert: StepWriteCert, view.ServerKey: StepWriteKey}
	RefreshStepIDs = map[view.File]StepID{
		view.Conf: StepRefreshConfig, view.EnvFile: StepRefreshClientEnv, OtherClientConf: StepRefreshClientEnv,
		view.PatroniConf: StepRefreshPatroni, view.PatronictlConf: StepRefreshPatronictl, view.VIPConf: StepRefreshVIPManager,
	}
)

// StepIDs returns the IDs of all steps that the built-in procedures can plan.
func StepIDs() (ids []StepID) {
	for _, area := range StepAreas {
		for _, kind := range area.Kinds {
			ids = append(ids, kind.ID)
		}
	}
	return ids
}

// Known reports whether id is one of StepIDs.
func (id StepID) Known() bool { return id.Summary() != "" }

// Summary says in a few words what a step with this ID does. It is empty for an
// unknown ID.
func (id StepID) Summary() string {
	for _, area := range StepAreas {
		for _, kind := range area.Kinds {
			if kind.ID == id {
				return kind.Summary
			}
		}
	}
	return ""
}
