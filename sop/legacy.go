package sop

import (
	"context"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/describe"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/journal"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/output"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/internal/statedir"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// The names in this file are exported only because a release exported them, or because
// etcdrill's own commands and labs call them. They keep working, and a new program should not
// need them.

// ReadableClient picks client TLS files that the current user can read: those that the
// user specified, the inventory's, an infra host's, a member's, or those of the admin host
// that issued them. The files of this machine count only if own is set; a lab's files are
// never there. The notes report files that exist or were specified but cannot be read. If
// none can be read, the first is returned.
func (s *Site) ReadableClient(v View, own bool) (ClientFiles, []string) {
	return describe.ReadableClient(s.inner(), v, own)
}

// ClientEnv returns the environment for etcdctl, with the endpoints of the available
// voters and never a learner. If no member answers, it uses the inventory's endpoints and
// returns a warning.
func ClientEnv(v View, f ClientFiles) (config.ClientEnv, string) { return describe.ClientEnv(v, f) }

// CheckClient puts, gets and deletes a test key through each available voter, and returns
// what it did.
func (s *Site) CheckClient(ctx context.Context, v View) ([]string, error) {
	return describe.CheckClient(ctx, s.inner(), v)
}

// A ClientLogin is what etcdctl on the admin host needs in order to log in.
type ClientLogin = describe.ClientLogin

// ClientLogin finds a file with root's password, so that a shell can read the password
// without it being printed: this machine's etcd.pass if own is set, or a private file in
// the state directory. With save, it writes the latter if neither has the password.
func (s *Site) ClientLogin(v View, own bool, save bool) ClientLogin {
	return describe.LoginFor(s.inner(), v, own, save)
}

// DraftInventory returns a YAML inventory for the cluster that has a member on the host from,
// and notes for the user. All hosts are reached with the connection settings of that one. unit
// is the member's systemd unit, or "" to find it. It changes nothing, and does not read the
// Site's inventory.
func (s *Site) DraftInventory(ctx context.Context, from inventory.Host, unit string, caller Caller) (string, string, error) {
	return describe.DraftInventory(ctx, s.inner(), from, unit, caller)
}

// SudoRules returns the sudoers rules that the hosts of a group and of its clients need:
// one command for each SSH user. user is the default for hosts that have no user in the
// inventory.
func SudoRules(inv *inventory.Inventory, g *inventory.Group, user string, command string) []config.SudoRule {
	return describe.SudoRules(inv, g, user, command)
}

// Falling is the error for a member in a crash loop: its process exits each time systemd
// starts it.
type Falling = guard.Falling

// InventoryClient returns the client TLS files that the inventory specifies, as absolute
// paths.
func (s *Site) InventoryClient(g *inventory.Group) ClientFiles { return s.inner().InventoryClient(g) }

// An Access holds the network path and the credentials for connections to members.
type Access = observe.Access

// Explain returns etcd's error text, unchanged, followed by its meaning.
func Explain(err error) string { return observe.Explain(err) }

// CutOff returns the start time of a run that was interrupted after its first change,
// within the hour before now, and has not been finished since. A rerun resumes from that
// time.
func (s *Site) CutOff(proc string, now time.Time) (time.Time, bool) {
	target, _, _ := strings.Cut(proc, " ")
	return s.inner().StateDir().HistoryOf(target).InterruptedAt(proc, now)
}

// StepIDOfTitle returns the ID of the step that had this title in the first release.
// The variable rest of a title may be left out: "remove member" is enough.
func StepIDOfTitle(title string) (StepID, bool) { return journal.StepIDOfTitle(title) }

// StepIDsOfTitlePrefix returns, sorted, the IDs of all steps whose title in the first
// release was these words or began with them: "refresh" gives the ID of each step that
// updates an endpoint list. A step that no longer exists brings its successor along.
func StepIDsOfTitlePrefix(words string) []StepID { return journal.StepIDsOfTitlePrefix(words) }

// A PlanJournal is a Journal that wants to know the steps in advance, to show progress.
type PlanJournal = journal.PlanJournal

// RunStamp formats a time for the names of runs and snapshots, so that they sort by time.
func RunStamp(t time.Time) string { return journal.RunStamp(t) }

// Dependents asks a voter which clients use the cluster. It only reads, and needs no
// quorum.
func (s *Site) Dependents(ctx context.Context, c Etcd) *Dependents {
	return s.inner().Dependents(ctx, c)
}

// Bump is added to the newest revision of a snapshot, several times if the cluster had
// been restored before. A cluster with a thousand writes per second needs eleven days for
// that many revisions.
const Bump = view.Bump

// A Meter measures how long a run waited for etcd: the time during which at least one
// request to a member, or a handshake, was in progress. Under load, that is most of the
// cost of an observation. The nil Meter measures nothing.
type Meter = observe.Meter

// NewMeter returns a Meter that uses the given clock.
func NewMeter(now func() time.Time) *Meter { return observe.NewMeter(now) }

// SnapshotAdmits returns an error if a user could not log in, or would lack the root role,
// in a cluster that is restored from a snapshot. It returns nil if authentication is off
// in the snapshot.
func SnapshotAdmits(path string, user string, password string) error {
	return snapshotfile.SnapshotAdmits(path, user, password)
}

// ReadSnapshot verifies a backup and adds what is recorded beside it. Without a record it
// is not known where and when it was taken. The backup is a snapshot or a copy of
// member/snap/db, and may be compressed with gzip; see Saved.Compressed and
// Saved.NoChecksum. Those forms need room for a temporary copy in os.TempDir.
func ReadSnapshot(path string) (Saved, error) { return snapshotfile.ReadSnapshot(path) }

// UnpackSnapshot writes the plain snapshot of a backup to a file that only its owner can
// read: decompressed, and with a checksum if the backup has none. It does not verify the
// backup; ReadSnapshot does.
func UnpackSnapshot(ctx context.Context, backup string, to string) error {
	return snapshotfile.UnpackSnapshot(ctx, backup, to)
}

// MakeStateDir creates a state directory (.etcdrill) and its .gitignore, if they are
// missing. The directory usually lies in the git checkout that holds the inventory, and
// its snapshots contain every key. An existing .gitignore is left as it is.
func MakeStateDir(dir string) error { return statedir.Make(dir) }

// Header is the first line of output: the inventory, the cluster and its health. The
// place is PROD or LAB.
func Header(v View, place string) string { return output.Header(v, place) }

// MaxLag is how many raft entries a learner may be behind when it is promoted. etcd itself
// accepts 90 % of the leader's index, which after a million entries is a lag of a hundred
// thousand.
const MaxLag = plan.MaxLag

// HealthInterval is how long voters must have been connected before etcd accepts a
// membership change (etcdserver.HealthInterval, a constant of the server).
const HealthInterval = plan.HealthInterval

// ParseMoment parses a time in the near future: RFC 3339, or HH:MM on the day and in the
// time zone of now.
func ParseMoment(text string, now time.Time) (time.Time, error) { return plan.ParseMoment(text, now) }

// An Outcome classifies the response to a membership call. A call without a response is
// Unknown: the member list then decides, and the call is not repeated blindly.
type Outcome = plan.Outcome

// The outcomes that Judge returns.
const (
	Applied   = plan.Applied   // the change was made, now or earlier
	Rejected  = plan.Rejected  // not made, and a retry will not help
	Postponed = plan.Postponed // not made; it can be retried
	Unknown   = plan.Unknown   // may or may not have been made
)

// Judge classifies the response to a membership call.
func Judge(err error) Outcome { return plan.Judge(err) }

// Digest returns a short hash of text, for plan hashes and confirmation codes.
func Digest(text string) string { return plan.Digest(text) }

// ScopeOf returns scope with the additions of a procedure that is a ScopeWidener.
func ScopeOf(p Procedure, scope Scope) Scope { return plan.ScopeOf(p, scope) }

// SubjectsOf returns the hosts of a SingleHost or MultiHost procedure, and nil for others.
func SubjectsOf(p Procedure) []string { return plan.SubjectsOf(p) }

// CutOffMove returns the last leadership transfer without a transferee that was
// interrupted after its action was recorded, within the hour before now. That transfer may
// have happened, and must not be repeated.
func (s *Site) CutOffMove(now time.Time) (MoveLeadership, bool) {
	return procedure.InterruptedMove(s.inner().StateDir().HistoryOf("moveLeader"), now)
}

// PatroniAsks is how often Patroni reloads the member list by default, plus one iteration
// of its loop.
const PatroniAsks = step.PatroniAsks

// A ClientRecord records this admin host's edits of files that a process reads only at
// startup or on reload. No file, unit or API shows which endpoints such a process
// currently uses. So each edit is recorded before it is made, together with the process
// that was running then.
type ClientRecord = view.ClientRecord

// A PatroniRecord records the last reload of Patroni on a host.
type PatroniRecord = view.PatroniRecord

// A VIPEdit is one edit that etcdrill made to a vip-manager file.
type VIPEdit = view.VIPEdit

// Stored is the member list in a member's backend. Up to 3.5, a member uses the list in
// its v2 store instead; from 3.6 on, it uses this one. An upgrade exposes any difference
// between them.
type Stored = view.Stored

// A StoredMember is an entry of a Stored list.
type StoredMember = view.StoredMember

// Hidden is the error for a fact that could not be observed without root privileges.
// It has the Host, and the Path that could not be read.
type Hidden = view.Hidden

// A PatroniStart is how a running Patroni was configured when it started. It is recorded
// before our first edit of its file, because nothing shows it afterwards.
type PatroniStart = view.PatroniStart

// Votes counts the voters of a cluster and how many of them are down. A voter that does
// not answer counts as down, even though it may be running.
//
// Its methods do not rely on etcd's own checks, which change between releases and allow
// the promotion of a learner that is down.
type Votes = view.Votes

// A Verdict says what a membership change does to the quorum.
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
type Restoring = view.Restoring

// OwnFiles are the TLS files that the environment or the inventory specifies for this
// admin host's connections to members.
type OwnFiles = view.OwnFiles

// Bytes formats a size with its unit.
func Bytes(n int64) string { return textfmt.Bytes(n) }

// ParseBytes parses a size such as 4096, 64MiB or 1GiB.
func ParseBytes(text string) (int64, error) { return textfmt.ParseBytes(text) }

// A Survivor is a member that still has its data.
type Survivor = view.Survivor

// Plain escapes the control characters in a text, so that a terminal does not act on
// them. With ascii it also escapes everything outside ASCII. Newlines and tabs stay.
func Plain(s string, ascii bool) string { return textfmt.Plain(s, ascii) }

// A Program is an executable on the admin host.
type Program = view.Program

// An Identity identifies the Member and the Cluster that a write-ahead log belongs to.
type Identity = view.Identity

// A Position is a position in a raft log: a Term and an Index.
type Position = view.Position

// A RaftLog describes how far a member's write-ahead log goes. It has the Identity, the position
// of the Last entry, and raft's Term, Vote and Commit. It is Torn if its last record is incomplete.
type RaftLog = view.RaftLog

// ErrNoIdentity means that a WAL segment does not begin with a member ID and a cluster ID.
var ErrNoIdentity = view.ErrNoIdentity

// ErrLog means that a write-ahead log cannot be read.
var ErrLog = view.ErrLog

// Identify reads the member ID and the cluster ID from the first bytes of a WAL segment.
func Identify(head []byte) (Identity, error) { return view.Identify(head) }
