package plan

import (
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ChangedPaths returns the files and directories of an etcd that an action may write, move or delete on its host.
func ChangedPaths(a Act, v view.View) []string {
	switch a := a.(type) {
	case On:
		return pathsChangedBy(a.Act)
	case SetAsideOldData:
		return pathsChangedBy(a.Act)
	case BuildData:
		return pathsChangedBy(a.Data)
	case Install:
		return []string{InstallPath(a)}
	case InstallRenewedCert:
		return []string{InstallPath(a.Install)}
	case Refresh:
		return []string{RefreshPath(a)}
	case EditSettings:
		return []string{v.LayoutOn(a.Host).Conf}
	case CopyProgram:
		return []string{a.ToPath}
	case CopyFile:
		return []string{a.Path}
	case EditTrust:
		return []string{a.Path}
	case Resign:
		return []string{a.Path}
	}
	return nil
}

func pathsChangedBy(a host.Act) []string {
	switch a := a.(type) {
	case host.WriteFile:
		return []string{a.Path}
	case host.RemoveFile:
		return []string{a.Path}
	case host.MakeDir:
		return []string{a.Path}
	case host.SetAside:
		return []string{a.Path}
	case host.Delete:
		return []string{a.Path}
	case host.PutFile:
		return []string{a.Path}
	case host.PutProgram:
		return []string{a.Path}
	case host.CopyProgram:
		return []string{a.Path}
	case host.CopyDir:
		return []string{a.Path}
	case host.LinkDir:
		return []string{a.Path}
	case host.RestoreData:
		return []string{a.DataDir, a.WALDir}
	case host.InstallPackage:
		return []string{config.BinaryPath}
	}
	return nil
}

// LeavesLoginFiles reports whether etcdctl.sh and etcd.pass on a host are left to another cluster. A host has
// only one of each, so on a shared host they are this cluster's only if etcdctl.sh lists it.
func LeavesLoginFiles(v view.View, name string) bool {
	env := v.HostOrZero(name).Facts.Files[config.EnvPath]
	return v.IsSharedHost(name) && !ListsThisCluster(v, name, view.EnvFile, env.Content)
}
