package sop

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// actTraits is all that the engine has to know about an action, other than how to
// execute it (Site.do). A new action gets one case in traitsOf.
type actTraits struct {
	kind ActKind
	host string // see HostOfAct
	// onHost is set if the action changes files or units on host. Site.onItsHost
	// translates such an action into a host.Act.
	onHost bool
	// local is set if the action runs on the admin host and needs no facts about the
	// host of its step.
	local bool
	// membership is set if the action changes the member list or the leader.
	membership bool
	// joins is set if the action brings in a member that the others have to reach.
	joins bool
	// startsEtcd is set if the action starts or restarts etcd, so that the member's
	// settings are checked first (Plan.guardStarts).
	startsEtcd bool
	// discards is the path that the action deletes or sets aside.
	discards string
	// founds is set if the action prepares a member of a new cluster.
	founds bool
	// spreads is set if the action makes a member's data the source of a backup or of other
	// members. See run_data_rules.go for these three.
	spreads bool
	// installs is set if the action adds programs or users to a host, so that both have
	// to be observed again.
	installs bool
	// copiesData is set if the action copies a database, so that the members' hashes are
	// compared at the end of the run.
	copiesData bool
	// filesOnly is set if the action cannot affect a running member, so that no member
	// has to be polled before or after it.
	filesOnly bool
	// readOnly is set if the action only saves a snapshot. It does not count as a change
	// and may be interrupted.
	readOnly bool
	// idempotent is set if the action may be retried when its outcome is unknown.
	idempotent bool
	// timeout names the deadline of the action itself.
	timeout Patience
	// judge classifies the error that the action returned.
	judge func(error) Outcome
	// changed is the part of the host that has to be observed again afterwards; nil for
	// the whole host.
	changed *Glimpse
}

// traitsOf returns the traits of an action. Nil and unknown types have no kind.
func traitsOf(a Act) actTraits {
	t := declaredTraits(a)
	if t.timeout == Brief {
		t.timeout = Acting
	}
	if t.judge == nil {
		t.judge = judgeHostError
	}
	return t
}

func declaredTraits(a Act) actTraits {
	switch a := a.(type) {
	case AddLearner:
		return actTraits{kind: ActAddLearner, host: a.Host, membership: true, joins: true, spreads: true, timeout: Calling, judge: Judge}
	case Promote:
		return actTraits{kind: ActPromote, host: a.Host, membership: true, joins: true, spreads: true, timeout: Calling, judge: Judge}
	case Expel:
		return actTraits{kind: ActRemoveMember, host: a.Host, membership: true, timeout: Calling, judge: Judge}
	case updatePeerURL:
		return actTraits{kind: ActUpdatePeerURL, host: a.host, idempotent: true, timeout: Calling, judge: judgeAnswer}
	case MoveLeader:
		return actTraits{kind: ActTransferLeader, host: a.From, membership: true, spreads: true, timeout: Calling, judge: Judge}
	case Downgrade:
		return actTraits{kind: ActEnableDowngrade, judge: judgeAnswer}
	case CancelDowngrade:
		return actTraits{kind: ActCancelDowngrade, judge: judgeAnswer}
	case DefragMember:
		return actTraits{kind: ActDefragment, host: a.Host, idempotent: true, timeout: Rewriting, judge: judgeAnswer}
	case CompactTo:
		return actTraits{kind: ActCompact, idempotent: true, timeout: Rewriting, judge: judgeAnswer}
	case ClearAlarm:
		return actTraits{kind: ActDisarmAlarm, idempotent: true, judge: judgeAnswer}
	case ChangeAuth:
		return actTraits{kind: authKinds[a.Verb], judge: judgeAnswer}

	case SaveSnapshot:
		return actTraits{kind: ActSaveSnapshot, spreads: true, readOnly: true, timeout: Saving}
	case BringSnapshot:
		return actTraits{kind: ActFetchSnapshot, host: a.Host, readOnly: true, filesOnly: true, timeout: Saving}
	case EditInventory:
		if a.Remove {
			return actTraits{kind: ActRemoveFromInventory, host: a.Host, filesOnly: true}
		}
		return actTraits{kind: ActAddToInventory, host: a.Host, filesOnly: true}
	case Remember:
		if a.Forget {
			return actTraits{kind: ActForgetClusterID}
		}
		return actTraits{kind: ActRecordClusterID}
	case NoteRestore:
		return actTraits{kind: ActRecordRestore, filesOnly: true}
	case recordUsers:
		return actTraits{kind: ActRecordUsers, filesOnly: true}
	case MakeCA:
		return actTraits{kind: ActMakeCA, filesOnly: true}
	case ChangeCA:
		return actTraits{kind: ActChangeCA, filesOnly: true}
	case IssueCert:
		return actTraits{kind: ActIssueCert, host: a.Host, local: true, filesOnly: true}
	case RenewCert:
		return actTraits{kind: ActIssueCert, host: a.Host, filesOnly: true}

	case TellPatroni:
		return actTraits{kind: ActReloadPatroni, host: a.Host, filesOnly: true, idempotent: true}
	case Install:
		t := fileEdit(ActWriteFile, a.Host, a.changed())
		t.founds = a.State == config.StateNew
		return t
	case installRenewed:
		return declaredTraits(a.Install)
	case Refresh:
		return fileEdit(ActRefreshEndpoints, a.Host, a.changed())
	case editSettings:
		return fileEdit(ActWriteFile, a.Host, nil)
	case copyProgram:
		return declaredTraits(On{a.to, host.PutProgram{Path: a.path}})
	case buildData:
		return declaredTraits(On{a.host, a.data})
	case copyFile:
		return actTraits{kind: ActWriteFile, host: a.To, onHost: true, filesOnly: true}
	case restartClient:
		return actTraits{kind: ActSystemctl, host: a.Host, onHost: true, filesOnly: true}
	case PutBack:
		return fileEdit(ActRollBackEndpoints, a.Host, nil)
	case writePassword:
		return fileEdit(ActWriteFile, a.Host, nil)
	case addLogin:
		return fileEdit(ActWriteFile, a.Host, &Glimpse{Files: []string{config.EnvPath}})
	case CopyTarget:
		return fileEdit(ActWriteFile, a.Host, nil)
	case EditTrust:
		return fileEdit(ActEditTrust, a.Host, &Glimpse{Files: []string{a.Path}})
	case Resign:
		return fileEdit(ActReissueCert, a.Host, nil)
	case On:
		t := hostActTraits(a.Act)
		t.host, t.onHost = a.Host, true
		return t
	}
	return actTraits{}
}

