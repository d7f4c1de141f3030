package embedded

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
)

// confineRole is argv[0] of the process that sets up the mounts of a Confined command. Where it
// can, the supervisor does that itself in place of starting the process.
const confineRole = "etcdrill-confine"

// ToolsDir is where a Confined command finds its Tools.
const ToolsDir = "/run/lab"

// MachineDir is where a Confined command with Programs finds this machine's /usr, as MachineDir/usr.
const MachineDir = ToolsDir + "/machine"

// HostBinDir is where a Confined command with Programs finds the host's own /usr/bin.
const HostBinDir = ToolsDir + "/host-bin"

// Confined is a user's command that runs in a lab and must not change this machine by
// accident. It is no defence against a hostile program.
//
// On Admin, and on the host of an instance, it sees this machine's files, read-only except for Dir, Writable and the
// temporary directories. Its /run is empty, so it cannot reach systemd or Docker. On any
// other host it sees the host's own files, with this machine's programs in /usr.
// Everywhere it has a /dev of its own, and cannot mount or change the kernel's settings.
type Confined struct {
	Host     string
	Argv     []string // Argv[0] is looked up in the PATH of Env
	Env      []string `json:"-"`
	Dir      string   // absolute
	Writable []string // absolute directories; only on Admin
	// Tools is a directory of this machine, which the command sees as ToolsDir.
	Tools string
	// Executable is a binary that calls Main. The command sees it in place of Program,
	// which is a file in Tools.
	Executable, Program string
	// HostsFile, if set, is a file of this machine that the command sees as /etc/hosts on Admin.
	HostsFile string
	// Replace maps existing paths, without symbolic links, to the files or directories of this
	// machine that the command sees in their place on Admin. It may write to them.
	Replace map[string]string
	// Programs, if set, is a directory of this machine that the command sees as /usr/bin and
	// /usr/sbin on a host. /usr/local and the unit files in /usr are then the host's own.
	Programs string
	// User is the user of the host whose rights to files the command has. Empty is root.
	User string
	// Terminal makes standard input, a pseudo-terminal, the controlling terminal.
	Terminal bool
}

// A confinement is the argument of confineRole.
type confinement struct {
	Confined
	Root string // of the host; empty on Admin
}

// Confine starts a confined command, as Exec does. If its mounts cannot be set up, it
// says why on stderr and exits with status 125.
func (l *Lab) Confine(ctx context.Context, c Confined, stdin, stdout, stderr *os.File) (*Process, error) {
	arg := confinement{Confined: c}
	switch {
	case len(c.Argv) == 0:
		return nil, errors.New("exec without a command")
	case l.info.Loopback:
		return nil, fmt.Errorf("a loopback lab cannot keep a command away from this machine's files and services; lab:doctor says how to allow namespaces: %w", errors.ErrUnsupported)
	case slices.Contains(l.info.Hosts, c.Host):
		arg.Root = l.Root(c.Host)
	case l.info.Addresses[c.Host] == nil:
		return nil, fmt.Errorf("%w: %s", ErrNoHost, c.Host)
	}
	return l.exec(ctx, c.Host, c.Executable, []string{confineRole, string(encode(arg))}, c.Env, "/", stdin, stdout, stderr)
}

// confineMain is the main function of confineRole. It returns only if it fails.
func confineMain(args []string) int {
	var c confinement
	err := errors.New(confineRole + " is started by a lab only")
	if len(args) == 1 && json.Unmarshal([]byte(args[0]), &c) == nil {
		err = c.exec()
	}
	fmt.Fprintln(os.Stderr, "etcdrill: start a command in the lab:", err)
	return 125
}

// SignalGroup sends a signal to the process and to the children in its process group.
// A process that has ended gives os.ErrProcessDone.
func (p *Process) SignalGroup(sig syscall.Signal) error {
	if err := p.Signal(syscall.Signal(0)); err != nil {
		return err
	}
	if p.pid <= 1 { // its number is not known here
		return p.Signal(sig)
	}
	if err := syscall.Kill(-p.pid, sig); !errors.Is(err, syscall.ESRCH) {
		return err
	}
	return os.ErrProcessDone
}

// Listen listens on an IPv4 address and TCP port of a host, for a server outside the lab.
func (l *Lab) Listen(ctx context.Context, at netip.AddrPort) (net.Listener, error) {
	conn, err := l.dial(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	_, files, err := l.over(ctx, conn, request{Op: opSocket, At: at.Addr().String()})
	defer closeAll(files)
	if err == nil && (len(files) != 1 || !at.Addr().Is4()) {
		err = errors.New("the lab gave no IPv4 socket")
	}
	if err == nil {
		err = syscall.Bind(int(files[0].Fd()), &syscall.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())})
	}
	if err == nil {
		err = syscall.Listen(int(files[0].Fd()), syscall.SOMAXCONN)
	}
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", at, err)
	}
	return net.FileListener(files[0])
}
