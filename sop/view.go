package sop

import (
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A View is one observation of a cluster. It is never updated: observe again for newer
// facts.
//
// Fields:
//
//	Taken time.Time
//	Wanted inventory.Group
//	    Wanted is the inventory's group, which is the desired state. Directories, ports, the
//	    scheme and further clients are those found on the hosts, as far as these were inspected.
//	Newcomers []inventory.Host
//	    Newcomers are the inventory entries that the subjects would get if they were added,
//	    in the order in which they were given.
//	Inventory InventoryFile
//	    Inventory is the inventory file.
//	Members []Member
//	    Members is the member list. Linear is set if a quorum confirmed it just now;
//	    otherwise it comes from the member with the highest term.
//	Linear bool
//	Looks []Look
//	    Looks are the reports of the individual members, by endpoint.
//	Hosts []HostView
//	    Hosts are the observations of the hosts in the inventory's group, the hosts with
//	    endpoint lists, and the plan's subjects.
//	Admin AdminView
//	    Admin is the state on the admin host.
//	Lags map[uint64][]uint64
//	    Lags are how many entries each learner was behind in the last few observations.
//	Before *View
//	    Before is an observation from at least a second earlier, which shows what has
//	    changed; nil at first.
//
// Methods:
//
//	Alarms() []string
//	    Alarms returns the alarms that any member reports, without duplicates.
//	Alive(m Member) bool
//	    Alive reports whether a member answers now, as a member of this cluster.
//	At(name string) (Member, bool)
//	    At returns the member on a host, matched by peer URL and never by name.
//	ByID(id uint64) (Member, bool)
//	    ByID returns the member with the given ID.
//	ClientURL(name string) string
//	    ClientURL returns the client URL that the member on a host has or would have.
//	ClusterID() uint64
//	    ClusterID returns the cluster ID of the members that answered, or zero if none did. If
//	    they differ, it is the most frequent ID, and safeguard one-cluster refuses. A host
//	    outside the inventory may belong to another cluster, so it counts only if no host of the
//	    inventory answers.
//	Endpoints() []string
//	    Endpoints returns the sorted client URLs of the available voters, for use by clients. It
//	    never includes learners.
//	Exists() bool
//	    Exists reports whether any member of a cluster answered.
//	Host(name string) (HostView, bool)
//	    Host returns the observation of one host.
//	HostOf(m Member) string
//	    HostOf returns the name of a member's host: the name in the inventory if the peer URL
//	    matches one of its hosts, or else the host part of the URL. A URL on loopback names no host, so such a
//	    member is on the host where it answers.
//	IDs() []uint64
//	    IDs are the members' IDs, sorted.
//	Leader() (Member, bool)
//	    Leader returns the leader that a quorum of the voters reports, at the highest raft term
//	    that any of them knows. A partitioned voter reports none and does not count.
//	Learners() []Member
//	    Learners are the members without a vote.
//	LivingVoters() []Member
//	    LivingVoters are the voters that answer.
//	LookAt(name string) Look
//	    LookAt returns the report of the member at a host's client URL.
//	LookOf(id uint64) Look
//	    LookOf returns a member's report. If the member was not queried or did not answer, the
//	    Look has a Problem.
//	MemberName(name string) string
//	    MemberName returns the name that the member on a host has or would have.
//	PeerURL(name string) string
//	    PeerURL returns the peer URL that the member on a host has or would have.
//	Revision() int64
//	    Revision returns the highest revision of any available voter.
//	Spec(name string) inventory.Host
//	    Spec returns a host's inventory entry, or the entry that it would have if it were added to
//	    the group.
//	Survivors() []Survivor
//	    Survivors returns the members whose logs could be read, with the running ones first.
//	Versions() []string
//	    Versions returns the versions that the members run, sorted, without duplicates.
//	VoterURLs(without ...string) []string
//	    VoterURLs returns the client URLs of all voters, including those that are down, except
//	    those on the given hosts.
//	Voters() []Member
//	    Voters are the members with a vote, in the order of their IDs.
//	Votes() Votes
//	    Votes counts the voters and those that are down. A partitioned voter counts as down.
type View = view.View

// A Member is an entry of the member list.
//
// Fields:
//
//	ID uint64
//	Name string // empty until the member has started for the first time
//	PeerURLs []string
//	ClientURLs []string
//	Learner bool
//
// Methods:
//
//	Started() bool
//	    Started reports whether the member has ever run, which is when it publishes its name. It
//	    may not be running now.
type Member = view.Member

// A Look is one member's report about itself and the cluster.
//
// Fields:
//
//	Endpoint string
//	Host string // inventory name of its host; empty if the host is not in the inventory
//	Problem string // etcd's error text if it did not respond; empty otherwise
//	Denied string // why it denies our user administrative access; empty if it does not, or was not queried
//	ClusterID, MemberID uint64
//	Leader uint64 // member ID; zero if it has no leader
//	Term uint64
//	Index, Applied uint64 // raft index and applied index
//	Version string
//	DBSize, DBUsed int64 // backend size in bytes, allocated and in use
//	Quota int64 // bytes; zero if the member does not report it (3.5)
//	Learner bool
//	Downgrading bool // a downgrade is in progress
//	DowngradeTo string // target version of the downgrade
//	Storage string // storage version of the backend; empty if the member does not report it (3.5)
//	Cluster string // cluster version, if it was queried
//	Stored *Stored // the member list in the backend; nil if not queried
//	Alarms []string // as Status returns them: "memberID:1 alarm:NOSPACE"
//	Members []Member // its own member list, read without a quorum; nil for a learner
//	Revision int64
//	Compacted int64 // last compacted revision; zero if there is none or it was not queried
//	Hash uint32 // HashKV at HashTo
//	HashSince int64
//	    HashSince is the compacted revision after which the hash begins: the one before
//	    HashTo if the hash was cached, or HashTo itself on a member that has received a
//	    snapshot since. Hashes of different ranges cannot be compared.
//	HashTo int64 // the hashed revision: Compacted, or for a large database the previous compacted revision
//	Hashed bool
//	Unhashed string // why a requested hash is missing; empty otherwise
//	Took time.Duration
//	Fsync time.Duration // lower bound for the 99th percentile of its WAL fsync duration; zero if not queried
//	Dependents *Dependents // clients that depend on the cluster; nil if not queried
//	Auth *AuthState // users and roles; nil if not queried or not reported
//	Served string // fingerprint of the certificate that it presents; empty if not queried
//	Watches *Watches // open on this member; nil if not queried or not reported
//
// Methods:
//
//	Answers() bool
//	    Answers reports whether the member answered.
//	HandshakeFailed() bool
//	    HandshakeFailed reports whether the endpoint was reached, but the TLS handshake failed. The
//	    member may use plain HTTP, or other certificates.
type Look = view.Look

// A HostView is the observation of one host.
//
// Fields:
//
//	Name string
//	Problem string // why it could not be inspected; empty if it could
//	Facts host.Facts
//	Taken time.Time
//	Glimpsed time.Time
//	    Glimpsed is the time of the last partial observation (see Glimpse); zero if there was
//	    none since Taken.
//	Skew time.Duration
//	    Skew is how far the host's clock is ahead of the admin host's.
//	Shakes map[host.Handshake]string
//	    Shakes are the results of TLS handshakes from this host: "" if the member accepted
//	    the certificate, or else the error text. Missing entries were not tested.
//	Listen string
//	    Listen is the address for etcd to listen on if the inventory lists the host by name;
//	    empty for all addresses.
//	Log *RaftLog
//	    Log describes the member's write-ahead log; nil if there is none or it was not read.
//	    LogProblem says why it could not be read.
//	LogProblem string
//
// Methods:
//
//	Reachable() bool
//	    Reachable reports whether the host could be inspected.
type HostView = view.HostView

// An AdminView is the state that the admin host keeps next to the inventory.
//
// Fields:
//
//	ClusterID uint64
//	    ClusterID is the ID that was recorded at the first contact; zero if there is none.
//	CA, CAProblem string
//	    CA is the fingerprint of the CA in files/pki; empty if there is none. CAProblem says
//	    what is wrong with it.
//	CACert []byte
//	Signer []byte
//	    Signer is only the certificate of the signing CA. CACert may also contain other trusted
//	    CAs.
//	Rotation pki.Rotation
//	    Rotation is the state of a CA rotation. RotationProblem says why it is unknown.
//	RotationProblem string
//	Behind map[Stride][]string
//	    Behind are the other groups that use the CA in files/pki, by the rotation phase that
//	    they have not completed.
//	Own OwnFiles
//	    Own are the TLS files that the user specified for connections to members.
//	External bool
//	    External is set if files/pki has the CA's certificate but not its key.
//	Issued map[string][]byte
//	    Issued are the PEM certificates in files/pki/etcd, by member name.
//	IssuedAt map[string]time.Time
//	    IssuedAt is when each of them was written.
//	Unusable map[string]string
//	    Unusable says what is wrong with each certificate that exists but is not in Issued.
//	KeySums map[string]string
//	    KeySums are the SHA-256 sums of their keys, in hex.
//	Snapshot *Saved
//	    Snapshot is the newest verified snapshot; nil if there is none.
//	Room int64
//	    Room is the bytes available for the next snapshot, including those of old snapshots that
//	    are deleted first; zero if unknown.
//	Removed map[string]time.Time
//	    Removed are the hosts that earlier runs on this admin host removed, by name.
//	Added map[string]time.Time
//	    Added are the hosts that earlier runs on this admin host began to add.
//	Begun []string
//	    Begun are the procedures that were started earlier on this admin host, as they were
//	    typed.
//	Connections []string
//	    Connections are the local addresses of etcdrill's own connections to members, as
//	    "address:port".
//	Debts []string
//	    Debts are the hosts with a pending update of their endpoint lists.
//	Clients ClientRecord
//	    Clients records this admin host's changes to Patroni and vip-manager.
//	User string
//	    User is set if there are credentials for a cluster with authentication enabled.
//	Binary, Utility *Program
//	    Binary is the etcd binary to install on hosts; nil if the inventory names none. Utility
//	    is the etcdutl next to it; nil if there is none.
//	Restoring *Restoring
//	    Restoring is the last restore that was started on this admin host; nil if there was
//	    none.
type AdminView = view.AdminView

// An InventoryFile is the inventory as a file or directory.
//
// Fields:
//
//	Path string
//	Content []byte // nil for a directory
//	Edit string // how to apply changes: edit, patch or none
//	Unwrites string // why it is not writable; empty if it is
//	Faults []string
//	Warnings []inventory.Finding // includes notes
type InventoryFile = view.InventoryFile

// A Scope selects what an observation covers. The zero Scope queries only the members.
//
// Fields:
//
//	AllHosts bool // inspect every host
//	Host string // inspect this host
//	Also []string // and these
//	NoClients bool // with AllHosts, skip hosts that are only clients
//	Shake bool // try TLS handshakes from Host to the members, as its clients would
//	Hash bool // get each member's hash at the last compacted revision
//	Compacted bool // get each member's compact revision
//	Auth bool // list users and roles; if authentication is enabled, test the logins of known clients
//	Serving bool // get each member's certificate with a separate handshake
//	Trust bool // read the trust bundles and certificates of clients, and list the members' connections
//	Reach bool // probe the peer ports between hosts
//	Who bool // find the clients that depend on the cluster
//	Disks bool // get the voters' disk latency
//	Write bool // test whether the inventory is writable
//	Ports bool // also list the listening ports on Host
//	Still bool // the members have not changed since the last observation, so only hosts are inspected
//	Fill bool // inspect a host that was just inspected only if more facts are needed
//	Subjects []string // hosts that may be in neither the inventory nor the member list
//	Try bool // test the etcd that Host will run against its current configuration
//	Stored bool // read the member list in each voter's backend
//	Logs bool // read the end of the WAL on each inspected host
//	Glimpse *Glimpse
//	    Glimpse, if not nil, limits the inspection of Host to what an action has changed.
//	    Other facts about the host keep their old values.
type Scope = view.Scope

// A Glimpse is a partial observation of a host. A full observation starts two dozen
// programs there, so after an action that changes one file, only that file is checked. A
// step with safeguards observes the whole host again.
//
// Fields:
//
//	Files []string // files to read
//	Sums []string // secret files, of which only the checksum is read
//	Dirs []string
//	Globs []string
//	Unit bool // also query systemd for the state of etcd's unit
type Glimpse = view.Glimpse

// An Alarm is an alarm that a member has raised.
//
// Fields:
//
//	Member uint64 // zero if the member is unknown
//	Kind string // NOSPACE or CORRUPT
type Alarm = view.Alarm

// An AuthState holds etcd's users and roles.
//
// Fields:
//
//	On bool
//	Users map[string][]string // roles by user
//	Roles map[string][]*authpb.Permission // permissions by role
//	Logins map[string]string
//	    Logins has the result of each client login that was tested; empty means success.
type AuthState = view.AuthState

// Watches counts the open watches of a member.
//
// Fields:
//
//	Open int
//	Behind int // how many are lagging
type Watches = view.Watches

// Dependents describes the clients that use a cluster.
//
// Fields:
//
//	Keys int64 // number of keys, without etcdrill's own
//	Leased []string // keys with a lease, such as leader keys; only the first few
//	Watchers int // open watches on the queried member; -1 if not reported
//
// Methods:
//
//	Lines() []string
//	    Lines formats them for the terminal.
type Dependents = view.Dependents

// Saved describes a verified snapshot.
//
// Fields:
//
//	Path string
//	Taken time.Time
//	From string // endpoint
//	ClusterID uint64
//	Revision int64
//	Keys int // live keys, without etcdrill's own; the first release counted revisions
//	Bytes int64
//	SHA256 string // of the backend, as in the trailer
//	FileSHA string // of the whole file, as sha256sum prints it
//	Members []uint64 // sorted IDs
//	PeerURLs []string
//	Version string
//	Storage string // of the backend; empty before 3.6
//	Auth bool // authentication is enabled in the snapshot
//	Index uint64 // of the last applied entry
//	Survivor bool
//	    Survivor is set if it comes from the most advanced member after the quorum was lost.
//	Behind bool
//	    Behind is set if another survivor had a longer log, but was damaged or waived.
//	Compressed bool
//	    Compressed is set if the file at Path is compressed with gzip, and NoChecksum if it is
//	    a copy of member/snap/db. Bytes and the hashes are then those of the snapshot that
//	    UnpackSnapshot makes of it.
//	NoChecksum bool
//	Leaders map[string]string
//	    Leaders maps the snapshot's leader keys, such as Patroni's, to the leaders' names. It is
//	    read from the file, so it does not depend on which tool saved the snapshot.
type Saved = view.Saved

// ID formats a member or cluster ID as etcdctl does.
func ID(id uint64) string { return view.ID(id) }

// A ClientRecord records this admin host's edits of files that a process reads only at
// startup or on reload. No file, unit or API shows which endpoints such a process
// currently uses. So each edit is recorded before it is made, together with the process
// that was running then.
//
// Fields:
//
//	Patroni map[string]PatroniRecord // by host
//	VIP map[string][]VIPEdit // by host, oldest first
//	Asked time.Time // when this admin host enabled authentication
//	Started map[string]PatroniStart
//	    Started has, by host, how each Patroni with use_proxies was configured at its start.
//	MemberLists map[string]string
//	    MemberLists identifies, by host, an etcd process and a configuration that differs from
//	    the one it started with only in etcdrill's updates of the member list.
//	VIPTested map[string]bool
//	    VIPTested has the hosts on which a run has seen vip-manager work since the last edit that
//	    was made while it ran.
type ClientRecord = view.ClientRecord

// A PatroniRecord records the last reload of Patroni on a host.
//
// Fields:
//
//	Owed bool // its file was edited, and it has not been reloaded since
//	Told time.Time // time of the last reload
//	Sum string // hex SHA-256 of the file that Patroni read then
//	Leader string
//	    Leader and Timeline are the leader's host and the timeline of its PostgreSQL cluster
//	    at that time; empty if unknown.
//	Timeline int
//	Applied bool
//	    Applied is set once a finished run has seen that Patroni carried out the reload.
type PatroniRecord = view.PatroniRecord

// A VIPEdit is one edit that etcdrill made to a vip-manager file.
//
// Fields:
//
//	BootID string
//	PID int // PID at that time; 0 if it was not running
//	Before []string
//	After []string
//	Back bool // it rolled back the previous edit
//	Unread bool
//	    Unread is set if the file was changed outside etcdrill after that process started, so
//	    that the process may use neither list.
type VIPEdit = view.VIPEdit

// Stored is the member list in a member's backend. Up to 3.5, a member uses the list in
// its v2 store instead; from 3.6 on, it uses this one. An upgrade exposes any difference
// between them.
//
// Fields:
//
//	Members []StoredMember // sorted by ID
//	Auth bool // authentication is enabled
//	Problem string // why the backend could not be read; empty on success
type Stored = view.Stored

// A StoredMember is an entry of a Stored list.
//
// Fields:
//
//	ID uint64
//	Name string
//	Learner bool
type StoredMember = view.StoredMember

// Hidden is the error for a fact that could not be observed without root privileges.
//
// Fields:
//
//	Host string
//	Path string // the path that could not be read
//
// Methods:
//
//	Error() string
//	    Error names the path and the host.
type Hidden = view.Hidden

// A PatroniStart is how a running Patroni was configured when it started. It is recorded
// before our first edit of its file, because nothing shows it afterwards.
//
// Fields:
//
//	BootID string
//	PID int
//	UseProxies bool
//	Endpoints []string // empty if they are not known
type PatroniStart = view.PatroniStart

// Votes counts the voters of a cluster and how many of them are down. A voter that does
// not answer counts as down, even though it may be running.
//
// Its methods do not rely on etcd's own checks, which change between releases and allow
// the promotion of a learner that is down.
//
// Fields:
//
//	Voters int
//	Dead int
//
// Methods:
//
//	Alive() int
//	    Alive returns the number of voters that respond.
//	HasQuorum() bool
//	    HasQuorum reports whether the available voters form a quorum.
//	Promote() Verdict
//	    Promote judges the promotion of one learner. It counts the new voter as down, because it
//	    may fail at any moment. Going from one voter to two can never pass that test, but is the
//	    only way to grow such a cluster, so the verdict is NoSpare.
//	RemoveDead() Verdict
//	    RemoveDead judges the removal of a voter that does not answer. That does not reduce the
//	    failure tolerance, but needs a quorum to be committed.
//	RemoveLiving() Verdict
//	    RemoveLiving judges the removal of a voter that answers.
//	Restart() Verdict
//	    Restart judges the restart of an available voter: the others must form a quorum without
//	    it. A cluster that is too small for that is unavailable until the voter is back, and the
//	    verdict is NoSpare.
//	Spare() int
//	    Spare is the failure tolerance: how many more voters may fail before the quorum is lost.
//	    It is negative if the quorum is already lost.
type Votes = view.Votes

// A Verdict says what a membership change does to the quorum.
//
// Underlying type:
//
//	int
//
// Methods:
//
//	String() string
//	    String returns the verdict as one word.
type Verdict = view.Verdict

// The verdicts of Votes.
const (
	Allowed  = view.Allowed  // the cluster still tolerates a failure afterwards
	NoSpare  = view.NoSpare  // the quorum is kept, but no failure is tolerated afterwards
	NoQuorum = view.NoQuorum // the change would lose the quorum, or cannot be committed
)

// Quorum returns the number of voters that must agree: a majority of n.
func Quorum(n int) int { return view.Quorum(n) }

// Restoring is the record of a restore in progress. A rerun needs it, because the hosts
// show neither the token nor what was lost.
//
// Fields:
//
//	SHA256 string // checksum of the snapshot file
//	Revision int64
//	Bump int64 // the amount that is added to Revision
//	Taken time.Time // when the snapshot was taken
//	Token string // initial-cluster-token of the new cluster
//	Stamp string // timestamp in the names of data that is set aside
//	Began time.Time
//	Again bool // the restore was started with -again
//	Code string // confirmation code, the same for all runs of the restore
//	Former []uint64
//	    Former lists the clusters that the new one replaces: the one that was on the hosts, the
//	    snapshot's, and their predecessors.
//	Newest int64
//	    Newest is the newest revision that was seen before the restore, without those of etcdrill's
//	    lock, or zero if none was. Where is the host that had it.
//	Where string
//	Skipped int64
//	    Skipped is how many revisions between the snapshot's and the newest were never
//	    written, because an earlier restore bumped the revision.
//	Own int64
//	    Own is how many of them changed only etcdrill's lock or its probes.
//	Survivor bool
//	    Survivor is set if the snapshot comes from the most advanced remaining member.
//	Done bool
//	Settings map[string]map[string]string
//	    Settings are those of the new members, by host and flag name. SettingsFrom are the
//	    hosts whose old members had them. The first release recorded neither.
//	SettingsFrom []string
//	Stranded []string
//	    Stranded are the hosts whose Patroni listed only members that the new cluster lacks. If there
//	    are any, OldEndpoints are the client URLs of those members.
//	OldEndpoints []string
//	Ended time.Time
//	    Ended is the time of the first observation of the run that finished the restore; zero
//	    until then.
type Restoring = view.Restoring

// OwnFiles are the TLS files that the environment or the inventory specifies for this
// admin host's connections to members.
//
// Fields:
//
//	Files ClientFiles
//	CA, Cert []byte
//	Problem string
type OwnFiles = view.OwnFiles

// A Survivor is a member that still has its data.
//
// Fields:
//
//	Host string
//	Log RaftLog
//	Written time.Time // time of its newest file; not evidence of their content
//	Serves bool // it responds and is a voter
type Survivor = view.Survivor

// A Program is an executable on the admin host.
//
// Fields:
//
//	Path string // absolute
//	SHA256 string // hex
//	Problem string // why it cannot be read
//	Version string // as it prints it on the admin host; empty if it could not be run
type Program = view.Program

// An Identity identifies the member and the cluster that a write-ahead log belongs to.
//
// Fields:
//
//	Member, Cluster uint64
type Identity = view.Identity

// A Position is a position in a raft log. Of two logs, the one that ends at the higher
// position is more up to date: it has the later term, or the same term and the higher index.
// Raft uses the same rule in leader elections.
//
// Fields:
//
//	Term, Index uint64
//
// Methods:
//
//	Compare(o Position) int
//	    Compare orders positions as raft does.
//	String() string
//	    String returns the term and the index.
type Position = view.Position

// A RaftLog describes how far a member's write-ahead log goes.
//
// Fields:
//
//	Identity
//	Last Position // position of the last entry
//	Term uint64 // highest term that the member has seen, possibly of a failed election
//	Vote uint64
//	Commit uint64 // commit index as the member knew it; later entries may be committed too
//	Torn bool // the last record is incomplete, as after a crash
type RaftLog = view.RaftLog
