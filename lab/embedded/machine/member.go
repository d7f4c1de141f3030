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
	"strconv"
	"strings"
	"syscall"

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
		runEtcd(t, owners)
		os.Exit(0)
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

// exitBySignal terminates this process with the given signal.
func exitBySignal(sig syscall.Signal) {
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
			exitBySignal(syscall.SIGTERM)
		}
	}
}
