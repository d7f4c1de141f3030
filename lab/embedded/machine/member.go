//go:build linux

package machine

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"
	"golang.org/x/crypto/bcrypt"
	"golang.org/x/sys/unix"
)

// MemberName is the argv[0] of a process that must call MemberMain before anything else.
const MemberName = "etcdrill-member"

// MemberMain is the main function of a process on a machine. The process is usually a member,
// which calls chroot and then runs etcd. args are the arguments after argv[0], as Machine
// passes them. MemberMain does not return.
func MemberMain(args []string) {
	if len(args) > 0 && args[0] == MemberName {
		args = args[1:]
	}
	if len(args) != 1 {
		die(2, errors.New("this program can only be started by a lab"))
	}
	var t task
	if err := json.Unmarshal([]byte(args[0]), &t); err != nil {
		die(2, fmt.Errorf("read task: %w", err))
	}
	switch t.Role {
	case roleSockets, roleAddrs, roleTables:
		look := map[string]func() (string, error){roleSockets: listeningSockets, roleAddrs: interfaceAddrs, roleTables: socketTables}[t.Role]
		table, err := look()
		if err != nil {
			die(1, err)
		}
		fmt.Print(table)
		os.Exit(0)
	case roleListen:
		occupy(t)
	}
	owners, err := readOwners(t.Root)
	if err != nil && t.Role == roleEtcd {
		die(1, fmt.Errorf("read the file owners: %w", err))
	}
	if t.Proc {
		if err := mountProc(filepath.Join(t.Root, "proc")); err != nil {
			die(1, fmt.Errorf("mount /proc: %w", err))
		}
	}
	// Call chroot here and not before exec, because a dynamically linked binary cannot be
	// executed inside the new root.
	if t.Loopback == nil {
		if err := syscall.Chroot(t.Root); err != nil {
			die(1, fmt.Errorf("chroot to %s: %w", t.Root, err))
		}
	}
	if err := syscall.Chdir(t.real(t.Dir)); err != nil {
		die(exitChdir, fmt.Errorf("chdir to %s: %w", t.Dir, err))
	}
	if t.Loopback != nil {
		if t, err = t.withoutChroot(); err != nil {
			die(1, err)
		}
	}
	if err := t.limitOpenFiles(); err != nil {
		die(1, fmt.Errorf("limit the open files: %w", err))
	}
	switch t.Role {
	case roleEtcd:
		serve(t, owners)
	case roleEtcdutl:
		said, err := utility(t.Args)
		if err != nil {
			die(1, err)
		}
		fmt.Print(said)
		os.Exit(0)
	case roleIdle:
		t.switchUser()
		idle(t)
	case roleExec:
		t.switchUser()
		err := syscall.Exec(t.Args[0], t.Args, t.Env)
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w: the program or its dynamic loader is missing; a lab host runs only statically linked programs", err)
		}
		die(exitExec, fmt.Errorf("execute %s: %w", t.Args[0], err))
	}
	die(2, fmt.Errorf("unknown role %q", t.Role))
}

// mountProc shows /proc, read-only, at a path. etcd reads its process_ metrics from there.
func mountProc(at string) error {
	const readOnly = unix.MS_REMOUNT | unix.MS_BIND | unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return err
	}
	if err := unix.Mount("/proc", at, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return err
	}
	return unix.Mount("", at, "", readOnly, "")
}

func die(status int, err error) {
	fmt.Fprintf(os.Stderr, "%s: %v\n", MemberName, err)
	os.Exit(status)
}

