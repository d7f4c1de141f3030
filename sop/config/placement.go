package config

import (
	"path"
)

// A Form is the format of a member's configuration.
type Form string

// The formats of etcd's configuration.
const (
	YAML Form = "yaml" // a file for --config-file, as in Pigsty
	Env  Form = "env"  // variables (ETCD_NAME=...) that the unit reads, as in Debian's package
	// Flags are flags or variables in the unit or one of its drop-ins. This package does not
	// read or edit them.
	Flags Form = "flags"
)

// A Layout describes the files, unit and user of a cluster that was not set up by Pigsty. All
// paths are paths on the hosts.
type Layout struct {
	Unit   string // systemd unit, such as "etcd.service"
	Binary string
	User   string // user that runs etcd; the group has the same name
	Conf   string
	Form   Form
	// CA, Cert and Key are the files for client and peer TLS, if TLS is enabled.
	CA, Cert, Key string
	TLS           bool
}

// Pigsty returns Pigsty's layout.
func Pigsty() Layout {
	return Layout{Unit: UnitName, Binary: BinaryPath, User: User, Conf: ConfPath, Form: YAML, CA: CAPath, Cert: ServerCertPath, Key: ServerKeyPath, TLS: true}
}

const systemUnits = "/etc/systemd/system"

// UnitPath returns the path of a unit that an administrator installed.
func (l Layout) UnitPath() string { return path.Join(systemUnits, l.Unit) }

// PackagedUnitPath returns the path of a unit that a package installed.
func (l Layout) PackagedUnitPath() string { return path.Join("/usr/lib/systemd/system", l.Unit) }

// KeptPath returns the path to which a file is moved if it must be removed and etcdrill did
// not write it.
func KeptPath(file string) string { return file + ".etcdrill-removed" }

// JoinDropInDir returns the unit's drop-in directory.
func (l Layout) JoinDropInDir() string { return l.UnitPath() + ".d" }

// JoinDropInPath returns the path of the drop-in for a joining member.
func (l Layout) JoinDropInPath() string {
	return path.Join(l.JoinDropInDir(), "etcdrill-join.conf")
}

// OwnDir returns the directory that only etcd uses. It returns "" if etcd's files are in a
// shared directory.
func (l Layout) OwnDir() string {
	if path.Dir(l.Conf) == ConfDir {
		return ConfDir
	}
	return ""
}

// Dirs returns the directories that the files need, other than OwnDir.
func (l Layout) Dirs() []string {
	var all []string
	add := func(file string) {
		d := path.Dir(file)
		for _, have := range append(all, l.OwnDir()) {
			if d == have {
				return
			}
		}
		all = append(all, d)
	}
	add(l.Conf)
	if l.TLS {
		add(l.CA)
		add(l.Cert)
		add(l.Key)
	}
	return all
}

// Place maps the path, owner and group of a file from Pigsty's layout to this layout.
func (l Layout) Place(f OwnedFile) OwnedFile {
	switch f.Path {
	case ConfPath:
		f.Path = l.Conf
	case CAPath:
		f.Path = l.CA
	case ServerCertPath:
		f.Path = l.Cert
	case ServerKeyPath:
		f.Path = l.Key
	case UnitPath:
		f.Path = l.UnitPath()
	case JoinDropInPath:
		f.Path = l.JoinDropInPath()
	case JoinDropInDir:
		f.Path = l.JoinDropInDir()
	}
	if f.Owner == User {
		f.Owner = l.User
	}
	if f.Group == User {
		f.Group = l.User
	}
	return f
}

// FormOf guesses the format of a configuration from its path. Files in /etc/default and
// /etc/sysconfig are read by systemd as variables.
func FormOf(conf string) Form {
	if d := path.Dir(conf); d == "/etc/default" || d == "/etc/sysconfig" {
		return Env
	}
	return YAML
}
