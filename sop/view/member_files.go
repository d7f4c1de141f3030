package view

import (
	"cmp"
	"path"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A File is one of the files that procedures write on a host.
type File string

// The files of a member.
const (
	Conf       File = "etcd.conf"
	CACert     File = "ca.crt"
	ServerCert File = "server.crt"
	ServerKey  File = "server.key"
	UnitFile   File = "etcd.service"
	JoinDropIn File = "join drop-in"
	EnvFile    File = "etcdctl.sh"
)

// The files of other clients. Procedures edit them but never create them, except for
// monitoring targets.
const (
	PatroniConf    File = "patroni.yml"
	VIPConf        File = "vip-manager.yml"
	PatronictlConf File = "patronictl.yml"
	Targets        File = "targets" // one file per member
)

// Path returns the file's path on a host. It is empty for Targets, which stands for
// several files.
func (f File) Path() string {
	switch f {
	case PatroniConf:
		return config.PatroniPath
	case VIPConf:
		return config.VIPManagerPath
	case PatronictlConf:
		return config.PatronictlPath
	}
	return DefaultOwnedFile(f).Path
}

// DefaultOwnedFile returns the file's path, owner and mode.
func DefaultOwnedFile(f File) config.OwnedFile {
	switch f {
	case Conf:
		return config.ConfFile()
	case CACert:
		return config.CAFile()
	case ServerCert:
		return config.ServerCertFile()
	case ServerKey:
		return config.ServerKeyFile()
	case UnitFile:
		return config.UnitFile()
	case JoinDropIn:
		return config.JoinDropInFile()
	case EnvFile:
		return config.EnvFile()
	}
	return config.OwnedFile{}
}

// OwnedFileOn returns a file's path, owner and mode on a host. The latter are those that the file has, or had
// before it was removed. A new configuration gets those of a sibling's.
func OwnedFileOn(v View, name string, f File) config.OwnedFile {
	in := InstallationOn(v, name)
	o := in.Place(DefaultOwnedFile(f))
	if f == Conf {
		if like, ok := in.Template.File(o.Path); ok {
			o.Owner, o.Group, o.Mode = LocalOwner(in, name, like.Owner), LocalOwner(in, name, like.Group), like.Mode
		} else if in.Form == config.Flags {
			o.Owner, o.Group = "root", "root"
		}
		o.Secret = in.Form != config.YAML // it may have other programs' variables
	}
	files := v.HostOrZero(name).Facts.Files
	own := files[o.Path]
	if !own.Exists {
		own = files[config.KeptPath(o.Path)]
	}
	isKnown := own.Exists && own.Owner != "" && own.Real != "/dev/null" // that is a masked unit
	isUnusable := f == Conf && in.Form == config.YAML && IsClosedTo(in.User, own)
	if isKnown && !isUnusable {
		o.Owner, o.Group, o.Mode = own.Owner, own.Group, own.Mode
	}
	return o
}

// IsClosedTo reports whether a user cannot read a file, whatever groups and ACLs there are.
func IsClosedTo(user string, f host.File) bool {
	const ownerReads, groupOrOthersRead = 0o400, 0o044
	switch {
	case !f.Exists, user == "root":
		return false
	case user == f.Owner:
		return f.Mode&ownerReads == 0
	}
	return f.Mode&groupOrOthersRead == 0
}

// ConfIsClosedToEtcd reports whether etcd cannot read its configuration file. systemd reads the other forms as root.
func (v View) ConfIsClosedToEtcd(name string) bool {
	l := v.LayoutOn(name)
	return l.Form == config.YAML && IsClosedTo(l.User, v.HostOrZero(name).Facts.Files[l.Conf])
}

// ConfName names a member's configuration in a step's title.
func (v View) ConfName(name string) string { return cmp.Or(v.CustomPath(name, Conf), string(Conf)) }

// LocalOwner translates a user or group of a template. Only root and etcd's user are known
// to exist on another host.
func LocalOwner(in *member.Installation, name, owner string) string {
	if owner == "root" || in.Template.From == name {
		return owner
	}
	return in.User
}

// CustomPath returns a file's path if it differs from the path in Pigsty's layout, and "" otherwise.
func (v View) CustomPath(name string, f File) string {
	if p := OwnedFileOn(v, name, f).Path; p != f.Path() {
		return p
	}
	return ""
}

// DataDirs returns a host's data directory, and its WAL directory if that is separate.
func DataDirs(h inventory.Host) []string {
	if h.WALDir != "" {
		return []string{h.DataDir, h.WALDir}
	}
	return []string{h.DataDir}
}

// Files are read only where a copy is in doubt, and each read has the Inspecting timeout, so that
// a member whose disk hangs can still be replaced.

// BackendPath returns the path of the backend in a data directory.
func BackendPath(dataDir string) string { return path.Join(dataDir, "member/snap/db") }
