//go:build linux

package machine

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/internal/localfile"
	"github.com/etcdrill/etcdrill/sop/host"
)

// askPatience is the timeout for a program that Look runs.
const askPatience = 5 * time.Second

// Look implements host.Host.
func (m *Machine) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	if err := m.reach(ctx); err != nil {
		return host.Facts{}, err
	}
	m.mu.Lock()
	facts := host.Facts{Clock: m.config.Now(), BootID: m.bootID}
	if len(q.Units) > 0 {
		facts.Units = map[string]host.Unit{}
		dependencies := m.allDependencies()
		for _, name := range q.Units {
			shown := m.show(name)
			shown.Dependents = dependentsOf(name, dependencies)
			facts.Units[name] = shown
		}
	}
	if len(q.Processes) > 0 {
		facts.Processes = m.processes(q.Processes)
	}
	if q.System {
		facts.System = m.system()
	}
	m.mu.Unlock()

	if len(q.Files) > 0 {
		facts.Files = map[string]host.File{}
		for _, name := range q.Files {
			facts.Files[name] = m.file(name)
		}
	}
	if len(q.Sums) > 0 {
		facts.Sums = map[string]string{}
		for _, name := range q.Sums {
			if f := m.file(name); f.Exists {
				facts.Sums[name] = sumOf(f)
			}
		}
	}
	if len(q.Dirs) > 0 {
		facts.Dirs = map[string]host.Dir{}
		for _, name := range q.Dirs {
			facts.Dirs[name] = m.withLinks(name, m.dir(name))
		}
	}
	if q.Mounts { // a lab mounts nothing
		facts.Mounts = []host.Mount{{Path: "/", Type: "directory", Source: "lab"}}
	}
	facts.Mentions = m.search(q.Search)
	if len(q.Users) > 0 {
		facts.Users = map[string]bool{}
		for _, user := range q.Users {
			_, facts.Users[user] = m.root.account(passwdFile, user)
		}
	}
	for _, group := range q.Groups {
		if _, exists := m.root.account(groupFile, group); !exists {
			facts.MissingGroups = append(facts.MissingGroups, group)
		}
	}
	if q.Etcd != "" {
		facts.Etcd = m.binary(ctx, q.Etcd)
	}
	if len(q.Ports) > 0 {
		holders, err := m.listeners(ctx)
		if err != nil {
			return host.Facts{}, fmt.Errorf("list ports of %s: %w", m.name, err)
		}
		facts.Ports = map[int]string{}
		for _, port := range q.Ports {
			if command, ok := holders[port]; ok {
				facts.Ports[port] = command
			}
		}
	}
	if len(q.Callers) > 0 || len(q.ClientsOf) > 0 {
		tables, err := m.networkSays(ctx, socketTables, roleTables)
		if l := m.config.Loopback; l != nil {
			tables = l.ownSockets(tables)
		}
		if err == nil {
			facts.Callers, err = host.CallersIn(tables, q.Callers)
		}
		if err == nil {
			facts.SocketOwners, err = host.SocketOwnersHere(tables, q.ClientsOf)
		}
		if err != nil {
			return host.Facts{}, fmt.Errorf("list the connections to %s: %w", m.name, err)
		}
	}
	if len(q.Dial) > 0 {
		facts.Dials = m.dials(ctx, q.Dial)
	}
	if len(q.Programs) > 0 {
		facts.Programs = map[string]host.Binary{}
		for _, name := range q.Programs {
			if b := m.binary(ctx, name); b.Version != "" || b.Problem != "" {
				facts.Programs[name] = b
			}
		}
	}
	if q.Package != "" {
		facts.Offers = m.packages(q.Package)
	}
	for _, t := range q.Trials {
		tried, err := m.try(ctx, t)
		if err != nil {
			return host.Facts{}, fmt.Errorf("try %s on %s: %w", t.Program, m.name, err)
		}
		facts.Trials = append(facts.Trials, tried)
	}
	if len(q.Globs) > 0 {
		facts.Globs = map[string][]string{}
		for _, pattern := range q.Globs {
			if names := m.root.glob(pattern); len(names) > 0 {
				facts.Globs[pattern] = names
			}
		}
	}
	if len(q.Journals) > 0 {
		facts.Journals = map[string]string{}
		for _, unit := range q.Journals {
			facts.Journals[unit] = tail(m.Journal(unit), host.JournalBytes)
		}
	}
	if len(q.Services) > 0 {
		facts.Services = map[string]host.ServiceState{}
		for _, s := range q.Services {
			facts.Services[s.Name] = m.service(s)
		}
	}
	if err := m.lookOutside(ctx, q, &facts); err != nil {
		return host.Facts{}, err
	}
	// A machine that was powered off during the call must not return a result.
	if err := m.reach(ctx); err != nil {
		return host.Facts{}, err
	}
	return facts, nil
}

