//go:build linux

package machine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Do implements host.Host. A failed action returns a *host.Failure with the message that a
// real host would print.
func (m *Machine) Do(ctx context.Context, a host.Act) error {
	if err := m.reach(ctx); err != nil {
		return err
	}
	if err := m.checkToken(host.RequiredToken(ctx, m.name)); err != nil {
		return m.failure(a, err)
	}
	if s, ok := a.(host.Systemctl); ok {
		return m.systemctl(ctx, s)
	}
	m.files.Lock()
	defer m.files.Unlock()
	if err := m.reach(ctx); err != nil { // the machine may have been powered off meanwhile
		return err
	}
	var err error
	switch a := a.(type) {
	case host.WriteFile:
		err = m.writeFile(a)
	case host.RemoveFile:
		err = m.removeFile(a)
	case host.MakeDir:
		err = m.makeDir(a)
	case host.SetAside:
		err = m.setAside(a)
	case host.Delete:
		err = m.deleteIn(a)
	case host.Claim:
		err = m.claim(a)
	case host.Release:
		err = m.release(a)
	case host.PutProgram:
		err = m.putProgram(a)
	case host.CopyProgram:
		err = m.copyProgram(a)
	case host.PutFile:
		err = m.putFile(a)
	case host.RestoreData:
		err = m.restoreData(ctx, a)
	case host.ReplayLog:
		err = m.replayLog(ctx, a)
	case host.CopyDir:
		err = m.copyDir(a)
	case host.LinkDir:
		err = m.linkDir(a)
	case host.InstallPackage:
		err = m.installPackage(a)
	case host.AddUser:
		err = m.addUser(a)
	case host.Note:
		err = m.noteLine(a)
	default:
		return fmt.Errorf("unsupported action %T on %s", a, m.name)
	}
	return m.failure(a, err)
}

// said is an error that holds a command's standard error output.
type said string

func (s said) Error() string { return string(s) }

func saidf(format string, args ...any) error { return said(fmt.Sprintf(format, args...)) }

// failure converts err to a *host.Failure. It returns nil if err is nil.
func (m *Machine) failure(a host.Act, err error) error {
	if err == nil {
		return nil
	}
	f := &host.Failure{Host: m.name, Act: a.String()}
	if words, ok := errors.AsType[said](err); ok {
		f.Output = string(words)
	} else {
		f.Err = m.inside(err)
	}
	return f
}

// inside removes the machine's root directory from the paths in err.
func (m *Machine) inside(err error) error {
	if p, ok := errors.AsType[*fs.PathError](err); ok {
		return &fs.PathError{Op: p.Op, Path: m.guest(p.Path), Err: p.Err}
	}
	if l, ok := errors.AsType[*os.LinkError](err); ok {
		return &os.LinkError{Op: l.Op, Old: m.guest(l.Old), New: m.guest(l.New), Err: l.Err}
	}
	return err
}

func (m *Machine) guest(name string) string {
	if rest, ok := strings.CutPrefix(name, string(m.root)); ok {
		return path.Join("/", rest)
	}
	return name
}

// wanted checks that the user and group exist, as install(1) does. Empty names default to
// root.
func (m *Machine) wanted(user, group string) (owner, error) {
	who := owner{"root", "root"}
	for _, q := range []struct {
		kind, file, name string
		set              *string
	}{
		{"user", passwdFile, user, &who.User},
		{"group", groupFile, group, &who.Group},
	} {
		if q.name == "" {
			continue
		}
		if _, known := m.root.account(q.file, q.name); !known {
			return owner{}, saidf("install: invalid %s '%s'", q.kind, q.name)
		}
		*q.set = q.name
	}
	return who, nil
}

func (m *Machine) writeFile(a host.WriteFile) error {
	real, err := m.root.resolve(a.Path, true)
	if err != nil {
		return err
	}
	// A masked unit is a link to /dev/null. Replacing that file would break a real host.
	if strings.HasPrefix(real, "/dev/") || strings.HasPrefix(real, "/proc/") {
		return saidf("install: cannot replace '%s' (%s): not a regular file", a.Path, real)
	}
	info, err := os.Lstat(m.root.path(real))
	switch {
	case errors.Is(err, syscall.ENOTDIR):
		return saidf("install: failed to access '%s': Not a directory", a.Path)
	case err == nil && info.IsDir():
		return saidf("install: cannot overwrite directory '%s' with non-directory", a.Path)
	case err == nil && !info.Mode().IsRegular():
		return saidf("install: cannot replace '%s' (%s): not a regular file", a.Path, real)
	}
	var who owner
	if err == nil && a.KeepAccess {
		who, a.Mode = m.owners.of(real), info.Mode()
	} else if who, err = m.wanted(a.Owner, a.Group); err != nil {
		return err
	}
	if err := m.replace(real, a.Content, a.Mode.Perm(), who); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return saidf("install: cannot create regular file '%s': No such file or directory", a.Path)
		}
		return err
	}
	return m.owners.set(real, who)
}

