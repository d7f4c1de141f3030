package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/internal/labcommand"
	"github.com/etcdrill/etcdrill/lab/embedded/baddisk"
	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/sop/host"
)

// Open opens the running lab in dir. The error wraps ErrGone if no lab runs there.
func Open(ctx context.Context, dir string) (*Lab, error) {
	return OpenSocket(ctx, filepath.Join(dir, socketName))
}

// OpenSocket opens the running lab that has the given control socket. The error wraps ErrGone
// if nothing listens on it.
func OpenSocket(ctx context.Context, socket string) (*Lab, error) {
	l := &Lab{socket: socket}
	conn, err := l.dial(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	r, _, err := l.over(ctx, conn, request{Op: opInfo})
	if err != nil {
		return nil, err
	}
	if r.Info == nil {
		return nil, fmt.Errorf("the lab at %s sent no description", socket)
	}
	l.info = *r.Info
	l.info.Alive = true
	l.info.PID = peerPID(conn)
	return l, nil
}

// dial connects to the supervisor.
func (l *Lab) dial(ctx context.Context) (*net.UnixConn, error) {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "unix", l.socket)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ECONNREFUSED) || errors.Is(err, unix.ENOTDIR) {
			return nil, fmt.Errorf("%w: %w", ErrGone, err)
		}
		return nil, fmt.Errorf("reach lab: %w", err)
	}
	return conn.(*net.UnixConn), nil
}

// errNotHeard indicates that a request was sent but not answered.
var errNotHeard = errors.New("no reply from the lab")

// over sends one request over conn and reads the reply. The caller owns the returned files.
func (l *Lab) over(ctx context.Context, conn *net.UnixConn, r request, fds ...int) (reply, []*os.File, error) {
	expired := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		_ = conn.SetDeadline(time.Unix(1, 0))
		close(expired)
	})
	defer func() {
		if !stop() { // the reply may have come first, and then the caller goes on using the connection
			<-expired
			_ = conn.SetDeadline(time.Time{})
		}
	}()
	var out reply
	err := send(conn, r, fds...)
	var files []*os.File
	if err == nil {
		files, err = receive(conn, &out)
	}
	if err != nil {
		if ctx.Err() != nil {
			return out, nil, fmt.Errorf("%w to %s: %w", errNotHeard, r.Op, ctx.Err())
		}
		// The supervisor accepted the connection and died before it replied.
		return out, nil, fmt.Errorf("%w to %s: %w: %w", errNotHeard, r.Op, ErrGone, err)
	}
	if err := out.Error.err(); err != nil {
		closeAll(files)
		return out, nil, err
	}
	return out, files, nil
}

// ask sends one request over a new connection.
func (l *Lab) ask(ctx context.Context, r request) (reply, error) {
	conn, err := l.dial(ctx)
	if err != nil {
		return reply{}, err
	}
	defer conn.Close()
	out, files, err := l.over(ctx, conn, r)
	closeAll(files)
	return out, err
}

// Info describes the lab as it was when it was opened.
func (l *Lab) Info() Info { return l.info }

// Root returns the directory that is a host's file system root.
func (l *Lab) Root(name string) string { return filepath.Join(l.info.Dir, hostsName, name) }

// Power turns a host off or on. Turning it off kills all its processes and disconnects it from
// the network; Power returns when the processes have exited. Turning it on starts its enabled
// units; Power returns when they are about to start.
func (l *Lab) Power(ctx context.Context, name string, on bool) error {
	_, err := l.ask(ctx, request{Op: opPower, At: name, On: on})
	return err
}

// Reboot schedules a clean reboot of a host, and returns at once. After the delay, the host
// refuses logins and stops its member. It is then off for ten seconds, as a fast server is.
func (l *Lab) Reboot(ctx context.Context, name string, delay time.Duration) error {
	_, err := l.ask(ctx, request{Op: opReboot, At: name, Offset: delay})
	return err
}

// Member sends a signal to the etcd process of a host.
func (l *Lab) Member(ctx context.Context, name string, sig syscall.Signal) error {
	_, err := l.ask(ctx, request{Op: opSignal, At: name, Signal: sig})
	return err
}