// tail returns the last n bytes of a file, or nothing if it cannot be read.
func tail(name string, n int64) string {
	f, err := os.Open(name)
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }()
	_, _ = f.Seek(-n, io.SeekEnd) // a shorter file is read from its start
	b, _ := io.ReadAll(io.LimitReader(f, n))
	return string(b)
}

func (m *Machine) file(name string) host.File {
	real, err := m.root.resolve(name, true)
	if err != nil {
		return host.File{Exists: !errors.Is(err, fs.ErrNotExist), Problem: err.Error()}
	}
	info, err := os.Lstat(m.root.path(real))
	if err != nil {
		return host.File{Real: real}
	}
	who := m.owners.of(real)
	f := host.File{Exists: true, Real: real, Owner: who.User, Group: who.Group, Mode: info.Mode().Perm()}
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		f.Changed = time.Unix(st.Ctim.Unix())
	}
	switch {
	case info.IsDir():
		f.Problem = "is a directory"
	case !info.Mode().IsRegular():
		f.Problem = "not a regular file"
	default:
		f.Content, err = os.ReadFile(m.root.path(real))
		if err != nil {
			f.Problem = m.inside(err).Error()
		}
	}
	return f
}

// walHead is the number of bytes reported from the start of a WAL segment. They contain the
// member ID and the cluster ID.
const walHead = 512

func (m *Machine) dir(name string) host.Dir {
	real, err := m.root.resolve(name, true)
	if err != nil {
		return host.Dir{Problem: err.Error()}
	}
	at := m.root.path(real)
	info, err := os.Lstat(at)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return host.Dir{FreeBytes: localfile.FreeBytes(at)}
	}
	if err != nil {
		return host.Dir{Problem: m.inside(err).Error()}
	}
	who := m.owners.of(real)
	d := host.Dir{Exists: true, Owner: who.User, Group: who.Group, Mode: info.Mode().Perm(), Mount: m.isMount(real), Modified: info.ModTime()}
	if !info.IsDir() {
		d.Problem = "not a directory"
		return d
	}
	entries, err := os.ReadDir(at)
	if err != nil {
		d.Problem = m.inside(err).Error()
		return d
	}
	for _, e := range entries {
		stamp, aside := strings.CutPrefix(e.Name(), host.AsidePrefix)
		if !aside {
			d.Entries = append(d.Entries, e.Name())
			continue
		}
		since, err := time.Parse("20060102T150405Z", stamp)
		if info, ierr := e.Info(); err != nil && ierr == nil {
			since = info.ModTime()
		}
		d.Aside = append(d.Aside, host.Aside{
			Path:  path.Join(name, e.Name()),
			Bytes: used(filepath.Join(at, e.Name())),
			Since: since,
		})
	}
	slices.SortFunc(d.Aside, func(a, b host.Aside) int {
		if c := a.Since.Compare(b.Since); c != 0 {
			return c
		}
		return strings.Compare(a.Path, b.Path)
	})
	for _, in := range []string{"member/wal", "wal", "."} {
		wal, _ := m.root.resolve(path.Join(real, in), true)                    // without a path there is no segment
		segments, _ := filepath.Glob(filepath.Join(m.root.path(wal), "*.wal")) // lab paths contain no wildcards
		if len(segments) == 0 {
			continue
		}
		d.WAL = true
		d.WALHead = head(slices.Max(segments)) // names start with the zero-padded sequence number
		break
	}
	d.UsedBytes, d.Changed = used(at), changed(at)
	var fsys syscall.Statfs_t
	if err := syscall.Statfs(at, &fsys); err != nil {
		d.Problem = fmt.Sprintf("statfs %s: %s", name, err)
	} else {
		d.FreeBytes = int64(fsys.Bavail) * fsys.Bsize
	}
	return d
}

