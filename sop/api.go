package sop

import (
	"io"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The types with which a procedure is declared as a command, for Register of package cmd/cli.
type (
	Target          = target.Custom
	TargetCall      = target.Call
	TargetOption    = target.Option
	TargetSafeguard = target.OwnSafeguard
)

// The types with which a procedure is written and run.
type (
	ClientFiles  = view.ClientFiles
	Condition    = plan.Condition
	Deadlines    = plan.Deadlines
	Ending       = output.Ending
	Etcd         = observe.Etcd
	FileJournal  = journal.FileJournal
	Holder       = observe.Holder
	HostView     = view.HostView
	Journal      = journal.Journal
	Look         = view.Look
	Member       = view.Member
	Patience     = plan.Patience
	Plan         = plan.Plan
	Procedure    = plan.Procedure
	Refusal      = plan.Refusal
	Result       = engine.Result
	Runner       = engine.Runner
	Safeguard    = plan.Safeguard
	Scope        = view.Scope
	ScopeWidener = plan.ScopeWidener
	Site         = observe.Site
	Stage        = plan.Stage
	Step         = plan.Step
	StepID       = plan.StepID
	Terminal     = output.Terminal
	View         = view.View
	Way          = observe.Way
)

// Exit statuses, the names of timeouts for Step.Patience, and step IDs.
const (
	Acting             = plan.Acting
	Brief              = plan.Brief
	Calling            = plan.Calling
	CatchUp            = plan.CatchUp
	Connecting         = plan.Connecting
	Electing           = plan.Electing
	ExitOK             = output.ExitOK
	ExitUndecided      = output.ExitUndecided
	Expiring           = plan.Expiring
	Following          = plan.Following
	Inspecting         = plan.Inspecting
	Installing         = plan.Installing
	Looking            = plan.Looking
	Rewriting          = plan.Rewriting
	Saving             = plan.Saving
	Settling           = plan.Settling
	Starting           = plan.Starting
	StepCompact        = plan.StepCompact
	StepPromote        = plan.StepPromote
	StepStop           = plan.StepStop
	StepTransferLeader = plan.StepTransferLeader
)

// DialMember connects to one member with etcd's client. cfg provides TLS, user and
// password; DialMember sets the endpoints and the logger, and allows at least eight
// seconds for a login.
func DialMember(cfg clientv3.Config, endpoint string, way Way) (Etcd, error) {
	return observe.DialMember(cfg, endpoint, way)
}

// ExitStatus picks the exit status of a run that ended with err. If several apply,
// undecided wins over interrupted, and interrupted over all others.
func ExitStatus(err error, changed bool) int { return output.ExitStatus(err, changed) }

// NewTerminal writes progress to w, with times in zone. Characters outside ASCII are
// escaped unless tty is set.
func NewTerminal(w io.Writer, tty bool, zone *time.Location) *Terminal {
	return output.NewTerminal(w, tty, zone)
}

// Self returns the Holder for this process.
func Self() Holder { return engine.Self() }

// Stamp formats a time for the names of directories that are set aside.
func Stamp(t time.Time) string { return plan.Stamp(t) }

// StandardDeadlines returns the timeouts for production. After Ctrl-C, a run waits for the
// action in progress, for Calling or Acting at most.
func StandardDeadlines() Deadlines { return plan.StandardDeadlines() }

// Tee appends to several journals. The first is authoritative: it is written first, and
// the others do not get a record that it failed to store.
func Tee(first Journal, others ...Journal) Journal { return journal.Tee(first, others...) }

// Built-in procedures. The folders of sop/procedure have all of them.
type (
	AddMember      = membership.AddMember
	CreateCluster  = lifecycle.CreateCluster
	MoveLeadership = maintenance.MoveLeadership
	StopMember     = maintenance.StopMember
)

// The actions of a Step, and the types of their fields.
type (
	Act             = plan.Act
	ActKind         = plan.ActKind
	AddLearner      = plan.AddLearner
	AuthVerb        = plan.AuthVerb
	BringSnapshot   = plan.BringSnapshot
	CAVerb          = plan.CAVerb
	CallEtcd        = plan.CallEtcd
	CancelDowngrade = plan.CancelDowngrade
	ChangeAuth      = plan.ChangeAuth
	ChangeCA        = plan.ChangeCA
	ClearAlarm      = plan.ClearAlarm
	CompactTo       = plan.CompactTo
	CopyTarget      = plan.CopyTarget
	DefragMember    = plan.DefragMember
	Downgrade       = plan.Downgrade
	EditInventory   = plan.EditInventory
	EditTrust       = plan.EditTrust
	Expel           = plan.Expel
	File            = view.File
	Install         = plan.Install
	IssueCert       = plan.IssueCert
	MakeCA          = plan.MakeCA
	MoveLeader      = plan.MoveLeader
	NoteRestore     = plan.NoteRestore
	On              = plan.On
	Promote         = plan.Promote
	PutBack         = plan.PutBack
	Refresh         = plan.Refresh
	Remember        = plan.Remember
	RenewCert       = plan.RenewCert
	Resign          = plan.Resign
	SaveSnapshot    = plan.SaveSnapshot
	TellPatroni     = plan.TellPatroni
)

// The values of the actions' fields, and the kinds of action.
const (
	ActAddLearner          = plan.ActAddLearner
	ActAddRole             = plan.ActAddRole
	ActAddSystemUser       = plan.ActAddSystemUser
	ActAddToInventory      = plan.ActAddToInventory
	ActAddUser             = plan.ActAddUser
	ActCallEtcd            = plan.ActCallEtcd
	ActCallLocal           = plan.ActCallLocal
	ActCancelDowngrade     = plan.ActCancelDowngrade
	ActChangeCA            = plan.ActChangeCA
	ActCommand             = plan.ActCommand
	ActCompact             = plan.ActCompact
	ActCopyData            = plan.ActCopyData
	ActDefragment          = plan.ActDefragment
	ActDelete              = plan.ActDelete
	ActDeleteKeys          = plan.ActDeleteKeys
	ActDeleteWorkDir       = plan.ActDeleteWorkDir
	ActDisableAuth         = plan.ActDisableAuth
	ActDisarmAlarm         = plan.ActDisarmAlarm
	ActEditTrust           = plan.ActEditTrust
	ActEnableAuth          = plan.ActEnableAuth
	ActEnableDowngrade     = plan.ActEnableDowngrade
	ActFetchSnapshot       = plan.ActFetchSnapshot
	ActForgetClusterID     = plan.ActForgetClusterID
	ActGrantPermission     = plan.ActGrantPermission
	ActGrantRole           = plan.ActGrantRole
	ActHostLock            = plan.ActHostLock
	ActHostLog             = plan.ActHostLog
	ActInstallProgram      = plan.ActInstallProgram
	ActIssueCert           = plan.ActIssueCert
	ActLinkDir             = plan.ActLinkDir
	ActMakeCA              = plan.ActMakeCA
	ActMakeDir             = plan.ActMakeDir
	ActPausePatroni        = plan.ActPausePatroni
	ActPromote             = plan.ActPromote
	ActPutKey              = plan.ActPutKey
	ActRecordClusterID     = plan.ActRecordClusterID
	ActRecordRestore       = plan.ActRecordRestore
	ActRecordUsers         = plan.ActRecordUsers
	ActRefreshEndpoints    = plan.ActRefreshEndpoints
	ActReissueCert         = plan.ActReissueCert
	ActReloadPatroni       = plan.ActReloadPatroni
	ActRemoveFile          = plan.ActRemoveFile
	ActRemoveFromInventory = plan.ActRemoveFromInventory
	ActRemoveMember        = plan.ActRemoveMember
	ActRemoveRole          = plan.ActRemoveRole
	ActRemoveUser          = plan.ActRemoveUser
	ActReplayLog           = plan.ActReplayLog
	ActRestartEtcd         = plan.ActRestartEtcd
	ActRestoreData         = plan.ActRestoreData
	ActResumePatroni       = plan.ActResumePatroni
	ActRollBackEndpoints   = plan.ActRollBackEndpoints
	ActSaveSnapshot        = plan.ActSaveSnapshot
	ActSendFile            = plan.ActSendFile
	ActSetAside            = plan.ActSetAside
	ActStartEtcd           = plan.ActStartEtcd
	ActStartPostgres       = plan.ActStartPostgres
	ActStopEtcd            = plan.ActStopEtcd
	ActSystemctl           = plan.ActSystemctl
	ActTransferLeader      = plan.ActTransferLeader
	ActUpdatePeerURL       = plan.ActUpdatePeerURL
	ActWriteFile           = plan.ActWriteFile
	ActWriteLeaderKeys     = plan.ActWriteLeaderKeys
	AddRootRole            = plan.AddRootRole
	AddRootUser            = plan.AddRootUser
	CACert                 = view.CACert
	Conf                   = view.Conf
	DropRootUser           = plan.DropRootUser
	EnvFile                = view.EnvFile
	GrantRoot              = plan.GrantRoot
	JoinDropIn             = view.JoinDropIn
	MakeNext               = plan.MakeNext
	PatroniConf            = view.PatroniConf
	PatronictlConf         = view.PatronictlConf
	PutNextAside           = plan.PutNextAside
	PutOldAside            = plan.PutOldAside
	ServerCert             = view.ServerCert
	ServerKey              = view.ServerKey
	SignWithNext           = plan.SignWithNext
	Targets                = view.Targets
	TrustNext              = plan.TrustNext
	TrustNextNoMore        = plan.TrustNextNoMore
	TrustOldNoMore         = plan.TrustOldNoMore
	TurnOn                 = plan.TurnOn
	UnitFile               = view.UnitFile
	VIPConf                = view.VIPConf
)

// HostOfAct returns the host that an action is about: the host that it changes, or the
// host of the member that it adds, promotes, removes or takes the leadership from. It is
// empty for an action on the whole cluster.
func HostOfAct(a Act) string { return plan.HostOfAct(a) }

// KindOf returns the kind of an action. It is empty for nil and for a type that this
// package cannot execute.
func KindOf(a Act) ActKind { return plan.KindOf(a) }

// StartMemberStep returns the step that starts the member on a host, and waits until it serves and has
// caught up. If a run has stopped that member and cannot reach this step, it starts the member anyway.
// Members that need each other for a quorum must start together: set InParallel in their steps.
func StartMemberStep(v View, host string) Step { return maintenance.StartMemberStep(v, host) }

// RunName returns the name of a run's directory. The names sort by start time.
func RunName(began time.Time, p Procedure) string {
	return journal.RunName(began, p, plan.TraitsOf(p).Subjects)
}
