package sop

import (
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// An Act is an action: one change, described as a value. It refers to hosts and files,
// never to IDs that are not known yet. The Runner resolves it against a fresh View just
// before it executes it.
//
// Methods:
//
//	ByHand(v View) []string
//	    ByHand returns the equivalent manual commands, for the admin host unless a line says
//	    otherwise.
//	String() string
//	    String describes the action, in the imperative and in lower case.
type Act = plan.Act

// AddLearner adds a host to the cluster as a learner.
//
// Fields:
//
//	Host string
//
// Methods:
//
//	ByHand(v View) []string
//	    ByHand implements Act.
//	String() string
type AddLearner = plan.AddLearner

// Promote promotes the learner on a host to a voter.
//
// Fields:
//
//	Host string
//
// Methods:
//
//	ByHand(v View) []string
//	    ByHand implements Act.
//	String() string
type Promote = plan.Promote

// Expel removes a member from the cluster, with etcd's MemberRemove.
//
// Fields:
//
//	ID uint64
//	Host string // its host, for display; empty if it has none
//
// Methods:
//
//	ByHand(View) []string
//	    ByHand implements Act.
//	String() string
type Expel = plan.Expel

// MoveLeader transfers the leadership from the voter on a host to the voter that lags
// least at that time.
//
// Fields:
//
//	From string
//	To []string // hosts of the possible transferees; empty for any voter
//
// Methods:
//
//	ByHand(v View) []string
//	    ByHand implements Act.
//	String() string
type MoveLeader = plan.MoveLeader

// Downgrade enables a downgrade to the previous minor version.
//
// Fields:
//
//	To string
//
// Methods:
//
//	ByHand(View) []string
//	    ByHand implements Act.
//	String() string
type Downgrade = plan.Downgrade

// CancelDowngrade cancels a Downgrade.
//
// Methods:
//
//	ByHand(View) []string
//	    ByHand implements Act.
//	String() string
type CancelDowngrade = plan.CancelDowngrade

// SaveSnapshot saves a snapshot from a follower and verifies the file.
//
// Fields:
//
//	To string // destination file; empty for the admin host's snapshot directory
//	From string // planned source host; another follower may be used instead
//	Not []string // hosts that must not be the source
//	Only bool // From is the only allowed source
//
// Methods:
//
//	ByHand(v View) []string
//	    ByHand implements Act.
//	String() string
type SaveSnapshot = plan.SaveSnapshot

// BringSnapshot fetches a backend file from a host as a snapshot, and verifies that it has
// applied all entries up to an index.
//
// Fields:
//
//	Host string
//	Path string // path of the backend on the host
//	To string // destination file
//	Index uint64
//
// Methods:
//
//	ByHand(v View) []string
//	    ByHand implements Act.
//	String() string
type BringSnapshot = plan.BringSnapshot

// EditInventory adds a host to the inventory's group, or removes it.
//
// Fields:
//
//	Host string
//	Remove bool
//
// Methods:
//
//	ByHand(v View) []string
//	    ByHand implements Act.
//	String() string
type EditInventory = plan.EditInventory

// Remember records the cluster ID next to the inventory, or deletes that record.
//
// Fields:
//
//	Forget bool
//
// Methods:
//
//	ByHand(View) []string
//	    ByHand implements Act.
//	String() string
type Remember = plan.Remember

// NoteRestore records on the admin host which snapshot is being restored, so that a rerun
// can resume the restore.
//
// Fields:
//
//	Restoring
//
// Methods:
//
//	ByHand(View) []string
//	    ByHand implements Act.
//	String() string
type NoteRestore = plan.NoteRestore

// Install writes one of etcd's files on a host.
//
// Fields:
//
//	Host string
//	File File
//	State string // for Conf: new or existing
//	Token string // for Conf, when the cluster is new
//	At string // path, if it differs from File.Path
//
// Methods:
//
//	ByHand(v View) []string
//	    ByHand implements Act.
//	String() string
type Install = plan.Install

// Refresh updates the endpoints in an existing file on a host, and preserves every other
// byte.
//
// Fields:
//
//	Host string
//	File File
//	Without []string // hosts whose members are omitted
//	With []string // hosts whose members will be voters by then
//	At string // path, if it differs from File.Path
//	AsWanted bool
//	    AsWanted lists the members with the inventory's ports and names, which they will have by then.
//
// Methods:
//
//	ByHand(v View) []string
//	    ByHand implements Act.
//	Diff(v View) string
//	    Diff returns the change to a client's file. It is empty if nothing changes or the change
//	    is not known yet.
//	String() string
type Refresh = plan.Refresh

// On executes an action that needs only the host.
//
// Fields:
//
//	Host string
//	Act host.Act
//
// Methods:
//
//	ByHand(v View) []string
//	    ByHand implements Act.
//	String() string
type On = plan.On

// CallEtcd calls a function of your own with a client of one voter, which is logged in as the run is.
// etcdrill does not know what it does, and calls it again after an interruption if the condition of its
// step does not hold, so it must be safe to repeat. A dry run never calls it.
//
// Fields:
//
//	Summary string
//	    Summary says what it does, in the imperative and in lower case. Plans and journals show it.
//	Func func(ctx context.Context, c *clientv3.Client) error
//	    Func must return when ctx ends, and must not keep the client. Do not change members with it: the
//	    actions for that have safeguards.
//
// Methods:
//
//	ByHand(View) []string
//	    ByHand implements Act.
//	String() string
type CallEtcd = plan.CallEtcd

// StartMemberStep returns the step that starts the member on a host, and waits until it serves and has
// caught up. If a run has stopped that member and cannot reach this step, it starts the member anyway.
// Members that need each other for a quorum must start together: set Abreast in their steps.
func StartMemberStep(v View, host string) Step { return procedure.StartMemberStep(v, host) }

// TellPatroni reloads Patroni on a host, with systemctl reload, which sends SIGHUP.
//
// Fields:
//
//	Host string
//
// Methods:
//
//	ByHand(v View) []string
//	    ByHand implements Act.
//	String() string
type TellPatroni = plan.TellPatroni

// CopyTarget writes the monitoring target of a member, using another member's target as a
// template.
//
// Fields:
//
//	Host string // host that has the file
//	Dir string
//	Member string // host of the monitored member
//
// Methods:
//
//	ByHand(v View) []string
//	    ByHand implements Act.
//	String() string
type CopyTarget = plan.CopyTarget

// PutBack rolls a vip-manager file back to the endpoints that it had before the last edit.
//
// Fields:
//
//	Host string
//
// Methods:
//
//	ByHand(v View) []string
//	    ByHand implements Act.
//	String() string
type PutBack = plan.PutBack

// CompactTo compacts the key history up to a revision.
//
// Fields:
//
//	Revision int64
//	Keep int64 // number of revisions to keep; Revision then changes between observations
//
// Methods:
//
//	ByHand(v View) []string
//	    ByHand implements Act.
//	String() string
type CompactTo = plan.CompactTo

// DefragMember defragments the member on a host.
//
// Fields:
//
//	Host string
//
// Methods:
//
//	ByHand(v View) []string
//	    ByHand implements Act.
//	String() string
type DefragMember = plan.DefragMember

// ClearAlarm disarms one alarm.
//
// Fields:
//
//	Alarm Alarm
//
// Methods:
//
//	ByHand(View) []string
//	    ByHand implements Act.
//	String() string
type ClearAlarm = plan.ClearAlarm

// MakeCA creates the CA of a new cluster.
//
// Methods:
//
//	ByHand(View) []string
//	    ByHand implements Act.
//	String() string
type MakeCA = plan.MakeCA

// IssueCert issues the certificates that the member on a host lacks.
//
// Fields:
//
//	Host string
//
// Methods:
//
//	ByHand(v View) (lines []string)
//	    ByHand implements Act.
//	String() string
type IssueCert = plan.IssueCert

// RenewCert issues new certificates for the existing keys of the member on a host.
//
// Fields:
//
//	Host string
//
// Methods:
//
//	ByHand(v View) (lines []string)
//	    ByHand implements Act.
//	String() string
type RenewCert = plan.RenewCert

// EditTrust adds a CA to a trust bundle on a host, or removes one, and preserves every
// other byte.
//
// Fields:
//
//	Host, Path string
//	Retire bool
//
// Methods:
//
//	ByHand(v View) []string
//	    ByHand implements Act.
//	String() string
type EditTrust = plan.EditTrust

// Resign reissues a client's certificate for its existing key.
//
// Fields:
//
//	Host, Path string
//
// Methods:
//
//	ByHand(v View) []string
//	    ByHand implements Act.
//	String() string
type Resign = plan.Resign

// ChangeCA makes one change in files/pki/ca.
//
// Fields:
//
//	Do CAVerb
//	Stamp string // timestamp in the name of the archive directory
//
// Methods:
//
//	ByHand(View) []string
//	    ByHand implements Act.
//	String() string
type ChangeCA = plan.ChangeCA

// A CAVerb is one kind of change in files/pki/ca.
//
// Underlying type:
//
//	string
type CAVerb = plan.CAVerb

// The changes of ChangeCA.
const (
	MakeNext        = plan.MakeNext
	TrustNext       = plan.TrustNext
	SignWithNext    = plan.SignWithNext
	TrustOldNoMore  = plan.TrustOldNoMore
	PutOldAside     = plan.PutOldAside
	TrustNextNoMore = plan.TrustNextNoMore
	PutNextAside    = plan.PutNextAside
)

// ChangeAuth changes etcd's users, roles or authentication. It does not contain the
// password.
//
// Fields:
//
//	Verb AuthVerb
//
// Methods:
//
//	ByHand(View) []string
//	    ByHand implements Act.
//	String() string
type ChangeAuth = plan.ChangeAuth

// An AuthVerb is one change to etcd's users, roles or authentication.
//
// Underlying type:
//
//	string
type AuthVerb = plan.AuthVerb

// The changes of ChangeAuth.
const (
	AddRootRole  = plan.AddRootRole
	DropRootUser = plan.DropRootUser
	AddRootUser  = plan.AddRootUser
	GrantRoot    = plan.GrantRoot
	TurnOn       = plan.TurnOn
)

// A File is one of the files that procedures write on a host.
//
// Underlying type:
//
//	string
//
// Methods:
//
//	Path() string
//	    Path returns the file's path on a host. It is empty for Targets, which stands for
//	    several files.
type File = view.File

// The files that an action can write.
const (
	Conf           = view.Conf
	CACert         = view.CACert
	ServerCert     = view.ServerCert
	ServerKey      = view.ServerKey
	UnitFile       = view.UnitFile
	JoinDropIn     = view.JoinDropIn
	EnvFile        = view.EnvFile
	PatroniConf    = view.PatroniConf
	VIPConf        = view.VIPConf
	PatronictlConf = view.PatronictlConf
	Targets        = view.Targets // monitoring targets, one file per member
)

// An ActKind says what an action changes. It is stable across releases, so programs
// match it instead of the action's text.
//
// Underlying type:
//
//	string
type ActKind = plan.ActKind

// The kinds of action. Their values are stable.
const (
	ActAddLearner          = plan.ActAddLearner
	ActPromote             = plan.ActPromote
	ActRemoveMember        = plan.ActRemoveMember
	ActUpdatePeerURL       = plan.ActUpdatePeerURL
	ActTransferLeader      = plan.ActTransferLeader
	ActEnableDowngrade     = plan.ActEnableDowngrade
	ActCancelDowngrade     = plan.ActCancelDowngrade
	ActDefragment          = plan.ActDefragment
	ActCompact             = plan.ActCompact
	ActDisarmAlarm         = plan.ActDisarmAlarm
	ActAddRole             = plan.ActAddRole
	ActAddUser             = plan.ActAddUser
	ActRemoveUser          = plan.ActRemoveUser
	ActGrantRole           = plan.ActGrantRole
	ActDisableAuth         = plan.ActDisableAuth
	ActWriteLeaderKeys     = plan.ActWriteLeaderKeys
	ActPausePatroni        = plan.ActPausePatroni
	ActResumePatroni       = plan.ActResumePatroni
	ActEnableAuth          = plan.ActEnableAuth
	ActCallEtcd            = plan.ActCallEtcd  // a function of your own procedure
	ActCallLocal           = plan.ActCallLocal // a function of a runbook, on the admin host
	ActPutKey              = plan.ActPutKey
	ActDeleteKeys          = plan.ActDeleteKeys
	ActRemoveRole          = plan.ActRemoveRole
	ActGrantPermission     = plan.ActGrantPermission
	ActSaveSnapshot        = plan.ActSaveSnapshot
	ActFetchSnapshot       = plan.ActFetchSnapshot
	ActAddToInventory      = plan.ActAddToInventory
	ActRemoveFromInventory = plan.ActRemoveFromInventory
	ActRecordClusterID     = plan.ActRecordClusterID
	ActForgetClusterID     = plan.ActForgetClusterID
	ActRecordRestore       = plan.ActRecordRestore
	ActRecordUsers         = plan.ActRecordUsers
	ActMakeCA              = plan.ActMakeCA
	ActChangeCA            = plan.ActChangeCA
	ActIssueCert           = plan.ActIssueCert
	ActStartEtcd           = plan.ActStartEtcd
	ActStopEtcd            = plan.ActStopEtcd
	ActRestartEtcd         = plan.ActRestartEtcd
	ActSystemctl           = plan.ActSystemctl // any other verb, or a client's unit
	ActReloadPatroni       = plan.ActReloadPatroni
	ActStartPostgres       = plan.ActStartPostgres
	ActWriteFile           = plan.ActWriteFile
	ActRemoveFile          = plan.ActRemoveFile
	ActMakeDir             = plan.ActMakeDir
	ActRefreshEndpoints    = plan.ActRefreshEndpoints
	ActRollBackEndpoints   = plan.ActRollBackEndpoints
	ActEditTrust           = plan.ActEditTrust
	ActReissueCert         = plan.ActReissueCert
	ActSetAside            = plan.ActSetAside       // moves the contents of a directory aside
	ActDelete              = plan.ActDelete         // deletes the contents of a directory
	ActDeleteWorkDir       = plan.ActDeleteWorkDir  // deletes a temporary copy of the data
	ActInstallProgram      = plan.ActInstallProgram // a binary or a package
	ActAddSystemUser       = plan.ActAddSystemUser
	ActSendFile            = plan.ActSendFile
	ActCopyData            = plan.ActCopyData
	ActLinkDir             = plan.ActLinkDir
	ActRestoreData         = plan.ActRestoreData
	ActReplayLog           = plan.ActReplayLog
	ActHostLock            = plan.ActHostLock // takes or releases a host's lock
	ActHostLog             = plan.ActHostLog  // writes a line to a host's journal
	ActCommand             = plan.ActCommand  // of your own procedure
)

// KindOf returns the kind of an action. It is empty for nil and for a type that this
// package cannot execute.
func KindOf(a Act) ActKind { return plan.KindOf(a) }

// HostOfAct returns the host that an action is about: the host that it changes, or the
// host of the member that it adds, promotes, removes or takes the leadership from. It is
// empty for an action on the whole cluster.
func HostOfAct(a Act) string { return plan.HostOfAct(a) }