var authKinds = map[AuthVerb]ActKind{
	AddRootRole: ActAddRole, DropRootUser: ActRemoveUser, AddRootUser: ActAddUser, GrantRoot: ActGrantRole, TurnOn: ActEnableAuth,
}

func fileEdit(kind ActKind, name string, changed *Glimpse) actTraits {
	return actTraits{kind: kind, host: name, onHost: true, filesOnly: true, changed: changed}
}

func (a Install) changed() *Glimpse {
	switch a.File {
	case ServerKey:
		return &Glimpse{Sums: []string{a.path()}}
	case Conf, CACert, ServerCert, UnitFile, JoinDropIn, EnvFile:
		return &Glimpse{Files: []string{a.path()}}
	}
	return nil // what is known of a client is more than the bytes of its file
}

func (a Refresh) changed() *Glimpse {
	if a.File != Conf && a.File != EnvFile {
		return nil
	}
	return &Glimpse{Files: []string{a.path()}}
}

func hostActTraits(a host.Act) actTraits {
	switch a := a.(type) {
	case host.WriteFile:
		return actTraits{kind: ActWriteFile}
	case host.RemoveFile:
		return actTraits{kind: ActRemoveFile, discards: a.Path, filesOnly: true, changed: &Glimpse{Files: []string{a.Path}}}
	case host.MakeDir:
		return actTraits{kind: ActMakeDir, filesOnly: true, changed: &Glimpse{Dirs: []string{a.Path}}}
	case host.SetAside:
		return actTraits{kind: ActSetAside, discards: a.Path, filesOnly: true}
	case host.Delete:
		if strings.Contains(a.Path, "/"+host.AsidePrefix) { // temporary copies are made below such a directory
			return actTraits{kind: ActDeleteWorkDir, filesOnly: true}
		}
		return actTraits{kind: ActDelete, discards: a.Path, filesOnly: true}
	case host.PutProgram, host.CopyProgram, host.InstallPackage:
		return actTraits{kind: ActInstallProgram, installs: true, filesOnly: true, timeout: Installing}
	case host.AddUser:
		return actTraits{kind: ActAddSystemUser, installs: true, filesOnly: true, timeout: Installing}
	case host.PutFile:
		return actTraits{kind: ActSendFile, copiesData: true, filesOnly: true, timeout: Saving}
	case host.RestoreData:
		return actTraits{kind: ActRestoreData, founds: true, copiesData: true, filesOnly: true, timeout: Saving}
	case host.ReplayLog:
		return actTraits{kind: ActReplayLog, copiesData: true, filesOnly: true, timeout: Saving}
	case host.Systemctl:
		return systemctlTraits(a)
	case host.Claim, host.Release:
		return actTraits{kind: ActHostLock}
	case host.Note:
		return actTraits{kind: ActHostLog}
	}
	return actTraits{}
}

var etcdUnitKinds = map[host.Verb]ActKind{host.Start: ActStartEtcd, host.Stop: ActStopEtcd, host.Restart: ActRestartEtcd}

func systemctlTraits(a host.Systemctl) actTraits {
	signals := slices.Contains([]host.Verb{host.Start, host.Stop, host.Restart, host.Reload}, a.Verb)
	t := actTraits{kind: ActSystemctl, filesOnly: !signals || a.Unit == config.VIPManagerUnit}
	if a.Unit == config.VIPManagerUnit || a.Unit == config.PatroniUnit { // etcd's unit can have any other name
		return t
	}
	if kind, ok := etcdUnitKinds[a.Verb]; ok {
		t.kind = kind
	}
	t.startsEtcd = a.Verb == host.Start || a.Verb == host.Restart
	if a.Verb == host.DaemonReload || a.Verb == host.Enable {
		t.changed = &Glimpse{Unit: true}
	}
	return t
}

// judgeHostError classifies the error of an action that is no call to etcd.
func judgeHostError(err error) Outcome {
	switch {
	case err == nil:
		return Applied
	case errors.Is(err, host.ErrUnknown), errors.Is(err, context.DeadlineExceeded):
		return Unknown
	}
	return Rejected
}
