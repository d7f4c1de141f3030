//go:build linux

package machine

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// A Config configures a Machine.
type Config struct {
	Name string // host name in the inventory
	Root string // root directory; created if missing, otherwise reused
	// Spawn starts a command in the host's network namespace. It may add to SysProcAttr. The
	// thread that forks must outlive the command, because the command is killed when that
	// thread exits. If Spawn is nil, commands start in this process's network namespace, and
	// in their own user namespace if this process is not root.
	Spawn func(cmd *exec.Cmd) error
	// Dial opens a TCP connection from the host's network namespace. If Dial is nil, this
	// process's namespace is used.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Within runs a function on a thread in the host's network namespace. If Within is nil, a
	// separate process inspects the namespace.
	Within func(f func() error) error
	// Executable is the current binary, or another one whose main function calls MemberMain
	// when argv[0] is MemberName.
	Executable string
	Now        func() time.Time  // the host's clock; nil means time.Now
	Versions   map[string]string // version -> path of a real, statically linked etcd
	Version    string            // version to install in a new root; empty means the embedded one
	Mounts     []string          // directories treated as mount points
	// Environment lists NAME=value variables that units get in addition to those from systemd
	// and their own files.
	Environment []string
	// Loopback runs the machine without chroot and without a network namespace.
	Loopback *Loopback
}

// A Machine is a lab host. It implements host.Host.
type Machine struct {
	name    string
	root    tree
	config  Config
	shared  bool // uses this process's network, shared with other machines
	mounts  map[string]bool
	owners  *owners
	journal sync.Mutex // serializes the journal lines of the service manager

	files sync.Mutex // serializes file changes

	mu     sync.Mutex // guards the fields below
	on     bool
	boots  int
	bootID string
	units  map[string]*unit
	// managerEnv is the environment that every service inherits.
	managerEnv []string
	// told caches the versions that real programs reported, keyed by file identity, because a
	// query has to start the whole program.
	told     map[string]string
	children sync.WaitGroup
}

var _ host.Host = (*Machine)(nil)

// New returns a machine that is powered on and runs no units. An existing root is kept, except
// that /run and /tmp are emptied. To start the units that are enabled in it, call PowerOff and then
// PowerOn.
func New(c Config) (*Machine, error) {
	switch {
	case c.Name == "":
		return nil, errors.New("machine has no name")
	case c.Root == "" || !filepath.IsAbs(c.Root):
		return nil, fmt.Errorf("the root of machine %s is not an absolute path: %q", c.Name, c.Root)
	case c.Executable == "":
		return nil, fmt.Errorf("machine %s has no executable for its members", c.Name)
	}
	c.Root = filepath.Clean(c.Root)
	if c.Now == nil {
		c.Now = time.Now
	}
	shared := c.Spawn == nil
	if shared {
		c.Spawn = spawnHere
	}
	if c.Dial == nil {
		c.Dial = dialHere
	}
	if err := tree(c.Root).furnish(c.Name); err != nil {
		return nil, fmt.Errorf("make root of %s: %w", c.Name, err)
	}
	if _, err := os.Lstat(ownersFile(c.Root)); err != nil && c.Loopback == nil {
		if err := enforceOwners(c.Root); err != nil {
			return nil, fmt.Errorf("set up the owners of %s: %w", c.Name, err)
		}
	}
	table, err := openOwners(c.Root)
	if err != nil {
		return nil, fmt.Errorf("read owners of %s: %w", c.Name, err)
	}
	m := &Machine{
		name:   c.Name,
		root:   tree(c.Root),
		config: c,
		shared: shared,
		mounts: map[string]bool{},
		owners: table,
		units:  map[string]*unit{},
		told:   map[string]string{},
	}
	for _, dir := range c.Mounts {
		m.mounts[path.Clean(dir)] = true
		if err := os.MkdirAll(m.root.path(dir), 0o755); err != nil {
			return nil, fmt.Errorf("make mount point %s of %s: %w", dir, c.Name, err)
		}
	}
	if _, err := os.Lstat(m.root.path(etcdPath)); errors.Is(err, fs.ErrNotExist) {
		want := c.Version
		if want == "" {
			want = EmbeddedVersion()
		}
		if err := m.Install(want); err != nil {
			return nil, err
		}
	}
	if err := m.boot(); err != nil {
		return nil, err
	}
	return m, nil
}

// Name implements host.Host.
func (m *Machine) Name() string { return m.name }

// Root returns the machine's root directory.
func (m *Machine) Root() string { return string(m.root) }

// Journal returns the path of the file that receives a unit's standard output, its standard
// error, and the service manager's messages about it.
func (m *Machine) Journal(unit string) string {
	name := path.Join(logDir, "journal-"+unit+".log")
	real, err := m.root.resolve(name, true) // a script may have put a link there
	if err != nil {
		return ""
	}
	return m.root.path(real)
}

