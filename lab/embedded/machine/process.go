//go:build linux

package machine

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/etcdrill/etcdrill/sop/host"
)

// A task describes what this binary does when it is executed as MemberName. It is passed as
// JSON in argv[1].
type task struct {
	Role   string
	Root   string   // chroot directory, for the first four roles
	Dir    string   // working directory inside Root
	Notify string   // path of the notify socket inside Root; may be empty
	Args   []string // the program as named in the unit, and its arguments
	Env    []string // the program's complete environment, as NAME=value
	User   string   // the member's user on the host; empty for root
	Group  string   // empty for the user's own
	Mounts []string // directories treated as mount points on the host

	MaxFiles uint64 // the limit of open files; 0 to keep the inherited one

	Enforced bool // see EnforcesOwners
	Proc     bool // the process has its own mount namespace, in which it mounts /proc

	Loopback *Loopback // set where the root directory cannot be changed
}

// Roles of a task.
const (
	roleEtcd    = "etcd"    // run a member
	roleEtcdutl = "etcdutl" // restore a member's data from a snapshot
	roleIdle    = "idle"    // run IdleProgram
	roleExec    = "exec"    // execute a real program in the root
	roleSockets = "sockets" // print the listening sockets of the network namespace
	roleAddrs   = "addrs"   // print the addresses of the network namespace
	roleTables  = "tables"  // print the TCP socket tables of the network namespace
)

// command returns the command that runs a program in the root with the given role.
func (m *Machine) command(role, dir string, args ...string) *exec.Cmd {
	return m.taskCommand(task{Role: role, Root: string(m.root), Dir: dir, Args: args, Env: baseEnv()})
}

func baseEnv() []string {
	return []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin", "LANG=C.UTF-8"}
}

func (m *Machine) taskCommand(t task) *exec.Cmd {
	t.Enforced = m.owners.enforced
	if t.Loopback = m.config.Loopback; t.Loopback != nil {
		for _, e := range t.Loopback.Environment {
			t.Env = assign(t.Env, e)
		}
	}
	spec, err := json.Marshal(t)
	if err != nil {
		panic(err) // unreachable: a task holds only strings
	}
	return &exec.Cmd{
		Path: m.config.Executable,
		Args: []string{MemberName, string(spec)},
		Dir:  "/",
		Env:  t.Env, // do not inherit ours: etcd would use ETCD_ variables
		SysProcAttr: &syscall.SysProcAttr{
			Pdeathsig: syscall.SIGKILL, // kill the member when the lab exits
			Setpgid:   true,            // Ctrl-C must reach only the etcdrill process
		},
	}
}

// spawnHere starts a command in this process's network namespace. For a non-root user it also
// creates a user namespace, which chroot requires.
func spawnHere(cmd *exec.Cmd) error {
	if uid := os.Geteuid(); uid != 0 {
		a := cmd.SysProcAttr
		a.Cloneflags |= syscall.CLONE_NEWUSER
		a.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: uid, Size: 1}}
		a.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getegid(), Size: 1}}
	}
	return cmd.Start()
}

// A program describes an executable file in the root.
type program struct {
	role    string
	version string // set for programs that this binary emulates
	file    string // identifies the file until it is replaced; see mark
}

func (m *Machine) program(name string) (program, error) {
	real, err := m.root.resolve(name, true)
	if err != nil {
		return program{}, err
	}
	info, err := os.Lstat(m.root.path(real))
	if err != nil {
		return program{}, err
	}
	if !info.Mode().IsRegular() || info.Mode().Perm()&0o111 == 0 {
		return program{}, &fs.PathError{Op: "exec", Path: name, Err: fs.ErrPermission}
	}
	first, _, _ := strings.Cut(strings.TrimPrefix(string(head(m.root.path(real))), scriptStart), "\n")
	if rest, ok := strings.CutPrefix(first, marker); ok {
		role, version, _ := strings.Cut(rest, " ")
		return program{role: role, version: strings.TrimSpace(version)}, nil
	}
	return program{role: roleExec, file: mark(info)}, nil
}

// mark returns a string that distinguishes a file from any earlier or later file at the same
// path.
func mark(info fs.FileInfo) string {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return ""
	}
	return fmt.Sprint(st.Dev, st.Ino, st.Size, st.Mode, st.Mtim.Nano(), st.Ctim.Nano())
}

// noStatus indicates that the start failed before there was an exit status.
const noStatus = -1

