//go:build linux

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
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/sop/config"
)

// Roles of this binary, by argv[0].
const (
	supervisorRole = "etcdrill-supervisor"
	guardRole      = "etcdrill-guard"
	doctorRole     = "etcdrill-doctor"
)

// Main runs the role named by args[0] if a lab has re-executed this binary, and then does not
// return. In any other process it returns immediately. Call it with os.Args before anything
// else.
func Main(args []string) {
	if len(args) == 0 {
		return
	}
	switch args[0] {
	case supervisorRole:
		// Host namespaces are created on other threads. This thread stays in the lab's
		// namespace.
		runtime.LockOSThread()
		os.Exit(supervise())
	case guardRole:
		runtime.LockOSThread() // the supervisor is signalled when this thread ends
		os.Exit(guard(args[1:]))
	case doctorRole:
		runtime.LockOSThread()
		os.Exit(examine(args[1:]))
	case confineRole:
		os.Exit(confineMain(args[1:]))
	case machine.MemberName:
		machine.MemberMain(args)
		os.Exit(0)
	}
}

// Up creates a lab and returns when its hosts are reachable. If ctx ends first or anything
// fails, Up removes everything. Callers can check for ErrNoUserNamespaces, ErrExists and
// ErrSocketPath.
func Up(ctx context.Context, s Spec) (*Lab, error) {
	if !filepath.IsAbs(s.Root) {
		return nil, fmt.Errorf("the lab directory %q is not an absolute path", s.Root)
	}
	if s.Name != filepath.Base(filepath.Clean("/"+s.Name)) && s.Name != "" || strings.HasPrefix(s.Name, ".") {
		return nil, fmt.Errorf("invalid lab name %q: it must not contain a slash or start with a dot", s.Name)
	}
	nodes, err := plan(s.Hosts, s.Inventory, s.Instances)
	if err != nil {
		return nil, err
	}
	dir, alive, err := claim(ctx, s.Root, s.Name)
	if err != nil {
		return nil, err
	}
	// Open the lock file again, without locking it, to identify this lab. After a failure, the
	// name alone may refer to another lab.
	own, err := os.OpenFile(alive.Name(), os.O_RDWR, 0)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start lab %s: %w", filepath.Base(dir), err), alive.Close())
	}
	defer own.Close()
	lab, err := raise(ctx, s, nodes, dir, alive)
	_ = alive.Close()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start lab %s: %w", filepath.Base(dir), err), discard(dir, own))
	}
	return lab, nil
}

// discard removes the remains of a lab that failed to start.
func discard(dir string, alive *os.File) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := waitDead(ctx, alive); err != nil {
		return fmt.Errorf("wait for its processes to exit: %w", err)
	}
	return remove(dir, alive)
}

