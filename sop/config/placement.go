package config

import (
	"path"
	"strings"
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

// PlainUnit checks that a unit reads all member-specific settings from a file, so that the
// same unit can be installed on another host. Otherwise it returns an error that names what
// prevents this.
func PlainUnit(u UnitSpec, l Layout) error {
	for _, a := range u.Args {
		if name, _, _ := Option(a); ownSetting(name) {
			return perMember("its command line has " + a)
		}
	}
	for _, e := range u.Environment {
		name, value, _ := strings.Cut(e, "=")
		key, is := settingOf(name)
		if is && ownSetting(key) && !strings.Contains(value, "%") && key != keyDataDir {
			return perMember("its environment has " + name)
		}
	}
	if l.Form == YAML {
		if u.ConfPath != l.Conf {
			return perMember("it reads " + orNothing(u.ConfPath) + " instead of " + l.Conf)
		}
		return nil
	}
	for _, f := range u.EnvironmentFiles {
		f = strings.ReplaceAll(strings.TrimPrefix(f, "-"), "%p", strings.TrimSuffix(l.Unit, ".service"))
		if f == l.Conf {
			return nil
		}
	}
	return perMember("it reads " + orNothing(strings.Join(u.EnvironmentFiles, ", ")) + " instead of " + l.Conf)
}

func orNothing(s string) string {
	if s == "" {
		return "no file"
	}
	return s
}

type perMember string

func (p perMember) Error() string { return string(p) }

// ownSetting reports whether an etcd setting is member-specific.
func ownSetting(name string) bool {
	switch name {
	case keyName, keyDataDir, keyWALDir, keyInitial, keyState, keyPeerURL, keyListenPeer, keyListenClient, keyClientURL:
		return true
	}
	return false
}