// prepare builds the command for a unit's main process. On error it returns the exit status
// that systemd reports when it fails before executing the program.
func (m *Machine) prepare(u *unit) (*exec.Cmd, int, error) {
	d := u.def
	env := append(slices.Clone(m.managerEnv), "INVOCATION_ID="+fmt.Sprintf("%s-%d", m.bootID, u.run))
	if d.user != "" {
		if _, known := m.root.account(passwdFile, d.user); !known {
			return nil, exitUser, saidf("Failed to determine credentials for user '%s': No such process", d.user)
		}
		env = append(env, "USER="+d.user, "LOGNAME="+d.user)
	}
	if _, known := m.root.account(groupFile, d.group); d.group != "" && !known {
		return nil, exitGroup, saidf("Failed to determine credentials for group '%s': No such process", d.group)
	}
	specify := m.specifiers(u.name)
	for _, e := range d.env {
		env = assign(env, specify(e))
	}
	for _, file := range d.envFiles {
		name, optional := strings.CutPrefix(specify(file), "-")
		text, err := m.root.read(name)
		if err != nil && !optional {
			return nil, noStatus, saidf("Failed to load environment files: No such file or directory")
		}
		for line := range strings.Lines(string(text)) {
			line = strings.TrimSpace(line)
			if line == "" || line[0] == '#' || line[0] == ';' {
				continue
			}
			name, value, _ := strings.Cut(line, "=")
			env = assign(env, name+"="+strings.Trim(value, `"'`))
		}
	}
	dir := "/"
	if d.dir != "" {
		real, err := m.root.resolve(specify(d.dir), true)
		if err == nil {
			var info fs.FileInfo
			info, err = os.Lstat(m.root.path(real))
			if err == nil && !info.IsDir() {
				err = syscall.ENOTDIR
			}
		}
		switch {
		case err == nil:
			dir = real
		case !d.dirOptional:
			return nil, exitChdir, saidf("Changing to the requested working directory failed: No such file or directory")
		}
	}
	words := make([]string, len(d.exec))
	for i, w := range d.exec {
		words[i] = specify(w)
	}
	args, env, err := m.throughShell(append(words[:1:1], expand(words[1:], env)...), env)
	if err != nil {
		return nil, exitExec, saidf("Failed to execute %s: %s", words[0], err)
	}
	p, err := m.program(args[0])
	if err == nil && p.role == roleEtcd && p.version != EmbeddedVersion() {
		err = fmt.Errorf("etcd %s is not the embedded one, which is %s", p.version, EmbeddedVersion())
	}
	if err != nil {
		return nil, exitExec, saidf("Failed to execute %s: %s", args[0], m.inside(err))
	}
	t := task{Role: p.role, Root: string(m.root), Dir: dir, Args: args, Env: env, User: d.user, Group: d.group, Mounts: m.config.Mounts}
	t.MaxFiles = d.maxFiles
	if d.notify() {
		t.Notify = fmt.Sprintf("/run/notify-%s-%d", u.name, u.run)
		t.Env = append(t.Env, "NOTIFY_SOCKET="+t.Notify)
		u.notify = t.Notify
	}
	exe, _ := m.root.resolve(args[0], true) // program has resolved it
	u.process = host.Process{Unit: u.name, User: cmp.Or(d.user, "root"), Args: args, Exe: exe, Dir: dir, Env: slices.Clone(t.Env)}
	t.Proc = !m.shared && m.config.Loopback == nil
	cmd := m.taskCommand(t)
	if t.Proc {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWNS
	}
	return cmd, 0, nil
}

// specifiers returns a function that expands systemd's specifiers.
func (m *Machine) specifiers(unit string) func(string) string {
	prefix := strings.TrimSuffix(unit, ".service")
	return strings.NewReplacer("%%", "%", "%H", m.hostname(), "%l", m.shortHostname(), "%p", prefix, "%N", prefix, "%n", unit).Replace
}

// readiness is the socket on which a service reports that it is ready.
type readiness struct {
	conn *net.UnixConn
	dir  *os.File
	file string // the socket's path as seen by this process
	self *net.UnixAddr
	done chan struct{} // closed when the reader has exited
}

// listenReady opens the notify socket in the root's /run. It binds through /proc/self/fd,
// because the path may exceed the 107-byte limit of a socket address.
func (m *Machine) listenReady(name string) (*readiness, error) {
	at := m.root.path(name)
	dir, err := os.Open(filepath.Dir(at))
	if err != nil {
		return nil, fmt.Errorf("open directory of notify socket: %w", err)
	}
	self := &net.UnixAddr{
		Name: fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(at)),
		Net:  "unixgram",
	}
	conn, err := net.ListenUnixgram("unixgram", self)
	if err == nil {
		if err = os.Chmod(at, 0o666); err != nil { // the service may have another user
			_ = conn.Close()
		}
	}
	if err != nil {
		_ = dir.Close()
		return nil, fmt.Errorf("listen on notify socket: %w", err)
	}
	return &readiness{conn: conn, dir: dir, file: at, self: self, done: make(chan struct{})}, nil
}