func raise(ctx context.Context, s Spec, nodes []nodeSpec, dir string, alive *os.File) (*Lab, error) {
	c := labConfig{
		Info: Info{
			Name:      filepath.Base(dir),
			Dir:       dir,
			Socket:    filepath.Join(dir, socketName),
			Inventory: filepath.Join(dir, inventoryName),
			Hosts:     slices.Clone(s.Hosts),
			Addresses: map[string][]netip.Addr{},
			Started:   s.Started,
			UID:       os.Getuid(),
			UserSpace: !s.Loopback && !privileged(),
			Loopback:  s.Loopback,
			Kernel:    kernel(),
		},
		Nodes: nodes, Seed: s.Seed, Keep: s.Keep,
		Versions: s.Versions, Version: s.Version, Mounts: s.Mounts, Disks: s.Disks && !s.Loopback, Environment: s.Environment,
	}
	role, attr, inherited := supervisorRole, namespaces(), []*os.File{alive}
	if s.Loopback {
		reservation, err := c.moveToLoopback(s.Inventory)
		if err != nil {
			return nil, err
		}
		defer reservation.Close()
		role, attr, inherited = guardRole, &syscall.SysProcAttr{Setsid: true}, append(inherited, reservation)
	} else if s.Renumber {
		if err := c.renumber(s.Inventory); err != nil {
			return nil, err
		}
	}
	if c.Disks {
		c.DataDir = cmp.Or(s.DataDir, config.DefaultDataDir)
		c.Mounts = append(slices.Clone(s.Mounts), c.DataDir)
	}
	if c.Info.Started.IsZero() {
		c.Info.Started = time.Now()
	}
	for _, n := range c.Nodes {
		c.Info.Addresses[n.Name] = n.Addrs
	}
	if err := os.WriteFile(filepath.Join(dir, infoName), encode(c.Info), 0o600); err != nil {
		return nil, fmt.Errorf("save the lab's description: %w", err)
	}
	if err := c.Info.writeInventory(s.Inventory); err != nil {
		return nil, err
	}
	if err := os.Mkdir(filepath.Join(dir, hostsName), 0o755); err != nil {
		return nil, fmt.Errorf("create the hosts' directory: %w", err)
	}
	log, err := os.OpenFile(filepath.Join(dir, logName), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the supervisor's log: %w", err)
	}
	defer log.Close()

	restore := setTimerSlack(s.TimerSlack)
	cmd, startupConn, err := startProcess(cmp.Or(s.Executable, self), []string{role, dir}, attr, log, inherited...)
	restore()
	if err != nil {
		return nil, err
	}
	_ = alive.Close()
	// Wait for the supervisor while this process runs. The goroutine also keeps the connection
	// open, which keeps the supervisor running.
	go func() {
		_ = cmd.Wait()
		_ = startupConn.Close()
	}()
	b, err := handshake(ctx, startupConn, c)
	if err != nil {
		_ = cmd.Process.Kill()
		if b.Forbidden || c.Info.UserSpace && errors.Is(err, fs.ErrPermission) {
			err = fmt.Errorf("%w (%w)", ErrNoUserNamespaces, err)
		}
		return nil, withLog(err, dir)
	}
	c.Info.PID = cmp.Or(b.PID, cmd.Process.Pid)
	c.Info.Alive = true
	return &Lab{socket: c.Info.Socket, info: c.Info}, nil
}

// setTimerSlack sets the timer slack that the processes inherit which this goroutine starts. A
// failure only costs CPU time.
func setTimerSlack(slack time.Duration) (restore func()) {
	if slack <= 0 {
		return func() {}
	}
	runtime.LockOSThread()
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(slack), 0, 0, 0)
	return func() {
		_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 0, 0, 0, 0) // the thread's default
		runtime.UnlockOSThread()
	}
}

// handshake sends the labConfig to the supervisor, receives the result of its startup, and
// acknowledges that result.
func handshake(ctx context.Context, startupConn *net.UnixConn, c labConfig) (startupResult, error) {
	stop := context.AfterFunc(ctx, func() { _ = startupConn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	var b startupResult
	err := send(startupConn, c)
	if err == nil {
		_, err = receive(startupConn, &b)
	}
	switch {
	case ctx.Err() != nil:
		return b, ctx.Err()
	case err != nil:
		return b, fmt.Errorf("the supervisor did not start: %w", err)
	case b.Problem != "":
		return b, errors.New(b.Problem)
	}
	if err := send(startupConn, "heard"); err != nil {
		return b, fmt.Errorf("the supervisor exited after it started: %w", err)
	}
	return b, nil
}

// withLog appends the end of the supervisor's log to err.
func withLog(err error, dir string) error {
	const most = 2 << 10
	f, openErr := os.Open(filepath.Join(dir, logName))
	if openErr != nil {
		return err
	}
	defer f.Close()
	if end, seekErr := f.Seek(0, io.SeekEnd); seekErr == nil {
		_, _ = f.Seek(max(0, end-most), io.SeekStart)
	}
	said, _ := io.ReadAll(f)
	if len(said) == 0 {
		return err
	}
	return fmt.Errorf("%w; supervisor log: %s", err, strings.TrimSpace(string(said)))
}

// startProcess starts a process of this binary, and returns a connection to it.
func startProcess(executable string, argv []string, attr *syscall.SysProcAttr, log *os.File, extra ...*os.File) (*exec.Cmd, *net.UnixConn, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("connect to the supervisor: %w", err)
	}
	startupConn, err := unixConn(os.NewFile(uintptr(pair[0]), "startup"))
	theirs := os.NewFile(uintptr(pair[1]), "startup")
	defer theirs.Close()
	if err != nil {
		return nil, nil, fmt.Errorf("connect to the supervisor: %w", err)
	}
	cmd := &exec.Cmd{
		Path: executable, Args: argv, Dir: "/", Env: []string{},
		Stdout: log, Stderr: log,
		ExtraFiles:  append([]*os.File{theirs}, extra...),
		SysProcAttr: attr,
	}
	if err := cmd.Start(); err != nil {
		_ = startupConn.Close()
		if attr.Cloneflags != 0 && forbidden(err) {
			return nil, nil, fmt.Errorf("%w (%w)", ErrNoUserNamespaces, err)
		}
		return nil, nil, fmt.Errorf("start supervisor: %w", err)
	}
	return cmd, startupConn, nil
}

// namespaces returns the attributes that create a lab's namespaces. Root gets no user
// namespace, because it needs none and can do more without one.
func namespaces() *syscall.SysProcAttr {
	a := &syscall.SysProcAttr{
		Setsid:     true,
		Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID,
	}
	if !privileged() {
		a.Cloneflags |= unix.CLONE_NEWUSER
		a.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}}
		a.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}}
	}
	return a
}

