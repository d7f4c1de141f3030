package interactive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// ErrNotInLab means that an inventory or a host does not belong to a lab.
var ErrNotInLab = errors.New("not part of a lab")

// A RunningLabSpec says which lab to open.
type RunningLabSpec struct {
	Inventory  string // path of the lab's inventory
	Group      string // its etcd group; empty if it has only one
	Executable string // the etcdrill binary
	// User and Password log in to etcd, as ETCDCTL_USER and ETCDCTL_PASSWORD do. By
	// default, the inventory's password for root is used, if it has one.
	User, Password string
}

// A RunningLab is a lab of either kind that lab:up has created, opened for work by hand.
type RunningLab struct {
	name string
	rig  *rig.Rig
	env  map[string]string // etcdctl's login
}

// OpenRunningLab opens the lab that an inventory belongs to. Any other inventory gives
// ErrNotInLab. The caller must close the lab, which leaves it running.
func OpenRunningLab(ctx context.Context, spec RunningLabSpec) (*RunningLab, error) {
	content, err := os.ReadFile(spec.Inventory)
	if err != nil {
		return nil, fmt.Errorf("inventory is %w: %w", ErrNotInLab, err)
	}
	l := &RunningLab{rig: &rig.Rig{Executable: spec.Executable}, env: map[string]string{}}
	if socket, ok := embedded.SocketOf(content); ok {
		if l.rig.Lab, err = embedded.OpenSocket(ctx, socket); err != nil {
			return nil, fmt.Errorf("open the lab of %s: %w", spec.Inventory, err)
		}
		l.name, l.rig.Backend = l.rig.Lab.Info().Name, backend.Embedded{Lab: l.rig.Lab}
	} else if dir, ok := container.DirOf(content); ok {
		g, err := openMachines(ctx, dir)
		if err != nil {
			return nil, fmt.Errorf("open the lab of %s: %w", spec.Inventory, err)
		}
		l.name, l.rig.Backend = g.Lab.Info().Name, g
	} else {
		return nil, fmt.Errorf("inventory %s is %w", spec.Inventory, ErrNotInLab)
	}
	if err := l.readInventory(spec); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

func openMachines(ctx context.Context, dir string) (*backend.Container, error) {
	lab, err := container.Open(ctx, dir)
	if err != nil {
		return nil, err
	}
	return backend.OpenContainer(lab, lab.Info().Hosts, lab.Info().Started, "")
}

// readInventory finds the layout, the group and the login.
func (l *RunningLab) readInventory(spec RunningLabSpec) error {
	inv, err := inventory.Read(l.rig.Inventory())
	if err != nil {
		return err
	}
	if l.rig.Layout, err = rig.LayoutIn(l.rig.Backend.Dir()); err != nil {
		return err
	}
	if l.rig.Group, err = inv.Choose(spec.Group); err != nil {
		return err
	}
	g, err := inv.Group(l.rig.Group)
	if err != nil {
		return err
	}
	user, password := g.Login(spec.User, spec.Password)
	if password != "" {
		l.env["ETCDCTL_USER"], l.env["ETCDCTL_PASSWORD"] = user, password
	}
	if l.rig.Password = g.RootPassword; user == rig.RootUser {
		l.rig.Password = password
	}
	return nil
}

// Close releases the connections to the lab.
func (l *RunningLab) Close() error {
	if g, ok := l.rig.Backend.(*backend.Container); ok {
		return g.Leave(context.Background())
	}
	return nil
}

// host returns the lab's name for a host, which may be given by its host name or by its address
// in the inventory that the lab was made from.
func (l *RunningLab) host(name string) (string, error) {
	hosts := l.rig.Backend.Hosts()
	for _, h := range []string{l.rig.Address(name), l.rig.Backend.Here(name)} {
		if slices.Contains(hosts, h) {
			return h, nil
		}
	}
	return "", fmt.Errorf("host %s is %w: lab %s has %s", name, ErrNotInLab, l.name, strings.Join(hosts, ", "))
}

// Logs writes etcd's log of a host, or with an empty name that of every host, with
// the host before each line. If last is positive, it writes only that many lines per host.
func (l *RunningLab) Logs(ctx context.Context, name string, last int, to io.Writer) error {
	hosts := l.rig.Backend.Hosts()
	if name != "" {
		h, err := l.host(name)
		if err != nil {
			return err
		}
		hosts = []string{h}
	}
	for _, h := range hosts {
		var log bytes.Buffer
		if err := l.etcdLog(ctx, h, &log); err != nil {
			return fmt.Errorf("read the logs of %s: %w", h, err)
		}
		lines := slices.Collect(strings.Lines(log.String()))
		if last > 0 {
			lines = lines[max(0, len(lines)-last):]
		}
		for _, line := range lines {
			if name == "" {
				line = h + " " + line
			}
			if _, err := fmt.Fprintln(to, strings.TrimSuffix(line, "\n")); err != nil {
				return err
			}
		}
	}
	return nil
}

// etcdLog writes a host's log in order of time. An embedded host has a file per service.
func (l *RunningLab) etcdLog(ctx context.Context, name string, to *bytes.Buffer) error {
	if l.rig.Lab == nil {
		return l.rig.Backend.Logs(ctx, name, to)
	}
	content, _, err := l.rig.Backend.Read(ctx, name, "/var/log/journal-"+config.UnitName+".log")
	if to.Write(content); errors.Is(err, fs.ErrNotExist) {
		return nil // etcd has never run there
	}
	return err
}