// Clock sets a host's clock offset. The offset applies to what the host reports: the current
// time and the start times of units. Its processes still use this machine's clock.
func (l *Lab) Clock(ctx context.Context, name string, offset time.Duration) error {
	_, err := l.ask(ctx, request{Op: opClock, At: name, Offset: offset})
	return err
}

// Disk injects a fault into the disk that holds a host's data directory. The zero Fault
// removes it. The error wraps errors.ErrUnsupported if the lab was created without disk
// faults.
func (l *Lab) Disk(ctx context.Context, name string, f baddisk.Fault) error {
	_, err := l.ask(ctx, request{Op: opDisk, At: name, Disk: &f})
	return err
}

// DiskCounts returns the effects of the faults on a host's disk since the lab started.
func (l *Lab) DiskCounts(ctx context.Context, name string) (baddisk.Counts, error) {
	r, err := l.ask(ctx, request{Op: opDisk, At: name})
	if err != nil || r.Counts == nil {
		return baddisk.Counts{}, err
	}
	return *r.Counts, nil
}

// Install installs another etcd version on a host, as its package manager would.
func (l *Lab) Install(ctx context.Context, name, version string) error {
	_, err := l.ask(ctx, request{Op: opInstall, At: name, Version: version})
	return err
}

// Link sets the rule for frames from one host to another, in that direction only. The zero
// Rule removes the fault. While any link has a rule, all hosts are connected through the
// switch.
func (l *Lab) Link(ctx context.Context, from, to string, rule netswitch.Rule) error {
	_, err := l.ask(ctx, request{Op: opLink, At: from, To: to, Rule: &rule})
	return err
}

// HealLinks removes the rules of all links and returns a description of each.
func (l *Lab) HealLinks(ctx context.Context) ([]string, error) {
	r, err := l.ask(ctx, request{Op: opHeal})
	return r.Done, err
}

// Counters returns the switch's counters for every link since the lab started. If a fault's
// counters stay at zero, the fault had no effect and was not tested.
func (l *Lab) Counters(ctx context.Context) (map[netswitch.Link]netswitch.Counter, error) {
	r, err := l.ask(ctx, request{Op: opCounters})
	return r.Counters, err
}

// Host returns a host of the lab for use by procedures. Its methods return host.ErrUnreachable
// if it is powered off, or partitioned from Admin in either direction.
func (l *Lab) Host(name string) host.Host { return &remote{lab: l, name: name} }

// Console is like Host, but does not use the lab's network. So it reaches every host that is powered on.
func (l *Lab) Console(name string) host.Host { return &remote{lab: l, name: name, isConsole: true} }

type remote struct {
	lab       *Lab
	name      string
	isConsole bool
}

func (h *remote) Name() string { return h.name }

// DialContext connects to an address from the host. A lab has no DNS, so a name is looked up in
// the host's /etc/hosts.
func (h *remote) DialContext(ctx context.Context, address string) (net.Conn, error) {
	const hostsFile = "/etc/hosts"
	if name, port, err := net.SplitHostPort(address); err == nil && net.ParseIP(name) == nil {
		facts, err := h.Look(ctx, host.Question{Files: []string{hostsFile}})
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(string(facts.Files[hostsFile].Content)) {
			line, _, _ = strings.Cut(line, "#")
			if f := strings.Fields(line); len(f) > 1 && slices.Contains(f[1:], name) {
				return h.lab.DialContext(h.name)(ctx, net.JoinHostPort(f[0], port))
			}
		}
	}
	return h.lab.DialContext(h.name)(ctx, address)
}

func (h *remote) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	r, err := h.lab.ask(ctx, request{Op: opLook, At: h.name, Question: &q, Console: h.isConsole})
	if errors.Is(err, ErrGone) || errors.Is(err, errNotHeard) {
		return host.Facts{}, fmt.Errorf("%w: %s: %w", host.ErrUnreachable, h.name, err)
	}
	if err != nil {
		return host.Facts{}, err
	}
	if r.Facts == nil {
		return host.Facts{}, fmt.Errorf("query %s: empty reply", h.name)
	}
	return *r.Facts, nil
}

