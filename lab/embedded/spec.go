package embedded

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"time"
)

// The hosts that every lab has in addition to those of its inventory. They have an address and
// can run processes, but have no files or services of their own.
const (
	Admin  = "admin"  // where etcdrill runs
	Client = "client" // where the load runs
)

var (
	// ErrNoUserNamespaces means that the kernel does not let this user create a lab's
	// namespaces. A lab with Spec.Loopback needs none.
	ErrNoUserNamespaces = errors.New("this user may not create the namespaces of a lab: " +
		"run as root, or allow them with " +
		"sysctl -w kernel.unprivileged_userns_clone=1 (older Debian), " +
		"sysctl -w user.max_user_namespaces=10000 user.max_net_namespaces=10000 (RHEL), " +
		"sysctl -w kernel.apparmor_restrict_unprivileged_userns=0 (Ubuntu 23.10 and newer), " +
		"or --security-opt seccomp=unconfined (Docker); lab:doctor shows which one applies")
	// ErrGone means that the lab has stopped: its supervisor does not answer.
	ErrGone = errors.New("lab is gone")
	// ErrNoHost means that the lab has no host of that name.
	ErrNoHost = errors.New("lab has no such host")
	// ErrPoweredOff means that a host is powered off.
	ErrPoweredOff = errors.New("host is powered off")
)

// A Spec specifies the lab to create.
type Spec struct {
	Root      string    // directory of labs: absolute; created if missing
	Name      string    // a plain file name; default is the first free of lab1, lab2, ...
	Hosts     []string  // IP addresses, as in the inventory
	Inventory []byte    // copied into the lab, with a first line that names the lab
	Keep      bool      // keep the lab after its creator exits
	Seed      int64     // random seed for link faults
	Started   time.Time // start time reported in Info; default now

	// Instances is the number of further hosts like Client, which InstanceHost names.
	Instances int

	// Executable is a binary whose main function calls Main. The default is the running
	// binary.
	Executable string

	// Versions maps versions to real, statically linked etcd binaries, in addition to the etcd
	// that is linked into Executable. Version is the version to install on the hosts. The
	// default is the linked one.
	Versions map[string]string
	Version  string
	// Environment holds additional NAME=value variables for the services of every host.
	Environment []string
	// Mounts are directories on every host that are treated as mount points, so they cannot be
	// renamed.
	Mounts []string
	// Disks puts every host's data directory on a disk that supports fault injection and loses
	// unsynced writes at power off. It requires root; check with baddisk.Possible.
	Disks bool
	// DataDir is the directory that Disks applies to. The default is Pigsty's.
	DataDir string
	// Loopback makes a lab that needs no namespaces and no privileges. Its hosts have
	// loopback addresses in place of those in Hosts and Inventory (see Info.Here). Link
	// and Disk return errors.ErrUnsupported, and Disks is ignored.
	Loopback bool
	// Renumber gives the hosts of a lab with namespaces other addresses too. A client outside of the lab
	// that follows the member list then does not reach the hosts of the inventory.
	Renumber bool
	// TimerSlack is how late the timers of the lab's processes may fire, so that the kernel can
	// combine their wake-ups. Zero keeps the setting of this process, usually 50 µs.
	TimerSlack time.Duration
}

// Info describes a lab.
type Info struct {
	Name      string
	Dir       string
	Socket    string // control socket
	Inventory string // path of the lab's inventory
	Hosts     []string
	Addresses map[string][]netip.Addr // of all hosts, Admin and Client included
	Started   time.Time
	UID       int    // user ID outside the lab
	UserSpace bool   // the lab has a user namespace of its own
	Kernel    string // kernel release

	// Loopback is set for a lab without namespaces. Its addresses, and those of a renumbered lab, are in Range, which has
	// a /24 for each of the inventory's Networks, in their order.
	Loopback bool           `json:",omitempty"`
	Range    netip.Prefix   `json:",omitzero"`
	Networks []netip.Prefix `json:",omitempty"`

	PID   int  `json:"-"` // the supervisor's PID in the reader's namespace; 0 if it does not respond
	Alive bool `json:"-"` // at least one process of the lab is running
}

// A Lab is a running lab.
type Lab struct {
	socket string
	info   Info
}

// inventoryMark is the prefix of the first line of a lab's inventory. The control socket's
// path follows it.
const inventoryMark = "# etcdrill lab: "

// SetInventory replaces the lab's inventory. The content is as Spec.Inventory.
func (l *Lab) SetInventory(content []byte) error { return l.info.writeInventory(content) }

func (i Info) writeInventory(content []byte) error {
	if err := os.WriteFile(i.Inventory, []byte(inventoryMark+i.Socket+"\n"+i.Here(string(content))), 0o600); err != nil {
		return fmt.Errorf("write the lab's inventory: %w", err)
	}
	return nil
}

// SocketOf returns the control socket that a lab's inventory names. It returns false for any
// other inventory.
func SocketOf(inventory []byte) (socket string, ok bool) {
	line, _, _ := strings.Cut(string(inventory), "\n")
	socket, ok = strings.CutPrefix(line, inventoryMark)
	return strings.TrimSpace(socket), ok && strings.TrimSpace(socket) != ""
}
