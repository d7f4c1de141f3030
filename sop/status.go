package sop

import (
	"context"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/internal/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/internal/status/report"
)

// Examine observes a cluster for Diagnose. If a member seems to have a problem, it
// observes again a second later, so that an election is not taken for a failure, and then
// collects the evidence of Investigate. It changes nothing.
func (s *Site) Examine(ctx context.Context) (View, error) {
	defer s.showLogin()
	return diagnose.Examine(ctx, s.inner())
}

// Investigate returns v with what is too expensive to collect from a healthy cluster: the
// logs of members that do not answer, whether they answer on their own hosts, and which
// peer ports each host can reach. What a host does not report in time is left out. It also
// compares the copies of the data, and checks that the members would start again.
func (s *Site) Investigate(ctx context.Context, v View) View {
	return diagnose.Investigate(ctx, s.inner(), v)
}

// A Report is the status of a cluster, for people and for programs. It is computed
// from a View alone.
//
// Fields:
//
//	Inventory string
//	Group string
//	ClusterID string
//	Versions []string
//	Voters int
//	Alive int
//	Spare int // how many more voters may fail; negative if quorum is lost
//	Quorum bool
//	Leader string // host of the leader
//	Members []MemberStatus
//	Alarms []string
//	Snapshot *Saved
//	Postgres []PostgresStatus
//	    Postgres are the PostgreSQL clusters that use this cluster, or may do so.
//	PostgresImpact []string
//	    PostgresImpact says what an outage of etcd means for them, and what not to touch.
//	Copies []CopyStatus
//	    Copies are listed if they disagree, or if the cluster has to be rebuilt from one.
//	Findings []string
//	    Findings are the raw results of the checks: drift between inventory, cluster
//	    and files, pending updates, alarms, lag, clocks. Diagnoses explain them.
//	Warnings []string
//	    Warnings are what is probably a mistake in the inventory, but blocks nothing.
//	Unknown []string
//	    Unknown lists what could not be checked, for example for lack of permission.
//	Diagnoses []Diagnosis
//	    Diagnoses are the known failures that were found, in the order in which to repair them.
//
// Methods:
//
//	Format(place string, verbose bool) string
//	    Format is Text after the place, which is PROD or LAB. Unless verbose is set, it does not list
//	    what only root can read, and shows only one of many PostgreSQL clusters that have the same trouble.
//	    With verbose, it keeps raw gRPC errors.
//	NeedsAction() bool
//	    NeedsAction reports whether any diagnosis does.
//	Text() string
//	    Text formats the whole status in 80 columns. Only a command or a single word, such as a path, can be wider.
type Report = report.Report

// ReportOf summarizes a View, with remedies for the default Caller.
func ReportOf(v View) Report { return report.ReportOf(v) }

// ReportFor summarizes a View, with remedies that the caller can paste.
func ReportFor(v View, caller Caller) Report { return report.ReportFor(v, caller) }

// A MemberStatus is one line of a Report.
//
// Fields:
//
//	Host string
//	ID string
//	Name string
//	Role string // leader, follower, learner, unstarted, dead, no member, unknown
//	Version string
//	Lag uint64
//	DBSize int64
//	Unit string
//	Problem string
type MemberStatus = report.MemberStatus

// A PostgresStatus describes one PostgreSQL cluster that uses etcd, in a Report.
//
// Fields:
//
//	Name string
//	Hosts []string
//	Primary string
//	    Primary is the host of the primary, or of the standby leader; empty if there is none, or
//	    if it is not known.
//	VIP string // empty if there is none, or if it is not known
//	VIPHosts []string // the hosts that have the VIP
//	WithoutEtcd []string
//	    WithoutEtcd are the hosts whose Patroni cannot use etcd.
//	Unanswered []string
//	    Unanswered are the hosts whose Patroni did not report its state.
//	Paused bool
//	Failsafe string
//	    Failsafe is the state of Patroni's failsafe mode: off, on, or active while it keeps the
//	    primary running. It is empty if it is not known.
//	Activities map[string]string
//	    Activities says what the instance on each host is doing: primary, standby leader, replica, starting,
//	    in crash recovery, promoting, stopping, restarting, rewinding, taking a base backup, bootstrapping,
//	    stopped, failed, without data, or unknown.
type PostgresStatus = report.PostgresStatus

// A CopyStatus describes one copy of the data in a Report. Numbers that are zero are unknown.
//
// Fields:
//
//	Host string // empty for the admin host
//	Kind string // running, directory, database, set aside, snapshot, last seen
//	Path string
//	ClusterID string
//	MemberID string
//	Term uint64
//	Index uint64
//	Revision int64
//	Integrity string
//	    Integrity is the result of reading its files; empty if they were not read.
//	Relation string
//	    Relation compares it with the copy that is the reference: same, behind, ahead,
//	    diverged, unrelated or unknown.
type CopyStatus = report.CopyStatus

// Diagnose returns the known failures that a View shows, in the order in which to repair
// them. The commands of their remedies are written for the caller's shell.
func Diagnose(v View, caller Caller) []Diagnosis { return report.Diagnose(v, caller) }

