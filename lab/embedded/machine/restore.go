//go:build linux

package machine

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"go.etcd.io/etcd/api/v3/version"

	"github.com/etcdrill/etcdrill/lab/etcdutl"
	"github.com/etcdrill/etcdrill/sop/host"
)

// putFile copies a file from the machine that runs the lab.
func (m *Machine) putFile(a host.PutFile) error {
	if !path.IsAbs(a.From) {
		return fmt.Errorf("%s: not an absolute path", a.From)
	}
	real, err := m.root.resolve(a.Path, true)
	if err != nil {
		return err
	}
	at := m.root.path(real)
	switch info, err := os.Lstat(at); {
	case err == nil && info.Mode().IsRegular():
		return nil // already exists; the name identifies the content
	case err == nil:
		return saidf("install: cannot replace '%s' (%s): not a regular file", a.Path, real)
	}
	from, err := os.Open(a.From)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := os.CreateTemp(path.Dir(at), "."+path.Base(at)+".new-*")
	if errors.Is(err, fs.ErrNotExist) {
		return saidf("install: cannot create regular file '%s': No such file or directory", a.Path)
	}
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(to.Name()) }() // already renamed on success
	sum := sha256.New()
	_, err = io.Copy(io.MultiWriter(to, sum), from)
	if err := errors.Join(err, to.Close()); err != nil {
		return err
	}
	if got := hex.EncodeToString(sum.Sum(nil)); !strings.EqualFold(got, a.SHA256) {
		return saidf("%s: its sha256 is %s on arrival, and not %s", a.Path, got, a.SHA256)
	}
	if err := os.Rename(to.Name(), at); err != nil {
		return err
	}
	return m.owners.set(real, owner{"root", "root"})
}

// restoreData runs the host's etcdutl to create a member's data, and moves the data into place
// when it is complete.
func (m *Machine) restoreData(ctx context.Context, a host.RestoreData) error {
	who, err := m.wanted(a.Owner, a.Group)
	if err != nil {
		return err
	}
	at := map[string]string{}
	for _, name := range []string{a.DataDir, a.Work, a.WALDir, a.WALWork} {
		if name == "" {
			continue
		}
		if at[name], err = m.root.resolve(name, true); err != nil {
			return err
		}
		if name == a.WALDir {
			continue // created below
		}
		if info, err := os.Stat(m.root.path(at[name])); err != nil || !info.IsDir() {
			return saidf("restore: %s: No such directory", name)
		}
	}
	member := path.Join(at[a.DataDir], "member")
	if _, err := os.Lstat(m.root.path(member)); err == nil {
		return saidf("restore: cannot overwrite '%s/member': File exists", a.DataDir)
	}
	// Only one restore runs in a root at a time, so no other scratch directory is in use.
	made, err := m.scratch(at[a.Work])
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(m.root.path(made)) }()
	data, log := path.Join(made, "data"), ""
	if a.WALDir != "" {
		logs, err := m.scratch(at[a.WALWork])
		if err != nil {
			return err
		}
		defer func() { _ = os.RemoveAll(m.root.path(logs)) }()
		log = path.Join(logs, "wal")
	}
	if a.Built != "" {
		err = m.takeBuilt(a.Built, data, log)
	} else {
		err = m.etcdutl(ctx, append([]string{a.Program}, a.Args(data, log)...))
	}
	if err != nil {
		return err
	}
	if err := m.owners.chownAll(m.root.path(data), who); err != nil {
		return err
	}
	if log != "" {
		segments, err := os.ReadDir(m.root.path(log))
		if err != nil {
			return err
		}
		if err := m.makeDir(host.MakeDir{Path: a.WALDir, Owner: a.Owner, Group: a.Group, Mode: 0o700}); err != nil {
			return err
		}
		for _, e := range segments {
			to := path.Join(at[a.WALDir], e.Name())
			if err := os.Rename(m.root.path(path.Join(log, e.Name())), m.root.path(to)); err != nil {
				return err
			}
			if err := m.owners.set(to, who); err != nil {
				return err
			}
		}
	}
	if err := os.Rename(m.root.path(path.Join(data, "member")), m.root.path(member)); err != nil {
		return err
	}
	return m.owners.set(member, who)
}

// takeBuilt moves data that was restored elsewhere to where etcdutl would have written it.
func (m *Machine) takeBuilt(built, data, log string) error {
	built, err := m.root.resolve(built, true)
	if err != nil {
		return err
	}
	if err := os.Rename(m.root.path(built), m.root.path(data)); err != nil || log == "" {
		return err
	}
	wal := m.root.path(path.Join(data, "member/wal"))
	if err := os.CopyFS(m.root.path(log), os.DirFS(wal)); err != nil { // it may be another filesystem
		return err
	}
	return os.RemoveAll(wal)
}

func (m *Machine) scratch(in string) (string, error) {
	dir, err := os.MkdirTemp(m.root.path(in), "made-")
	if err != nil {
		return "", err
	}
	return path.Join(in, filepath.Base(dir)), nil
}

// etcdutl runs a command of the host's etcdutl, which is either embedded or a real binary.
func (m *Machine) etcdutl(ctx context.Context, args []string) error {
	p, err := m.program(args[0])
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return saidf("%s: not found", args[0])
	case err != nil:
		return err
	case p.role != roleEtcdutl && p.role != roleExec:
		return saidf("%s is not etcdutl", args[0])
	}
	said, err := m.ask(ctx, m.command(p.role, "/", args...))
	if err != nil {
		return saidf("%s%v", lastLines(said, 5), err)
	}
	return nil
}

// lastLines returns the last n lines of a program's output.
func lastLines(text string, n int) string {
	lines := bytes.SplitAfter([]byte(text), []byte("\n"))
	return string(bytes.Join(lines[max(0, len(lines)-n-1):], nil))
}

// utility implements the etcdutl commands that procedures use: version and snapshot restore.
// It returns the command's output.
func utility(args []string) (said string, err error) {
	if len(args) == 2 && args[1] == "version" {
		return fmt.Sprintf("etcdutl version: %s\nAPI version: %s\n", version.Version, version.APIVersion), nil
	}
	// As with a real etcdutl, only the owner may access a member's files.
	syscall.Umask(0o077)
	return "", etcdutl.Run(args[1:])
}
