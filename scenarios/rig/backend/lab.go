package backend

import (
	"context"
	"io"
	"net"
	"os"
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/sop/host"
)

// The kinds of lab, as -lab= names them.
const (
	EmbeddedKind  = "embedded"
	LoopbackKind  = "loopback"
	ContainerKind = "container"
)

// A Lab is a lab of any kind, in which commands run. Faults detect by themselves which
// further capabilities it has.
type Lab interface {
	// Its method Host is for faults and checks, and reaches a host whichever links are cut.
	fault.Lab
	// HostFromAdmin reaches a host as a procedure does, from the admin host.
	HostFromAdmin(name string) host.Host

	Kind() string // kind of lab, as in -lab
	Dir() string  // the lab's directory on this machine
	Inventory() string
	// SetInventory replaces the lab's inventory. The content uses the addresses of the scenarios.
	SetInventory(content []byte) error
	Hosts() []string // all hosts, including those not in the inventory
	// Here replaces the addresses of the scenarios in a text with the lab's own addresses.
	Here(text string) string
	// Connect returns a function that dials from one of the lab's own hosts: the client host
	// or the admin host.
	Connect(at string) func(ctx context.Context, address string) (net.Conn, error)
	// Operate starts a process on the admin host. Surroundings returns the environment
	// variables that an etcdrill process needs in this lab.
	Operate(ctx context.Context, argv, env []string, dir string, stdout, stderr *os.File) (Process, error)
	Surroundings() map[string]string

	// Read returns the content and modification time of a file on a host. Glob returns the
	// files on a host that match a pattern.
	Read(ctx context.Context, name, path string) ([]byte, time.Time, error)
	Glob(ctx context.Context, name, pattern string) ([]string, error)
	// Fingerprint returns a fingerprint of each file on a host, except for the files that an
	// idle member writes on its own. See machine.Fingerprint.
	Fingerprint(ctx context.Context, name string) (map[string]string, error)
	// Newest returns the most recently written file on a host.
	Newest(ctx context.Context, name string) (path string, written time.Time, err error)
	// Logs writes the service logs of a host.
	Logs(ctx context.Context, name string, to io.Writer) error
	// PrepareForLayout gives a host its name, its /etc/hosts and what else a layout starts from.
	PrepareForLayout(ctx context.Context, h layout.Host, hosts string) error
	// Leave releases the resources of a run.
	Leave(ctx context.Context) error
}

// A Process is a running etcdrill process.
type Process interface {
	Done() <-chan struct{}
	Wait() (status int, err error)
	CPU() time.Duration // CPU time used; valid after the process exits
	Signal(sig os.Signal) error
}
