package backend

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
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/sop/host"
)

// Embedded implements Lab for an embedded lab.
type Embedded struct{ *embedded.Lab }

// Host implements Lab.
func (c Embedded) Host(name string) host.Host { return c.Console(name) }

// HostFromAdmin implements Lab.
func (c Embedded) HostFromAdmin(name string) host.Host { return c.Lab.Host(name) }

// Kind implements Lab.
func (c Embedded) Kind() string {
	if c.Info().Loopback {
		return LoopbackKind
	}
	return EmbeddedKind
}

// Dir implements Lab.
func (c Embedded) Dir() string { return c.Info().Dir }

// Inventory implements Lab.
func (c Embedded) Inventory() string { return c.Info().Inventory }

// Hosts implements Lab.
func (c Embedded) Hosts() []string { return c.Info().Hosts }

// Here implements Lab.
func (c Embedded) Here(text string) string { return c.Info().Here(text) }

// Connect implements Lab.
func (c Embedded) Connect(at string) func(ctx context.Context, address string) (net.Conn, error) {
	return c.DialContext(c.Here(at))
}

// BearsLink implements fault.Choosy.
func (c Embedded) BearsLink(_, _ fault.Role, _ netswitch.Rule) error {
	return c.needsNamespaces("network")
}

// BearsDisk implements fault.Choosy.
func (c Embedded) BearsDisk(baddisk.Fault) error { return c.needsNamespaces("disk") }

func (c Embedded) needsNamespaces(what string) error {
	if !c.Info().Loopback {
		return nil
	}
	return fmt.Errorf("loopback lab: %s faults need namespaces: %w", what, errors.ErrUnsupported)
}

// Operate implements Lab.
func (c Embedded) Operate(ctx context.Context, argv, env []string, dir string, stdout, stderr *os.File) (Process, error) {
	return c.Exec(ctx, embedded.Admin, argv, env, dir, nil, stdout, stderr)
}

// Surroundings implements Lab.
func (c Embedded) Surroundings() map[string]string {
	return map[string]string{"ETCDRILL_INSIDE": c.Info().Socket}
}

// Read implements Lab.
func (c Embedded) Read(_ context.Context, name, path string) ([]byte, time.Time, error) {
	at := filepath.Join(c.Root(name), path)
	info, err := os.Stat(at)
	if err != nil {
		return nil, time.Time{}, err
	}
	content, err := os.ReadFile(at)
	return content, info.ModTime(), err
}

// Glob implements Lab.
func (c Embedded) Glob(_ context.Context, name, pattern string) ([]string, error) {
	return filepath.Glob(filepath.Join(c.Root(name), pattern))
}

// Fingerprint implements Lab.
func (c Embedded) Fingerprint(_ context.Context, name string) (map[string]string, error) {
	return machine.Fingerprint(c.Root(name))
}

// Newest implements Lab.
func (c Embedded) Newest(_ context.Context, name string) (newest string, written time.Time, err error) {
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
func (c Embedded) Logs(_ context.Context, name string, to io.Writer) error {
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

// Leave implements Lab.
func (c Embedded) Leave(ctx context.Context) error { return c.Down(ctx) }

// PrepareForLayout implements Lab.
func (c Embedded) PrepareForLayout(ctx context.Context, h layout.Host, hosts string) error {
	_, err := host.DoAll(ctx, c.Host(h.Address), []host.Act{
		host.WriteFile{Path: "/etc/hostname", Content: []byte(h.Hostname + "\n"), Mode: 0o644},
		host.WriteFile{Path: "/etc/hosts", Content: []byte(hosts), Mode: 0o644},
	})
	return err
}
