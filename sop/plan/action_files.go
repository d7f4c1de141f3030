package plan

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Install writes one of etcd's files on a host.
type Install struct {
	Host  string
	File  view.File
	State string // for Conf: new or existing
	Token string // for Conf, when the cluster is new
	At    string // path, if it differs from File.Path
}

// InstallPath returns the file's path on the host.
func InstallPath(a Install) string { return cmp.Or(a.At, a.File.Path()) }

func (a Install) String() string { return fmt.Sprintf("write %s on %s", InstallPath(a), a.Host) }

// ByHand implements Act.
func (a Install) ByHand(v view.View) []string {
	if IsTLSFile(a.File) {
		return installTLSByHand(v, a)
	}
	o := view.OwnedFileOn(v, a.Host, a.File)
	line := shell.Sprintf("install -o %s -g %s -m %04o NEW %s", o.Owner, o.Group, o.Mode, o.Path)
	_, listed := v.At(a.Host)
	if a.File == view.Conf {
		members := "as printed by member add"
		if listed || a.State == "new" {
			members = initialCluster(ConfigToInstall(v, a).Initial)
		}
		form := v.LayoutOn(a.Host).Form
		line += initialClusterComment(form, members, a.State)
		if a.State == "new" {
			line += "; " + spellSetting(form, "initial-cluster-token", a.Token)
		}
	}
	return []string{CommandOnHost(v, a.Host, line)}
}

// Effects implements Act.
func (a Install) Effects(view.View) []Effect {
	write := WritesFile{Host: a.Host, Path: InstallPath(a), Role: MemberFile}
	if IsTLSFile(a.File) {
		write.Role = TLSFile
		write.IsSecret = a.File == view.ServerKey
	}
	return []Effect{write}
}

func (a Install) traits() ActionTraits {
	t := fileEditTraits(ActWriteFile, a.Host, a.reobserve())
	t.CreatesCluster = a.State == config.StateNew
	return t
}

// initialCluster returns the value of initial-cluster.
func initialCluster(peers []config.Peer) string {
	var all []string
	for _, p := range peers {
		all = append(all, p.Name+"="+p.URL)
	}
	return strings.Join(all, ",")
}

// initialClusterComment returns a shell comment with the initial-cluster settings.
func initialClusterComment(form config.Form, members, state string) string {
	return "   # " + spellSetting(form, "initial-cluster", members) +
		"; " + spellSetting(form, "initial-cluster-state", state)
}

// spellSetting writes a setting as a configuration of that form has it.
func spellSetting(form config.Form, name, value string) string {
	switch form {
	case config.Env:
		return settings.Key{Name: name}.Variable() + "=" + value
	case config.Flags:
		return "--" + name + "=" + value
	default:
		return name + ": " + value
	}
}

// CopyProgram copies a program from one host to another, through the admin host.
type CopyProgram struct {
	FromHost, FromPath string // host and path
	ToHost, ToPath     string
	Backup             host.Act // keeps the program that is replaced; may be nil
}

func (a CopyProgram) String() string {
	return fmt.Sprintf("copy program %s from %s to %s", a.FromPath, a.FromHost, a.ToHost)
}

// ByHand implements Act.
func (a CopyProgram) ByHand(v view.View) (lines []string) {
	if a.Backup != nil {
		lines = On{a.ToHost, a.Backup}.ByHand(v)
	}
	return append(lines, CommandOnHost(v, a.FromHost, shell.Sprintf("cat %s", a.FromPath))+" | "+CommandOnHost(v, a.ToHost, shell.Sprintf("install -D -m 0755 /dev/stdin %s", a.ToPath)))
}

// Effects implements Act.
func (a CopyProgram) Effects(view.View) []Effect {
	return []Effect{InstallsProgram{Host: a.ToHost, Path: a.ToPath}}
}

func (a CopyProgram) traits() ActionTraits {
	return On{a.ToHost, host.PutProgram{Path: a.ToPath}}.traits()
}

// IsTLSFile reports whether f is the CA certificate, the server certificate or the server key.
func IsTLSFile(f view.File) bool {
	return f == view.CACert || f == view.ServerCert || f == view.ServerKey
}

// installTLSByHand is Install.ByHand for a TLS file.
func installTLSByHand(v view.View, a Install) []string {
	facts, o := v.HostOrZero(a.Host).Facts, v.LayoutOn(a.Host).Place(view.DefaultOwnedFile(a.File))
	if f := facts.Files[InstallPath(a)]; f.Exists && f.Problem == "" || facts.Sums[InstallPath(a)] != "" {
		return []string{CommandOnHost(v, a.Host, shell.Sprintf("cp -p --backup=numbered %s %s", InstallPath(a), config.KeptPath(InstallPath(a)))), CommandOnHost(v, a.Host, shell.Sprintf("cp NEW %s", InstallPath(a)))}
	}
	return []string{CommandOnHost(v, a.Host, shell.Sprintf("install -o %s -g %s -m %04o NEW %s", o.Owner, o.Group, o.Mode, InstallPath(a)))}
}

// CopyFile copies a file from one host to the same path on another.
type CopyFile struct{ From, To, Path string }

func (a CopyFile) String() string { return fmt.Sprintf("copy %s from %s to %s", a.Path, a.From, a.To) }

// ByHand implements Act.
func (a CopyFile) ByHand(v view.View) []string {
	return []string{CommandOnHost(v, a.From, shell.Sprintf("tar -chPf - %s", a.Path)) + " | " + CommandOnHost(v, a.To, "tar -xpPf -")}
}

// Effects implements Act.
func (a CopyFile) Effects(view.View) []Effect {
	return []Effect{WritesFile{Host: a.To, Path: a.Path, Role: AnyFile, IsSecret: true}}
}

func (a CopyFile) traits() ActionTraits {
	return ActionTraits{Kind: ActWriteFile, Host: a.To, ChangesHost: true, FilesOnly: true}
}