// RecordOwners updates ROOT.owners.json after a command has changed the real owners of files.
func (m *Machine) RecordOwners() error { return m.owners.refresh() }

// Install installs a version of etcd at /usr/bin/etcd, with etcdctl and etcdutl next to it, as a
// package manager would. A running member keeps running the old binary.
func (m *Machine) Install(version string) error {
	m.files.Lock()
	defer m.files.Unlock()
	return m.install(version)
}

// install is Install for callers that hold m.files.
func (m *Machine) install(version string) error {
	from, ok := m.config.Versions[version]
	if !ok && version != EmbeddedVersion() {
		known := slices.Sorted(maps.Keys(m.config.Versions))
		return fmt.Errorf("install etcd %s on %s: no such version in this lab, which has %s and %v", version, m.name, EmbeddedVersion(), known)
	}
	for name, file := range map[string]string{
		"etcd": from, "etcdctl": filepath.Join(filepath.Dir(from), "etcdctl"), "etcdutl": filepath.Join(filepath.Dir(from), "etcdutl"),
	} {
		content, err := []byte(nil), fs.ErrNotExist
		if from != "" {
			content, err = os.ReadFile(file)
		}
		to := path.Join(path.Dir(etcdPath), name)
		switch missing := errors.Is(err, fs.ErrNotExist) && (from == "" || name != "etcd"); {
		case err == nil:
			err = m.installProgram(to, content)
		case missing && version == EmbeddedVersion():
			err = m.installProgram(to, builtIn(name))
		case missing: // do not keep the tool of another version
			err = m.removeFile(host.RemoveFile{Path: to})
		}
		if err != nil {
			return fmt.Errorf("install %s %s on %s: %w", name, version, m.name, err)
		}
	}
	return nil
}

// boot starts a new boot with an empty /run and /tmp, a new boot ID and no loaded units.
func (m *Machine) boot() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.boots++
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %d", m.root, m.config.Now().UnixNano(), m.boots))
	m.bootID = fmt.Sprintf("%x-%x-%x-%x-%x", sum[0:4], sum[4:6], sum[6:8], sum[8:10], sum[10:16])
	if err := m.root.resetVolatile(m.bootID); err != nil {
		return fmt.Errorf("empty /run and /tmp of %s: %w", m.name, err)
	}
	m.owners.forget("/run", false)
	m.owners.forget("/tmp", false)
	m.units = map[string]*unit{}
	m.loadManagerEnv()
	m.on = true
	return nil
}

// PowerOff simulates a power loss: all processes are killed at once, pending operations are
// lost, and the machine becomes unreachable. It returns when all processes have exited.
func (m *Machine) PowerOff() {
	m.files.Lock() // wait for a file change in progress to complete
	defer m.files.Unlock()
	m.mu.Lock()
	m.on = false
	for _, u := range m.units {
		m.cut(u)
	}
	m.mu.Unlock()
	m.children.Wait()
}

// PowerOn boots a machine that is off and starts its enabled units without waiting for them.
// It does nothing if the machine is on.
func (m *Machine) PowerOn(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("switch on %s: %w", m.name, err)
	}
	m.mu.Lock()
	on := m.on
	m.mu.Unlock()
	if on {
		return nil
	}
	if err := m.boot(); err != nil {
		return fmt.Errorf("switch on %s: %w", m.name, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, name := range m.root.bootUnits() {
		u := m.unit(name)
		m.load(u)
		if u.def.load == "loaded" {
			m.start(u)
		}
	}
	return nil
}

// Close powers the machine off permanently. The root directory is kept.
func (m *Machine) Close() { m.PowerOff() }

// Signal sends a signal to the main process of a unit, bypassing the service manager.
func (m *Machine) Signal(unit string, sig syscall.Signal) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	u := m.units[unit]
	if u == nil || u.cmd == nil {
		return fmt.Errorf("signal %s to %s on %s: it has no process", sig, unit, m.name)
	}
	if err := u.cmd.Process.Signal(sig); err != nil {
		return fmt.Errorf("signal %s to %s on %s: %w", sig, unit, m.name, err)
	}
	return nil
}

// PID returns the ID of a unit's main process, or 0 if there is none.
func (m *Machine) PID(unit string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	if u := m.units[unit]; u != nil && u.cmd != nil {
		return u.cmd.Process.Pid
	}
	return 0
}

func dialHere(ctx context.Context, address string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, "tcp", address)
}

// unreachable returns the error for a machine that is powered off.
func (m *Machine) unreachable() error {
	return fmt.Errorf("%s: %w: no route to host", m.name, host.ErrUnreachable)
}

// reach returns an error if the machine is powered off or ctx is done.
func (m *Machine) reach(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%s: %w: %w", m.name, host.ErrUnreachable, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.on {
		return m.unreachable()
	}
	return nil
}