// beginsLog returns the error that a member on a real host would get when it creates its WAL
// in a dedicated directory. etcd creates a sibling directory, deletes the WAL directory with
// its contents, and renames the sibling. A lab mounts nothing, so that failure is simulated. So
// are those of permissions, unless the kernel enforces them.
func beginsLog(t task, owners *owners, dir string) error {
	if dir == "" || wal.Exist(dir) {
		return nil
	}
	dir = filepath.Clean(t.onHost(dir))
	mine := func(name string) bool {
		return t.Enforced || t.User == "" || t.User == "root" || owners.of(name).User == t.User
	}
	if !mine(filepath.Dir(dir)) {
		return &fs.PathError{Op: "mkdir", Path: dir + ".tmp", Err: syscall.EACCES}
	}
	inside, err := os.ReadDir(t.real(dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range inside {
		if name := filepath.Join(dir, e.Name()); !mine(name) {
			return &fs.PathError{Op: "unlinkat", Path: name, Err: syscall.EACCES}
		}
	}
	if slices.Contains(t.Mounts, dir) && unix.Access(t.real(filepath.Dir(dir)), unix.W_OK) == nil {
		return &fs.PathError{Op: "unlinkat", Path: dir, Err: syscall.EBUSY}
	}
	return nil
}

// serve mirrors etcd's main function for a server that is configured by a file. The order of
// events and the exit statuses are the same.
func serve(t task, owners *owners) {
	if err := checkFlags(t.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	file := valueOf(t.Env, "ETCD_CONFIG_FILE")
	for i, arg := range t.Args[1:] {
		name, value, given := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		switch {
		case arg == "--version":
			fmt.Printf("etcd Version: %s\n", version.Version)
			os.Exit(0)
		case name == "config-file" && given:
			file = value
		case name == "config-file" && i+2 < len(t.Args):
			file = t.Args[i+2]
		}
	}
	if file == "" {
		var err error
		if file, err = gathered(t); err != nil {
			die(1, fmt.Errorf("read flags and variables: %w", err))
		}
	}
	t.switchUser()
	cfg, err := embed.ConfigFromFile(file)
	if err != nil {
		die(1, fmt.Errorf("failed to verify flags: %w", err))
	}
	cfg.SetupGlobalLoggers()
	if cfg.Dir == "" {
		cfg.Dir = cfg.Name + ".etcd"
	}
	if _, err := os.ReadDir(cfg.Dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		die(1, fmt.Errorf("failed to list data directory: %w", err))
	}
	if err := beginsLog(t, owners, cfg.WalDir); err != nil {
		die(1, fmt.Errorf("failed to start: %w", err))
	}
	if cfg.WarningUnaryRequestDuration == 0 {
		cfg.WarningUnaryRequestDuration = embed.DefaultWarningUnaryRequestDuration
	}
	// Lab passwords protect nothing, and every authenticated connection costs one hash. At
	// etcd's default cost of 10, hashing takes a fifth of the CPU time of members with
	// authentication enabled.
	cfg.BcryptCost = uint(bcrypt.MinCost)
	e, err := embed.StartEtcd(cfg)
	if err != nil {
		die(1, fmt.Errorf("failed to start: %w", err))
	}
	go writeBehind(e.Server.Cfg.SnapDir(), e.Server.ReadyNotify())
	// Like a real etcd, this one does not handle SIGTERM until it is ready.
	select {
	case <-e.Server.ReadyNotify():
	case <-e.Server.StopNotify():
	}
	var interrupted sync.Mutex
	signals, quick := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	signal.Notify(quick, QuickExit)
	go func() {
		sig := <-signals
		interrupted.Lock() // never unlocked, so that the process exits by this signal
		cfg.GetLogger().Info("received signal; shutting down", zap.Stringer("signal", sig))
		go func() {
			<-quick
			<-e.Server.StopNotify()
			fall(sig.(syscall.Signal))
		}()
		e.Close()
		fall(sig.(syscall.Signal))
	}()
	if err := ready(t.Notify); err != nil {
		cfg.GetLogger().Error("failed to notify systemd for readiness", zap.Error(err))
	}
	select {
	case err := <-e.Err():
		die(1, fmt.Errorf("listener failed: %w", err))
	case <-e.Server.StopNotify():
	}
	// A server that was removed from its cluster stops by itself and exits with status 0.
	interrupted.Lock()
	os.Exit(0)
}

// writeBehind flushes the database that a new member receives to disk as it arrives, until the
// member is ready. etcd syncs the file only once, at the end, which does not affect voters on
// other hosts. In a lab all members share one disk, so their WAL writes would stall for one
// second per GiB.
func writeBehind(snapDir string, ready <-chan struct{}) {
	for {
		select {
		case <-ready:
			return
		case <-time.After(100 * time.Millisecond):
		}
		coming, _ := filepath.Glob(filepath.Join(snapDir, "tmp*")) // the name that snap.SaveDBFrom uses
		for _, name := range coming {
			if f, err := os.Open(name); err == nil {
				_ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE) // on failure, etcd's own sync writes everything
				_ = f.Close()
			}
		}
	}
}

// fall terminates this process with the given signal.
func fall(sig syscall.Signal) {
	signal.Reset(sig)
	_ = syscall.Kill(os.Getpid(), sig)
	select {}
}

// ready notifies the service manager that the service is ready.
func ready(socket string) error {
	if socket == "" {
		return nil
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		return err
	}
	_, err = conn.Write([]byte("READY=1"))
	return errors.Join(err, conn.Close())
}

func idle(t task) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGHUP)
	tell, brief, stubborn := true, false, false
	for _, arg := range t.Args[1:] {
		name, value, _ := strings.Cut(arg, "=")
		switch name {
		case "--status":
			status, err := strconv.Atoi(value)
			if err != nil {
				die(2, err)
			}
			os.Exit(status)
		case "--unready":
			tell = false
		case "--brief":
			brief = true
		case "--stubborn":
			stubborn = true
		}
	}
	if tell {
		if err := ready(t.Notify); err != nil {
			die(1, err)
		}
	}
	if brief {
		os.Exit(0)
	}
	for sig := range signals {
		switch {
		case sig == syscall.SIGHUP:
			fmt.Println(IdleReloaded)
		case !stubborn:
			fall(syscall.SIGTERM)
		}
	}
}

func occupy(t task) {
	address := ":" + t.Args[1]
	if t.Loopback != nil {
		address = t.Loopback.bind(address)[0]
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		die(1, err)
	}
	fmt.Print(listening)
	for {
		conn, err := l.Accept()
		if err != nil {
			die(1, err)
		}
		_ = conn.Close()
	}
}
