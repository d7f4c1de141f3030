package ssh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/internal/localfile"
	"github.com/etcdrill/etcdrill/sop/internal/system/platform"
)

// A Config configures a Client. The zero Config allows changes and uses the ssh in PATH.
type Config struct {
	// ReadOnly restricts the Client to observation. Do returns an error, and sudo is not
	// called unless Root is set. Each item that the user cannot read is reported as a separate
	// problem.
	ReadOnly bool
	// Root makes a read-only Client call sudo, to read what only root can read.
	Root bool
	// Program is the ssh program. Empty means ssh.
	Program string
	// Temp is the parent of the directory for control sockets. Empty means os.TempDir, or /tmp
	// if that path is too long for a socket.
	Temp string
	// Shell is the shell for hosts with Spec.Local. Empty means /bin/sh.
	Shell string
	// TimeoutFactor multiplies the time limits of a login, and of the programs that read facts. Zero means 1.
	TimeoutFactor int
}

// A Client holds the connections of one run. It is safe for concurrent use.
type Client struct {
	config Config
	dir    string   // directory of the control sockets
	lock   *os.File // that directory, locked against sweep
	ctx    context.Context
	stop   context.CancelFunc
	starts chan func() // functions to run on the thread that starts all processes
	logins loginQueue

	mu      sync.Mutex
	links   map[string]*link
	recent  []*link        // those that may be connected, the longest idle first
	limit   int            // of recent
	running sync.WaitGroup // goroutines and processes
	closed  bool
}

// dirPrefix is the name prefix of a directory for control sockets. The ID of the process that
// created it follows.
const dirPrefix = "etcdrill-ssh-"

// New returns a Client. It does not connect to any host yet.
func New(config Config) (*Client, error) {
	if config.Program == "" {
		config.Program = "ssh"
	}
	config.TimeoutFactor = max(config.TimeoutFactor, 1)
	if config.Shell == "" {
		config.Shell = "/bin/sh"
	}
	if config.Temp == "" {
		// A socket path is limited to 107 bytes, of which ssh needs 17 for its initial
		// temporary name.
		if config.Temp = os.TempDir(); len(config.Temp) > 50 {
			config.Temp = "/tmp"
		}
	}
	sweep(config.Temp)
	dir, err := os.MkdirTemp(config.Temp, dirPrefix+strconv.Itoa(os.Getpid())+"-")
	if err != nil {
		return nil, fmt.Errorf("make a directory for control sockets: %w", err)
	}
	lock, _ := localfile.LockDir(dir) // where locks do not work, the process ID has to do
	c := &Client{config: config, dir: dir, lock: lock, limit: connectionLimit(), links: map[string]*link{}, starts: make(chan func())}
	c.logins.places = make(chan struct{}, parallelLogins)
	c.ctx, c.stop = context.WithCancel(context.Background())
	go func() {
		// The kernel signals a child when the thread that started it exits, not when the
		// process does. This thread runs until the Client is closed.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		for start := range c.starts {
			start()
		}
	}()
	return c, nil
}

// sweep removes the directories of runs that were killed.
func sweep(temp string) {
	old, _ := filepath.Glob(filepath.Join(temp, dirPrefix+"*")) // the pattern is valid
	for _, dir := range old {
		pid, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(dir), dirPrefix), "-")
		n, err := strconv.Atoi(pid)
		var st syscall.Stat_t
		if err != nil || n <= 1 || syscall.Lstat(dir, &st) != nil || int(st.Uid) != os.Getuid() || st.Mode&syscall.S_IFMT != syscall.S_IFDIR {
			continue
		}
		if !errors.Is(unix.Kill(n, 0), unix.ESRCH) {
			continue
		}
		// The owner may be alive in another PID namespace.
		if lock, err := localfile.LockDir(dir); !errors.Is(err, unix.EWOULDBLOCK) {
			_ = os.RemoveAll(dir) // on failure, the next run tries again
			_ = lock.Close()
		}
	}
}

// Host returns a host for observations and changes. Calls with the same name share one
// connection.
func (c *Client) Host(s Spec) *Machine {
	c.mu.Lock()
	defer c.mu.Unlock()
	l, ok := c.links[s.Name]
	if !ok {
		l = newLink(c, s, filepath.Join(c.dir, strconv.Itoa(len(c.links))))
		c.links[s.Name] = l
	}
	return &Machine{link: l}
}

// A Count is the number of connections and commands used for a host.
type Count struct {
	Host        string
	Connections int // ssh handshakes; 0 for a local host
	Commands    int // scripts that were run
}

// Counts returns the counts of every host that was requested, sorted by name.
func (c *Client) Counts() []Count {
	c.mu.Lock()
	defer c.mu.Unlock()
	var all []Count
	for name, l := range c.links {
		l.mu.Lock()
		all = append(all, Count{Host: name, Connections: l.connections, Commands: l.commands})
		l.mu.Unlock()
	}
	slices.SortFunc(all, func(a, b Count) int { return strings.Compare(a.Host, b.Host) })
	return all
}

// Close closes all sessions and connections and waits for their processes to exit.
func (c *Client) Close() error {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return nil
	}
	c.closed = true
	links := c.links
	c.mu.Unlock()
	for _, l := range links {
		l.close()
	}
	c.stop()
	c.running.Wait()
	close(c.starts)
	defer c.lock.Close() // a nil file only returns an error
	if err := os.RemoveAll(c.dir); err != nil {
		return fmt.Errorf("remove the control sockets: %w", err)
	}
	return nil
}

// A process is a child process. It exits when etcdrill does.
type process struct {
	cmd    *exec.Cmd
	stderr *tail
	done   chan struct{} // closed when the process has exited
	err    error         // result of Wait; valid once done is closed
}

// start starts a process in its own session, without a terminal.
func (c *Client) start(cmd *exec.Cmd, sig syscall.Signal) (*process, error) {
	p := &process{cmd: cmd, stderr: &tail{}, done: make(chan struct{})}
	if cmd.Stderr != nil {
		cmd.Stderr = io.MultiWriter(p.stderr, cmd.Stderr)
	} else {
		cmd.Stderr = p.stderr
	}
	cmd.WaitDelay = lingering
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return nil, errors.New("the connections are closed")
	}
	c.running.Add(1)
	c.mu.Unlock()
	started := make(chan error)
	var wait func() error
	c.starts <- func() {
		var err error
		wait, err = platform.Start(cmd, sig)
		started <- err
	}
	if err := <-started; err != nil {
		c.running.Done()
		return nil, err
	}
	go func() {
		defer c.running.Done()
		p.err = wait()
		close(p.done)
	}()
	return p, nil
}

// alive reports whether the process is still running.
func (p *process) alive() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// signal sends sig to the process group, which includes the process's children.
func (p *process) signal(sig syscall.Signal) {
	if p.alive() {
		_ = unix.Kill(-p.cmd.Process.Pid, sig) // it may have exited in the meantime
	}
}

// status returns the exit status of a finished process, or -1 if it was killed.
func (p *process) status() int { return p.cmd.ProcessState.ExitCode() }

// A tail keeps the last bytes written to it.
type tail struct {
	mu   sync.Mutex
	text []byte
}

const tailLimit = 256 << 10

func (t *tail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, b...)
	if over := len(t.text) - tailLimit; over > 0 {
		t.text = slices.Delete(t.text, 0, over)
	}
	return len(b), nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.TrimSpace(strings.ReplaceAll(string(t.text), "\r", ""))
}
