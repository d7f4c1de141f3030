package plan

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ActionTraits is all that the engine has to know about an action, other than how to
// execute it (engine.execute). A new action gets one case in TraitsOfAction.
type ActionTraits struct {
	Kind ActKind
	Host string // see HostOfAct
	// ChangesHost is set if the action changes files or units on host. engine.resolveHostAction
	// translates such an action into a host.Act.
	ChangesHost bool
	// OnAdminHost is set if the action runs on the admin host and needs no facts about the
	// host of its step.
	OnAdminHost bool
	// ChangesMembership is set if the action changes the member list or the leader.
	ChangesMembership bool
	// AddsMember is set if the action brings in a member that the others have to reach.
	AddsMember bool
	// StartsEtcd is set if the action starts or restarts etcd, so that the member's
	// settings are checked first (guard.WithStartSafeguards).
	StartsEtcd bool
	// DiscardedPath is the path that the action deletes or sets aside.
	DiscardedPath string
	// CreatesCluster is set if the action prepares a member of a new cluster.
	CreatesCluster bool
	// IsDataSource is set if the action makes a member's data the source of a backup or of other
	// members. See engine/data_rules.go for these three.
	IsDataSource bool
	// InstallsPrograms is set if the action adds programs or users to a host, so that both have
	// to be observed again.
	InstallsPrograms bool
	// CopiesData is set if the action copies a database, so that the members' hashes are
	// compared at the end of the run.
	CopiesData bool
	// FilesOnly is set if the action cannot affect a running member, so that no member
	// has to be polled before or after it.
	FilesOnly bool
	// CommitsChange is set if the action relies on the last change of a member, which then can no
	// longer be rolled back.
	CommitsChange bool
	// ReadOnly is set if the action only reads, or saves a snapshot. It does not count as a change
	// and may be interrupted.
	ReadOnly bool
	// IsOpaque is set if the action is a user's command or function, whose effects are not known.
	IsOpaque bool
	// Idempotent is set if the action may be retried when its outcome is unknown.
	Idempotent bool
	// Timeout names the deadline of the action itself.
	Timeout Patience
	// ClassifyError classifies the error that the action returned.
	ClassifyError func(error) Outcome
	// Reobserve is the part of the host that has to be observed again afterwards; nil for
	// the whole host.
	Reobserve *view.HostPart
}

// TraitsOfAction returns the traits of an action. Nil and unknown types have no kind.
func TraitsOfAction(a Act) ActionTraits {
	t := declaredActionTraits(a)
	if t.Timeout == Brief {
		t.Timeout = Acting
	}
	if t.ClassifyError == nil {
		t.ClassifyError = judgeHostError
	}
	return t
}

