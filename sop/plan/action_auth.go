package plan

import (
	"fmt"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/view"
)

// WritePassword writes etcd.pass. The password is not part of the action, so it cannot
// get into a plan or a journal.
type WritePassword struct{ Host string }

func (a WritePassword) String() string { return "write " + config.PassPath + " on " + a.Host }

// ByHand implements Act.
func (a WritePassword) ByHand(v view.View) []string {
	o := OwnedPasswordFile(v, a.Host)
	return []string{CommandOnHost(v, a.Host, fmt.Sprintf("install -o %s -g %s -m %04o NEW %s", o.Owner, o.Group, o.Mode, o.Path)) + "   # NEW holds root's password"}
}

// Effects implements Act.
func (a WritePassword) Effects(v view.View) []Effect {
	return []Effect{WritesFile{Host: a.Host, Path: OwnedPasswordFile(v, a.Host).Path, Role: LoginFile, IsSecret: true}}
}

func (a WritePassword) traits() ActionTraits {
	return fileEditTraits(ActWriteFile, a.Host, nil)
}

// AddLogin appends the lines that read etcd.pass to etcdctl.sh.
type AddLogin struct{ Host string }

func (a AddLogin) String() string { return "add the login to " + config.EnvPath + " on " + a.Host }

// ByHand implements Act.
func (a AddLogin) ByHand(v view.View) []string {
	return []string{CommandOnHost(v, a.Host, "vi "+config.EnvPath) + "   # for root: " + config.ExportLogin(config.PassPath)}
}

// Effects implements Act.
func (a AddLogin) Effects(view.View) []Effect {
	return []Effect{WritesFile{Host: a.Host, Path: config.EnvPath, Role: LoginFile}}
}

func (a AddLogin) traits() ActionTraits {
	return fileEditTraits(ActWriteFile, a.Host, &view.HostPart{Files: []string{config.EnvPath}})
}

// OwnedPasswordFile gives etcd.pass its owner and mode. A host without a member may have no
// group for etcd.
func OwnedPasswordFile(v view.View, name string) config.OwnedFile {
	o := v.LayoutOn(name).Place(config.PassFile())
	if _, wanted := v.Wanted.Host(name); !wanted && !IsMemberHost(v, name) && !v.IsSubject(name) {
		o.Group, o.Mode = "root", 0o600
	}
	return o
}

// An AuthVerb is one change to etcd's users, roles or authentication.
type AuthVerb string

// The changes to users, roles and authentication.
const (
	AddRootRole  AuthVerb = "add role root"
	DropRootUser AuthVerb = "remove user root"
	AddRootUser  AuthVerb = "add user root"
	GrantRoot    AuthVerb = "grant role root to user root"
	TurnOn       AuthVerb = "enable authentication"
)

// ChangeAuth changes etcd's users, roles or authentication. It does not contain the
// password.
type ChangeAuth struct{ Verb AuthVerb }

func (a ChangeAuth) String() string { return string(a.Verb) }

// ByHand implements Act.
func (a ChangeAuth) ByHand(view.View) []string {
	return []string{map[AuthVerb]string{
		AddRootRole: "etcdctl role add root", DropRootUser: "etcdctl user delete root", AddRootUser: "etcdctl user add root   # asks for the password",
		GrantRoot: "etcdctl user grant-role root root", TurnOn: "etcdctl auth enable",
	}[a.Verb]}
}

// Effects implements Act.
func (ChangeAuth) Effects(view.View) []Effect { return []Effect{ChangesLogin{}} }

func (a ChangeAuth) traits() ActionTraits {
	return ActionTraits{Kind: authKinds[a.Verb], ClassifyError: JudgeEtcdError}
}

// RecordUsers writes the record.
type RecordUsers struct{ Users []string }

func (a RecordUsers) String() string { return "record the users of the old cluster" }

// ByHand implements Act.
func (a RecordUsers) ByHand(view.View) []string { return []string{"etcdctl user list"} }

// Effects implements Act.
func (RecordUsers) Effects(view.View) []Effect { return []Effect{WritesOnAdminHost{}} }

func (RecordUsers) traits() ActionTraits {
	return ActionTraits{Kind: ActRecordUsers, FilesOnly: true}
}

// LeavesLoginFiles reports whether etcdctl.sh and etcd.pass on a host are left to another cluster. A host has
// only one of each, so on a shared host they are this cluster's only if etcdctl.sh lists it.
func LeavesLoginFiles(v view.View, name string) bool {
	env := v.HostOrZero(name).Facts.Files[config.EnvPath]
	return v.IsSharedHost(name) && !ListsThisCluster(v, name, view.EnvFile, env.Content)
}
