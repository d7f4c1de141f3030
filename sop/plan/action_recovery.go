package plan

import (
	"errors"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These are the actions of a recovery under Patroni. What they write depends on the instances, which
// are read immediately before: see package recovery.

// RecordSeed records the view.Seed of the cluster with a token.
type RecordSeed struct {
	Token, Stamp string
	Snapshot     view.Saved // zero for a rebuild
	// RaisesRaftIndex is set if clients may have tokens of the old cluster.
	RaisesRaftIndex bool
	Auth            SeedAuth
}

// A SeedAuth is who may connect to a new cluster. No password is part of it.
type SeedAuth struct {
	Stored datadir.Auth
	// NewPasswords are the users of Stored that get the password which is in use when the seed is recorded.
	NewPasswords []string
	// ChangedPasswords are those of them that had another password in the former cluster.
	ChangedPasswords []string
}

func (a RecordSeed) String() string { return "record the keys that the new cluster starts with" }

// ByHand implements Act.
func (a RecordSeed) ByHand(view.View) []string {
	lines := []string{"# keep Patroni away from the new members until each scope has the key initialize, no key leader, " +
		`and a key config with the primary's patroni.dynamic.json and "pause": true`}
	if a.Auth.Stored.On {
		lines = append(lines, "# keep all clients away until the users have their present passwords, and authentication is enabled")
	}
	return lines
}

// Effects implements Act.
func (RecordSeed) Effects(view.View) []Effect { return []Effect{WritesOnAdminHost{}} }

func (RecordSeed) traits() ActionTraits {
	return ActionTraits{Kind: ActRecordRestore, FilesOnly: true}
}

// SendSeededSnapshot sends a copy of a snapshot that has the keys of a recorded seed.
type SendSeededSnapshot struct {
	Host     string
	Snapshot host.PutFile // its SHA256 is that of the unchanged snapshot; a rebuild has only Path
	Token    string       // of the seed
}

func (a SendSeededSnapshot) String() string {
	return "send a snapshot with the recorded keys and users to " + a.Snapshot.Path + " on " + a.Host
}

// ByHand implements Act. No tool of etcd edits a snapshot.
func (a SendSeededSnapshot) ByHand(v view.View) []string {
	if a.Snapshot.From == "" {
		return []string{"# by hand, the members start without data"}
	}
	return On{a.Host, a.Snapshot}.ByHand(v)
}

// Effects implements Act.
func (a SendSeededSnapshot) Effects(v view.View) []Effect { return On{a.Host, a.Snapshot}.Effects(v) }

func (a SendSeededSnapshot) traits() ActionTraits {
	return On{a.Host, a.Snapshot}.traits()
}

// RecordDivergence adds the instances that have different WAL records to the record of a paused scope.
type RecordDivergence struct{ Prefix string }

func (a RecordDivergence) String() string { return "update " + view.PauseKeys + a.Prefix }

// ByHand implements Act.
func (a RecordDivergence) ByHand(view.View) []string {
	return []string{"# by hand, note which instances have different WAL records"}
}

// Effects implements Act.
func (a RecordDivergence) Effects(view.View) []Effect { return []Effect{WritesKeys{Prefix: a.Prefix}} }

func (RecordDivergence) traits() ActionTraits {
	return ActionTraits{Kind: ActWriteLeaderKeys, Idempotent: true, ClassifyError: judgeKeyEdit}
}

// StartPostgres has a paused Patroni start its PostgreSQL, in the role that it had.
type StartPostgres struct {
	Prefix     string // of the scope
	Host, File string // File is Patroni's configuration
}

func (a StartPostgres) String() string { return "have Patroni start PostgreSQL on " + a.Host }

// ByHand implements Act.
func (a StartPostgres) ByHand(v view.View) []string {
	return []string{CommandOnHost(v, a.Host, shell.Sprintf("patronictl -c %s restart SCOPE NAME", a.File))}
}

// Effects implements Act.
func (a StartPostgres) Effects(view.View) []Effect { return []Effect{MovesPrimary{Prefix: a.Prefix}} }

func (a StartPostgres) traits() ActionTraits {
	// Patroni answers once PostgreSQL runs, so a timeout is no failure
	return ActionTraits{Kind: ActStartPostgres, Host: a.Host, ClassifyError: judgeStart}
}

// ElectPrimary has the instance with the newest data take the leader key of a paused scope.
type ElectPrimary struct{ Prefix string }

func (a ElectPrimary) String() string {
	return "have the instance with the newest data take " + a.Prefix + "leader"
}

// ByHand implements Act.
func (a ElectPrimary) ByHand(view.View) []string {
	return []string{"patronictl failover --candidate NAME   # only if no primary runs"}
}

// Effects implements Act.
func (a ElectPrimary) Effects(view.View) []Effect {
	return []Effect{WritesKeys{Prefix: a.Prefix}, MovesPrimary{Prefix: a.Prefix}}
}

func (ElectPrimary) traits() ActionTraits {
	return ActionTraits{Kind: ActWriteLeaderKeys, Idempotent: true, ClassifyError: judgeKeyEdit}
}

// PausePatroni pauses a scope in the running cluster, and stores the record of that pause.
type PausePatroni struct {
	Prefix string
	By     string // see view.Pause
}

func (a PausePatroni) String() string { return "add the pause to " + a.Prefix + "config" }

// ByHand implements Act.
func (a PausePatroni) ByHand(view.View) []string { return []string{"patronictl pause --wait"} }

// Effects implements Act.
func (a PausePatroni) Effects(view.View) []Effect { return []Effect{WritesKeys{Prefix: a.Prefix}} }

func (PausePatroni) traits() ActionTraits {
	return ActionTraits{Kind: ActPausePatroni, Idempotent: true, ClassifyError: judgeKeyEdit}
}

// ResumePatroni ends the pause of a scope.
type ResumePatroni struct{ Prefix string }

func (a ResumePatroni) String() string { return "remove the pause from " + a.Prefix + "config" }

// ByHand implements Act.
func (a ResumePatroni) ByHand(view.View) []string {
	return []string{"patronictl resume   # only once the primary runs"}
}

// Effects implements Act.
func (a ResumePatroni) Effects(view.View) []Effect {
	return []Effect{WritesKeys{Prefix: a.Prefix, ResumesPatroni: true}}
}

func (ResumePatroni) traits() ActionTraits {
	return ActionTraits{Kind: ActResumePatroni, Idempotent: true, ClassifyError: judgeKeyEdit}
}

// AddClientUser creates the user that some clients log in as, and a role of the same name with access
// to their keys. The password is that of their PlannedLogin, and is not part of the action.
type AddClientUser struct{ User string }

func (a AddClientUser) String() string { return "add user " + a.User + " with its role" }

// ByHand implements Act.
func (a AddClientUser) ByHand(view.View) []string {
	return []string{
		shell.Sprintf("etcdctl role add %[1]s && etcdctl role grant-permission --prefix=true %[1]s readwrite PREFIX", a.User),
		shell.Sprintf("etcdctl user add %[1]s && etcdctl user grant-role %[1]s %[1]s", a.User),
	}
}

// Effects implements Act.
func (a AddClientUser) Effects(view.View) []Effect { return []Effect{ChangesLogin{User: a.User}} }

func (AddClientUser) traits() ActionTraits {
	return ActionTraits{Kind: ActAddUser, Idempotent: true, ClassifyError: JudgeEtcdError}
}

// ErrKeysChanged means that an action changed nothing, because Patroni's keys were no longer as it had read them.
var ErrKeysChanged = errors.New("its keys have changed since they were read")

// ErrPatroniBusy means that Patroni has rejected a request, because it is still at work on its own start of PostgreSQL.
var ErrPatroniBusy = errors.New("its Patroni is busy")

func judgeStart(err error) Outcome {
	if errors.Is(err, ErrPatroniBusy) {
		return Postponed
	}
	return judgeHostError(err)
}

func judgeKeyEdit(err error) Outcome {
	if errors.Is(err, ErrKeysChanged) {
		return Postponed
	}
	return JudgeEtcdError(err)
}