// forbidden reports whether the kernel refused to create namespaces: they are not permitted,
// not built in, or at this user's limit.
func forbidden(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.EINVAL) ||
		errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EUSERS) || errors.Is(err, unix.ENOSYS)
}

// privileged reports whether this process can create namespaces without a user namespace. In
// some containers even root cannot.
func privileged() bool {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	if err := unix.Capget(&header, &data[0]); err != nil {
		return false
	}
	need := uint32(1<<unix.CAP_SYS_ADMIN | 1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_SYS_CHROOT | 1<<unix.CAP_NET_RAW | 1<<unix.CAP_KILL)
	return os.Geteuid() == 0 && data[0].Effective&need == need
}

// plan lays out the lab's hosts and picks addresses for Admin, Client and the instances. For each address
// family in use, they get the highest free addresses in the network of its first host. An
// address that appears anywhere in the inventory is not free.
func plan(hosts []string, inventory []byte, instances int) ([]nodeSpec, error) {
	if len(hosts) == 0 {
		return nil, errors.New("a lab needs at least one host")
	}
	taken := map[netip.Addr]bool{}
	var nodes []nodeSpec
	var firsts []netip.Addr // the first address of each family
	for _, h := range hosts {
		a, err := netip.ParseAddr(h)
		if err != nil {
			return nil, fmt.Errorf("host %q is not an IP address, which a lab needs: use a copy of the inventory with addresses instead of names", h)
		}
		if taken[a] {
			return nil, fmt.Errorf("host %s is listed twice", h)
		}
		if a.IsUnspecified() || a.IsLoopback() || a.IsMulticast() || a.Zone() != "" || a.Is4In6() {
			return nil, fmt.Errorf("a lab host cannot have the address %s", h)
		}
		taken[a] = true
		if !slices.ContainsFunc(firsts, func(b netip.Addr) bool { return a.Is4() == b.Is4() }) {
			firsts = append(firsts, a)
		}
		nodes = append(nodes, nodeSpec{Name: h, Addrs: []netip.Addr{a}, Guest: true})
	}
	extra := []string{Admin, Client}
	for i := range instances {
		extra = append(extra, InstanceHost(i+1))
	}
	for _, name := range extra {
		n := nodeSpec{Name: name}
		for _, first := range firsts {
			a, ok := highestFree(first, func(a netip.Addr) bool {
				return taken[a] || strings.Contains(string(inventory), a.String())
			})
			if !ok {
				return nil, fmt.Errorf("no free address for the %s host in the network of %s", name, first)
			}
			taken[a] = true
			n.Addrs = append(n.Addrs, a)
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// highestFree returns the highest free address in the /24 of near, or the /120 for IPv6. It
// skips the first and the last, which may be the network and broadcast addresses.
func highestFree(near netip.Addr, taken func(netip.Addr) bool) (netip.Addr, bool) {
	b := near.AsSlice()
	for last := 254; last > 0; last-- {
		b[len(b)-1] = byte(last)
		if a, ok := netip.AddrFromSlice(b); ok && !taken(a) {
			return a, true
		}
	}
	return netip.Addr{}, false
}
