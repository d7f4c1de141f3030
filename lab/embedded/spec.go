package embedded

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"time"
)

// The hosts that every lab has beside those of its inventory. They have an
// address and can run processes, but no files or services of their own.
const (
	Admin  = "admin"  // where the operator works
	Client = "client" // where load comes from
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

// A Spec says what lab to make.
type Spec struct {
	Root      string    // directory that holds labs, absolute; made when absent
	Name      string    // of the lab, a file name; empty takes the first free of lab1, lab2, ...
	Hosts     []string  // IP addresses, as in the inventory
	Inventory []byte    // copied into the lab, with a first line that names the lab
	Keep      bool      // the lab outlives its creator; else it ends with it
	Seed      int64     // of the faults of links
	Started   time.Time // what Info tells; zero is now

	// Executable is a binary whose main function calls Main; empty is this
	// one.
	Executable string

	// Versions are real, statically linked etcd binaries by version, beside
	// the one that is linked into Executable; Version is the one that is
	// installed on the hosts, empty is the linked one.
	Versions map[string]string
	Version  string
	// Environment is what the services of every host have in their environment
	// besides, NAME=value each.
	Environment []string
	// Mounts are directories of every host that count as mount points, so that
	// they cannot be renamed.
	Mounts []string
	// Disks puts every host's data directory on a disk that can be hurt, and
	// that loses what was not synced when the power goes. It takes root;
	// baddisk.Possible tells.
	Disks bool
	// Loopback makes a lab that needs no namespaces and no privileges. Its hosts have
	// loopback addresses in place of those in Hosts and Inventory (see Info.Here). Link
	// and Disk return errors.ErrUnsupported, and Disks is ignored.
	Loopback bool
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
	UID       int    // user outside the lab
	UserSpace bool   // the lab has a user namespace of its own
	Kernel    string // release

	// Loopback is set for a lab without namespaces. Its addresses are in Range, which has
	// a /24 for each of the inventory's Networks, in their order.
	Loopback bool           `json:",omitempty"`
	Range    netip.Prefix   `json:",omitzero"`
	Networks []netip.Prefix `json:",omitempty"`

	PID   int  `json:"-"` // of the supervisor, as the reader counts; 0 when it does not answer
	Alive bool `json:"-"` // some process of the lab lives
}

// A Lab is a running lab.
type Lab struct {
	socket string
	info   Info
}

// inventoryMark begins the first line of a lab's inventory; the control socket
// follows.
const inventoryMark = "# etcdrill lab: "

// SetInventory replaces the lab's inventory. The content is as Spec.Inventory.
func (l *Lab) SetInventory(content []byte) error { return l.info.writeInventory(content) }

func (i Info) writeInventory(content []byte) error {
	if err := os.WriteFile(i.Inventory, []byte(inventoryMark+i.Socket+"\n"+i.Here(string(content))), 0o600); err != nil {
		return fmt.Errorf("write the lab's inventory: %w", err)
	}
	return nil
}

// SocketOf finds the control socket that a lab's inventory names. It reports
// false for any other inventory.
func SocketOf(inventory []byte) (socket string, ok bool) {
	line, _, _ := strings.Cut(string(inventory), "\n")
	socket, ok = strings.CutPrefix(line, inventoryMark)
	return strings.TrimSpace(socket), ok && strings.TrimSpace(socket) != ""
}