func declaredActionTraits(a Act) ActionTraits {
	switch a := a.(type) {
	case AddLearner:
		return ActionTraits{Kind: ActAddLearner, Host: a.Host, ChangesMembership: true, AddsMember: true, IsDataSource: true, Timeout: Calling, ClassifyError: Judge}
	case Promote:
		return ActionTraits{Kind: ActPromote, Host: a.Host, ChangesMembership: true, AddsMember: true, IsDataSource: true, Timeout: Calling, ClassifyError: Judge}
	case Expel:
		return ActionTraits{Kind: ActRemoveMember, Host: a.Host, ChangesMembership: true, Timeout: Calling, ClassifyError: Judge}
	case UpdatePeerURL:
		return ActionTraits{Kind: ActUpdatePeerURL, Host: a.Host, Idempotent: true, Timeout: Calling, ClassifyError: JudgeEtcdError}
	case RestorePeerURL:
		return declaredActionTraits(UpdatePeerURL{ID: a.ID, Host: a.Host})
	case DisableAuth:
		return ActionTraits{Kind: ActDisableAuth, Idempotent: true, ClassifyError: JudgeEtcdError}
	case MoveLeader:
		return ActionTraits{Kind: ActTransferLeader, Host: a.From, ChangesMembership: true, IsDataSource: true, Timeout: Calling, ClassifyError: Judge}
	case Downgrade:
		return ActionTraits{Kind: ActEnableDowngrade, ClassifyError: JudgeEtcdError}
	case CancelDowngrade:
		return ActionTraits{Kind: ActCancelDowngrade, ClassifyError: JudgeEtcdError}
	case DefragMember:
		return ActionTraits{Kind: ActDefragment, Host: a.Host, Idempotent: true, Timeout: Rewriting, ClassifyError: JudgeEtcdError}
	case CompactTo:
		return ActionTraits{Kind: ActCompact, Idempotent: true, Timeout: Rewriting, ClassifyError: JudgeEtcdError}
	case ClearAlarm:
		return ActionTraits{Kind: ActDisarmAlarm, Idempotent: true, ClassifyError: JudgeEtcdError}
	case ElectPrimary, RecordDivergence:
		return ActionTraits{Kind: ActWriteLeaderKeys, Idempotent: true, ClassifyError: judgeKeyEdit}
	case PausePatroni:
		return ActionTraits{Kind: ActPausePatroni, Idempotent: true, ClassifyError: judgeKeyEdit}
	case ResumePatroni:
		return ActionTraits{Kind: ActResumePatroni, Idempotent: true, ClassifyError: judgeKeyEdit}
	case ChangePassword:
		return ActionTraits{Kind: ActChangePassword, Idempotent: true, ClassifyError: JudgeEtcdError}
	case RemoveTemporaryUser:
		return ActionTraits{Kind: ActRemoveUser, Idempotent: true, ClassifyError: JudgeEtcdError}
	case AddClientUser, AddTemporaryUser:
		return ActionTraits{Kind: ActAddUser, Idempotent: true, ClassifyError: JudgeEtcdError}
	case StartPostgres: // Patroni answers once PostgreSQL runs, so a timeout is no failure
		return ActionTraits{Kind: ActStartPostgres, Host: a.Host, ClassifyError: judgeStart}
	case ChangeAuth:
		return ActionTraits{Kind: authKinds[a.Verb], ClassifyError: JudgeEtcdError}
	case CallEtcd:
		return ActionTraits{Kind: ActCallEtcd, IsOpaque: true, ClassifyError: JudgeEtcdError}
	case Call:
		return ActionTraits{Kind: a.Kind, ClassifyError: JudgeEtcdError}

	case SaveSnapshot:
		return ActionTraits{Kind: ActSaveSnapshot, IsDataSource: true, ReadOnly: true, Timeout: Saving}
	case BringSnapshot:
		return ActionTraits{Kind: ActFetchSnapshot, Host: a.Host, ReadOnly: true, FilesOnly: true, Timeout: Saving}
	case EditInventory:
		if a.Remove {
			return ActionTraits{Kind: ActRemoveFromInventory, Host: a.Host, FilesOnly: true}
		}
		return ActionTraits{Kind: ActAddToInventory, Host: a.Host, FilesOnly: true}
	case Remember:
		if a.Forget {
			return ActionTraits{Kind: ActForgetClusterID}
		}
		return ActionTraits{Kind: ActRecordClusterID}
	case NoteRestore, RecordSeed:
		return ActionTraits{Kind: ActRecordRestore, FilesOnly: true}
	case RecordUsers:
		return ActionTraits{Kind: ActRecordUsers, FilesOnly: true}
	case MakeCA:
		return ActionTraits{Kind: ActMakeCA, FilesOnly: true}
	case ChangeCA:
		return ActionTraits{Kind: ActChangeCA, FilesOnly: true}
	case IssueCert:
		return ActionTraits{Kind: ActIssueCert, Host: a.Host, OnAdminHost: true, FilesOnly: true}
	case RenewCert:
		return ActionTraits{Kind: ActIssueCert, Host: a.Host, FilesOnly: true}

	case SearchWAL:
		return ActionTraits{Kind: ActSearchWAL, Host: a.Host, ReadOnly: true, FilesOnly: true, Timeout: Saving}
	case TagPatroni:
		return declaredActionTraits(TellPatroni{a.Host})
	case TellPatroni:
		return ActionTraits{Kind: ActReloadPatroni, Host: a.Host, FilesOnly: true, Idempotent: true}
	case ReloadForLogin:
		return declaredActionTraits(a.TellPatroni)
	case WriteClientLogin:
		return fileEditTraits(ActWriteFile, a.Host, nil)
	case ReplaceLogin:
		return fileEditTraits(ActWriteFile, a.Host, nil)
	case Install:
		t := fileEditTraits(ActWriteFile, a.Host, a.reobserve())
		t.CreatesCluster = a.State == config.StateNew
		return t
	case InstallRenewedCert:
		return declaredActionTraits(a.Install)
	case Refresh:
		t := fileEditTraits(ActRefreshEndpoints, a.Host, a.reobserve())
		t.CommitsChange = a.AsWanted
		return t
	case EditSettings:
		return fileEditTraits(ActWriteFile, a.Host, nil)
	case CopyProgram:
		return declaredActionTraits(On{a.ToHost, host.PutProgram{Path: a.ToPath}})
	case SendSeededSnapshot:
		return declaredActionTraits(On{a.Host, a.Snapshot})
	case BuildData:
		return declaredActionTraits(On{a.Host, a.Data})
	case CopyFile:
		return ActionTraits{Kind: ActWriteFile, Host: a.To, ChangesHost: true, FilesOnly: true}
	case RestartClient:
		return ActionTraits{Kind: ActSystemctl, Host: a.Host, ChangesHost: true, FilesOnly: true}
	case SetAsideOldData:
		return ActionTraits{Kind: ActSetAside, Host: a.Host, ChangesHost: true, FilesOnly: true, CommitsChange: true}
	case RecordCopies:
		return fileEditTraits(ActWriteFile, a.Host, nil)
	case PutBack:
		return fileEditTraits(ActRollBackEndpoints, a.Host, nil)
	case WritePassword:
		return fileEditTraits(ActWriteFile, a.Host, nil)
	case AddLogin:
		return fileEditTraits(ActWriteFile, a.Host, &view.HostPart{Files: []string{config.EnvPath}})
	case CopyTarget:
		return fileEditTraits(ActWriteFile, a.Host, nil)
	case EditTrust:
		return fileEditTraits(ActEditTrust, a.Host, &view.HostPart{Files: []string{a.Path}})
	case Resign:
		return fileEditTraits(ActReissueCert, a.Host, nil)
	case On:
		t := hostActionTraits(a.Act)
		t.Host, t.ChangesHost = a.Host, true
		return t
	}
	return ActionTraits{}
}

