package safeguard

import (
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// topics declares every safeguard, in the order of the manual. names.go is generated from it.
var topics = []struct {
	name       string
	safeguards []Declaration
}{
	{"Inventory and arguments", []Declaration{{
		Name: "inventory-sound",
		Checks: "refuses if `inventory:check` finds an error, or if a file or a value for the members cannot be " +
			"resolved",
		Show:   advice.Status(),
		ByHand: show.Call(advice.Run(advice.TargetInventoryCheck)),
	}, {
		Name: "inventory-clients",
		Checks: "refuses if etcdrill cannot read a part of the inventory that describes the hosts of etcd's clients. " +
			"`apply` is also refused if the inventory lacks the host of a running Patroni",
		Risk:   "clients that the inventory does not show are neither checked nor updated, and may lose access to etcd",
		ByHand: show.Call(advice.Run(advice.TargetInventoryCheck)),
	}, {
		Name:   "inventory-writable",
		Checks: "refuses if etcdrill cannot edit the inventory. This is tested before the first change",
		ByHand: show.Shell("ls -l %s", show.Inventory()),
	}, {
		Name: "protection-kept",
		Checks: "refuses to remove the last hosts that have `etcd_safeguard: true` or `etcd_clean: false` from the " +
			"inventory",
		Risk:   "that variable no longer keeps the cluster from being destroyed",
		ByHand: show.Shell("grep -n -e etcd_safeguard -e etcd_clean %s", show.Inventory()),
	}, {
		Name: "inventory-agrees",
		Checks: "refuses if the inventory and the member list name different hosts. The host that you add or remove " +
			"may differ. You cannot waive this safeguard for `createCluster`, `destroyCluster` or `purgeCluster`. " +
			"`apply` is refused if the inventory seems to be old, or lacks more than half of the members",
		Risk:   "clients would be given endpoints of hosts that are not members, or would miss some members",
		ByHand: show.Shell("etcdctl member list"),
	}, {
		Name: "remembered-cluster",
		Checks: "refuses if the cluster ID differs from the one that etcdrill has recorded for this inventory. It " +
			"also refuses if the revision is lower than in the last run. " +
			"`apply` is also refused if `etcd_cluster` and `etcd_seq` do not match a member's name",
		Risk:   "the procedure would run on a different cluster than the one this inventory was last used with",
		ByHand: show.Shell("etcdctl endpoint status -w json"),
	}, {
		Name: "valid-host",
		Checks: "refuses a HOST that is not an IP address or a host name, or that is spelled differently than in the " +
			"inventory",
		Show:    advice.Shell("etcdctl member list"),
		Lasting: true,
	}, {
		Name: "known-host",
		Checks: "refuses a HOST that is neither in the inventory nor in the member list. A former member is accepted " +
			"if this admin host has a record of its removal. `moveLeader` needs the host of a member. For " +
			"`removeMember`, the argument must name exactly one member",
		Show:    advice.Shell("etcdctl member list"),
		Lasting: true,
	}, {
		Name: "no-member-yet",
		Checks: "refuses to add a HOST that is already a voter. The exception is a voter whose addition may have " +
			"been interrupted; the command then finishes the addition. `addMember` accepts a voter that has never " +
			"started, is missing from the inventory, or was added from this admin host or within the last day. " +
			"`replaceMember` accepts a voter only if it is missing from the inventory, or if the same command was " +
			"begun on this admin host",
		Show:    advice.Shell("etcdctl member list"),
		Lasting: true,
	}, {
		Name:    "known-reference",
		Checks:  "refuses if `-only` names an unknown host or an unknown kind of file",
		Show:    advice.Status(),
		Lasting: true,
	}, {
		Name:    "valid-hosts",
		Checks:  "refuses a list of hosts that is empty or names a host twice, and one machine under two names",
		Show:    advice.Shell("etcdctl member list"),
		Lasting: true,
		ByHand:  show.OnHost("hostname; cat /proc/sys/kernel/random/boot_id"),
	}, {
		Name: "new-hosts",
		Checks: "refuses a migration to the hosts that are already the voters, unless the command continues an " +
			"interrupted migration",
		Show:    advice.Shell("etcdctl member list"),
		Lasting: true,
	}, {
		Name:   "enough-hosts",
		Checks: "refuses a migration to fewer hosts than the quorum of the old cluster",
		Show:   advice.Shell("etcdctl member list"),
	}, {
		Name:   "not-after",
		Checks: "refuses to start a change after the time in `-notAfter`",
		Show:   advice.Shell("date"),
	}, {
		Name:   "lock",
		Checks: "refuses while another etcdrill process works on this cluster",
	}, {
		Name: "consent",
		Checks: "refuses to discard data until you have confirmed it. At a terminal, it also asks before data moves " +
			"or a port changes. To replace a password, it needs a yes or `-expect=HASH`",
		Show: advice.Shell("the same command with -plan -sudo"),
	}}},
	{"Quorum and membership", []Declaration{{
		Name: "quorum",
		Checks: "refuses if the cluster has no quorum. A majority of the voters must have just confirmed the member " +
			"list",
		Show:   advice.Shell("etcdctl endpoint health --cluster"),
		ByHand: show.Shell("etcdctl endpoint health --cluster"),
	}, {
		Name: "voters-answer",
		Checks: "refuses if a voter does not answer. You can still remove a dead voter. It also refuses to stop or " +
			"restart a member while the admin host's TLS files keep it from all of them",
		Risk:   "the cluster tolerates fewer failures during the change than its size suggests",
		Show:   advice.Shell("etcdctl endpoint status --cluster -w table"),
		ByHand: show.Shell("etcdctl endpoint status --cluster -w table"),
	}, {
		Name: "one-cluster",
		Checks: "refuses if the members report different cluster IDs, leaders or raft terms. It also requires that " +
			"the leader has led for at least a second. Every change is refused if the group has the hosts of several clusters",
		ByHand: show.Shell("etcdctl endpoint status --cluster -w json"),
	}, {
		Name:   "same-list",
		Checks: "refuses if the voters report different member lists",
		ByHand: show.Shell("ETCDCTL_ENDPOINTS=%s etcdctl member list -w table", show.ClientURL()),
	}, {
		Name: "nothing-pending",
		Checks: "refuses while another member is still joining, so that the membership changes one member at a time. " +
			"A joining member is a learner, or a voter that has never started. You can always remove the joining " +
			"member. While there is a learner, you can also remove a dead voter",
		ByHand: show.Shell("etcdctl member list"),
	}, {
		Name: "votes",
		Checks: "refuses a change after which too few voters would remain for a quorum. Voters that cannot reach " +
			"each other do not count as a quorum",
		ByHand: show.Shell("etcdctl endpoint status --cluster"),
	}, {
		Name:   "spare",
		Checks: "refuses a removal after which the cluster would tolerate no failure",
		Risk:   "the cluster will tolerate no failure: one more failed member stops all writes",
		ByHand: show.Shell("etcdctl endpoint status --cluster"),
	}, {
		Name: "settled",
		Checks: "waits until enough voters have run for 5 s, because etcd rejects a change of members before that. " +
			"Those voters must form a quorum after the change. Before etcd 3.5.30 and 3.6.11, adding a member needs " +
			"all voters to have run for 5 s",
		ByHand: show.OnHost("systemctl show -p ActiveEnterTimestamp %s", show.Unit()),
	}, {
		Name: "voters-keep-up",
		Checks: "refuses if a voter that stays in the cluster is far behind the leader, or has stalled. A hanging " +
			"disk can cause that",
		ByHand: show.Shell("etcdctl endpoint status --cluster -w table"),
	}, {
		Name:   "leader-handed-over",
		Checks: "refuses to remove a member while it is still the leader",
		ByHand: show.Shell("etcdctl endpoint status --cluster -w table"),
	}, {
		Name: "heir",
		Checks: "refuses to transfer the leadership to a voter that is not up to date. If you name no voter, it " +
			"refuses if none is up to date",
		Show:   advice.Shell("etcdctl endpoint status --cluster -w table"),
		ByHand: show.Shell("etcdctl endpoint status --cluster -w table"),
	}, {
		Name: "learner-alive",
		Checks: "refuses to promote a learner that does not answer, or is not in sync with the leader. The learner " +
			"must be in sync in several checks in a row",
		ByHand: show.Shell("ETCDCTL_ENDPOINTS=%s etcdctl endpoint status", show.ClientURL()),
	}, {
		Name: "probe-write",
		Checks: "refuses if etcdrill cannot write a test key through every voter that stays in the cluster. The test " +
			"is repeated before a running voter is removed",
	}, {
		Name: "silent-members",
		Checks: "refuses if a member looks dead but may still be running, for example behind a firewall. It applies " +
			"when etcdrill takes down a cluster whose quorum it cannot reach. It also applies when `migrate` or " +
			"`replaceMember` removes a dead member",
		Risk:   "a member that still serves other clients is removed, or its cluster is taken down without a snapshot",
		ByHand: show.OnHost("systemctl status %s", show.Unit()),
	}, {
		Name: "member-data",
		Checks: "refuses to start or restart a member if its data is not in the directory that etcd will read. " +
			"It also refuses a plan that moves or deletes the data of a running voter",
		ByHand: show.OnHost("ls -A %s", show.DataDir()),
	}, {
		Name: "peer-url",
		Checks: "refuses to update the peer URL of a member that is not a voter. It also refuses if the peer URLs of " +
			"all members differ from the inventory, because that suggests a wrong inventory. It refuses to start " +
			"members if so many hosts have new addresses that no quorum can form",
		ByHand: show.Shell("etcdctl member list"),
	}, {
		Name: "host-lost",
		Checks: "refuses `forgetHost` if the host still answers, or if the cluster has a quorum. After a split brain " +
			"or a loss of writes, you may forget any host that is not a member of the serving cluster",
		Lasting: true,
		ByHand:  show.AsLogin("true"),
	}}},
	{"Hosts", []Declaration{{
		Name:   "reachable",
		Checks: "refuses if a host that the procedure would change cannot be reached",
		ByHand: show.AsLogin("true"),
	}, {
		Name:   "sudo",
		Checks: "refuses if sudo needs a password on a host, and the password is missing or wrong",
		Risk:   "the host is treated as one that is down, although its etcd may be running",
		ByHand: show.AsLogin("sudo -n true"),
	}, {
		Name: "clocks",
		Checks: "refuses if a host's clock is off by more than a second. It applies when members are added, created " +
			"or restored, and when certificates are issued",
		Risk:   "a host may reject a new certificate as not valid yet",
		ByHand: show.OnHost("timedatectl"),
	}, {
		Name: "etcd-directory",
		Checks: "refuses to empty or use a data directory that may not belong to this member: a system directory, " +
			"the directory of another etcd, or a directory that has files but no etcd data. If you move the data, " +
			"the new directory must be empty and outside the old one, and must not be for temporary files",
	}, {
		Name: "survives-reboot",
		Checks: "refuses to move data to a file system that is in memory, to one that is not mounted at boot, or to " +
			"a directory over which `/etc/fstab` will mount another disk",
		Risk:   "after a reboot, the members may start without their data",
		ByHand: show.OnHost("findmnt; cat " + view.Fstab),
	}, {
		Name:   "in-unit",
		Checks: "refuses to stop or restart a member whose process was started outside its unit",
		ByHand: show.OnHost("systemctl status %s; ss -ltnp", show.Unit()),
	}, {
		Name: "dependent-units",
		Checks: "refuses to stop, restart or remove etcd if systemd would stop Patroni, PostgreSQL or vip-manager with " +
			"it, or could not start them afterwards. It also refuses to stop a healthy member if any other running service would " +
			"stop with it, and stay down. In an outage, it refuses only if a running primary may stop",
		Risk:   "those units stop too. If the primary is among them, its sessions end, and Patroni may fail over",
		ByHand: show.OnHost("systemctl list-dependencies --reverse %s", show.Unit()),
	}, {
		Name: "known-layout",
		Checks: "refuses if `etcd_conf` names the file of another program. It also refuses to take a cluster down if " +
			"a later run would be unable to find the members' units and paths",
		ByHand: show.OnHost("systemctl cat %s", show.Unit()),
	}, {
		Name:   "shared-directory",
		Checks: "refuses to empty a data directory that has other files besides etcd's data",
		Risk:   "the other files are moved or deleted with etcd's data",
	}, {
		Name: "blank-host",
		Checks: "refuses a new host on which etcd already runs, or whose ports are in use. The host's data directory " +
			"must be empty, unless the data belongs to the new member. A cluster that etcd's package started passes " +
			"if no client has written to it",
		ByHand: show.OnHost("ls -A %s", show.DataDir()),
	}, {
		Name: "own-address",
		Checks: "refuses a new member that would listen on an address which its host does not have, as behind NAT. " +
			"Before a learner is added, etcd also has to bind its addresses in a trial start",
		Risk:   "etcd may not start on that host",
		ByHand: show.OnHost("ip -brief address; ss -ltnp"),
	}, {
		Name:   "ports-free",
		Checks: "refuses if another program listens on a port that a new cluster will use, or on a member's new port",
		ByHand: show.OnHost("ss -ltnp"),
	}, {
		Name: "installed",
		Checks: "refuses if a host has no etcd, and etcdrill has no source to install it from. If `etcd_version` is " +
			"set, the host needs that version. All hosts of a new cluster must have the same minor version",
		ByHand: show.OnHost("%s --version", show.Binary()),
	}, {
		Name: "newcomer-version",
		Checks: "refuses if the new host's etcd has another minor version than the members. This is checked before " +
			"the member is added, and again after etcd is installed",
		ByHand: show.OnHost("%s --version", show.Binary()),
	}, {
		Name:   "etcd-user",
		Checks: "refuses to give files to etcd's user if that user does not exist on the host",
		ByHand: show.OnHost("id %s", show.User()),
	}, {
		Name: "disk",
		Checks: "refuses if a host has too little free space. A new cluster needs 128 MB for the WAL. A new member " +
			"needs 128 MB plus twice the size of the database. A restore needs twice the size of the snapshot. A " +
			"defragmentation needs 110 % of the size in use. A move to another directory needs the size of the data " +
			"plus 128 MB",
		Risk: "the host may run out of disk space; etcd then crashes or fails to start, even after the old cluster " +
			"has been stopped",
		ByHand: show.OnHost("df -h %s", show.DataDir()),
	}, {
		Name: "peers-reach",
		Checks: "refuses if the new host and the voters cannot reach each other's peer ports, or if a firewall seems " +
			"to block the new host's client port. When a member changes its peer port, the other voters must reach " +
			"the new port. You can waive only the test of the new host's ports before the first change",
		Risk:    "if the ports stay closed, the run stops after it has added the new member",
		Recalls: []fact.Fact{fact.PeerLinks},
		ByHand:  show.Shell("nc -z %s %s", show.Host(), show.PeerPort()),
	}, {
		Name:   "no-proxy",
		Checks: "refuses if etcd's unit sets an HTTP proxy in its environment",
		Risk:   "traffic between members goes through the proxy",
		ByHand: show.OnHost("systemctl show -p Environment %s", show.Unit()),
	}, {
		Name:   "no-kubeadm",
		Checks: "refuses if etcd runs as a static pod of kubeadm, because kubeadm manages its members itself",
		ByHand: show.OnHost("ls " + view.KubeadmManifest),
	}, {
		Name: "plain-unit",
		Checks: "refuses if a new or restored member would start with the name, the addresses or the member list of " +
			"another member. A leftover unit, drop-in or environment file can cause that",
		ByHand: show.OnHost("systemctl cat %s", show.Unit()),
	}, {
		Name:   "stopped",
		Checks: "refuses to move or delete data while etcd still runs, or while its ports are open",
		ByHand: show.OnHost("systemctl is-active %s; ss -ltnp", show.Unit()),
	}}},
	{"Creating and destroying", []Declaration{{
		Name: "etcd_safeguard",
		Checks: "refuses to replace or destroy a cluster if the inventory has `etcd_safeguard: true`. To override " +
			"that for one run, add `-safeguard=false`",
		Lasting: true,
	}, {
		Name: "etcd_clean",
		Checks: "refuses to replace or destroy a cluster if the inventory has `etcd_clean: false`. To override that " +
			"for one run, add `-clean=true`. " +
			"`createCluster` also needs that option after `stopCluster`",
		Lasting: true,
	}, {
		Name:   "unreachable",
		Checks: "refuses to create, destroy, purge or restore a cluster while one of its hosts cannot be reached",
		Risk:   "if that host comes back, its old member can disrupt or corrupt the cluster",
		ByHand: show.AsLogin("true"),
	}, {
		Name: "absent-peers",
		Checks: "refuses to clear the hosts if their data names members that are not in the inventory, because the " +
			"inventory may be outdated. It applies only if no member answers",
		Risk: "members on other hosts may be running; they would form a second cluster (split brain) or lose their " +
			"quorum",
		ByHand: show.OnHost("grep -i initial.cluster %s", show.Conf()),
	}, {
		Name: "moved-away",
		Checks: "refuses `createCluster` and `restore` if the cluster has moved to hosts that have etcd or cannot be " +
			"asked. It also refuses `createCluster` on empty hosts if an earlier cluster is recorded for this " +
			"inventory, and `apply -create` if a host has a Patroni",
		Risk:   "a second cluster starts beside one that is still running on other hosts",
		ByHand: show.Shell(shell.Comment("etcdctl member list", "on the hosts that etcdctl.sh lists")),
	}, {
		Name: "own-data",
		Checks: "refuses to stop etcd on a host or to clear its data if they belong to another cluster. That " +
			"includes any etcd on a host without a member, unless it is proven to be unused",
		Risk:   "a member of another cluster is stopped, and its data is set aside",
		ByHand: show.Shell("ETCDCTL_ENDPOINTS=%s etcdctl endpoint status -w json", show.ClientURL()),
	}, {
		Name: "shared-host",
		Checks: "refuses to change the unit, the binary, a file or a directory that a member of another cluster " +
			"on the same host uses. It refuses to reboot that host. A new member there needs its ports in the inventory",
		Risk:   "the other cluster's member may lose its data, or fail at its next start. A reboot can cost that cluster its quorum",
		ByHand: show.OnHost("systemctl list-units --all '*etcd*'; ss -ltnp"),
	}, {
		Name: "no-member",
		Checks: "refuses to purge or clear a host that still belongs to a cluster. The member list must not have the " +
			"host under any name, address or port, and no etcd of another cluster may run there. You can waive this " +
			"safeguard only if the member list cannot be read",
		Risk: "the host may hold a member of a cluster that is unreachable now, and that member's data would be " +
			"deleted",
		Show:   advice.Shell("etcdctl member list"),
		ByHand: show.Shell("etcdctl member list"),
	}}},
	{"Storage and data", []Declaration{{
		Name: "no-alarm",
		Checks: "refuses while a NOSPACE or CORRUPT alarm is raised. `defrag`, `compact` and the rollout of a larger " +
			"quota run despite NOSPACE. `removeMember` and `replaceMember` run despite CORRUPT if the corrupt member " +
			"is dead, or if its hash differs from the majority's. `stopMember` refuses only for another " +
			"member's CORRUPT alarm, and only that can be waived",
		Risk:   "the stopped member forgets its hash, so it may no longer be known which data is right",
		ByHand: show.Shell("etcdctl alarm list"),
	}, {
		Name: "alarm-cause",
		Checks: "refuses to disarm an alarm while its cause is still there. For NOSPACE, every database must be " +
			"below 90 % of its quota. For CORRUPT, all voters must have the same hash at their newest revision. If " +
			"the corrupt member has been removed, the same hash at the last compacted revision is enough",
		ByHand: show.Call(advice.Run(advice.TargetAlarmList)),
	}, {
		Name:    "past-revision",
		Checks:  "refuses to compact up to a revision that does not exist yet",
		Lasting: true,
		ByHand:  show.Shell("etcdctl endpoint status --cluster -w json"),
	}, {
		Name:   "vip-stays-up",
		Checks: "refuses to defragment while a vip-manager 5.1 or newer uses the cluster, unless an alarm is raised",
		Risk:   "the VIP goes down while a member is defragmented, if that takes a second or more",
		ByHand: show.Shell("vip-manager --version"),
	}, {
		Name: "defrag-version",
		Checks: "refuses to defragment if a member runs etcd 3.5.0 to 3.5.5. In those versions, a crash during a " +
			"defragmentation makes the members' revisions diverge (etcd#14685)",
		Risk: "a member that crashes during defragmentation applies entries twice, and its revisions then differ " +
			"from the other members'",
		ByHand: show.Shell("etcdctl endpoint status --cluster -w table"),
	}, {
		Name:   "quota-headroom",
		Checks: "refuses to add or upgrade members while a database is above 80 % of its quota",
		Risk:   "the quota may be reached in the middle of the procedure, which stops all writes",
		ByHand: show.Shell("etcdctl endpoint status --cluster -w table"),
	}, {
		Name: "quota",
		Checks: "refuses a new member whose quota would be smaller than that of the other members. It also refuses " +
			"to restore a snapshot that takes more than 80 % of the quota",
		ByHand: show.OnHost("grep quota %s", show.Conf()),
	}, {
		Name: "quota-after-restart",
		Checks: "refuses an upgrade or a downgrade if a member's configured quota is smaller than its database, " +
			"and `apply` if it would lower the quota to near the database's size",
		ByHand: show.OnHost("grep quota %s", show.Conf()),
	}, {
		Name: "same-hash",
		Checks: "refuses if two members contradict each other in their hashes, revisions or logs. For a backup or a " +
			"leadership transfer, it is enough that the chosen member agrees with the majority",
		Recalls: []fact.Fact{fact.Hashes},
		ByHand:  show.Shell("etcdctl endpoint hashkv --cluster --rev=%s", show.Compacted()),
	}, {
		Name: "data-compared",
		Checks: "refuses `replaceMember` and `migrate` if etcdrill cannot compare the voters' data, and the database " +
			"is larger than 128 MiB. Hashing such a database would pause writes for seconds, so etcdrill uses the " +
			"hash that etcd computed at its last compaction. A member loses that hash when it restarts; run " +
			"`compact` to get a new one",
		Risk:   "a voter with corrupt data goes unnoticed, and the new members may copy their data from it",
		ByHand: show.Shell("etcdctl endpoint hashkv --cluster --rev=%s", show.Compacted()),
	}}},
	{"Settings", []Declaration{{
		Name:   "safe-settings",
		Checks: "refuses to start or restart etcd with the setting `force-new-cluster`",
	}, {
		Name:   "fsync",
		Checks: "refuses to start or restart etcd with the setting `unsafe-no-fsync`",
		Risk:   "the member loses acknowledged writes or corrupts its data if its host crashes",
	}, {
		Name: "settings-readable",
		Checks: "refuses to start or restart a member if etcd might fail to start. etcdrill must be able to read the " +
			"unit, the environment files and the configuration file. If one of them has changed since the member " +
			"started, a trial start must succeed. The unit's user must be able to open etcd's files. The users and " +
			"files that the unit names must exist. Each https URL needs a certificate. The member must keep its URLs " +
			"and still accept its peers. Its quota must be larger than its database",
		Risk:   "etcd may not start again, or start with a setting that loses data, such as force-new-cluster",
		ByHand: show.OnHost("systemctl cat %s", show.Unit()),
	}, {
		Name: "member-returns",
		Checks: "stops the run if a member does not serve requests after etcdrill has changed its files, its binary " +
			"or its peer URL, or if the run cannot go on while it has the member stopped. The change is then rolled back on that member",
	}, {
		Name: "same-settings",
		Checks: "refuses to add, restore or rebuild a member if the existing members have different settings, or if etcdrill " +
			"cannot copy their settings. It also compares the files that the settings name. Settings for logs, " +
			"metrics and a member's own resources may differ",
		Risk: "the member gets the most frequent value of each setting that can be read and written, and may treat " +
			"clients or peers differently from the others",
	}, {
		Name: "inventory-settings",
		Checks: "refuses if `etcd_extra_config` has an invalid value, or a key that is not a cluster-wide setting of " +
			"etcd. It also refuses if hosts differ in a variable or a setting that must be equal on all members. " +
			"`apply` is also refused if it would change `etcd_scheme`, or turn a protection off",
		ByHand: show.Shell("etcdctl member list"),
	}, {
		Name: "settings-editable",
		Checks: "refuses `reloadConfig -settings` if the edit would have no effect, would change another setting " +
			"too, or would be rejected by the host's etcd",
		ByHand: show.Call(advice.StatusAsRoot()),
	}}},
	{"Versions and upgrades", []Declaration{{
		Name: "versions",
		Checks: "refuses while the members run different minor versions, or while a downgrade is in progress. For a " +
			"restore, each host must have the snapshot's minor version, or etcdrill must be able to install it",
		Risk: "etcd supports mixed minor versions only during an upgrade, and reads only a database of its own minor " +
			"version or the previous one",
		ByHand: show.Shell("etcdctl endpoint status --cluster -w table"),
	}, {
		Name:    "valid-version",
		Checks:  "refuses a VERSION that is not a release number such as 3.6.16",
		Show:    advice.Shell("etcdctl endpoint status --cluster -w table"),
		Lasting: true,
	}, {
		Name: "known-version",
		Checks: "refuses if VERSION or a member's version is not " + version.OldestEtcd() + " to " +
			version.NewestEtcd() + ". With 3.4, it refuses a return from 3.5, " +
			"an upgrade while authentication is enabled, and `enableAuth`",
		Show:    advice.Shell("etcdctl endpoint status --cluster -w table"),
		Lasting: true,
	}, {
		Name: "supported-version",
		Checks: "refuses a planned change if a member runs an etcd older than " + version.OldestEtcd() +
			". Snapshots and repairs are not refused, except for adding a member",
		Risk: "the steps are not tested with that version. etcd 3.3 has no learners, so a new member votes at once, " +
			"and can cost the quorum if it does not start",
		ByHand: show.Shell("etcdctl endpoint status --cluster -w table"),
	}, {
		Name:    "not-older",
		Checks:  "refuses an upgrade if a member already runs a newer version than VERSION, or than `etcd_version` for `apply`",
		Show:    advice.Shell("etcdctl endpoint status --cluster -w table"),
		Lasting: true,
	}, {
		Name:    "not-newer",
		Checks:  "refuses a downgrade if a member already runs an older version than VERSION",
		Show:    advice.Shell("etcdctl endpoint status --cluster -w table"),
		Lasting: true,
	}, {
		Name:    "one-minor",
		Checks:  "refuses to skip a minor version. The refusal says which version to install first",
		Show:    advice.Shell("etcdctl endpoint status --cluster -w table"),
		Lasting: true,
	}, {
		Name: "patch-level",
		Checks: "refuses to go to the next minor version from a patch release that is too old. etcd 3.6 needs 3.5.32 " +
			"or newer on every member, and 3.7 needs 3.6.11 or newer",
		Show: advice.Shell("etcdctl endpoint status --cluster -w table"),
	}, {
		Name: "stored-members",
		Checks: "refuses an upgrade to 3.6 if a member's database has another member list than the member reports. " +
			"etcd 3.6 uses the stored list. So promoted members could become learners again, and removed members " +
			"could return (etcd issues 13196, 19557, 20793, 20967)",
	}, {
		Name:   "to-be-had",
		Checks: "refuses if a host does not have VERSION, and there is no package or binary to install it from",
		ByHand: show.OnHost("%s --version; apt-cache madison etcd", show.Binary()),
	}, {
		Name:   "wanted-version",
		Checks: "refuses if `etcd_version` in the inventory differs from VERSION",
		Risk:   "a host that is added later gets a different version than the members run",
		ByHand: show.Shell("grep etcd_version %s", show.Inventory()),
	}, {
		Name: "sound-release",
		Checks: "refuses an upgrade or a downgrade to 3.4.42, 3.5.28 or 3.6.9 while authentication is enabled. Those " +
			"releases show the member list only to root",
		Risk:   "clients that log in as a user other than root cannot read the member list",
		ByHand: show.Shell("ETCDCTL_USER=unknown ETCDCTL_PASSWORD=none etcdctl user list"),
	}, {
		Name:   "options-known",
		Checks: "refuses if the unit passes an option that was removed in VERSION, because etcd would not start",
		ByHand: show.OnHost("systemctl cat %s", show.Unit()),
	}, {
		Name: "unit-configuration",
		Checks: "refuses if the unit would start etcd without the member's configuration. That can happen if a " +
			"package has replaced the unit, or if an optional environment file is missing",
		Risk:   "etcd starts with its default settings instead of as this member, and may form a new cluster",
		ByHand: show.OnHost("systemctl cat %s", show.Unit()),
	}, {
		Name:   "settings-known",
		Checks: "refuses if the configuration has a setting that was removed in VERSION",
		Risk:   "etcd silently ignores the removed settings",
		ByHand: show.OnHost("cat %s", show.Conf()),
	}, {
		Name: "takes-configuration",
		Checks: "refuses if the new etcd rejects the host's configuration. etcdrill tests this with a trial start, " +
			"before it stops the member",
		ByHand: show.OnHost("%s --version; cat %s", show.Binary(), show.Conf()),
	}, {
		Name: "takes-data",
		Checks: "refuses if the new minor version of etcd cannot start on a copy of the member's data. etcdrill " +
			"tests this before it stops the member",
		Risk:   "the member may not start again; the run then puts the old binary back, if etcd allows that",
		ByHand: show.OnHost("etcdutl check v2store --data-dir %s", show.DataDir()),
	}}},
	{"Clients", []Declaration{{
		Name:   "references-reachable",
		Checks: "refuses if a host with an endpoint list cannot be reached",
		Risk: "files on that host keep the old endpoints; this is recorded as a pending update, so run reloadConfig " +
			"when the host is back",
	}, {
		Name:   "own-references",
		Checks: "refuses if etcdrill cannot edit `etcd.conf` or `etcdctl.sh`. This is tested before the first change",
	}, {
		Name: "references-editable",
		Checks: "refuses if etcdrill cannot read a client's file, or cannot edit the endpoints in it. It also " +
			"refuses if a variable or an option overrides those endpoints with a list that would have no running " +
			"voter after the change",
		Risk: "the client's file keeps the old endpoints until you edit it; this is recorded as a pending update",
	}, {
		Name: "client-reaches",
		Checks: "refuses if a client cannot connect to the running voters in its new endpoint list. etcdrill tests " +
			"this from the client's host, with the client's certificate. It also refuses to restart a vip-manager " +
			"that a member rejects. A member advertises a new client port only when every host that reaches the old " +
			"port reaches the new one too",
		Risk:   "the client may lose access to etcd at its next start",
		Reads:  []fact.Fact{fact.Handshakes},
		ByHand: show.Shell("nc -z %s %s", show.Host(), show.ClientPort()),
	}, {
		Name: "clients-accepted",
		Checks: "stops the run and rolls the change back if a known client worked before a change, and fails after " +
			"it. This is checked after a member has changed, and after authentication is enabled. The safeguard also " +
			"refuses a restart or a removal if Patroni's user cannot read Patroni's TLS files, and a rebuild or a restore if the new " +
			"cluster would reject a client",
		Risk: "the change stays, and the failing clients cannot use the changed members; Patroni demotes its primary " +
			"when it can use none",
		ByHand: show.Call(advice.StatusAsRoot()),
	}, {
		Name: "living-endpoints",
		Checks: "refuses if a client's new endpoint list would have fewer than two running voters. If the cluster " +
			"has only one voter, one is enough",
	}, {
		Name: "port-unused",
		Checks: "refuses to close a client port that a known client depends on. Each client that lists the port must " +
			"also list two other running voters. When you change the client port, the old port stays open as long as " +
			"any known client lists it",
		Risk: "clients that list the port lose that endpoint; Patroni demotes its primary when it has none left",
	}, {
		Name: "stale-clients",
		Checks: "refuses to remove or stop a healthy member while a client is connected only to that member. A stop " +
			"is also refused if a known client lists no other running member, and cannot discover one. A restart " +
			"does not count as a stop, but a reboot does. The safeguard also refuses to close an old port while an " +
			"unknown client is connected to it",
		Risk:   "such clients have no working endpoint until they are restarted with the new endpoints",
		ByHand: show.OnHost("ss -tn state established sport = :%s", show.ClientPort()),
	}, {
		Name: "patroni-knows",
		Checks: "refuses to remove a member while a Patroni might know no other member. Every Patroni must have " +
			"refreshed its member list since the new members joined. A Patroni with `use_proxies` never refreshes " +
			"that list, so it must have been started with the endpoint of a voter that stays. If only one member has " +
			"an old client port, the safeguard also refuses to close it while a Patroni is connected to it",
		Risk: "Patroni knows no remaining member until it is restarted: the primary is demoted, or runs on without " +
			"etcd",
	}, {
		Name: "proxy-knows",
		Checks: "refuses to remove a running member while a proxy or a load balancer of the clients may forward to no " +
			"other. It sends a series of requests through the proxy, and another voter must answer one of them",
		Risk:   "the clients behind the proxy lose etcd until its list has a member, and Patroni demotes its primary",
		Reads:  []fact.Fact{fact.ProxyMembers},
		ByHand: show.OnHost("ss -tn state established sport = :%s", show.ClientPort()),
	}, {
		Name: "postgres-sound",
		Checks: "refuses to update or reload Patroni, or to restart vip-manager, if the PostgreSQL cluster has no leader, or if " +
			"a Patroni does not see the leader key",
		Risk: "it cannot be verified that PostgreSQL is unaffected by the change",
	}, {
		Name: "patroni-edits",
		Checks: "refuses a planned reload of Patroni that would also activate another edit of its file. It sees edits " +
			"of `postgresql.pg_hba`, `postgresql.connect_address`, `scope` and `name`",
		Risk: "those edits take effect; new rules in pg_hba can lock an application out of PostgreSQL",
	}, {
		Name:   "vip-manager-version",
		Checks: "refuses to restart a vip-manager that is older than version 2",
		Risk:   "vip-manager 1 supports only etcd's v2 API, so it never sees a leader and the VIP stays down",
	}, {
		Name:   "vip-manager-file",
		Checks: "refuses to restart a vip-manager whose file lacks a setting that it needs to start",
	}, {
		Name: "vip-managers-run",
		Checks: "refuses to go on with a CA rotation if a vip-manager of the PostgreSQL cluster has failed. This is " +
			"checked before each phase, and before each restart of a vip-manager",
		Risk: "the vip-manager on another host may also fail when it is restarted; nothing then moves the VIP after " +
			"a failover",
	}}},
	{"Authentication", []Declaration{{
		Name: "auth",
		Checks: "refuses if authentication is enabled, and etcdrill has no login with the role root. It also refuses a restore " +
			"or a rebuild if two places have different passwords for one user, or if only you can know whether authentication was on",
		ByHand: show.Shell("etcdctl user list"),
	}, {
		Name: "root-password",
		Checks: "refuses if etcdrill has no password for etcd's root user, or if it would replace that password with " +
			"the default of Pigsty's templates. You can waive only the second check, and only for `enableAuth`",
		Risk: "everybody who reaches etcd can log in as root",
	}, {
		Name: "client-credentials",
		Checks: "refuses to enable authentication unless every Patroni and vip-manager has a user and a password, " +
			"or can get them from `pg_etcd_password`. Clients with the same user must have the same password, " +
			"which for an existing user is the one in etcd. A client that logs in as root must have the password " +
			"that etcdrill will set for root",
	}, {
		Name: "password-usable",
		Checks: "refuses to give a user a password that cannot work: one with more than 72 bytes, a line break or another " +
			"control character, or one that is not UTF-8",
	}, {
		Name: "password-change",
		Checks: "refuses to change a password unless every known client with that password can get the new one and " +
			"load it. Before a login ends, all of them must have left it",
	}, {
		Name: "password-copies",
		Checks: "refuses to change a password that is also in a file of `etcd_client_files`, " +
			"or in another file than `etcd.pass` that `etcdctl.sh` reads",
		Risk: "the program that reads that file is locked out until you update it",
	}, {
		Name:   "patronictl-login",
		Checks: "refuses to enable authentication while patronictl's file on an infra host has no login",
		Risk:   "patronictl on that host is locked out until its file has a login",
	}, {
		Name: "clients-told",
		Checks: "refuses to enable authentication if a Patroni or a vip-manager may not have loaded the current " +
			"version of its file, and `enableAuth` cannot reload or restart it. The client must have been started " +
			"after the file last changed. For Patroni, a reload by etcdrill is enough",
		Risk: "a program that has not loaded its credentials is locked out; if Patroni loses access to etcd, its " +
			"PostgreSQL stops accepting writes",
	}, {
		Name: "env-credentials",
		Checks: "refuses to enable authentication if `etcdctl.sh` on a host has no login, and `enableAuth` cannot " +
			"add one",
		Risk: "etcdctl on that host needs --user from then on, and scripts that call it fail",
	}, {
		Name: "patroni-version",
		Checks: "refuses if a Patroni with a login is older than 4.1.1, 4.0.8 or 3.3.9. Those older versions omit " +
			"the login in some requests. With etcd 3.6 or newer, they also fail to start while authentication is " +
			"off. The safeguard applies when you enable authentication, and when you upgrade to etcd 3.5.28 or newer",
		Risk: "Patroni on that host loses access to etcd, immediately or at its next start, and its PostgreSQL stops " +
			"accepting writes",
	}, {
		Name: "auth-version",
		Checks: "refuses to enable authentication if PostgreSQL depends on the cluster, and a member runs 3.5.28 or " +
			"3.6.9. Those releases show the member list only to root (etcd#21516)",
	}}},
	{"Certificates", []Declaration{{
		Name: "certificates",
		Checks: "refuses if a member's certificate is not signed by the cluster's CA, does not name its host, or " +
			"expires within 30 days. If `cert_validity` is under 60 days, the limit is half of that time. For a " +
			"restart, an upgrade or a CA rotation, the limit is one day",
		Risk:   "peers and clients may reject the member's certificate",
		ByHand: show.OnHost("openssl x509 -in %s -noout -text", show.Cert()),
	}, {
		Name: "ca",
		Checks: "refuses if the CA in `files/pki` is not the one that the members use. It also refuses to create or " +
			"restore a cluster with an expired CA. A restart or an upgrade needs no CA in `files/pki`. etcdrill " +
			"creates a new CA only if no host has one yet, either for etcd or in `/etc/pki/ca.crt`",
		ByHand: show.Shell("openssl x509 -in %s/ca/ca.crt -noout -fingerprint -sha256", show.PKIDir()),
	}, {
		Name: "ca-key",
		Checks: "refuses to sign certificates if the CA's key is not in `files/pki`. For a renewal, the CA must also " +
			"be valid for 30 more days",
		ByHand: show.Shell("ls %s/ca/ca.key", show.PKIDir()),
	}, {
		Name: "own-key",
		Checks: "refuses to write a certificate that does not match the key on its host, and to renew one if the " +
			"host lacks that certificate or its key",
	}, {
		Name: "same-certificate",
		Checks: "refuses to replace a certificate by one from another CA, or by one without a name or a usage that " +
			"is in use. It also refuses to sign for a new member if the other members use another CA. Only " +
			"`rotateCerts` changes the CA: with `-ca=sign`, or to install a certificate that you supply",
		Risk:   "clients and peers that accept the present certificate may reject the new one",
		ByHand: show.OnHost("openssl x509 -in %s -noout -text", show.Cert()),
	}, {
		Name: "certificate-given",
		Checks: "refuses if `files/pki` has neither the CA's key nor a signed certificate for the host, or if a " +
			"supplied certificate cannot be installed. Without the key, etcdrill writes a signing request",
		ByHand: show.Shell("ls %s/etcd; openssl x509 -in %s -noout -text", show.PKIDir(), show.IssuedCert()),
	}, {
		Name: "certificate-strict",
		Checks: "refuses a new CA or a supplied certificate that fails OpenSSL's strict checks, if a Patroni makes " +
			"those checks or cannot be asked",
		Risk: "a Patroni under Python 3.13 or later cannot connect to etcd, and demotes its primary",
	}, {
		Name: "tls-paths",
		Checks: "refuses a repair that would overwrite a TLS file which another setting uses for something else. " +
			"That can happen if a path is mistyped",
		ByHand: show.OnHost("systemctl cat %s", show.Unit()),
	}, {
		Name: "certificate-name",
		Checks: "refuses if `files/pki` already has a certificate of another host under the new member's name. That " +
			"can happen if you reuse an `etcd_seq`",
		ByHand: show.Shell("openssl x509 -in %s -noout -text", show.IssuedCert()),
	}, {
		Name: "ca-rotation",
		Checks: "refuses a phase of a CA rotation that is out of order. The order is `trust`, `sign`, `retire`. It " +
			"also refuses if `files/pki/ca/next` lacks the certificate or the key of the new CA",
		Show: advice.Shell("ls -R files/pki/ca"),
	}, {
		Name: "named-files",
		Checks: "refuses a CA rotation unless each member uses the files in `etcd_ca_file` and `etcd_cert_file`, " +
			"both for clients and for peers",
		ByHand: show.OnHost("grep -A 9 transport-security %s", show.Conf()),
	}, {
		Name: "trust-file",
		Checks: "refuses if the CA file of a member or a client cannot be read, or lacks the CA that signs the " +
			"certificates",
	}, {
		Name: "other-clusters",
		Checks: "refuses `-ca=sign` and `-ca=retire` if another etcd group shares `files/pki`, and has not completed " +
			"the previous phase. etcdrill knows only of the runs on this admin host",
		Risk: "the admin host and the members of the other group no longer trust each other, so etcdrill cannot " +
			"manage that group from here",
		ByHand: show.Shell("grep -l 'rotateCerts -ca=' %s/runs/*/journal.jsonl", show.StateDir()),
	}, {
		Name: "members-trust",
		Checks: "refuses `-ca=sign` until every member trusts both CAs. The member must have restarted since its CA " +
			"file was changed",
		ByHand: show.OnHost("grep -c BEGIN %s; systemctl show -p ActiveEnterTimestamp %s", show.CA(), show.Unit()),
	}, {
		Name: "members-renewed",
		Checks: "refuses `-ca=retire` until every member has a certificate from the new CA on its disk, and presents " +
			"it",
		ByHand: show.OnHost("openssl x509 -in %s -noout -issuer", show.Cert()),
	}, {
		Name:   "clients-reachable",
		Checks: "refuses each phase of a CA rotation if a host with clients cannot be reached",
		Risk:   "clients on that host are locked out if they trust only the old CA or present a certificate from it",
		ByHand: show.AsLogin("true"),
	}, {
		Name:   "clients-trust",
		Checks: "refuses `-ca=sign` until every known client has loaded a CA file with both CAs",
		Risk:   "a client that lacks the new CA cannot connect to members that present a certificate from the new CA",
	}, {
		Name: "clients-renewed",
		Checks: "refuses `-ca=retire` while a known client still uses a certificate from the old CA. The client must " +
			"also have loaded its new certificate",
		Risk: "that client is locked out once the members stop trusting the old CA",
	}, {
		Name: "unknown-clients",
		Checks: "refuses `enableAuth`, `-ca=sign` and `-ca=retire` while an unknown client is connected. A client " +
			"is unknown if it is another program than Patroni, vip-manager or a scraper of metrics, or if etcdrill has " +
			"found no client configuration on its host",
		Risk:   "clients without a login, or with only the old CA or a certificate from it, are locked out",
		ByHand: show.OnHost("ss -tn state established sport = :%s", show.ClientPort()),
	}, {
		Name: "own-files",
		Checks: "refuses a phase of a CA rotation after which etcdrill itself could not connect. It checks the CA " +
			"file and the certificate that `ETCDCTL_CACERT`, `ETCDCTL_CERT` or the inventory name",
		ByHand: show.Shell("env | grep ETCDCTL_"),
	}}},
	{"Backup and restore", []Declaration{{
		Name:    "no-overwriting",
		Checks:  "refuses to save a snapshot to a file that already exists",
		Lasting: true,
	}, {
		Name: "snapshot-room",
		Checks: "refuses if the admin host has no space for the snapshot that etcdrill saves before a change. It " +
			"needs the size of the snapshot plus 128 MB",
		Risk:   "the admin host's disk may fill up, which would crash any etcd member on that host",
		ByHand: show.Shell("df -h %s", show.StateDir()),
	}, {
		Name: "snapshot-sound",
		Checks: "refuses a backup that is damaged or incomplete. Its checksums must match, and its whole database " +
			"must be readable and have a revision. If there is a `FILE.json`, it must describe this backup",
		Lasting: true,
	}, {
		Name:   "snapshot-checksum",
		Checks: "refuses a backup without etcd's checksum, such as a copy of `member/snap/db`",
		Risk:   "a damaged value cannot be detected, and the last writes, which were only in the member's WAL, are lost",
	}, {
		Name: "snapshot-cluster",
		Checks: "refuses a snapshot of another cluster. etcdrill takes this cluster's ID from the members, from " +
			"their data, or from its own record. If it finds no ID, the members in the snapshot must be on these hosts",
		Risk: "the hosts would serve another cluster's keys to this cluster's clients",
	}, {
		Name:    "living-quorum",
		Checks:  "refuses a restore while a cluster still serves requests on these hosts",
		Risk:    "a running cluster is taken down, and the restored cluster lacks everything written after the snapshot",
		Lasting: true,
		ByHand:  show.Shell("etcdctl endpoint status --cluster -w table"),
	}, {
		Name: "unfenced",
		Checks: "refuses a restore if a member of the old cluster is on a host outside the inventory, because " +
			"etcdrill cannot stop that member",
		Risk: "an old member that is not stopped keeps answering its clients, and a majority of old members runs as " +
			"a second cluster (split brain)",
		ByHand: show.Shell("etcdctl member list"),
	}, {
		Name: "patroni-paused",
		Checks: "refuses `stopCluster` unless every Patroni has reported the pause, or is known to be stopped. " +
			"It refuses `pausePatroni`, or a repair of etcd, if a running Patroni could promote the wrong instance and cannot " +
			"be fenced. Without a quorum, `pausePatroni` also fails if the host of a replica does not answer, and cannot be blocked at the members. " +
			"With a waiver for its host, a repair neither fences nor starts that Patroni",
		Risk: "a Patroni that is neither paused nor fenced may promote a replica that lacks rows. " +
			"It also restarts its primary as a replica when etcd stops",
	}, {
		Name: "postgres-listed",
		Checks: "refuses a repair of etcd, and `stopCluster`, if Patroni's keys show an instance on a host that the inventory " +
			"lacks. The waiver takes the name of the PostgreSQL cluster. `etcd_foreign_scopes` names the clusters of others",
		Risk: "that cluster is left to Patroni, without a fence or a pause. Patroni may promote a replica that lacks rows, " +
			"and rewind the instance that has them",
		ByHand: show.Shell("etcdctl get --prefix --keys-only --consistency=s /"),
	}, {
		Name: "patroni-busy",
		Checks: "refuses to stop or restart a Patroni, also together with etcd or by a reboot, while it rewinds its " +
			"instance, takes a base backup or bootstraps a cluster",
		Risk: "Patroni cancels that work. After a cancelled pg_rewind the data directory is unusable, and Patroni may delete it",
	}, {
		Name: "postgres-leader",
		Checks: "refuses a restore or a rebuild if a Patroni cannot be paused. Afterwards, and after a repair, it " +
			"keeps a PostgreSQL cluster paused until the WAL of one instance is known to contain that of all others. A waiver for a " +
			"host gives up its instance, whether it is silent, empty, diverged or unable to start. " +
			"It also refuses to start a Patroni that would rewind the only copy of a row.",
		Risk: "you give up the waived host, and lose the committed rows that only its instance has",
	}, {
		Name: "patroni-api",
		Checks: "refuses a restore or a rebuild if the REST API of a running Patroni cannot be used, and its instance " +
			"may have to become the primary",
		Risk: "etcd is restored, but that PostgreSQL cluster stays paused, perhaps without a primary, until you have " +
			"repaired the access and run the command again",
	}, {
		Name: "postgres-config",
		Checks: "keeps a PostgreSQL cluster paused after a restore or a rebuild if the copies of its dynamic " +
			"configuration disagree, or may be outdated",
		Risk: "Patroni applies the configuration as it is, and an outdated standby_cluster rewinds the primary",
	}, {
		Name: "etcdutl",
		Checks: "refuses if etcdrill cannot restore the snapshot for a host. That needs one of three things: a " +
			"matching etcdutl on the host, an etcdutl beside `etcd_binary_from`, or enough space on the admin host " +
			"to restore the data there",
		ByHand: show.OnHost("etcdutl version"),
	}, {
		Name:   "restored",
		Checks: "refuses to configure or start a member of a restored cluster unless its host has the restored data",
		ByHand: show.OnHost("ls -A %s", show.DataDir()),
	}, {
		Name: "last-copy",
		Checks: "refuses a change that could destroy the last copy of acknowledged writes. It refuses to start a " +
			"member whose history differs from that of the other members. It also refuses to stop a member whose " +
			"data is no longer on disk, unless a quorum or a snapshot has that data",
		Risk:   "acknowledged writes that no other copy has are lost",
		ByHand: show.Call(advice.StatusAsRoot()),
	}, {
		Name: "second-cluster",
		Checks: "refuses to build a new cluster while the old one may still be serving. The admin host may be unable " +
			"to see the old members, so etcdrill also tries to connect to them from the other hosts",
		Risk:   "two clusters accept writes at the same time (split brain)",
		ByHand: show.Shell("nc -z %s %s", show.Host(), show.PeerPort()),
	}, {
		Name: "cloned-member",
		Checks: "refuses to take a host with a new address for its member if it may be a clone: two hosts have the " +
			"data of one member, an etcd that may be of this cluster runs at the old address, or Patroni still uses one",
		Risk:   "two machines act as one member, or two clusters accept writes at the same time (split brain)",
		ByHand: show.Call(advice.StatusAsRoot()),
	}, {
		Name: "survivors",
		Checks: "refuses `snapshot -survivors` if etcdrill cannot read a member's log, because that log may have " +
			"newer writes. A log that seems to be missing might be on a disk that is not mounted. If a host's data " +
			"is really lost, add `-waive=survivors:HOST -reason=TEXT`. You also need that waiver if a member has writes that the " +
			"snapshot would lack",
		Risk:   "acknowledged writes that no other member has are lost",
		ByHand: show.OnHost("etcdutl snapshot status %s/member/snap/db", show.DataDir()),
	}, {
		Name: "data-quorum",
		Checks: "refuses `snapshot -survivors` if a quorum of the members still has its data. In that case you only " +
			"need to start them",
		Risk:   "a cluster that would recover by itself is replaced by a new one",
		ByHand: show.OnHost("systemctl status %s; ls -A %s", show.Unit(), show.DataDir()),
	}, {
		Name:   "log-applied",
		Checks: "refuses `snapshot -survivors` from a running member that has not applied its whole log",
		Risk:   "the snapshot lacks the last entries of the member's log, which may have been acknowledged",
		ByHand: show.Shell("ETCDCTL_ENDPOINTS=%s etcdctl endpoint status -w json", show.ClientURL()),
	}}},
}