// replace replaces a file atomically. It does not sync: a lab simulates power loss by killing
// processes, which the page cache survives, and a lab does not outlive the machine that runs
// it.
func (m *Machine) replace(real string, content []byte, mode fs.FileMode, who owner) error {
	at := m.root.path(real)
	f, err := os.CreateTemp(path.Dir(at), "."+path.Base(at)+".new-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(f.Name()) }() // already renamed on success
	_, err = f.Write(content)
	err = errors.Join(err, f.Chmod(mode), f.Close(), m.owners.chown(f.Name(), who))
	if err != nil {
		return err
	}
	return os.Rename(f.Name(), at)
}

func (m *Machine) removeFile(a host.RemoveFile) error {
	real, err := m.root.resolve(a.Path, false)
	if err != nil {
		return err
	}
	info, err := os.Lstat(m.root.path(real))
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return nil
	case err != nil:
		return err
	case info.IsDir():
		return saidf("rm: cannot remove '%s': Is a directory", a.Path)
	}
	if err := os.Remove(m.root.path(real)); err != nil {
		return err
	}
	m.owners.forget(real, true)
	return nil
}

func (m *Machine) makeDir(a host.MakeDir) error {
	who, err := m.wanted(a.Owner, a.Group)
	if err != nil {
		return err
	}
	real, err := m.root.resolve(a.Path, true)
	if err != nil {
		return err
	}
	// Missing parents are created with owner root and mode 0755.
	var missing []string
	for at := real; at != "/"; at = path.Dir(at) {
		info, err := os.Lstat(m.root.path(at))
		if err == nil && !info.IsDir() {
			return saidf("install: cannot create directory '%s': Not a directory", a.Path)
		}
		if err == nil {
			break
		}
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
			return err
		}
		missing = append(missing, at)
	}
	slices.Reverse(missing)
	for _, at := range missing {
		if err := os.Mkdir(m.root.path(at), 0o700); err != nil {
			return err
		}
		if at == real {
			break
		}
		if err := os.Chmod(m.root.path(at), 0o755); err != nil {
			return err
		}
		if err := m.owners.set(at, owner{"root", "root"}); err != nil {
			return err
		}
	}
	if err := m.owners.set(real, who); err != nil {
		return err
	}
	return os.Chmod(m.root.path(real), a.Mode.Perm())
}

func (m *Machine) setAside(a host.SetAside) error {
	if a.Stamp == "" || strings.Contains(a.Stamp, "/") {
		return fmt.Errorf("timestamp %q cannot be part of a file name", a.Stamp)
	}
	real, err := m.root.resolve(a.Path, true)
	if err != nil {
		return err
	}
	entries, err := os.ReadDir(m.root.path(real))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		return strings.HasPrefix(e.Name(), host.AsidePrefix)
	})
	if len(entries) == 0 {
		return nil
	}
	to := host.AsidePath(real, a.Stamp)
	if err := os.Mkdir(m.root.path(to), 0o700); err == nil {
		if err := m.owners.set(to, owner{"root", "root"}); err != nil {
			return err
		}
	} else if !errors.Is(err, fs.ErrExist) {
		return err
	}
	for _, e := range entries {
		from, dest := path.Join(real, e.Name()), path.Join(to, e.Name())
		if mount := m.mountWithin(from); mount != "" {
			return saidf("mv: cannot move '%s' to '%s': Device or resource busy", mount, to)
		}
		if m.isMount(from) {
			return saidf("mv: cannot move '%s' to '%s': Device or resource busy", from, to)
		}
		if _, err := os.Lstat(m.root.path(dest)); err == nil {
			return saidf("mv: cannot overwrite '%s': File exists", dest)
		}
		if err := os.Rename(m.root.path(from), m.root.path(dest)); err != nil {
			return err
		}
		if err := m.owners.move(from, dest); err != nil {
			return err
		}
	}
	return m.detachWAL(to)
}

