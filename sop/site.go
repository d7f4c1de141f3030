package sop

import (
	"context"
	"crypto/tls"
	"io"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/internal/engine"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/output/describe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/state/journal"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/target/builder"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A Site is the environment in which procedures run: the inventory and the state next to
// it, the hosts, and the connections to members. It does not know whether its hosts are
// real or belong to a lab.
//
// In a lab, scenarios.Rig.Operator returns a complete Site. For real hosts, set Inventory, Group,
// Edit, State, PKI, Hosts (see package host/ssh), Dial ([DialMember]), Now (time.Now), Random
// (crypto/rand.Reader), Deadlines ([StandardDeadlines] or [LongerDeadlines]) and Self ([Self]).
// With authentication, also set User and Password to what Dial logs in with.
//
// Fields:
//
//	Inventory string // path of the inventory file or directory
//	Group string // inventory group of the etcd hosts
//	Edit string
//	    Edit selects how the inventory is updated: edit, patch (only show the diff) or none.
//	Loaded *inventory.Inventory
//	    Loaded is the inventory as the caller has read it with a Loader, which then reads
//	    it again when it changes; nil to have a zero Loader read it.
//	State string // directory next to the inventory for journals, snapshots and recorded state
//	PKI pki.Dir // files/pki
//	Hosts func(spec inventory.Host) (host.Host, error)
//	Dial Dialer
//	Named ClientFiles
//	    Named are the TLS files that the user specified for Dial; empty if none.
//	User string // RBAC user that Dial logs in as; empty if none
//	Password string
//	    Password is that user's password. It must never be printed.
//	DialAs func(user, password string) Dialer
//	    DialAs returns a Dialer that logs in. If it is set and Password is not, the password
//	    in the members' etcd.pass is used when one is needed.
//	Ask func(ctx context.Context, program string) (string, error)
//	    Ask runs a program on the admin host and returns its version; nil if programs are not
//	    run here.
//	Etcdutl func(args []string) error
//	    Etcdutl runs etcdutl with these arguments on the admin host, to restore the data for
//	    hosts that have none. Package lab/etcdutl provides it. If it is nil, every host needs one.
//	Free func(path string) int64
//	    Free returns the free space for a path on the admin host; nil to skip that check.
//	Resolve func(ctx context.Context, name string) ([]string, error)
//	    Resolve returns the addresses of a host that the inventory lists by name; nil if names
//	    cannot be resolved.
//	Progress func(done, total int)
//	    Progress, if not nil, is called each time that an observation finishes a host.
//	Now func() time.Time
//	Random io.Reader
//	Deadlines Deadlines
//	Self Holder // identifies this process in locks
//	Meter *Meter // of Dial's connections; may be nil
//	Caller Caller
//	    Caller says how to write the commands in warnings and errors.
type Site observe.Config

func (s *Site) inner() *observe.Observer { return observe.ObserverOf((*observe.Config)(s)) }

// showLogin sets User, Password and Dial to a login that was found in the members' etcd.pass.
func (s *Site) showLogin() {
	if login := s.inner().Login(); login.Password != s.Password {
		s.User, s.Password, s.Dial = login.User, login.Password, login.Dial
	}
}

// Capture describes the cluster as it is now, and the subjects: hosts that may be added to it.
// It changes nothing. What only root can read is unknown unless the hosts are read as root.
func (s *Site) Capture(ctx context.Context, subjects ...string) (*capture.Capture, error) {
	defer s.showLogin()
	return describe.Capture(ctx, s.inner(), subjects...)
}

// ClientTLS finds the client certificate for connections to members. A certificate that
// is specified but unusable is an error. It tries these sources in order:
//
//  1. the environment: ETCDCTL_CERT, ETCDCTL_KEY and ETCDCTL_CACERT, passed in named
//  2. the inventory: etcd_client_cert, etcd_client_key and etcd_client_ca
//  3. the CA in files/pki, which issues a certificate for one day; it is not stored
//  4. a member's certificate in files/pki/etcd, if the CA's key is missing
//  5. with own, this machine's certificate as an infra host or a member, if this
//     user can read it
//
// It also returns the source of the certificate. If there is none, the error says why
// each source failed.
func (s *Site) ClientTLS(g *inventory.Group, named ClientFiles, own bool) (*tls.Config, string, error) {
	return s.inner().ClientTLS(g, named, own)
}

// BeginRun opens the journal of a run, and points the symlink runs/latest to the run's
// directory.
func (s *Site) BeginRun(run string) (*FileJournal, error) { return s.inner().StateDir().BeginRun(run) }

// RunsDir returns the directory of the journals. It has one subdirectory for each run.
func (s *Site) RunsDir() string { return s.inner().StateDir().RunsDir() }

// FindPassword looks for root's password in the members' etcd.pass, if the Site has
// DialAs and no Password. Observe does that by itself for a running cluster.
func (s *Site) FindPassword(ctx context.Context) {
	s.inner().FindPassword(ctx)
	s.showLogin()
}

// Connect begins to connect to the hosts of the members and to further hosts, so that the first
// observation of each waits less. It does not wait, and leaves all errors to that observation.
// From then on until Close, observations wait only once for a host that does not answer. It is
// tried again in the background, and is read again as soon as it answers.
func (s *Site) Connect(ctx context.Context, further ...string) { s.inner().Connect(ctx, further...) }

// Close closes the connections and removes temporary files.
func (s *Site) Close() error { return s.inner().Close() }

// Observe observes the cluster once. It changes nothing.
func (s *Site) Observe(ctx context.Context, scope Scope) (View, error) {
	defer s.showLogin()
	return s.inner().AsLastRun().Observe(ctx, scope)
}

// Removal returns the procedure that removes what the user named: a host, or a member by its
// ID, name or peer URL. A host of the inventory takes precedence over a member of the same
// name. A word that is not a host of the inventory is never contacted.
//
// A member that is listed under the peer URL of a host of the inventory is removed with
// RemoveMember. Any other member is only taken off the member list: its peer URL may be
// mistyped and lead to an unrelated machine.
func (s *Site) Removal(ctx context.Context, word string, stamp string) (Procedure, error) {
	defer s.showLogin()
	return procedure.Removal(ctx, s.inner().Observe, s.inner().StateDir().History(), word, stamp)
}

// ProcedureOf returns the procedure that a call of a target stands for, in a run that began at some time.
// soak is the pause between two members unless the call sets one. If the procedure resumes an
// interrupted run, a line on notices says so.
func (s *Site) ProcedureOf(
	ctx context.Context, c command.Call, began time.Time, soak time.Duration, notices io.Writer,
) (Procedure, error) {
	defer s.showLogin()
	return builder.ForRun(ctx, s.inner(), c, began, soak, notices)
}

// ErrNothingToCapture means that neither a host nor a member can be reached.
var ErrNothingToCapture = describe.ErrNothingToCapture

// Etcd is a connection to a single member; a load-balancing client would hide a member
// that is down. Requests fail fast and return etcd's own errors.
//
// Methods:
//
//	AddLearner(ctx context.Context, peerURL string) (*pb.MemberAddResponse, error)
//	Auth() pb.AuthClient
//	    Auth manages users and roles.
//	Behind(ctx context.Context) (int, error)
//	    Behind is how many of those watches are lagging.
//	Close() error
//	ClusterVersion(ctx context.Context) (string, error)
//	    ClusterVersion is the version that the members agreed on, such as "3.6.0". It is
//	    empty until they agree.
//	Compact(ctx context.Context, revision int64) error
//	    Compact compacts the key history up to a revision, and waits until the member has
//	    done so on disk.
//	Compacted(ctx context.Context) (int64, error)
//	    Compacted returns the last compacted revision, or zero if there is none.
//	Defragment(ctx context.Context) error
//	    Defragment rewrites the member's database. The member serves no requests meanwhile,
//	    and continues even if the caller exits.
//	Disarm(ctx context.Context, id uint64, kind string) error
//	    Disarm disarms an alarm of a member.
//	Downgrade(ctx context.Context, version string) error
//	    Downgrade enables a downgrade to a minor version, or cancels it if the version is
//	    empty.
//	Fsync(ctx context.Context) (time.Duration, error)
//	    Fsync is a lower bound for the 99th percentile of its WAL fsync duration since it
//	    started, from its metrics; zero if it has made no fsync.
//	HashKV(ctx context.Context, revision int64) (*pb.HashKVResponse, error)
//	    HashKV hashes the keys at a revision. Hashes at compacted revisions are cached until
//	    the member restarts. Any other revision blocks writes during the scan, and one below
//	    the last compacted revision is rejected.
//	KV() clientv3.KV
//	    KV and Lease are used for the lock and the probes.
//	Lease() clientv3.Lease
//	Members(ctx context.Context, linearizable bool) (*pb.MemberListResponse, error)
//	    Members reads the member list, linearizably or not.
//	MoveLeader(ctx context.Context, to uint64) error
//	    MoveLeader must be sent to the leader.
//	Promote(ctx context.Context, id uint64) error
//	Remove(ctx context.Context, id uint64) error
//	Served(ctx context.Context) ([]byte, error)
//	    Served is the PEM certificate that the member presents to a new connection.
//	Snapshot(ctx context.Context) (io.ReadCloser, error)
//	    Snapshot returns the backend as a stream, followed by its SHA-256.
//	Status(ctx context.Context) (*pb.StatusResponse, error)
//	Watchers(ctx context.Context) (int, error)
//	    Watchers returns the number of open watches on this member, from its metrics.
type Etcd = observe.Etcd

// A Dialer connects to one member.
//
// Underlying type:
//
//	func(ctx context.Context, endpoint string) (Etcd, error)
type Dialer = observe.Dialer

// A Way is a dial function. The nil Way uses this machine's network.
//
// Underlying type:
//
//	func(ctx context.Context, address string) (net.Conn, error)
type Way = observe.Way

// DialMember connects to one member with etcd's client. cfg provides TLS, user and
// password; DialMember sets the endpoints and the logger, and allows at least eight
// seconds for a login.
func DialMember(cfg clientv3.Config, endpoint string, way Way) (Etcd, error) {
	return observe.DialMember(cfg, endpoint, way)
}

// ClientFiles are a client's TLS files.
//
// Fields:
//
//	CA, Cert, Key string
//
// Methods:
//
//	Chosen() ClientFiles
//	    Chosen returns the files if the user may have chosen them. On members and infra hosts, a
//	    shell profile sets the host's own files for every user, including users who cannot read
//	    them.
type ClientFiles = view.ClientFiles

// Deadlines is the table of all timeouts.
//
// Underlying type:
//
//	[TimeoutCount]time.Duration
type Deadlines = plan.Deadlines

// StandardDeadlines returns the timeouts for production. After Ctrl-C, a run waits for the
// action in progress, for Calling or Acting at most.
func StandardDeadlines() Deadlines { return plan.StandardDeadlines() }

// LongerDeadlines returns the timeouts for slow hosts. Pass the TimeoutFactor of the inventory's group,
// here and in the Config of package host/ssh.
func LongerDeadlines(factor int) Deadlines { return plan.LongerDeadlines(factor) }

// A Holder identifies the process that holds a lock.
//
// Fields:
//
//	User string
//	Host string
//	BootID string
//	PID int
//	Run string
//	Procedure string
//	Started time.Time
//	File string // the lock file on the holder's host
//	Inode string // identifies that file, because two containers may use the same path
//	Claims []string
//	    Claims lists the hosts that the holder has locked, or was about to lock.
//
// Methods:
//
//	String() string
//	    String describes the holder.
type Holder = observe.Holder

// Self returns the Holder for this process.
func Self() Holder { return engine.Self() }

// LockKey is the key of a cluster's lock, which has a lease of LockTTL.
//
// The lock keeps two etcdrill runs apart, with two limits. etcd has no membership call
// that is conditional on a key, so a call that was sent before the lock was lost cannot be
// fenced. And Ansible does not take the lock.
const LockKey = view.LockKey

// LockTTL is how long the lock remains after the process that holds it has died.
const LockTTL = plan.LockTTL

// RunName returns the name of a run's directory. The names sort by start time.
func RunName(began time.Time, p Procedure) string {
	return journal.RunName(began, p, procedure.SubjectsOf(p))
}

// FreeBytes returns the free space on the filesystem that holds a path, or would hold it.
// It returns zero if that is unknown.
func FreeBytes(path string) int64 { return engine.FreeBytes(path) }

// AskVersion returns the version of a local program that prints it as etcd does: "etcd
// Version: 3.7.3".
func AskVersion(ctx context.Context, program string) (string, error) {
	return step.AskVersion(ctx, program)
}