// withLinks adds the facts about symbolic links to those of a directory.
func (m *Machine) withLinks(name string, d host.Dir) host.Dir {
	if real, err := m.root.resolve(name, true); err == nil && real != path.Clean(name) {
		d.Real = real
	}
	wal := path.Join(name, "member/wal")
	switch target := m.root.link(wal); {
	case path.IsAbs(target):
		d.WALLink = path.Clean(target)
	case target != "":
		d.WALLink, _ = m.root.resolve(wal, true) // a loop leads nowhere
	}
	return d
}

// search returns the text files that have one of some words.
func (m *Machine) search(s host.Search) (found []string) {
	if len(s.Words) == 0 {
		return nil
	}
	var words []string
	for _, word := range s.Words {
		words = append(words, regexp.QuoteMeta(word))
	}
	pattern := regexp.MustCompile(`(^|\W)(` + strings.Join(words, "|") + `)(\W|$)`)
	for _, top := range s.Paths {
		_ = filepath.WalkDir(m.root.path(top), func(at string, e fs.DirEntry, err error) error {
			if err != nil || !e.Type().IsRegular() || slices.Contains(head(at), 0) {
				return nil
			}
			if content, _ := os.ReadFile(at); pattern.Match(content) {
				found = append(found, m.guest(at))
			}
			return nil
		})
	}
	slices.Sort(found)
	return found
}

func head(file string) []byte {
	f, err := os.Open(file)
	if err != nil {
		return nil
	}
	defer func() { _ = f.Close() }()
	buf := make([]byte, walHead)
	n, err := f.ReadAt(buf, 0)
	if n == 0 && err != nil {
		return nil
	}
	return buf[:n]
}

// used sums the disk usage of all files under dir, as du does. Files that a running member
// removes during the walk are not counted.
func used(dir string) int64 {
	var sum int64
	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		info, err := e.Info()
		if err != nil || info.IsDir() {
			return nil
		}
		if st, ok := info.Sys().(*syscall.Stat_t); ok {
			sum += st.Blocks * 512
		}
		return nil
	})
	return sum
}

// changed returns the latest modification time of the files under dir, ignoring data that was
// set aside.
func changed(dir string) (newest time.Time) {
	_ = filepath.WalkDir(dir, func(at string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return nil // removed during the walk
		case e.IsDir():
			if strings.HasPrefix(e.Name(), host.AsidePrefix) && filepath.Dir(at) == dir {
				return fs.SkipDir
			}
			return nil
		}
		if info, err := e.Info(); err == nil && info.ModTime().After(newest) {
			newest = info.ModTime()
		}
		return nil
	})
	return newest
}

func (m *Machine) binary(ctx context.Context, name string) host.Binary {
	b := host.Binary{Path: name}
	p, err := m.program(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return b
	case err != nil:
		b.Problem = m.inside(err).Error()
		return b
	case p.version != "":
		b.Version = p.version
		return b
	}
	m.mu.Lock()
	known := m.told[p.file]
	m.mu.Unlock()
	if known != "" {
		b.Version = known
		return b
	}
	var out string
	if p.role == roleExec {
		ctx, cancel := context.WithTimeout(ctx, askPatience)
		defer cancel()
		out, err = m.ask(ctx, m.command(roleExec, "/", name, host.AsksVersion(name)))
	}
	if b.Version = host.VersionIn(out); b.Version != "" {
		if p.file != "" {
			m.mu.Lock()
			m.told[p.file] = b.Version
			m.mu.Unlock()
		}
		return b
	}
	b.Problem = "it does not print its version"
	if err != nil {
		b.Problem += ": " + err.Error()
	}
	return b
}

// ask runs a short command on the host and returns its output. The command is killed when ctx
// is done.
func (m *Machine) ask(ctx context.Context, cmd *exec.Cmd) (string, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return "", err
	}
	defer func() { _ = r.Close() }()
	cmd.Stdout, cmd.Stderr = w, w
	err = m.config.Spawn(cmd)
	_ = w.Close()
	if err != nil {
		return "", err
	}
	stop := context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })
	text, rerr := io.ReadAll(r)
	err = cmd.Wait()
	stop()
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	return string(text), errors.Join(err, rerr)
}

// sumOf returns a file's SHA-256 in hex, or "" if the file could not be read.
func sumOf(f host.File) string {
	if f.Problem != "" {
		return ""
	}
	sum := sha256.Sum256(f.Content)
	return hex.EncodeToString(sum[:])
}
