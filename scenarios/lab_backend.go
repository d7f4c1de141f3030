package scenarios

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/embedded/baddisk"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/layout"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A labBackend is a lab as an environment for running invocations. Faults detect by themselves which
// further capabilities the lab has.
type labBackend interface {
	fault.Lab
	Kind() string // kind of lab, as in -lab
	Dir() string  // the lab's directory on this machine
	Inventory() string
	// SetInventory replaces the lab's inventory. The content uses the addresses of the invocations.
	SetInventory(content []byte) error
	Hosts() []string // all hosts, including those not in the inventory
	// Here replaces the addresses of the invocations in a text with the lab's own addresses.
	Here(text string) string
	// Connect returns a function that dials from one of the lab's own hosts: the client host
	// or the admin host.
	Connect(at string) func(ctx context.Context, address string) (net.Conn, error)
	// Operate starts a process on the admin host. Surroundings returns the environment
	// variables that an etcdrill process needs in this lab.
	Operate(ctx context.Context, argv, env []string, dir string, stdout, stderr *os.File) (process, error)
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

// A process is a running etcdrill process.
type process interface {
	Done() <-chan struct{}
	Wait() (status int, err error)
	CPU() time.Duration // CPU time used; valid after the process exits
	Signal(sig os.Signal) error
}

// embeddedBackend implements labBackend for an embedded lab.
type embeddedBackend struct{ *embedded.Lab }

func (c embeddedBackend) Kind() string {
	if c.Info().Loopback {
		return loopbackLab
	}
	return embeddedLab
}

func (c embeddedBackend) Dir() string             { return c.Info().Dir }
func (c embeddedBackend) Inventory() string       { return c.Info().Inventory }
func (c embeddedBackend) Hosts() []string         { return c.Info().Hosts }
func (c embeddedBackend) Here(text string) string { return c.Info().Here(text) }

func (c embeddedBackend) Connect(at string) func(ctx context.Context, address string) (net.Conn, error) {
	return c.DialContext(c.Here(at))
}

// BearsLink implements fault.Choosy.
func (c embeddedBackend) BearsLink(_, _ fault.Role, _ netswitch.Rule) error {
	return c.needsNamespaces("network")
}

// BearsDisk implements fault.Choosy.
func (c embeddedBackend) BearsDisk(baddisk.Fault) error { return c.needsNamespaces("disk") }

func (c embeddedBackend) needsNamespaces(what string) error {
	if !c.Info().Loopback {
		return nil
	}
	return fmt.Errorf("loopback lab: %s faults need namespaces: %w", what, errors.ErrUnsupported)
}

// loopbackSuffers reports whether a loopback lab supports a fault that a swarm draws.
func loopbackSuffers(f fault.Fault) bool { return f.Band() != fault.Network && !needsDisks(f) }

func (c embeddedBackend) Operate(ctx context.Context, argv, env []string, dir string, stdout, stderr *os.File) (process, error) {
	return c.Exec(ctx, embedded.Admin, argv, env, dir, nil, stdout, stderr)
}

func (c embeddedBackend) Surroundings() map[string]string {
	return map[string]string{"ETCDRILL_INSIDE": c.Info().Socket}
}

func (c embeddedBackend) Read(_ context.Context, name, path string) ([]byte, time.Time, error) {
	at := filepath.Join(c.Root(name), path)
	info, err := os.Stat(at)
	if err != nil {
		return nil, time.Time{}, err
	}
	content, err := os.ReadFile(at)
	return content, info.ModTime(), err
}

func (c embeddedBackend) Glob(_ context.Context, name, pattern string) ([]string, error) {
	return filepath.Glob(filepath.Join(c.Root(name), pattern))
}

func (c embeddedBackend) Fingerprint(_ context.Context, name string) (map[string]string, error) {
	return machine.Fingerprint(c.Root(name))
}

func (c embeddedBackend) Newest(_ context.Context, name string) (newest string, written time.Time, err error) {
	root := c.Root(name)
	err = filepath.WalkDir(root, func(at string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		if rel, _ := filepath.Rel(root, at); rel == "run" || rel == filepath.Join("var", "log") {
			return fs.SkipDir
		}
		info, err := e.Info()
		if err == nil && info.ModTime().After(written) {
			newest, written = at, info.ModTime()
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	if info, gone := os.Stat(filepath.Join(root, host.LockPath)); gone == nil && info.ModTime().After(written) {
		newest, written = host.LockPath, info.ModTime()
	}
	return newest, written, err
}

// Logs concatenates all log files, each preceded by its name.
func (c embeddedBackend) Logs(_ context.Context, name string, to io.Writer) error {
	logs := filepath.Join(c.Root(name), "var", "log")
	return filepath.WalkDir(logs, func(at string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		rel, err := filepath.Rel(logs, at)
		if err != nil {
			return err
		}
		content, err := os.ReadFile(at)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(to, "== %s\n%s", rel, content)
		return err
	})
}

func (c embeddedBackend) Leave(ctx context.Context) error { return c.Down(ctx) }
