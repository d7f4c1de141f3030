package plan

import (
	"context"
	"errors"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ActionTraits is all that the engine has to know about an action, other than how to
// execute it (engine.execute). Each action declares them, beside its effects.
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
	// members. See rules/data_rules.go for these three.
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
	// Reboots is set if that command is the one of a runbook's step Reboot.
	Reboots bool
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

// TraitsOfAction returns the traits of an action. Nil has no kind. Nor has a user's type that embeds
// an action, because the engine cannot execute it.
func TraitsOfAction(a Act) ActionTraits {
	var t ActionTraits
	if a != nil && reflect.TypeOf(a).PkgPath() == reflect.TypeFor[On]().PkgPath() {
		t = a.traits()
	}
	if t.Timeout == Brief {
		t.Timeout = Acting
	}
	if t.ClassifyError == nil {
		t.ClassifyError = judgeHostError
	}
	return t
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
		reboots := slices.Equal(a.Args, []string{"systemctl", "reboot"})
		return ActionTraits{Kind: ActCommand, IsOpaque: true, Reboots: reboots, StartsEtcd: a.TakesDown, Timeout: Installing}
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