var authKinds = map[AuthVerb]ActKind{
	AddRootRole: ActAddRole, DropRootUser: ActRemoveUser, AddRootUser: ActAddUser, GrantRoot: ActGrantRole, TurnOn: ActEnableAuth,
}

func fileEditTraits(kind ActKind, name string, changed *view.HostPart) ActionTraits {
	return ActionTraits{Kind: kind, Host: name, ChangesHost: true, FilesOnly: true, Reobserve: changed}
}

func (a Install) reobserve() *view.HostPart {
	switch a.File {
	case view.ServerKey:
		return &view.HostPart{Sums: []string{InstallPath(a)}}
	case view.Conf, view.CACert, view.ServerCert, view.UnitFile, view.JoinDropIn, view.EnvFile:
		return &view.HostPart{Files: []string{InstallPath(a)}}
	}
	return nil // what is known of a client is more than the bytes of its file
}

func (a Refresh) reobserve() *view.HostPart {
	if a.File != view.Conf && a.File != view.EnvFile {
		return nil
	}
	return &view.HostPart{Files: []string{RefreshPath(a)}}
}

func hostActionTraits(a host.Act) ActionTraits {
	switch a := a.(type) {
	case host.WriteFile:
		return ActionTraits{Kind: ActWriteFile}
	case host.RemoveFile:
		return ActionTraits{Kind: ActRemoveFile, DiscardedPath: a.Path, FilesOnly: true, Reobserve: &view.HostPart{Files: []string{a.Path}}}
	case host.MakeDir:
		return ActionTraits{Kind: ActMakeDir, FilesOnly: true, Reobserve: &view.HostPart{Dirs: []string{a.Path}}}
	case host.SetAside:
		return ActionTraits{Kind: ActSetAside, DiscardedPath: a.Path, FilesOnly: true}
	case host.Delete:
		if isWorkDir(a.Path) {
			return ActionTraits{Kind: ActDeleteWorkDir, FilesOnly: true}
		}
		return ActionTraits{Kind: ActDelete, DiscardedPath: a.Path, FilesOnly: true}
	case host.PutProgram, host.CopyProgram, host.InstallPackage:
		return ActionTraits{Kind: ActInstallProgram, InstallsPrograms: true, FilesOnly: true, Timeout: Installing}
	case host.AddUser:
		return ActionTraits{Kind: ActAddSystemUser, InstallsPrograms: true, FilesOnly: true, Timeout: Installing}
	case host.PutFile:
		return ActionTraits{Kind: ActSendFile, CopiesData: true, FilesOnly: true, Timeout: Saving}
	case host.RestoreData:
		return ActionTraits{Kind: ActRestoreData, CreatesCluster: true, CopiesData: true, FilesOnly: true, Timeout: Saving}
	case host.ReplayLog:
		return ActionTraits{Kind: ActReplayLog, CopiesData: true, FilesOnly: true, Timeout: Saving}
	case host.CopyDir:
		return ActionTraits{Kind: ActCopyData, CopiesData: true, FilesOnly: true, Timeout: Saving}
	case host.LinkDir:
		return ActionTraits{Kind: ActLinkDir, FilesOnly: true}
	case host.Systemctl:
		return systemctlTraits(a)
	case host.Claim, host.Release:
		return ActionTraits{Kind: ActHostLock}
	case host.Note:
		return ActionTraits{Kind: ActHostLog}
	case host.Command: // after a reboot, the member starts with whatever its files say
		return ActionTraits{Kind: ActCommand, IsOpaque: true, StartsEtcd: a.TakesDown, Timeout: Installing}
	}
	return ActionTraits{}
}

