package sop

import (
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// AddMember adds a host to the cluster as a voter, or several hosts, one at a time.
//
// The new member joins as a learner, which has no vote and so cannot cost the cluster its
// quorum. It is promoted once it answers and is in sync with the leader. After an
// interruption, a rerun resumes from the cluster's current state.
//
// Fields:
//
//	Host string // inventory name of the host to add, or several names, separated by commas
//
// Methods:
//
//	Asks(s *Scope)
//	    Asks implements ScopeWidener.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	Refuses(v View) error
//	    Refuses implements Prechecker. It refuses a host that is already a voter, unless the
//	    member has never started, was added from this admin host or within a day, or is missing
//	    from the inventory. In those cases this is a rerun, perhaps from another admin host, and
//	    endpoint lists may still need an update.
//	String() string
//	    String implements Procedure.
//	Subject() string
//	    Subject implements SingleHost.
type AddMember = procedure.AddMember

// RemoveMember removes the member on a host from the cluster. It also rolls back an
// interrupted AddMember.
//
// It first updates the endpoint lists, so that no client is left with the endpoint. It
// then transfers the leadership if necessary and removes the member. Only when the others
// have committed the removal does it stop etcd and set the data aside. An unreachable host
// is skipped with a warning.
//
// A member that was added for the host with a wrong scheme or port, and has never started,
// counts as the host's. To remove a member by ID or name, use Removal.
//
// A member whose hash differs from the majority's is removed like a member that is down,
// and its CORRUPT alarm is disarmed; see ReplaceMember. etcd serves no clients under that
// alarm, so the endpoint lists are updated afterwards.
//
// On a host that a restore has given up, it stops the old cluster's member and sets its data aside.
//
// Fields:
//
//	Host string // inventory name of the host whose member is removed
//	Stamp string
//	    Stamp is the timestamp in the names of data that is set aside:
//	    time.Format("20060102T150405Z").
//
// Methods:
//
//	Asks(s *Scope)
//	    Asks implements ScopeWidener: the plan depends on the members' hashes.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	Refuses(v View) error
//	    Refuses implements Prechecker. It refuses an unknown host, unless it was removed from
//	    this admin host, which makes this a rerun.
//	String() string
//	    String implements Procedure.
//	Subject() string
//	    Subject implements SingleHost.
type RemoveMember = procedure.RemoveMember

// ReplaceMember replaces a member with one on a new host.
//
// An available member is removed after the new one is promoted. A member that is down is
// removed first, because no learner could be promoted before that. So is a corrupt member,
// whose hash at the compacted revision differs from the majority's, so that none of its
// data is copied. etcd keeps a CORRUPT alarm even after its member is removed, and accepts
// no writes until it is disarmed, so the alarm is disarmed right after the removal.
//
// Fields:
//
//	Old, New string // inventory names
//	Stamp string
//	    Stamp is the timestamp in the names of data that is set aside:
//	    time.Format("20060102T150405Z").
//
// Methods:
//
//	Asks(s *Scope)
//	    Asks implements ScopeWidener: the plan depends on the members' hashes.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure. Its stages are those of a Relocation.
//	Refuses(v View) error
//	    Refuses implements Prechecker. It refuses an unknown old host, and a new host that is
//	    already a voter, unless this is a rerun, for example because the new host is missing
//	    from the inventory.
//	String() string
//	    String implements Procedure.
//	Subjects() []string
//	    Subjects implements MultiHost.
type ReplaceMember = procedure.ReplaceMember

// Migrate moves the whole cluster to other hosts, some of which may be members already.
// All new members are added before an old one is removed, unless that would make too many
// voters. The endpoint lists are switched while both sets are running, and the leadership
// moves to a host that stays.
//
// It can be run again at any time, even with different hosts, because it derives the
// remaining work from the cluster's state.
//
// Fields:
//
//	Hosts []string // inventory names of all target hosts
//	Stamp string
//	    Stamp is the timestamp in the names of data that is set aside:
//	    time.Format("20060102T150405Z").
//	Patient bool
//	    Patient waits for clients that know only old members, instead of refusing at once.
//
// Methods:
//
//	Asks(s *Scope)
//	    Asks implements ScopeWidener: it needs the members' hashes, because the new members copy
//	    their data.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure. Its stages are those of a Relocation.
//	Refuses(v View) error
//	    Refuses implements Prechecker. It refuses if the hosts already are the voters, unless
//	    this is a rerun: the migration was started from this admin host, another admin host
//	    added one of them within a day, or the inventory lists different hosts. It also accepts the
//	    way back from an unfinished run.
//	String() string
//	    String implements Procedure.
//	Subjects() []string
//	    Subjects implements MultiHost.
type Migrate = procedure.Migrate

// CreateCluster creates the cluster that the inventory describes.
//
// All hosts are inspected before the first change. A host has etcd if its unit is running, its
// data directory is not empty, or an available peer lists it. An unreachable host counts as
// having etcd, because it could come back. An existing etcd is replaced only if etcd_clean
// allows it, etcd_safeguard does not forbid it, and the user confirms.
//
// The new members get the settings and the TLS files of the former ones, and authentication stays on.
//
// If Patroni uses these hosts, it comes back paused and is resumed, as after a Restore.
//
// Fields:
//
//	Clean, Safeguard *bool
//	    Clean and Safeguard override the inventory's settings unless they are nil.
//	Auth bool
//	    Auth enables authentication in the new cluster, with the Site's password for root.
//	NoAuth bool
//	    NoAuth leaves authentication off, even if the cluster that is replaced had it on.
//	Waive []string
//	    Waive names the waived safeguards, as in the Runner. The cluster counts as complete
//	    without unreachable hosts that are waived.
//	Token string // a new initial-cluster-token
//	Stamp string // timestamp in the names of set-aside data
//	Since time.Time
//	    Since is when an interrupted run of this command began. A cluster whose token was
//	    made in that second or later is the goal of Clean, and is not cleared again.
//	    ResumeCreate recognises that cluster exactly, and makes Since unnecessary.
//
// Methods:
//
//	Asks(s *Scope)
//	    Asks implements ScopeWidener.
//	Lossy()
//	    Lossy implements Destructive.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
type CreateCluster = procedure.CreateCluster

// DestroyCluster stops the whole cluster and sets its data aside. It honours etcd_clean and
// etcd_safeguard.
//
// Fields:
//
//	Clean, Safeguard *bool // override the inventory unless nil
//	Stamp string
//
// Methods:
//
//	Lossy()
//	    Lossy implements Destructive.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
type DestroyCluster = procedure.DestroyCluster

// PurgeCluster stops the whole cluster and deletes its data, including data that was set
// aside, and its configuration, keys, unit and environment. It ignores etcd_clean and
// etcd_safeguard. If the cluster is running, a snapshot is first saved on the admin host.
//
// Fields:
//
//	Since time.Time // start of the command; an older snapshot does not count as the backup
//
// Methods:
//
//	Lossy()
//	    Lossy implements Destructive.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
type PurgeCluster = procedure.PurgeCluster

// PurgeHost deletes the remaining etcd files on a host that belongs to no cluster.
//
// Fields:
//
//	Host string
//
// Methods:
//
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
//	Subject() string
//	    Subject implements SingleHost.
type PurgeHost = procedure.PurgeHost

// ForgetHost removes permanently lost hosts from the inventory of a cluster that has no
// quorum, so that Restore can build the new cluster on the remaining hosts. It changes
// only the inventory. With a quorum, use RemoveMember.
//
// Fields:
//
//	Hosts []string // inventory names
//
// Methods:
//
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	Refuses(v View) error
//	    Refuses implements Prechecker. It refuses a host that is not in the inventory, unless
//	    this repeats an earlier run.
//	String() string
//	    String implements Procedure.
type ForgetHost = procedure.ForgetHost

// Restart is a rolling restart: one member at a time, followers first, and the leader
// last, after a leadership transfer.
//
// Its goal is that every process started after Since. That time is kept in the journal, so
// that an interrupted run resumes instead of starting over.
//
// Fields:
//
//	Since time.Time // processes that started before this are restarted
//	Soak time.Duration // how long each must run before the next is restarted
//
// Methods:
//
//	Asks(s *Scope)
//	    Asks implements ScopeWidener.
//	Awaits(v View) error
//	    Awaits implements Awaiter: it waits for a member that an interrupted run has just
//	    restarted, instead of treating it as down.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
type Restart = procedure.Restart

// StartMember starts members that are stopped, with the data that they have. It needs no
// quorum, so it also brings a whole cluster back. It refuses a member whose data is lost:
// one that returns without its log can make the cluster lose acknowledged writes.
//
// Fields:
//
//	Hosts []string // inventory names
//
// Methods:
//
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
type StartMember = procedure.StartMember

// StopMember stops etcd on some hosts. The members stay in the cluster and keep their
// data, and StartMember starts them again. It never stops a quorum that serves,
// except that of a stray cluster, while the recorded one has its data on a majority of the hosts.
//
// Fields:
//
//	Hosts []string // inventory names
//
// Methods:
//
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
type StopMember = procedure.StopMember

// StopCluster begins a planned outage. It saves a snapshot, pauses Patroni, and stops every member. The
// units stay enabled, and PostgreSQL keeps running. StartCluster ends the outage.
//
// Fields:
//
//	Since time.Time // a snapshot from before does not count
//
// Methods:
//
//	Asks(s *Scope)
//	    Asks implements ScopeWidener.
//	Awaits(v View) error
//	    Awaits implements Awaiter. A member that an interrupted run is stopping may be about to end the quorum.
//	    During an election, the keys of Patroni cannot be read, and a plan would lack the pause.
//	Lossy()
//	    Lossy implements Destructive, so that the consent names the clients that lose etcd.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
type StopCluster = procedure.StopCluster

// StartCluster ends a planned outage or a repair. It starts the members that are stopped, and then ends as a
// restore does: it chooses each primary, and resumes Patroni. It needs no record on the admin host.
//
// Methods:
//
//	Asks(s *Scope)
//	    Asks implements ScopeWidener. It has to find a paused scope even if the inventory lacks its hosts.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
type StartCluster = procedure.StartCluster

// RepairMember repairs members in place and keeps their data. It corrects what differs
// from the inventory and from files/pki: the peer URL in the member list, the URLs in the
// configuration, a missing or invalid configuration or binary, a flag that etcd no longer has, and
// the TLS files. It then restarts each member that needs it or does not serve. A member without a
// fault is left alone. If a host has a new address, the clients' endpoint lists are updated too.
//
// Fields:
//
//	Hosts []string // inventory names
//	Since time.Time // a member that needs a restart must have started after this
//
// Methods:
//
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
type RepairMember = procedure.RepairMember

// MoveLeadership transfers the leadership to the voter on a host, or away from a host to
// the voter that lags least.
//
// If To is empty, the goal is that the leader is no longer on From. From is the host that
// was the leader when the command started, so that resuming an interrupted run does not
// transfer the leadership twice.
//
// Fields:
//
//	From string // host of the leader when the command started; ignored if To is set
//	To string // host of the transferee; empty for any voter other than From's
//
// Methods:
//
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure. It has only the essential safeguards, so that the leadership
//	    can leave an unhealthy host while another member is down.
//	String() string
//	    String implements Procedure.
type MoveLeadership = procedure.MoveLeadership

// ReloadConfig updates every file that lists the members: etcd.conf on members, etcdctl's
// environment on members, admin and infra hosts, and the files of Patroni, vip-manager,
// patronictl and monitoring. It restarts members only on request, because a running member
// keeps the member list in its data.
//
// Fields:
//
//	Only []string // hosts or kinds of file; empty for all
//	Restart bool // restart the members afterwards, one at a time
//	VIPs bool
//	    VIPs restarts every vip-manager that runs with a different list, or whose VIP does not follow
//	    the leader.
//	Since time.Time
//	Soak time.Duration
//	Settings bool
//	    Settings also applies the inventory's timing, quota and etcd_extra_config to the
//	    members' configurations. With Restart and without Only, it also rolls out the
//	    inventory's ports, data directories and member names.
//
// Methods:
//
//	Asks(s *Scope)
//	    Asks makes each host test-start its etcd with the new settings before the first change.
//	Awaits(v View) error
//	    Awaits implements Awaiter, like Restart.Awaits.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
type ReloadConfig = procedure.ReloadConfig

// InstallClientEnv writes etcdctl's environment on members and infra hosts. A file that
// already lists this cluster is edited; any other is replaced. If authentication is
// enabled, each host also gets root's password.
//
// Methods:
//
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
type InstallClientEnv = procedure.InstallClientEnv

// Upgrade is a rolling upgrade: one member at a time, followers first, and the leader
// last, after a leadership transfer.
//
// Like etcd, it moves one minor version at a time. Until the last member runs the new
// version, the cluster version stays the same, and each member can roll back to its old
// binary, which is kept next to the new one. After that, only Down can roll back, and not to 3.4.
//
// Fields:
//
//	Version string // a release, such as "3.6.16"
//	Down bool
//	    Down requests a downgrade.
//	Soak time.Duration // how long each member must run before the next is upgraded
//
// Methods:
//
//	Awaits(v View) error
//	    Awaits implements Awaiter: it waits for a member that an interrupted run has just
//	    restarted.
//	Deep(v View) bool
//	    Deep implements BackendInspector. The stored member lists are needed if the new version
//	    uses them and the running one does not. Each member has to send its whole backend, so
//	    they are not read if the upgrade would be refused anyway.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
//	Target() string
//	    Target implements VersionTargeter.
type Upgrade = procedure.Upgrade

// Snapshot saves a backup to a file and verifies it. Its goal is a file that was saved
// after the run began.
//
// The snapshot comes from a follower that is part of a quorum. Without a quorum, and only
// on request, it compares the remaining data of running and stopped members, and uses the
// most advanced one (see snapshot_survivors.go).
//
// Fields:
//
//	File string // absolute path
//	Since time.Time
//	Exists bool // the file already existed; it is never overwritten
//	Survivors bool
//	    Survivors takes the snapshot without a quorum, from the most advanced data.
//	From string
//	    From names the one copy to save: HOST for the member on a host, running or stopped, or
//	    HOST:PATH for a database file there.
//
// Methods:
//
//	Asks(s *Scope)
//	    Asks implements ScopeWidener: it needs the logs of the members that are compared.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
type Snapshot = procedure.Snapshot

// Restore builds a new cluster on the inventory's hosts from a snapshot.
//
// The cluster has a new token and so a new ID, which keeps old members from joining it.
// The old members are stopped and their data is set aside on every host before the new
// members start, together and from the same file. The revision is bumped far above any
// that the old cluster can have reached and is marked as compacted, so that clients that
// watch from an old revision have to read the keys again.
//
// Patroni comes back paused. Each PostgreSQL cluster is resumed once the instance with the newest
// data is its primary, and vip-manager is restarted. One that cannot be resumed makes the run fail.
//
// A record on the admin host lets a rerun resume with the same token. A member's data is
// restored atomically, so each host shows how far the restore got.
//
// Fields:
//
//	File string // absolute path
//	Snapshot Saved // result of the verification
//	Problem string // why the snapshot cannot be used; empty if it can
//	Denied string
//	    Denied is why our user could not log in after the restore, which brings back the
//	    snapshot's users and passwords; empty if it could.
//	Again bool
//	    Again repeats the restore of a snapshot that was already restored here.
//	Since time.Time
//	    Since is when this run began, or the interrupted run that it resumes.
//	Token string // a new initial-cluster-token
//	Stamp string // timestamp in the names of data that is set aside
//
// Methods:
//
//	Asks(s *Scope)
//	    Asks adds the users of etcd to each observation, if the snapshot has authentication enabled.
//	Awaits(v View) error
//	    Awaits implements Awaiter: a Patroni needs some seconds to notice that the old members are gone.
//	Lossy()
//	    Lossy implements Destructive.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
//	Unsound() error
//	    Unsound returns a Refusal if the file is not a valid snapshot.
type Restore = procedure.Restore

// Compact compacts the key history up to a revision. This frees space inside the database,
// which Defragment then returns to the filesystem.
//
// etcd cancels watches that are behind the revision, and their clients have to read the
// keys again. The plan warns of such watches.
//
// Fields:
//
//	Revision int64 // the oldest revision that is kept
//	Keep int64 // number of revisions to keep, if Revision was computed from it; 0 otherwise
//
// Methods:
//
//	Asks(s *Scope)
//	    Asks implements ScopeWidener: it needs each member's compacted revision.
//	Lossy()
//	    Lossy implements Destructive.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
type Compact = procedure.Compact

// Defragment returns the unused space in each member's database to the filesystem. It
// defragments one member at a time, and only members where that frees enough space.
// Followers come first; the leader comes last, after a leadership transfer.
//
// A member serves no requests while it rewrites its database, and this cannot be
// cancelled. If the run is killed, the member continues; a rerun finds that it does not
// answer, and waits or refuses.
//
// Only the members in the plan are defragmented. A member reports the space that a
// compaction freed only after its next write, so on an idle cluster one may cross the
// threshold during the run. The run then ends without reaching its goal, and the next run
// does the rest. Compact avoids this by making members update the size.
//
// Fields:
//
//	Least int64
//	    Least is how many bytes a defragmentation must free. Values below LeastEver count as
//	    LeastEver.
//	Soak time.Duration // pause between two members
//
// Methods:
//
//	Awaits(v View) error
//	    Awaits implements Awaiter: it waits for a member that is still defragmenting after an
//	    interrupted run.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
type Defragment = procedure.Defragment

// LeastWin is the default for how many bytes a defragmentation must free.
const LeastWin = procedure.LeastWin

// LeastEver is the lower limit for that threshold: even a freshly rewritten database has a
// few dozen kilobytes of unused pages.
const LeastEver = procedure.LeastEver

// DisarmAlarm disarms only the alarms whose cause is gone. Any other alarm would be raised
// again by the next write, or disarming it would hide a corrupt member.
//
// Methods:
//
//	Asks(s *Scope)
//	    Asks implements ScopeWidener: it needs the members' hashes to judge a CORRUPT alarm.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
type DisarmAlarm = procedure.DisarmAlarm

// EnableAuth creates etcd's root user and the users of the known clients, and enables authentication.
//
// From then on, a client that does not log in is locked out without warning. So each known
// client first gets its user, and a login if it has none, and has to load that login.
// Logins cannot be tried beforehand, so they are checked first afterwards, and
// authentication is disabled again if a client is locked out. The last check is that
// PostgreSQL keeps running.
//
// Methods:
//
//	Asks(s *Scope)
//	    Asks implements ScopeWidener: it needs the users and roles. etcd sends these requests
//	    through its raft log, as it does a login, but they change no data. The clients'
//	    certificates show whether etcd's gateway will reject them.
//	Lossy()
//	    Lossy implements Destructive.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
type EnableAuth = procedure.EnableAuth

// RotateCerts gives every member a new certificate, from the current CA and for its
// existing key.
//
// etcd reads its certificate at each handshake, so nothing is restarted and no connection
// is closed. The key does not change, so certificate and key always match. Members are
// renewed one at a time, each after the previous one has presented its new certificate.
//
// Its goal is that every member presents a certificate that was issued after Since.
//
// Fields:
//
//	Since time.Time
//	Soak time.Duration // pause between two members
//
// Methods:
//
//	Asks(s *Scope)
//	    Asks implements ScopeWidener: it needs the certificate that each member presents.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure. It does not refuse for certificates that expire soon, because
//	    it is the remedy for them.
//	String() string
//	    String implements Procedure.
type RotateCerts = procedure.RotateCerts

// RotateAuthority rotates a cluster's CA in three phases, with any amount of time between
// them.
//
// Trust creates a new CA and adds it to the trust bundles of all members and known
// clients. Members are restarted, because they read the bundle only at startup.
//
// Sign makes the new CA the signing CA and gives every member a certificate from it. A
// client that does not trust the new CA would be locked out.
//
// Retire removes the old CA from the bundles. A client that presents a certificate from it
// would be locked out.
//
// Each phase refuses while a known client is not ready, and reports unknown clients before
// its first change. The state of a rotation is only in files/pki/ca and on the hosts, so
// the same command resumes any interrupted phase. Abandon cancels a rotation before the
// Sign phase.
//
// Fields:
//
//	Stride Stride
//	Clients bool
//	    Clients also reissues client certificates that double as server certificates.
//	Soak time.Duration // pause between two members
//	Stamp string // timestamp in the name of the archive directory
//
// Methods:
//
//	Asks(s *Scope)
//	    Asks implements ScopeWidener: it needs the trust bundles and certificates of members and
//	    clients.
//	Awaits(v View) error
//	    Awaits implements Awaiter, like Restart.Awaits.
//	Plan(v View) (Plan, error)
//	    Plan implements Procedure.
//	String() string
//	    String implements Procedure.
type RotateAuthority = procedure.RotateAuthority

// A Stride is a phase of a CA rotation.
//
// Underlying type:
//
//	string
type Stride = view.Stride

// The phases of RotateAuthority.
const (
	Trust   = view.Trust
	Sign    = view.Sign
	Retire  = view.Retire
	Abandon = view.Abandon
)

// Strides returns all phases.
func Strides() []string { return procedure.Strides() }

// Stamp formats a time for the names of directories that are set aside.
func Stamp(t time.Time) string { return step.Stamp(t) }

// Soak is the pause between the members of a rolling procedure in production:
// Patroni's loop_wait.
const Soak = plan.Soak

// Bump is added to the newest revision of a snapshot, several times if the cluster had
// been restored before. A cluster with a thousand writes per second needs eleven days for
// that many revisions.
const Bump = view.Bump

// MaxLag is how many raft entries a learner may be behind when it is promoted. etcd itself
// accepts 90 % of the leader's index, which after a million entries is a lag of a hundred
// thousand.
const MaxLag = plan.MaxLag

// HealthInterval is how long voters must have been connected before etcd accepts a
// membership change (etcdserver.HealthInterval, a constant of the server).
const HealthInterval = plan.HealthInterval

// PatroniAsks is how often Patroni reloads the member list by default, plus one iteration
// of its loop.
const PatroniAsks = step.PatroniAsks
