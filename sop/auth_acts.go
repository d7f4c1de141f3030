package sop

import (
	"errors"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// writePassword writes etcd.pass. The password is not part of the action, so it cannot
// get into a plan or a journal.
type writePassword struct{ Host string }

func (a writePassword) String() string { return "write " + config.PassPath + " on " + a.Host }

// ByHand implements Act.
func (a writePassword) ByHand(v View) []string {
	o := v.passFileOn(a.Host)
	return []string{v.onHost(a.Host, fmt.Sprintf("install -o %s -g %s -m %04o NEW %s", o.Owner, o.Group, o.Mode, o.Path)) + "   # NEW holds root's password"}
}

func (a writePassword) file(v View) (host.WriteFile, error) {
	password := v.rootSecret()
	if password == "" {
		return host.WriteFile{}, errors.New("the password of etcd's root user is not known: " + v.credentialsHint())
	}
	o := v.passFileOn(a.Host)
	return host.WriteFile{Path: o.Path, Content: []byte(password), Owner: o.Owner, Group: o.Group, Mode: o.Mode, Secret: true}, nil
}

// addLogin appends the lines that read etcd.pass to etcdctl.sh.
type addLogin struct{ Host string }

func (a addLogin) String() string { return "add the login to " + config.EnvPath + " on " + a.Host }

// ByHand implements Act.
func (a addLogin) ByHand(v View) []string {
	return []string{v.onHost(a.Host, "vi "+config.EnvPath) + "   # for root: " + config.ExportLogin(config.PassPath)}
}

func (a addLogin) file(v View) (host.WriteFile, error) {
	facts, err := v.facts(a.Host)
	if err != nil {
		return host.WriteFile{}, err
	}
	f := facts.Files[config.EnvPath]
	return host.WriteFile{Path: config.EnvPath, Content: config.AddLogin(f.Content, config.PassPath, v.loginAdmins()), Owner: f.Owner, Group: f.Group, Mode: f.Mode}, nil
}

// rootSecret is root's password, or "" if it is not known.
func (v View) rootSecret() string {
	if v.Admin.User == rootName && v.Admin.password != "" {
		return v.Admin.password
	}
	return v.Wanted.RootPassword
}

// passFileOn gives etcd.pass its owner and mode. A host without a member may have no
// group for etcd.
func (v View) passFileOn(name string) config.OwnedFile {
	o := v.layout(name).Place(config.PassFile())
	if _, wanted := v.Wanted.Host(name); !wanted && !v.isMemberHost(name) && !v.comes(name) {
		o.Group, o.Mode = "root", 0o600
	}
	return o
}

// loginAdmins are the users besides root whom the members' etcdctl.sh logs in.
func (v View) loginAdmins() []string {
	for _, h := range v.Wanted.Hosts {
		if env, err := config.ParseClientEnv(v.hostView(h.Name).Facts.Files[config.EnvPath].Content); err == nil && len(env.Admins) > 0 && env.Check() == nil {
			return env.Admins
		}
	}
	return nil
}
