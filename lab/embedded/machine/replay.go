//go:build linux

package machine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Open opens a file of the host for reading. The caller must close it.
func (m *Machine) Open(name string) (*os.File, error) {
	real, err := m.root.resolve(name, true)
	if err != nil {
		return nil, err
	}
	at := m.root.path(real)
	switch info, err := os.Stat(at); {
	case err != nil:
		return nil, m.inside(err)
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s: not a regular file", name)
	}
	f, err := os.Open(at)
	if err != nil {
		return nil, m.inside(err)
	}
	return f, nil
}

// Fetch implements host.Host.
func (m *Machine) Fetch(ctx context.Context, name string, w io.Writer) error {
	if err := m.reach(ctx); err != nil {
		return err
	}
	f, err := m.Open(name)
	if err != nil {
		return fmt.Errorf("fetch %s from %s: %w", name, m.name, err)
	}
	defer f.Close()
	if _, err := io.Copy(w, f); err != nil {
		return fmt.Errorf("fetch %s from %s: %w", name, m.name, err)
	}
	return m.reach(ctx)
}

// replayLog runs the host's etcd on a copy of a member's data to apply the WAL to its end.
func (m *Machine) replayLog(ctx context.Context, a host.ReplayLog) error {
	if wal := path.Join(a.DataDir, "member/wal"); a.WALDir == "" && m.root.link(wal) != "" {
		a.WALDir = wal
	}
	at := map[string]string{}
	for _, name := range []string{a.DataDir, a.WALDir, a.Work, path.Dir(a.Path)} {
		if name == "" {
			continue
		}
		real, err := m.root.resolve(name, true)
		if err != nil {
			return err
		}
		at[name] = m.root.path(real)
		if info, err := os.Stat(at[name]); err != nil || !info.IsDir() {
			return saidf("replay: %s: No such directory", name)
		}
	}
	to := filepath.Join(at[path.Dir(a.Path)], path.Base(a.Path))
	if _, err := os.Lstat(to); err == nil {
		return nil // already exists; the name identifies the content
	}
	p, err := m.program(a.Program)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return saidf("%s: not found", a.Program)
	case err != nil:
		return err
	}
	made, err := os.MkdirTemp(at[a.Work], "made-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(made) }()
	member := filepath.Join(made, "data/member")
	if err := copyTree(member, filepath.Join(at[a.DataDir], "member")); err != nil {
		return err
	}
	if a.WALDir != "" {
		segments, err := filepath.Glob(filepath.Join(at[a.WALDir], "*.wal"))
		if err != nil {
			return err
		}
		for _, s := range segments {
			if err := copyTree(filepath.Join(member, "wal", filepath.Base(s)), s); err != nil {
				return err
			}
		}
	}
	if len(a.Record) > 0 {
		if err := endWith(filepath.Join(member, "wal", a.Segment), a.Offset, a.Record); err != nil {
			return err
		}
	}
	if err := os.WriteFile(filepath.Join(made, "etcd.yml"), []byte(a.Config("data")), 0o600); err != nil {
		return err
	}
	if err := m.runAlone(ctx, p, a.Program, m.guest(made)); err != nil {
		return err
	}
	return os.Rename(filepath.Join(member, "snap/db"), to)
}

// endWith truncates a file at offset and writes b there.
func endWith(file string, offset int64, b []byte) error {
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	err = f.Truncate(offset)
	if err == nil {
		_, err = f.WriteAt(b, offset)
	}
	return errors.Join(err, f.Close())
}

// copyTree copies a file, or a directory recursively. It leaves out a link to a WAL directory.
func copyTree(to, from string) error {
	return filepath.WalkDir(from, func(at string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rest, err := filepath.Rel(from, at)
		if err != nil {
			return err
		}
		if rest == "wal" && e.Type()&fs.ModeSymlink != 0 {
			return nil
		}
		there := filepath.Join(to, rest)
		if e.IsDir() {
			return os.MkdirAll(there, 0o700)
		}
		if err := os.MkdirAll(filepath.Dir(there), 0o700); err != nil {
			return err
		}
		in, err := os.Open(at)
		if err != nil {
			return err
		}
		defer in.Close()
		out, err := os.OpenFile(there, os.O_CREATE|os.O_WRONLY|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, err = io.Copy(out, in)
		return errors.Join(err, out.Close())
	})
}

// runAlone runs etcd with the etcd.yml in a directory of the host, and stops it as soon as it
// is serving.
func (m *Machine) runAlone(ctx context.Context, p program, name, dir string) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer r.Close()
	cmd := m.command(p.role, dir, name, "--config-file=etcd.yml")
	cmd.Stdout, cmd.Stderr = w, w
	err = m.config.Spawn(cmd)
	_ = w.Close()
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })
	defer stop()
	said, serves := readUntilServing(r, host.Serves, func() { _ = cmd.Process.Signal(syscall.SIGTERM) })
	err = cmd.Wait()
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case !serves:
		for line := range strings.Lines(said) {
			if strings.HasPrefix(line, "panic: ") { // its stack trace would hide the cause
				return saidf("%s", strings.TrimSpace(line))
			}
		}
		return saidf("%s%v", lastLines(said, 5), err)
	}
	return nil // the error from Wait is caused by our SIGTERM
}

// readUntilServing reads etcd's output until EOF, and calls serves once the output has a text that shows that
// etcd is serving.
func readUntilServing(r io.Reader, text string, serves func()) (said string, served bool) {
	var all strings.Builder
	b := make([]byte, 16<<10)
	for {
		n, err := r.Read(b)
		all.Write(b[:n])
		if !served && strings.Contains(all.String(), text) {
			served = true
			serves()
		}
		if err != nil {
			return all.String(), served
		}
	}
}
