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

// MemberName is argv[0] of a process that is to call MemberMain first thing.
const MemberName = "etcdrill-member"

// MemberMain is the main function of a process on a machine: mostly a member,
// which changes its root and runs etcd there. It takes the arguments after
// argv[0], as Machine writes them, and does not return.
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
	// Only now, in the process itself: a binary that is not static could not
	// be executed with its root changed already.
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
		idle(t)
	case roleExec:
		err := syscall.Exec(t.Args[0], t.Args, t.Env)
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w: the program or its dynamic loader is missing; a lab host runs only statically linked programs", err)
		}
		die(exitExec, fmt.Errorf("execute %s: %w", t.Args[0], err))
	}
	die(2, fmt.Errorf("unknown role %q", t.Role))
}

func die(status int, err error) {
	fmt.Fprintf(os.Stderr, "%s: %v\n", MemberName, err)
	os.Exit(status)
}

// beginsLog says why a member could not begin its log on a real host, where that is in a
// directory of its own. etcd makes another one beside it, deletes it with all that is in
// it, and renames the other: in here all of that is ours, and nothing is mounted.
func beginsLog(t task, owners *owners, dir string) error {
	if dir == "" || wal.Exist(dir) {
		return nil
	}
	dir = filepath.Clean(t.onHost(dir))
	mine := func(name string) bool { return t.User == "" || t.User == "root" || owners.of(name).User == t.User }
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
	if slices.Contains(t.Mounts, dir) {
		return &fs.PathError{Op: "unlinkat", Path: dir, Err: syscall.EBUSY}
	}
	return nil
}

// serve is etcd's own main function, as far as it concerns a server that is
// configured by a file: the same order of events, the same exit statuses.
func serve(t task, owners *owners) {
	file := ""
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
	// A lab's passwords guard nothing, and every connection of a user costs one: with
	// etcd's own cost of 10, a fifth of what members with users compute is that.
	cfg.BcryptCost = uint(bcrypt.MinCost)
	e, err := embed.StartEtcd(cfg)
	if err != nil {
		die(1, fmt.Errorf("failed to start: %w", err))
	}
	go writeBehind(e.Server.Cfg.SnapDir(), e.Server.ReadyNotify())
	// Until it is ready, SIGTERM simply ends a real etcd, and so this one.
	select {
	case <-e.Server.ReadyNotify():
	case <-e.Server.StopNotify():
	}
	var interrupted sync.Mutex
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	go func() {
		sig := <-signals
		interrupted.Lock() // for good: the end is by this signal
		cfg.GetLogger().Info("received signal; shutting down", zap.Stringer("signal", sig))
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
	// A server that was removed from its cluster stops by itself, and that is
	// status 0.
	interrupted.Lock()
	os.Exit(0)
}

// writeBehind sends the database that a newcomer receives on to the disk as it comes,
// until the member is ready. etcd syncs it once, at its end, and that is nothing to
// voters on other hosts. Those of a lab have the same disk: their logs would wait for a
// second behind each gibibyte.
func writeBehind(snapDir string, ready <-chan struct{}) {
	for {
		select {
		case <-ready:
			return
		case <-time.After(100 * time.Millisecond):
		}
		coming, _ := filepath.Glob(filepath.Join(snapDir, "tmp*")) // snap.SaveDBFrom names it
		for _, name := range coming {
			if f, err := os.Open(name); err == nil {
				_ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE) // else etcd's own sync does it all
				_ = f.Close()
			}
		}
	}
}

// fall ends this process by a signal.
func fall(sig syscall.Signal) {
	signal.Reset(sig)
	_ = syscall.Kill(os.Getpid(), sig)
	select {}
}

// ready tells the service manager that the service is up.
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