func (h *remote) Do(ctx context.Context, a host.Act) error {
	if command, ok := a.(host.Command); ok && labcommand.Run != nil {
		return h.runCommand(ctx, command)
	}
	body, err := host.Marshal(a)
	if err != nil {
		return err
	}
	token := host.RequiredToken(ctx, h.name)
	_, err = h.lab.ask(ctx, request{Op: opDo, At: h.name, Act: body, Token: token, Console: h.isConsole})
	switch {
	case errors.Is(err, errNotHeard):
		return fmt.Errorf("%w: %s on %s: %w", host.ErrUnknown, a, h.name, err)
	case errors.Is(err, ErrGone):
		return fmt.Errorf("%w: %s: %w", host.ErrUnreachable, h.name, err)
	}
	return err
}

// runCommand checks the token itself, because the supervisor does not get the command as an action.
func (h *remote) runCommand(ctx context.Context, command host.Command) error {
	if token := host.RequiredToken(ctx, h.name); token != "" {
		facts, err := h.Look(ctx, host.Question{Files: []string{host.LockPath}})
		if err != nil {
			return err
		}
		if err := host.ParseClaim(facts.Files[host.LockPath].Content).CheckToken(token); err != nil {
			return &host.Failure{Host: h.name, Act: command.String(), Err: err}
		}
	}
	return labcommand.Run(ctx, h.lab.socket, h.name, command.Args)
}

func (h *remote) Fetch(ctx context.Context, path string, w io.Writer) error {
	conn, err := h.lab.dial(ctx)
	if err != nil {
		return fmt.Errorf("%w: %s: %w", host.ErrUnreachable, h.name, err)
	}
	defer conn.Close()
	_, files, err := h.lab.over(ctx, conn, request{Op: opFetch, At: h.name, Path: path, Console: h.isConsole})
	switch {
	case errors.Is(err, errNotHeard):
		return fmt.Errorf("%w: %s: %w", host.ErrUnreachable, h.name, err)
	case err != nil:
		return err
	}
	defer closeAll(files)
	if len(files) != 1 {
		return fmt.Errorf("fetch %s from %s: the lab returned %d files", path, h.name, len(files))
	}
	if _, err := io.Copy(w, files[0]); err != nil {
		return fmt.Errorf("fetch %s from %s: %w", path, h.name, err)
	}
	return nil
}

// DialContext returns a dialer whose connections originate inside a host, for example for an
// etcd client outside the lab. Addresses have the form "address:port".
func (l *Lab) DialContext(at string) func(ctx context.Context, address string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		to, err := netip.ParseAddrPort(address)
		if err != nil {
			return nil, fmt.Errorf("dial from %s: %w", at, err)
		}
		conn, err := l.dial(ctx)
		if err != nil {
			return nil, err
		}
		defer conn.Close()
		r, files, err := l.over(ctx, conn, request{Op: opSocket, At: at, Address: to, V6: to.Addr().Is6()})
		if err != nil {
			return nil, fmt.Errorf("dial %s from %s: %w", address, at, err)
		}
		if len(files) != 1 {
			closeAll(files)
			return nil, fmt.Errorf("dial %s from %s: the lab returned %d sockets", address, at, len(files))
		}
		return connect(ctx, files[0], cmp.Or(r.Address, to))
	}
}

// A Process runs inside a host of the lab.
type Process struct {
	conn *net.UnixConn
	ref  *os.File
	pid  int
	done chan struct{} // closed when status and err are set

	status int
	cpu    time.Duration
	err    error
}

// Exec starts a process inside a host, which may be Admin or Client. The process sees this
// machine's files, not the host's root. It uses the given streams; nil means /dev/null.
// argv[0] is looked up in the PATH of env, and an empty dir means the current directory. The
// process has no controlling terminal, even if its streams are a terminal, so the foreground
// process must forward Ctrl-C.
//
// If the calling process dies, the lab kills the started process and its process group. ctx
// applies only to the start.
func (l *Lab) Exec(ctx context.Context, at string, argv, env []string, dir string, stdin, stdout, stderr *os.File) (*Process, error) {
	if len(argv) == 0 {
		return nil, errors.New("exec without a command")
	}
	if dir == "" {
		var err error
		if dir, err = os.Getwd(); err != nil {
			return nil, fmt.Errorf("exec %s: %w", argv[0], err)
		}
	}
	path, err := lookPath(argv[0], env, dir)
	if err != nil {
		return nil, err
	}
	return l.exec(ctx, at, path, argv, env, dir, stdin, stdout, stderr)
}

