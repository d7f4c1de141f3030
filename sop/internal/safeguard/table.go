package safeguard

import (
	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/fact"
)

// topics declares every safeguard, in the order of the manual.
var topics = []struct {
	name       string
	safeguards []Declaration
}{
	{"Inventory and arguments", []Declaration{
		{
			Name:   InventorySound,
			Checks: "`inventory:check` finds no error, and every file and value for the members can be resolved",
			Show:   advice.Status().String(),
		},
		{
			Name: InventoryClients,
			Checks: "etcdrill can read all files and values of the inventory that say where clients run and how " +
				"to reach their hosts",
			Risk: "clients that the inventory does not show are neither checked nor updated, and may lose " +
				"access to etcd",
		},
		{
			Name:   InventoryWritable,
			Checks: "the inventory can be edited; this is tested before the first change",
		},
		{
			Name: InventoryAgrees,
			Checks: "the inventory and the member list name the same hosts, " +
				"apart from the host that is added or removed. " +
				"This safeguard cannot be waived for `createCluster`, `destroyCluster` or `purgeCluster`",
			Risk: "clients would be given endpoints of hosts that are not members, or would miss some members",
		},
		{
			Name: RememberedCluster,
			Checks: "the cluster ID is the one that was recorded for this inventory, and the revision has not " +
				"gone back since the last run",
			Risk: "the procedure would run on a different cluster than the one this inventory was last used " +
				"with",
		},
		{
			Name:    ValidHost,
			Checks:  "HOST is an IP address or a host name, written as in the inventory",
			Show:    "etcdctl member list",
			Lasting: true,
		},
		{
			Name: KnownHost,
			Checks: "HOST is known: it is in the inventory or in the member list, or a run on this admin host has " +
				"removed it. For `moveLeader`, it must be a member. For `removeMember`, the argument must " +
				"name exactly one member",
			Show:    "etcdctl member list",
			Lasting: true,
		},
		{
			Name: NoMemberYet,
			Checks: "HOST is not already a voter. A voter is accepted if its addition may be unfinished: it has " +
				"never started, it is missing from the inventory, it was added from this admin host, or it " +
				"was added within the last day. `replaceMember` does not accept the last case, because it " +
				"would then remove another voter. To finish a replacement from another admin host, use " +
				"`removeMember`",
			Show:    "etcdctl member list",
			Lasting: true,
		},
		{
			Name:    KnownReference,
			Checks:  "`-only` names existing hosts or kinds of file",
			Show:    advice.Status().String(),
			Lasting: true,
		},
		{
			Name:    ValidHosts,
			Checks:  "`migrate` is given at least one host, and no host twice",
			Show:    "etcdctl member list",
			Lasting: true,
		},
		{
			Name: NewHosts,
			Checks: "the hosts given to `migrate` differ from the current voters, unless the command continues an " +
				"interrupted migration",
			Show:    "etcdctl member list",
			Lasting: true,
		},
		{
			Name:   EnoughHosts,
			Checks: "a migration has at least as many hosts as the quorum of the old cluster",
			Show:   "etcdctl member list",
		},
		{
			Name:   NotAfter,
			Checks: "no change starts later than `-notAfter`",
			Show:   "date",
		},
		{
			Name:   Lock,
			Checks: "no other etcdrill process is working on this cluster",
		},
		{
			Name:   Consent,
			Checks: "the user has confirmed what will be lost",
			Show:   "the same command with -plan -sudo",
		},
	}},
	{"Quorum and membership", []Declaration{
		{
			Name:   Quorum,
			Checks: "a quorum of voters has just confirmed the member list",
			Show:   "etcdctl endpoint health --cluster",
		},
		{
			Name:   VotersAnswer,
			Checks: "every voter answers a direct request. This is not required when a dead voter is removed",
			Risk:   "the cluster tolerates fewer failures during the change than its size suggests",
			Show:   "etcdctl endpoint status --cluster -w table",
		},
		{
			Name: OneCluster,
			Checks: "all endpoints report one cluster ID, one leader and one raft term, and that leader has led " +
				"for at least a second",
		},
		{
			Name:   SameList,
			Checks: "all voters report the same member list",
		},
		{
			Name: NothingPending,
			Checks: "no other member is still joining, as a learner or as a voter that has never started. This " +
				"keeps membership changes one at a time. You can always remove the joining member. While " +
				"there is a learner, you can also remove a dead voter",
		},
		{
			Name:   Votes,
			Checks: "a quorum remains after the change, and the links between those voters work",
		},
		{
			Name:   Spare,
			Checks: "after a removal, the cluster still tolerates one failure",
			Risk:   "the cluster will tolerate no failure: one more failed member stops all writes",
		},
		{
			Name: Settled,
			Checks: "the voters that have run for at least 5 s still form a quorum after the change; etcd demands " +
				"that. Before etcd 3.5.30 and 3.6.11, all voters must have run for 5 s before a member is " +
				"added",
		},
		{
			Name: VotersKeepUp,
			Checks: "the remaining voters keep up with the leader. None is far behind or stalled, for example by " +
				"a hanging disk",
		},
		{
			Name:   LeaderHandedOver,
			Checks: "the member to remove is not the leader",
		},
		{
			Name: Heir,
			Checks: "the voter that is to become the leader is up to date. If you name none, at least one running " +
				"voter is",
			Show: "etcdctl endpoint status --cluster -w table",
		},
		{
			Name:   LearnerAlive,
			Checks: "the learner answers, and has been in sync with the leader in several checks in a row",
		},
		{
			Name: ProbeWrite,
			Checks: "etcdrill can write a test key through every voter that stays in the cluster. " +
				"It repeats this test before it removes a running voter",
		},
		{
			Name: SilentMembers,
			Checks: "a member that looks dead is really down, and not only unreachable from the admin host, as " +
				"behind a firewall. This is checked before etcdrill takes down a cluster whose quorum it " +
				"cannot reach. It is also checked before `migrate` or `replaceMember` removes a dead member",
			Risk: "a member that still serves other clients is removed, or its cluster is taken down without a " +
				"snapshot",
		},
		{
			Name:   MemberData,
			Checks: "before a member is started or restarted: its own data is where etcd will read it",
		},
		{
			Name: PeerURL,
			Checks: "before a peer URL is updated: the member is a voter. " +
				"At least one member has the URL that the inventory gives it, " +
				"which shows that this is the right inventory",
		},
		{
			Name: HostLost,
			Checks: "for `forgetHost`: nothing answers on the host, and the cluster has no quorum. After a split " +
				"brain or a loss of writes, you may also forget a host that is not a member of the serving " +
				"cluster",
			Lasting: true,
		},
	}},
	{"Hosts", []Declaration{
		{
			Name:   Reachable,
			Checks: "every host that the procedure changes can be reached",
		},
		{
			Name:   Sudo,
			Checks: "sudo accepts the password on every reachable host that needs one",
			Risk:   "the host is treated as one that is down, although its etcd may be running",
		},
		{
			Name: Clocks,
			Checks: "before members are added, created or restored, and before certificates are issued: no host's " +
				"clock is off by more than a second",
			Risk: "a host may take a new certificate for one that is not valid yet",
		},
		{
			Name: EtcdDirectory,
			Checks: "the data directory is safe to empty, or to give to a new cluster. " +
				"It is not a system directory, and no other etcd uses it. If it has any files, " +
				"etcd's data is among them. Before data is moved, " +
				"the new directory must be empty and outside the old one, and a reboot must not clear it",
		},
		{
			Name: KnownLayout,
			Checks: "`etcd_conf` does not name another program's file. " +
				"Taking a cluster down removes the configuration files. " +
				"So etcdrill first checks that it could still find each member's unit and paths without them",
		},
		{
			Name:   SharedDirectory,
			Checks: "a data directory that is emptied has no other files beside etcd's data",
			Risk:   "the other files are moved or deleted with etcd's data",
		},
		{
			Name: BlankHost,
			Checks: "no etcd runs on the new host, its ports are free, and its data directory is empty or belongs " +
				"to this member",
			Recalls: []fact.Fact{fact.Ports},
		},
		{
			Name: PortsFree,
			Checks: "no other program listens on the ports that a new cluster will use, " +
				"or on the new ports of a member",
		},
		{
			Name: Installed,
			Checks: "the host has etcd, or etcdrill has a source to install it from. " +
				"If `etcd_version` is set, it must be that version. " +
				"All hosts of a new cluster must have the same minor version",
		},
		{
			Name: NewcomerVersion,
			Checks: "the new host's etcd has the members' minor version; checked before the member is added, and " +
				"again after etcd is installed",
		},
		{
			Name:   EtcdUser,
			Checks: "the user that runs etcd exists before it is given files",
		},
		{
			Name: Disk,
			Checks: "the host has enough free space. A new cluster needs 128 MB for the WAL. A new member needs " +
				"128 MB plus twice the size of the database. A restore needs twice the size of the snapshot. " +
				"A defragmentation needs 110 % of the size in use. A move to another directory needs the size " +
				"of the data plus 128 MB",
			Risk: "the host may run out of disk space; etcd then crashes or fails to start, even after the old " +
				"cluster has been stopped",
		},
		{
			Name: PeersReach,
			Checks: "the new host and the voters can reach each other's peer ports. " +
				"If a member changes its peer port, the other voters can reach the new port",
			Recalls: []fact.Fact{fact.PeerLinks},
		},
		{
			Name:   NoProxy,
			Checks: "the unit's environment has no HTTP proxy",
			Risk:   "traffic between members goes through the proxy",
		},
		{
			Name:   NoKubeadm,
			Checks: "etcd on these hosts is not a static pod of kubeadm, which manages its members itself",
		},
		{
			Name: PlainUnit,
			Checks: "a new or restored member will start with its own name, addresses and member list. " +
				"The host must have no unit, drop-in or environment file that sets another member's values",
		},
		{
			Name:   Stopped,
			Checks: "etcd has stopped and its ports are closed before its data is moved or deleted",
		},
	}},
	{"Creating and destroying", []Declaration{
		{
			Name:    EtcdSafeguard,
			Checks:  "`etcd_safeguard` does not protect the cluster; `-safeguard=false` overrides it for one run",
			Show:    "systemctl status etcd; ls -A DATA",
			Lasting: true,
		},
		{
			Name: EtcdClean,
			Checks: "`etcd_clean` allows the cluster to be replaced or taken down; `-clean=true` overrides it for " +
				"one run",
			Show:    "systemctl status etcd; ls -A DATA",
			Lasting: true,
		},
		{
			Name:   Unreachable,
			Checks: "all hosts can be reached before a cluster is created, destroyed, purged or restored",
			Risk:   "if that host comes back, its old member can disrupt or corrupt the cluster",
		},
		{
			Name: AbsentPeers,
			Checks: "if no member answers, the inventory lists every peer that the members' data names. Otherwise " +
				"the inventory may be an outdated copy. This is checked before hosts are cleared",
			Risk: "members on other hosts may be running; they would form a second cluster (split brain) or " +
				"lose their quorum",
		},
		{
			Name: MovedAway,
			Checks: "if the hosts are empty, " +
				"etcdrill has no record of an earlier cluster for this inventory. " +
				"Such a cluster may have moved to other hosts, and `createCluster` would create a second one",
			Risk: "an empty cluster replaces one that is still running on other hosts",
		},
		{
			Name: OwnData,
			Checks: "before etcdrill stops etcd on a host and clears its data: " +
				"the process and the data belong to this cluster",
			Risk: "a member of another cluster is stopped, and its data is set aside",
		},
		{
			Name: NoMember,
			Checks: "a host that is purged or cleared belongs to no cluster. The member list does not have it " +
				"under any name, address or port, and no other cluster's etcd runs there. You can waive this " +
				"only if the member list cannot be read",
			Risk: "the host may hold a member of a cluster that is unreachable now, and that member's data " +
				"would be deleted",
			Show: "etcdctl member list",
		},
	}},
	{"Storage and data", []Declaration{
		{
			Name: NoAlarm,
			Checks: "no member reports a NOSPACE or CORRUPT alarm. `defrag`, `compact` and the rollout of a " +
				"larger quota run despite NOSPACE. `removeMember` and `replaceMember` run despite CORRUPT if " +
				"the corrupt member is dead, or if its hash differs from the majority's",
		},
		{
			Name: AlarmCause,
			Checks: "the cause of an alarm is gone. For NOSPACE, every database is below 90 % of its quota. For " +
				"CORRUPT, all voters have the same hash at their newest revision. If the corrupt member has " +
				"been removed, the same hash at the last compacted revision is enough",
		},
		{
			Name:    PastRevision,
			Checks:  "the revision to compact to exists",
			Lasting: true,
		},
		{
			Name: DefragVersion,
			Checks: "no member runs 3.5.0 to 3.5.5, where a crash during defragmentation makes revisions diverge " +
				"(etcd#14685)",
			Risk: "a member that crashes during defragmentation applies entries twice, and its revisions then " +
				"differ from the other members'",
		},
		{
			Name:   QuotaHeadroom,
			Checks: "before members are added or upgraded: no database is above 80 % of its quota",
			Risk:   "the quota may be reached in the middle of the procedure, which stops all writes",
		},
		{
			Name: Quota,
			Checks: "a new member's quota is at least as large as the other members' quota. For a restore, " +
				"the snapshot takes at most 80 % of the quota",
		},
		{
			Name:   QuotaAfterRestart,
			Checks: "the quota in a member's configuration is not below the size of its database",
		},
		{
			Name: SameHash,
			Checks: "no two members contradict each other in their hashes, revisions or logs. For a backup or a " +
				"leadership transfer it is enough that the member agrees with the majority",
			Recalls: []fact.Fact{fact.Hashes},
		},
		{
			Name: DataCompared,
			Checks: "before `replaceMember` or `migrate` copies a database of more than 128 MiB: " +
				"every voter has a hash that etcdrill can compare. Hashing such a database would pause writes for " +
				"seconds, so etcdrill uses the hash that etcd computed at its last compaction. A member loses " +
				"that hash when it restarts; run `compact` to get a new one",
			Risk: "a voter with corrupt data goes unnoticed, and the new members may copy their data from it",
		},
	}},
	{"Settings", []Declaration{
		{
			Name: SafeSettings,
			Checks: "before etcd is started or restarted: its effective configuration does not have " +
				"`force-new-cluster`",
		},
		{
			Name: Fsync,
			Checks: "before etcd is started or restarted: its effective configuration does not have " +
				"`unsafe-no-fsync`",
			Risk: "the member loses acknowledged writes or corrupts its data if its host crashes",
		},
		{
			Name: SettingsReadable,
			Checks: "etcd will be able to start. etcdrill can read the unit, " +
				"the environment files and the configuration file. " +
				"If one of them has changed since the member started, a trial start succeeds. " +
				"The unit's user can open etcd's files. The users and files that the unit names exist. " +
				"Each https URL has a certificate. The member keeps its URLs and still accepts its peers. " +
				"Its quota is larger than its database",
			Risk: "etcd may not start again, or start with a setting that loses data, such as force-new-cluster",
		},
		{
			Name: MemberReturns,
			Checks: "a member serves requests again after etcdrill has changed its files, binary or peer URL. " +
				"Otherwise the change is rolled back on that member",
		},
		{
			Name: SameSettings,
			Checks: "the members have the same settings, and the files that those settings name have the same " +
				"content. etcdrill can give both to a new or restored member. Settings for logs, metrics and " +
				"a member's own resources may differ",
			Risk: "the member gets the most frequent value of each setting that can be read and written, and " +
				"may treat clients or peers differently from the others",
		},
		{
			Name:   InventorySettings,
			Checks: "`etcd_extra_config` has only cluster-wide settings of etcd, with valid values",
		},
		{
			Name: SettingsEditable,
			Checks: "for `reloadConfig -settings`: the edit takes effect, changes no other setting, and the " +
				"host's etcd accepts the result",
		},
	}},
	{"Versions and upgrades", []Declaration{
		{
			Name: Versions,
			Checks: "all members run the same minor version, and no downgrade is in progress. " +
				"For a restore, each host has the snapshot's minor version, or etcdrill can install it",
			Risk: "etcd supports mixed minor versions only during an upgrade, and reads only a database of its " +
				"own minor version or the previous one",
		},
		{
			Name:    ValidVersion,
			Checks:  "VERSION is a release, such as 3.6.16",
			Show:    "etcdctl endpoint status --cluster -w table",
			Lasting: true,
		},
		{
			Name:    KnownVersion,
			Checks:  "VERSION and the members' versions are 3.5, 3.6 or 3.7",
			Show:    "etcdctl endpoint status --cluster -w table",
			Lasting: true,
		},
		{
			Name:    NotOlder,
			Checks:  "for an upgrade: no member runs a version newer than VERSION",
			Show:    "etcdctl endpoint status --cluster -w table",
			Lasting: true,
		},
		{
			Name:    NotNewer,
			Checks:  "for a downgrade: no member runs a version older than VERSION",
			Show:    "etcdctl endpoint status --cluster -w table",
			Lasting: true,
		},
		{
			Name: OneMinor,
			Checks: "VERSION differs from the members' version by at most one minor version. If not, " +
				"the refusal says which version to install first",
			Show:    "etcdctl endpoint status --cluster -w table",
			Lasting: true,
		},
		{
			Name: PatchLevel,
			Checks: "every member has the fixes that the next minor version needs: 3.5.32 or newer before 3.6, " +
				"and 3.6.11 or newer before 3.7",
			Show: "etcdctl endpoint status --cluster -w table",
		},
		{
			Name: StoredMembers,
			Checks: "before an upgrade to 3.6: each member reports the same member list as it has stored in its " +
				"database. etcd 3.6 uses the stored list, so promoted members could become learners again, " +
				"and removed members could return (etcd issues 13196, 19557, 20793, 20967)",
		},
		{
			Name:   ToBeHad,
			Checks: "each host has VERSION, or a package or binary to install it from",
		},
		{
			Name:   WantedVersion,
			Checks: "`etcd_version` in the inventory does not ask for another version",
			Risk:   "a host that is added later gets a different version than the members run",
		},
		{
			Name: SoundRelease,
			Checks: "with authentication enabled, VERSION is not 3.5.28 or 3.6.9, which return the member list " +
				"only to root",
			Risk: "clients that log in as a user other than root cannot read the member list",
		},
		{
			Name:   OptionsKnown,
			Checks: "the unit passes no option that was removed in VERSION. etcd would not start with such an option",
		},
		{
			Name: UnitConfiguration,
			Checks: "the unit still starts etcd with the member's configuration. This can fail if a package has " +
				"replaced the unit, or if an optional environment file is missing",
			Risk: "etcd starts with its default settings instead of as this member, and may form a new cluster",
		},
		{
			Name:   SettingsKnown,
			Checks: "the configuration has no setting that VERSION has removed",
			Risk:   "etcd silently ignores these settings",
		},
		{
			Name: TakesConfiguration,
			Checks: "the new etcd accepts the host's configuration, in a trial start before the old one is " +
				"stopped",
		},
		{
			Name: TakesData,
			Checks: "the new minor version of etcd can start on a copy of the member's data. " +
				"etcdrill tests this before it stops the member",
			Risk: "the member may not start again; the run then puts the old binary back, if etcd allows that",
		},
	}},
	{"Clients", []Declaration{
		{
			Name:   ReferencesReachable,
			Checks: "every host that has an endpoint list can be reached",
			Risk: "files on that host keep the old endpoints; this is recorded as a pending update, so run " +
				"reloadConfig when the host is back",
		},
		{
			Name:   OwnReferences,
			Checks: "`etcd.conf` and `etcdctl.sh` can be edited in place; this is tested before the first change",
		},
		{
			Name: ReferencesEditable,
			Checks: "etcdrill can read each client's file, and can edit the endpoints in it. " +
				"A variable or an option may override the endpoints in the file. " +
				"That override must still list running voters after the change",
			Risk: "that file keeps the old endpoints until you edit it; this is recorded as a pending update",
		},
		{
			Name: ClientReaches,
			Checks: "each client can connect to the running voters in its new endpoint list, from its own host " +
				"and with its own certificate. Before vip-manager is restarted, no member rejects it",
			Risk:  "the client may lose access to etcd at its next start",
			Reads: []fact.Fact{fact.Handshakes},
		},
		{
			Name: ClientsAccepted,
			Checks: "every known client that worked before a change still works after it. Otherwise the change is " +
				"rolled back. This is checked after a member has changed, and after authentication is " +
				"enabled. Before a restart or a removal, etcdrill also checks that Patroni's user can read " +
				"Patroni's TLS files",
			Risk: "the change stays, and these clients cannot use the changed members; Patroni demotes its " +
				"primary when it can use none",
		},
		{
			Name: LivingEndpoints,
			Checks: "a client's new endpoint list has at least two running voters. In a cluster of one, " +
				"it has that voter",
		},
		{
			Name: PortUnused,
			Checks: "before a member closes a client port: each known client that uses this port also lists two " +
				"other running voters. When a new port is rolled out, no known client lists the old one any " +
				"more",
			Risk: "these clients lose that endpoint; Patroni demotes its primary when it has none left",
		},
		{
			Name: StaleClients,
			Checks: "no client depends on a member that is about to be removed: " +
				"each is also connected to another member. Before an old port is closed, " +
				"no unknown client is connected to that port",
			Risk: "these clients have no working endpoint until they are restarted with the new endpoints",
		},
		{
			Name: PatroniKnows,
			Checks: "Patroni knows a member that will remain. Before a member is removed, every Patroni has " +
				"refreshed its member list since the new members joined. " +
				"A Patroni with `use_proxies` never refreshes that list. " +
				"It must have been started with the endpoint of a voter that stays. " +
				"Before the last old port is closed, no Patroni is connected to it",
			Risk: "Patroni knows no remaining member until it is restarted: the primary is demoted, or runs on " +
				"without etcd",
		},
		{
			Name: PostgresSound,
			Checks: "before Patroni is reloaded or vip-manager is restarted: the PostgreSQL cluster has a leader, " +
				"and its Patronis see the leader key",
			Risk: "it cannot be verified that PostgreSQL is unaffected by the change",
		},
		{
			Name:   VIPManagerVersion,
			Checks: "a vip-manager to restart is version 2 or newer",
			Risk:   "vip-manager 1 supports only etcd's v2 API, so it never sees a leader and the VIP stays down",
		},
		{
			Name:   VIPManagerFile,
			Checks: "vip-manager's file has everything that it needs to start",
		},
		{
			Name: VIPManagersRun,
			Checks: "no vip-manager of the PostgreSQL cluster has failed. This is checked before each phase of a " +
				"CA rotation, and before the rotation restarts a vip-manager",
			Risk: "the next vip-manager may fail too, and leave the VIP up and unmanaged",
		},
	}},
	{"Authentication", []Declaration{
		{
			Name:   Auth,
			Checks: "if authentication is enabled, the given user may read the member list",
		},
		{
			Name:   RootPassword,
			Checks: "a password for etcd's root user is available",
		},
		{
			Name: ClientCredentials,
			Checks: "before authentication is enabled: every Patroni and vip-manager has a user and a password in " +
				"its file. That user exists in etcd, and may use the client's keys. If a client logs in as " +
				"root, its password is the one that etcdrill will set for root",
		},
		{
			Name: ClientsTold,
			Checks: "before authentication is enabled: every Patroni and vip-manager has loaded the current " +
				"version of its file. It was started after the file last changed, or etcdrill has reloaded it " +
				"since",
			Risk: "a program that has not loaded its credentials is locked out; if Patroni loses access to " +
				"etcd, its PostgreSQL stops accepting writes",
		},
		{
			Name: EnvCredentials,
			Checks: "before authentication is enabled: on every host, `etcdctl.sh` already sets a login, " +
				"or `enableAuth` can add one",
			Risk: "etcdctl on that host needs --user from then on, and scripts that call it fail",
		},
		{
			Name: PatroniVersion,
			Checks: "a Patroni that logs in to etcd has at least version 4.1.1, 4.0.8 or 3.3.9. Older versions " +
				"omit the login in some requests. With etcd 3.6 or newer, they also fail to start while " +
				"authentication is off. This is checked before authentication is enabled, and before an " +
				"upgrade to etcd 3.5.28 or newer",
			Risk: "Patroni on that host loses access to etcd, immediately or at its next start, and its " +
				"PostgreSQL stops accepting writes",
		},
		{
			Name: AuthVersion,
			Checks: "if PostgreSQL depends on the cluster, no member runs 3.5.28 or 3.6.9, which return the " +
				"member list only to root (etcd#21516)",
		},
	}},
	{"Certificates", []Declaration{
		{
			Name: Certificates,
			Checks: "each member's certificate is signed by the cluster's CA, and names its host. " +
				"It is valid for 30 more days. If `cert_validity` is under 60 days, " +
				"half of that time is enough. One day is enough for a restart, an " +
				"upgrade or a CA rotation",
			Risk: "peers and clients may reject the member's certificate",
		},
		{
			Name: CA,
			Checks: "the CA in `files/pki` is the one that the members use. To create or restore a cluster, it " +
				"must not have expired. A restart or an upgrade needs no CA in `files/pki`. etcdrill creates " +
				"a new CA only if no host has one yet, either for etcd or in `/etc/pki/ca.crt`",
		},
		{
			Name: CAKey,
			Checks: "the CA's key is in `files/pki`, so certificates can be signed. For a renewal, the CA is " +
				"valid for 30 more days",
		},
		{
			Name: OwnKey,
			Checks: "before a certificate is renewed: the member's host has its own certificate and the matching " +
				"key",
		},
		{
			Name: CertificateGiven,
			Checks: "if `files/pki` lacks the CA's key, it has a signed certificate for each host. " +
				"For a missing certificate, etcdrill writes a signing request",
		},
		{
			Name: TLSPaths,
			Checks: "a repair does not overwrite a TLS file that another setting uses for something else. That " +
				"can happen if a path is mistyped",
		},
		{
			Name: CertificateName,
			Checks: "`files/pki` has no certificate of another host under the new member's name. " +
				"That can happen if you reuse an `etcd_seq`",
		},
		{
			Name: CARotation,
			Checks: "the phases of a CA rotation run in the order `trust`, `sign`, `retire`. `files/pki/ca/next` " +
				"has both the certificate and the key of the new CA",
			Show: "ls -R files/pki/ca",
		},
		{
			Name: NamedFiles,
			Checks: "each member uses the files that `etcd_ca_file` and `etcd_cert_file` name, both for clients " +
				"and for peers",
		},
		{
			Name:   TrustFile,
			Checks: "each file of trusted CAs on members and clients can be read and contains the signing CA",
		},
		{
			Name: OtherClusters,
			Checks: "before a new CA signs or the old one is retired: every other etcd group that shares " +
				"`files/pki` has completed the previous phase. etcdrill knows only of the runs on this admin " +
				"host",
			Risk: "the members of that cluster and the admin host no longer trust each other, so etcdrill " +
				"cannot manage that cluster from here",
		},
		{
			Name:   MembersTrust,
			Checks: "before a new CA signs: every member has both CAs in its file, and has restarted since",
		},
		{
			Name:   MembersRenewed,
			Checks: "before a CA is retired: every member has and presents a certificate from the new CA",
		},
		{
			Name:   ClientsReachable,
			Checks: "before each phase of a CA rotation: every host with clients can be reached",
			Risk: "clients on that host are locked out if they trust only the old CA or present a certificate " +
				"from it",
		},
		{
			Name:   ClientsTrust,
			Checks: "before a new CA signs: every known client has loaded a trust file with both CAs",
			Risk:   "that client cannot connect to members that present a certificate from the new CA",
		},
		{
			Name: ClientsRenewed,
			Checks: "before the old CA is retired: " +
				"every known client has loaded a certificate that the old CA did not sign",
			Risk: "that client is locked out once the members stop trusting the old CA",
		},
		{
			Name: UnknownClients,
			Checks: "before a new CA signs or the old one is retired: no unknown client is connected. " +
				"A client is unknown if etcdrill has found no client configuration on its host",
			Risk: "clients that trust only the old CA, or present a certificate from it, are locked out",
		},
		{
			Name: OwnFiles,
			Checks: "etcdrill itself can still connect after a phase of a CA rotation. This concerns the CA file " +
				"and the certificate that `ETCDCTL_CACERT`, `ETCDCTL_CERT` or the inventory name",
		},
	}},
	{"Backup and restore", []Declaration{
		{
			Name:    NoOverwriting,
			Checks:  "the file to save a snapshot to does not exist",
			Lasting: true,
		},
		{
			Name:   SnapshotRoom,
			Checks: "the admin host has space for the snapshot that is saved before a change, plus 128 MB",
			Risk:   "the admin host's disk may fill up, which would crash any etcd member on that host",
		},
		{
			Name: SnapshotSound,
			Checks: "the backup is complete. Its checksums match, " +
				"and its whole database is readable and has a revision. If there is a `FILE.json`, " +
				"it describes this backup",
			Lasting: true,
		},
		{
			Name:   SnapshotChecksum,
			Checks: "the backup has etcd's checksum, which a copy of `member/snap/db` lacks",
			Risk: "a damaged value cannot be detected, and the last writes, which were only in the member's " +
				"WAL, are lost",
		},
		{
			Name: SnapshotCluster,
			Checks: "the snapshot has this cluster's ID. etcdrill takes that ID from the members, from their " +
				"data, or from its own record. If it finds no ID, the members in the snapshot must be on " +
				"these hosts",
			Risk: "the hosts would serve another cluster's keys to this cluster's clients",
		},
		{
			Name:   LivingQuorum,
			Checks: "before a restore: no cluster is serving on these hosts",
			Risk: "a running cluster is taken down, and the restored cluster lacks everything written after the " +
				"snapshot",
			Lasting: true,
		},
		{
			Name: Unfenced,
			Checks: "before a restore: every member of the old cluster is on a host of the inventory, " +
				"so that etcdrill can stop it",
			Risk: "an old member that is not stopped keeps answering its clients, and a majority of old members " +
				"runs as a second cluster (split brain)",
		},
		{
			Name: PostgresLeader,
			Checks: "before a restore or a rebuild: every Patroni can be paused. Before a paused PostgreSQL " +
				"cluster is started, promoted or resumed: etcdrill has read the data of every instance, and " +
				"knows which one has all committed rows. You can waive a host that cannot be read, but not " +
				"instances that contradict each other",
			Risk: "that host is given up: committed rows that only its instance has are lost",
		},
		{
			Name: PostgresConfig,
			Checks: "before a paused PostgreSQL cluster is started, promoted or resumed: " +
				"its dynamic configuration is up to date, and not an older version from the snapshot",
			Risk: "Patroni applies the configuration as it is, and an outdated standby_cluster rewinds the " +
				"primary",
		},
		{
			Name: Etcdutl,
			Checks: "the snapshot can be restored for this host. That needs one of three things: a matching " +
				"etcdutl on the host, an etcdutl beside `etcd_binary_from`, or enough space on the admin host " +
				"to restore the data there",
		},
		{
			Name:   Restored,
			Checks: "a member of a restored cluster is configured and started only on its restored data",
		},
		{
			Name: LastCopy,
			Checks: "the last copy of acknowledged writes is kept. etcdrill does not start a member beside " +
				"members with another history. If a running member's data is no longer on disk, etcdrill " +
				"stops it only if a quorum or a snapshot has that data",
			Risk: "acknowledged writes that no other copy has are lost",
		},
		{
			Name: SecondCluster,
			Checks: "before a new cluster is built: the old cluster has stopped serving. " +
				"The admin host may be unable to see the old members, " +
				"so etcdrill also tries to connect to them from the other hosts",
			Risk: "two clusters accept writes at the same time (split brain)",
		},
		{
			Name: Survivors,
			Checks: "for `snapshot -survivors`: etcdrill knows where each member's log ends. " +
				"A log that seems to be missing might be on a disk that is not mounted. " +
				"If a host's data is really lost, add `-waive=survivors:HOST`. " +
				"You also need that waiver for a member that has writes which the snapshot would lack",
			Risk: "acknowledged writes that no other member has are lost",
		},
		{
			Name: DataQuorum,
			Checks: "for `snapshot -survivors`: fewer than a quorum of the members still have their data. " +
				"Otherwise you only need to start them",
			Risk: "a cluster that would recover by itself is replaced by a new one",
		},
		{
			Name: LogApplied,
			Checks: "for `snapshot -survivors`: a running member that provides the snapshot has applied its whole " +
				"log",
			Risk: "the snapshot lacks the last entries of the member's log, which may have been acknowledged",
		},
	}},
}
