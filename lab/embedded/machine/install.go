//go:build linux

package machine

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// putProgram installs a program from the machine that runs the lab.
func (m *Machine) putProgram(a host.PutProgram) error {
	if !path.IsAbs(a.From) {
		return fmt.Errorf("%s: not an absolute path", a.From)
	}
	content, err := os.ReadFile(a.From)
	if err != nil {
		return err
	}
	if sum := sha256.Sum256(content); !strings.EqualFold(hex.EncodeToString(sum[:]), a.SHA256) {
		return saidf("%s: its sha256 is %x, and not %s", a.Path, sum, a.SHA256)
	}
	return m.installProgram(a.Path, content)
}

// copyProgram copies a program within the host.
func (m *Machine) copyProgram(a host.CopyProgram) error {
	content, err := m.root.read(a.From)
	if err != nil {
		return saidf("install: cannot stat '%s': %v", a.From, errors.Unwrap(err))
	}
	return m.installProgram(a.Path, content)
}

// installProgram emulates install(1). The file gets owner root and mode 0755.
func (m *Machine) installProgram(path string, content []byte) error {
	real, err := m.root.resolve(path, true)
	if err != nil {
		return err
	}
	if info, err := os.Lstat(m.root.path(real)); err == nil && !info.Mode().IsRegular() {
		return saidf("install: cannot replace '%s' (%s): not a regular file", path, real)
	}
	if err := m.replace(real, content, 0o755, owner{"root", "root"}); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return saidf("install: cannot create regular file '%s': No such file or directory", path)
		}
		return err
	}
	return m.owners.set(real, owner{"root", "root"})
}

// packages returns the etcd versions that the lab's simulated package manager offers. A lab
// created without Versions offers none, because its hosts have no outside network to download
// from.
func (m *Machine) packages(name string) []string {
	if len(m.config.Versions) == 0 || name != "etcd" && name != "etcd-server" {
		return nil
	}
	all := slices.Sorted(maps.Keys(m.config.Versions))
	if !slices.Contains(all, EmbeddedVersion()) {
		all = append(all, EmbeddedVersion())
	}
	return all
}

// installPackage emulates apt-get. The version is a pattern. If no version is given, an
// installed etcd is kept.
func (m *Machine) installPackage(a host.InstallPackage) error {
	offers := m.packages(a.Package)
	if len(offers) == 0 {
		return saidf("cannot install %s: neither apt-get nor dnf is on this host", a.Package)
	}
	if a.Version == "" {
		if _, err := m.program(etcdPath); err == nil {
			return nil
		}
		a.Version = EmbeddedVersion()
	}
	for _, v := range offers {
		if ok, _ := path.Match(a.Version, v); ok {
			return m.install(v)
		}
	}
	return saidf("E: Version '%s' for '%s' was not found", a.Version, a.Package)
}

// addUser emulates useradd --system --user-group.
func (m *Machine) addUser(a host.AddUser) error {
	if a.Name == "" || strings.ContainsAny(a.Name, ":\n/ ") {
		return saidf("useradd: invalid user name '%s'", a.Name)
	}
	if _, exists := m.root.account(passwdFile, a.Name); exists {
		return nil
	}
	if _, exists := m.root.account(groupFile, a.Name); exists {
		return saidf("useradd: group %s exists - if you want to add this user to that group, use -g.", a.Name)
	}
	id, err := m.freeID()
	if err != nil {
		return err
	}
	if err := m.appendTo(groupFile, fmt.Sprintf("%s:x:%d:\n", a.Name, id)); err != nil {
		return err
	}
	return m.appendTo(passwdFile, fmt.Sprintf("%s:x:%d:%d::%s:/usr/sbin/nologin\n", a.Name, id, id, a.Home))
}

// freeID returns a system user and group ID that is unused in both /etc/passwd and /etc/group.
func (m *Machine) freeID() (int, error) {
	taken := map[int]bool{}
	for _, a := range slices.Concat(m.root.accounts(passwdFile), m.root.accounts(groupFile)) {
		taken[a.id] = true
	}
	for id := lastID; id >= firstID; id-- {
		if !taken[id] {
			return id, nil
		}
	}
	return 0, said("useradd: can't get unique UID (no more available UIDs)")
}

func (m *Machine) appendTo(file, line string) error {
	text, err := m.root.read(file)
	if err != nil {
		return err
	}
	return m.replace(file, append(slices.Clip(text), line...), 0o644, owner{"root", "root"})
}