// detachWAL renames a link from data that was set aside to a WAL outside it.
func (m *Machine) detachWAL(aside string) error {
	link := path.Join(aside, "member/wal")
	target, _ := m.root.resolve(link, true) // a loop leads nowhere
	if m.root.link(link) == "" || m.root.link(path.Dir(link)) != "" || strings.HasPrefix(target, aside+"/") {
		return nil
	}
	return os.Rename(m.root.path(link), m.root.path(link+".link"))
}

func (m *Machine) deleteIn(a host.Delete) error {
	if err := deep(a.Path); err != nil {
		return err
	}
	real, err := m.root.resolve(a.Path, true)
	if err != nil {
		return err
	}
	if err := deep(real); err != nil {
		return err
	}
	entries, err := os.ReadDir(m.root.path(real))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, e := range entries {
		at := path.Join(real, e.Name())
		if mount := m.mountWithin(at); mount != "" {
			return saidf("find: cannot delete '%s': Device or resource busy", mount)
		}
		if err := os.RemoveAll(m.root.path(at)); err != nil {
			return err
		}
		m.owners.forget(at, true)
	}
	return nil
}

// deep returns an error if a path is not absolute, or is too close to the host's root to
// delete.
func deep(name string) error {
	if !path.IsAbs(name) {
		return fmt.Errorf("%s is not an absolute path", name)
	}
	if strings.Count(path.Clean(name), "/") < 2 {
		return fmt.Errorf("%s is less than two levels deep", name)
	}
	return nil
}

// mountWithin returns a declared mount point at or below a resolved path, or "" if there is
// none.
func (m *Machine) mountWithin(real string) string {
	for mount := range m.mounts {
		if mount == real || strings.HasPrefix(mount, real+"/") {
			return mount
		}
	}
	return ""
}

// isMount reports whether a resolved path is a mount point: it is declared as one, or it is on
// a different filesystem than its parent.
func (m *Machine) isMount(real string) bool {
	if m.mounts[real] {
		return true
	}
	if real == "/" {
		return false
	}
	var self, parent syscall.Stat_t
	if syscall.Lstat(m.root.path(real), &self) != nil || syscall.Lstat(m.root.path(path.Dir(real)), &parent) != nil {
		return false
	}
	return self.Dev != parent.Dev
}

// claim takes the host's lock. The lock file has two lines: the token and the holder.
func (m *Machine) claim(a host.Claim) error {
	if a.Token == "" || strings.ContainsAny(a.Token, "\n") {
		return fmt.Errorf("token %q cannot be kept in a lock", a.Token)
	}
	content := []byte(a.Token + "\n" + strings.ReplaceAll(a.Owner, "\n", " ") + "\n")
	at := m.root.path(host.LockPath)
	// If the supervisor died here, an empty lock file would never be released. So write the
	// content first and then link the file, which is also exclusive.
	ready := at + ".new"
	if err := os.WriteFile(ready, content, 0o644); err != nil {
		return err
	}
	defer func() { _ = os.Remove(ready) }()
	err := os.Link(ready, at)
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	held, err := os.ReadFile(at)
	if err != nil {
		return err
	}
	token, holder, _ := bytes.Cut(held, []byte("\n"))
	if string(token) != a.Token && !slices.Contains(a.Supersedes, string(token)) {
		return fmt.Errorf("%w: %s", host.ErrClaimed, bytes.TrimSpace(holder))
	}
	return os.Rename(ready, at)
}

func (m *Machine) checkToken(required string) error {
	if required == "" {
		return nil
	}
	held, err := os.ReadFile(m.root.path(host.LockPath))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return host.ParseClaim(held).CheckToken(required)
}

func (m *Machine) release(a host.Release) error {
	at := m.root.path(host.LockPath)
	held, err := os.ReadFile(at)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if token, _, _ := bytes.Cut(held, []byte("\n")); string(token) != a.Token {
		return nil
	}
	return os.Remove(at)
}

// Tag is the syslog tag of the lines that host.Note writes. They go to the file Journal(Tag).
const Tag = "etcdrill"

// noteLine appends a line to the journal of Tag.
func (m *Machine) noteLine(a host.Note) error {
	m.journal.Lock()
	defer m.journal.Unlock()
	f, err := os.OpenFile(m.Journal(Tag), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o640)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "%s %s %s: %s\n", m.config.Now().UTC().Format(time.RFC3339Nano), m.name, Tag, strings.Join(strings.Fields(a.Line), " "))
	return errors.Join(err, f.Close())
}