// exec is like Exec, for a command whose path is already resolved.
func (l *Lab) exec(ctx context.Context, at, path string, argv, env []string, dir string, stdin, stdout, stderr *os.File) (*Process, error) {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("exec %s: %w", argv[0], err)
	}
	defer null.Close()
	fds := make([]int, 0, 3)
	for _, f := range []*os.File{stdin, stdout, stderr} {
		if f == nil {
			f = null
		}
		// As in os/exec, this puts the file into blocking mode, which the other program
		// expects.
		fds = append(fds, int(f.Fd()))
	}
	conn, err := l.dial(ctx)
	if err != nil {
		return nil, err
	}
	r, files, err := l.over(ctx, conn, request{Op: opExec, At: at, Path: path, Argv: argv, Env: env, Dir: dir}, fds...)
	if err == nil && len(files) != 1 {
		closeAll(files)
		err = fmt.Errorf("exec %s: no reference to the process", argv[0])
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	p := &Process{conn: conn, ref: files[0], pid: r.PID, done: make(chan struct{})}
	if here, err := os.ReadFile("/proc/self/fdinfo/" + strconv.Itoa(int(p.ref.Fd()))); err == nil {
		if pid := pidIn(here); pid > 0 {
			p.pid = pid
		}
	}
	go p.await()
	return p, nil
}

func (p *Process) await() {
	defer close(p.done)
	defer p.conn.Close()
	var r reply
	_, err := receive(p.conn, &r)
	switch {
	case err != nil:
		p.status, p.err = -1, fmt.Errorf("%w: no exit status received: %w", ErrGone, err)
	case r.Exit == nil:
		p.status, p.err = -1, fmt.Errorf("no exit status received: %w", r.Error.err())
	default:
		p.status, p.cpu = *r.Exit, r.CPU
	}
}

// PID returns the process ID in the caller's PID namespace.
func (p *Process) PID() int { return p.pid }

// Done returns a channel that is closed when Wait would return.
func (p *Process) Done() <-chan struct{} { return p.done }

// Wait waits for the process to exit and returns its exit status. For a process killed by a
// signal, that is 128 plus the signal's number. If the lab ended first, taking the process
// with it, the status is -1 and the error wraps ErrGone.
func (p *Process) Wait() (int, error) {
	<-p.done
	return p.status, p.err
}

// CPU waits for the process to exit and returns its CPU time, or zero if that is unknown.
func (p *Process) CPU() time.Duration {
	<-p.done
	return p.cpu
}

// Signal sends a signal to the process only, not to its group. It returns os.ErrProcessDone if
// the process has exited.
func (p *Process) Signal(sig os.Signal) error {
	s, ok := sig.(syscall.Signal)
	if !ok {
		return fmt.Errorf("unsupported signal %v", sig)
	}
	err := signalProcess(p.ref, s)
	if errors.Is(err, unix.ESRCH) {
		return os.ErrProcessDone
	}
	if err != nil {
		return fmt.Errorf("signal %v to process %d: %w", s, p.pid, err)
	}
	return nil
}

// lookPath finds a command as a shell with this environment would.
func lookPath(name string, env []string, dir string) (string, error) {
	if filepath.IsAbs(name) {
		return name, nil
	}
	if strings.Contains(name, "/") {
		return filepath.Join(dir, name), nil
	}
	path := "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	for _, e := range env {
		if value, ok := strings.CutPrefix(e, "PATH="); ok {
			path = value
		}
	}
	for _, d := range filepath.SplitList(path) {
		if !filepath.IsAbs(d) {
			continue
		}
		full := filepath.Join(d, name)
		if info, err := os.Stat(full); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			return full, nil
		}
	}
	return "", fmt.Errorf("command %s is not in the PATH %s: %w", name, path, fs.ErrNotExist)
}

// pidIn extracts the PID from the /proc/PID/fdinfo entry of a pidfd.
func pidIn(fdinfo []byte) int {
	for line := range strings.Lines(string(fdinfo)) {
		if value, ok := strings.CutPrefix(line, "Pid:"); ok {
			pid, _ := strconv.Atoi(strings.TrimSpace(value))
			return max(pid, 0)
		}
	}
	return 0
}