// over is the message that the service manager sends to itself after the process exits. When
// it arrives, all earlier messages have been read.
const over = "X_ETCDRILL_OVER"

func (r *readiness) finish() {
	if _, err := r.conn.WriteToUnix([]byte(over), r.self); err != nil {
		_ = r.conn.Close() // also stops the reader
	}
	<-r.done
}

func (r *readiness) close() {
	_ = r.conn.Close()
	_ = r.dir.Close()
	_ = os.Remove(r.file)
}

// awaitReady reads a run's notify socket until the process exits.
func (m *Machine) awaitReady(u *unit, run int, r *readiness) {
	defer m.children.Done()
	defer close(r.done)
	buf := make([]byte, 4096)
	for {
		n, err := r.conn.Read(buf)
		if err != nil || string(buf[:n]) == over {
			return
		}
		if !slices.Contains(strings.Split(string(buf[:n]), "\n"), "READY=1") {
			continue
		}
		m.mu.Lock()
		if m.units[u.name] == u && u.run == run && u.sub == "start" {
			m.up(u)
		}
		m.mu.Unlock()
	}
}

// listeners maps each listening port to the command that holds it.
func (m *Machine) listeners(ctx context.Context) (map[int]string, error) {
	table, err := m.networkSays(ctx, listeningSockets, roleSockets)
	if err != nil {
		return nil, fmt.Errorf("read listening sockets: %w", err)
	}
	known, guess := m.sockets()
	holders := map[int]string{}
	for line := range strings.Lines(table) {
		var port int
		var inode, address string
		if _, err := fmt.Sscan(line, &port, &inode, &address); err != nil {
			return nil, fmt.Errorf("read listening sockets: %q: %w", line, err)
		}
		if a, _ := netip.ParseAddr(address); m.config.Loopback != nil && !m.config.Loopback.has(a) {
			continue
		}
		command, ours := known[inode]
		switch {
		case ours:
			holders[port] = command
		case m.shared || holders[port] != "":
			// The socket is another machine's, or the port is already known from another
			// address.
		default:
			holders[port] = guess
		}
	}
	return holders, nil
}

// networkSays inspects the host's network namespace. It calls look directly if the network is
// shared, or through Config.Within if that is set. Otherwise it starts a process with the
// given role.
func (m *Machine) networkSays(ctx context.Context, look func() (string, error), role string) (text string, err error) {
	switch {
	case m.shared:
		return look()
	case m.config.Within != nil:
		err = m.config.Within(func() error {
			text, err = look()
			return err
		})
		return text, err
	}
	return m.ask(ctx, m.taskCommand(task{Role: role, Env: baseEnv()}))
}

// sockets returns the command that holds each socket of this machine's processes, and a
// guess of the command for a socket that was not found. The guess is needed
// because /proc may belong to another PID namespace, where it does not show these processes.
func (m *Machine) sockets() (byInode map[string]string, guess string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	byInode = map[string]string{}
	var running []string
	self, err := os.Readlink("/proc/self")
	placed := err == nil && self == strconv.Itoa(os.Getpid())
	note := func(pid int, command string) {
		if !placed {
			return
		}
		dir := fmt.Sprintf("/proc/%d/fd", pid)
		entries, err := os.ReadDir(dir)
		if err != nil {
			return // the process has exited
		}
		for _, e := range entries {
			target, _ := os.Readlink(filepath.Join(dir, e.Name()))
			if inode, ok := strings.CutPrefix(target, "socket:["); ok {
				byInode[strings.TrimSuffix(inode, "]")] = command
			}
		}
	}
	for _, u := range m.units {
		if u.cmd != nil {
			name := filepath.Base(u.process.Args[0])
			running = append(running, name)
			note(u.cmd.Process.Pid, name)
		}
	}
	if !placed && len(running) == 1 {
		return byInode, running[0]
	}
	return byInode, host.UnknownListener
}

// socketTables returns the kernel's TCP socket tables for the network namespace of the calling
// thread.
func socketTables() (string, error) {
	var out strings.Builder
	for _, file := range []string{"/proc/thread-self/net/tcp", "/proc/thread-self/net/tcp6"} {
		text, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) && strings.HasSuffix(file, "6") {
			continue // IPv6 is not available
		}
		if err != nil {
			return "", err
		}
		out.Write(text)
	}
	return out.String(), nil
}