// A Diagnosis is one known failure that was found in a cluster, with its remedy.
//
// Fields:
//
//	ID string
//	    ID names the rule that found it. docs/reference/diagnoses.md lists them.
//	Severity Severity
//	Host string
//	    Host is empty if the failure is not about one host.
//	Message string
//	    Message says what was found in this cluster.
//	Cause string
//	    Cause explains the kind of failure in one sentence, or says that the cause is not known.
//	CauseUnknown bool
//	    CauseUnknown is set if the Cause only says that it is not known, and perhaps what it may be.
//	Evidence []string
//	    Evidence is what else was seen: failed connections, errors in etcd's log, and differences
//	    between a member's data, its configuration, the member list and the inventory.
//	Manual string
//	    Manual is what a person has to do or decide, if anything. The Remedy goes on from there.
//	    Commands that do something else are among the Choices. A command in it is on an indented line of its own.
//	Loses string
//	    Loses says which data the remedy discards. It is empty if nothing is lost.
//	Remedy []string
//	    Remedy is a list of shell commands for the admin host, to be run in order. It is
//	    just "status" if only a person can act, or if an earlier Diagnosis comes first.
//	Choices []Choice
//	    Choices are set if the administrator has to decide which data to keep, or to check a
//	    condition first. Run the commands of at most one of them.
//
// Methods:
//
//	NeedsAction() bool
//	    NeedsAction reports whether somebody has to do something about it.
//	Text() string
//	    Text formats a Diagnosis in 80 columns. The commands can be pasted as they are.
type Diagnosis = report.Diagnosis

// DiagnosisIDs returns the IDs that a Diagnosis can have.
func DiagnosisIDs() []string { return diagnose.DiagnosisIDs() }

// DescribeDiagnosis returns the usual severity and the meaning of the diagnosis with an ID.
func DescribeDiagnosis(id string) (severity Severity, meaning string, found bool) {
	return diagnose.DescribeDiagnosis(id)
}

// A Choice is one of the ways to resolve a Diagnosis.
//
// Fields:
//
//	Keeps string
//	Loses string
//	Commands []string
//	OnlyIf string
//	    OnlyIf is a condition that a person has to check before running the commands, if any.
type Choice = report.Choice

// A Severity says how urgent a Diagnosis is.
//
// Underlying type:
//
//	string
type Severity = advice.Severity

// The severities, the most urgent first.
const (
	SeverityCritical = advice.SeverityCritical // the cluster does not serve, or data is at risk
	SeverityError    = advice.SeverityError    // a member or a client is broken, or procedures refuse to run
	SeverityWarning  = advice.SeverityWarning  // everything serves, but the data, the quorum or a client is at risk
	SeverityInfo     = advice.SeverityInfo     // nothing has to be done
)

// A Caller describes how the user reaches a cluster, so that advice can be pasted into
// the same shell.
//
// Fields:
//
//	Prefix string
//	    Prefix is what stands before a target: "INVENTORY=x.yml go tool mage ". The default
//	    is "etcdrill ".
//	Tunnel bool
//	    Tunnel is set if the members are reached with -tunnel.
//	Sudo bool
//	    Sudo is set if the hosts were read as root.
//	AskBecomePass bool
//	    AskBecomePass is set if sudo needs a password that the user types.
//	Embedded bool
//	    Embedded is set in an embedded lab. Commands for its hosts are printed as comments: they
//	    have no shell, and ssh to their addresses would reach production.
//	LabHosts string
//	    LabHosts is the directory that has the files of that lab's hosts.
type Caller = advice.Caller

// An AlarmReport lists the alarms, whether their cause is gone, and the database sizes.
//
// Fields:
//
//	Alarms []AlarmStatus
//	Databases []Database
//
// Methods:
//
//	Text() string
//	    Text formats the report for the terminal.
//	TextFor(c Caller) string
//	    TextFor is Text with commands that a caller can paste.
type AlarmReport = procedure.AlarmReport

// An AlarmStatus is one alarm in an AlarmReport.
//
// Fields:
//
//	Kind string
//	Member string
//	Host string
//	Cause string
//	    Cause is why the alarm cannot be disarmed, and Remedy is what to do; both are empty
//	    if it can be.
//	On string // the host on which the cause was found
//	Remedy string
type AlarmStatus = procedure.AlarmStatus

// AlarmsOf summarizes the alarms in a View.
func AlarmsOf(v View) AlarmReport { return procedure.AlarmsOf(v) }

// A Database describes the size of a member's database.
//
// Fields:
//
//	Host string
//	Size int64
//	Used int64
//	Quota int64 // zero if unknown
//	Problem string
type Database = procedure.Database

// VerifySnapshot checks a snapshot file as etcd writes it: its SHA-256 trailer, and that
// the backend in it can be read from end to end. The revision is that of the newest key
// in it, and Keys counts the live keys, without etcdrill's own. A damaged file gives
// ErrSnapshot. ReadSnapshot also takes other forms of a backup.
func VerifySnapshot(path string) (Saved, error) { return snapshotfile.VerifySnapshot(path) }

// ErrSnapshot means that a file is not a valid snapshot.
var ErrSnapshot = snapshotfile.ErrSnapshot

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