// isWorkDir reports whether a directory is for temporary copies. Those are made below data that is set
// aside, or in a directory that has its purpose in place of a time.
func isWorkDir(dir string) bool {
	purposes := []string{host.AsidePrefix + "replay", host.AsidePrefix + "copy"}
	return strings.Contains(path.Dir(dir), "/"+host.AsidePrefix) || slices.Contains(purposes, path.Base(dir))
}

var etcdUnitKinds = map[host.Verb]ActKind{host.Start: ActStartEtcd, host.Stop: ActStopEtcd, host.Restart: ActRestartEtcd}

func systemctlTraits(a host.Systemctl) ActionTraits {
	signals := slices.Contains([]host.Verb{host.Start, host.Stop, host.Restart, host.Reload}, a.Verb)
	t := ActionTraits{Kind: ActSystemctl, FilesOnly: !signals || a.Unit == config.VIPManagerUnit}
	if a.Unit == config.VIPManagerUnit || a.Unit == config.PatroniUnit { // etcd's unit can have any other name
		return t
	}
	if kind, ok := etcdUnitKinds[a.Verb]; ok {
		t.Kind = kind
	}
	t.StartsEtcd = a.Verb == host.Start || a.Verb == host.Restart
	if a.Verb == host.DaemonReload || a.Verb == host.Enable {
		t.Reobserve = &view.HostPart{Unit: true}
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
