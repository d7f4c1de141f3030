package rig

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/sop/host"
)

// ClientAccess says why the user of a service cannot read its files. Each error is nil if it can, and
// a *Lockout if it cannot. Any other error means that the lab does not know.
type ClientAccess struct{ Config, TLS error }

// AccessOf checks the owners and the modes of a client's files, and of the directories above them. Unless
// its unit names a user, Patroni runs as postgres, and vip-manager as root.
func (r *Rig) AccessOf(ctx context.Context, c SiteClient) ClientAccess {
	if c.Unit == "" {
		return ClientAccess{}
	}
	const groupFile = "/etc/group"
	tlsFiles := slices.Concat(withParents(c.ca), withParents(c.keyPair.cert), withParents(c.keyPair.key))
	files := slices.Concat(withParents(c.Path), tlsFiles, []string{groupFile})
	slices.Sort(files)
	facts, err := r.Backend.Host(c.Host).Look(ctx, host.Question{Units: []string{c.Unit}, Files: slices.Compact(files)})
	if err != nil {
		return ClientAccess{Config: err, TLS: err}
	}
	unit := facts.Units[c.Unit]
	user := unit.User
	if user == "" && c.isPatroni {
		user = addDatabaseUser().Name
	}
	if user == "" || user == "root" {
		return ClientAccess{}
	}
	if r.Lab != nil && !machine.EnforcesOwners(r.Lab.Root(c.Host)) {
		return ClientAccess{Config: errors.New("without root, the lab's files have no real owners")}
	}
	a := account{name: user, groups: append(groupsOf(user, facts.Files[groupFile].Content), cmp.Or(unit.Group, user))}
	read := func(file string) error { return a.checkRead(file, facts.Files) }
	return ClientAccess{Config: read(c.Path), TLS: cmp.Or(read(c.ca), read(c.keyPair.cert), read(c.keyPair.key))}
}

// withParents returns an absolute path, and the directories between it and the root.
func withParents(file string) (all []string) {
	for file = path.Clean(file); path.IsAbs(file) && file != "/"; file = path.Dir(file) {
		all = append(all, file)
	}
	return all
}

// groupsOf returns a user's supplementary groups.
func groupsOf(user string, groupFile []byte) (groups []string) {
	for line := range strings.Lines(string(groupFile)) {
		fields := strings.Split(strings.TrimSpace(line), ":")
		if members := strings.Split(fields[len(fields)-1], ","); slices.Contains(members, user) {
			groups = append(groups, fields[0])
		}
	}
	return groups
}

type account struct {
	name   string
	groups []string
}

// checkRead leaves a missing file to TrySiteClient.
func (a account) checkRead(file string, files map[string]host.File) error {
	const read, search fs.FileMode = 4, 1
	needed := read
	for _, at := range withParents(file) {
		if f := files[at]; f.Exists && a.rightsOn(f)&needed == 0 {
			return lockout("its user %s cannot read %s: %s belongs to %s:%s, with mode %04o",
				a.name, file, path.Base(at), f.Owner, f.Group, f.Mode)
		}
		needed = search
	}
	return nil
}

// rightsOn returns a mode whose last three bits are those that apply to the account.
func (a account) rightsOn(f host.File) fs.FileMode {
	switch {
	case f.Owner == a.name:
		return f.Mode >> 6
	case slices.Contains(a.groups, f.Group):
		return f.Mode >> 3
	}
	return f.Mode
}

// giveToPatroni makes Patroni's user the owner of its file. A layout writes that before the user exists.
func (r *Rig) giveToPatroni(ctx context.Context, name, file string) error {
	content, err := r.readFile(ctx, name, file)
	if err != nil {
		return err
	}
	owner := addDatabaseUser().Name
	return r.Backend.Host(name).Do(ctx, host.WriteFile{Path: file, Content: content, Owner: owner, Group: owner, Mode: 0o640})
}
