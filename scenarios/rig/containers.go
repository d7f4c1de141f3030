package rig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
)

// MachineSpec configures the container lab for scenarios.
type MachineSpec struct {
	Root  string // absolute path of the directory of container labs
	Cache string // absolute path of the directory of etcd binaries
	Path  string // PATH for etcdrill, which needs ssh
	Gate  bool   // see container.Spec.Gate
}

// A Stand is a container lab on which scenarios run one after another. Containers are slow
// to create, so they are reset between scenarios.
type Stand struct {
	Containers *container.Lab
	path       string
	// stocked holds the hosts whose etcd version may differ from that of their image.
	stocked map[string]bool
	// last is the lab as the last scenario used it; nil before the first.
	last *backend.Container
}

// SpareDisk is the size of the spare host's disk, which a fault can fill. The disk is in
// memory, so that host cannot be powered off.
const SpareDisk = 512 << 20

// NewStand starts a container lab. The caller must call RemoveStand.
func NewStand(ctx context.Context, spec MachineSpec, machines []container.MachineSpec, inventory []byte, progress io.Writer) (*Stand, error) {
	if spec.Root == "" || spec.Cache == "" {
		return nil, errors.New("a container lab needs a cache directory: set HOME or XDG_CACHE_HOME")
	}
	lab, err := container.Up(ctx, container.Spec{Root: spec.Root, Cache: spec.Cache, Machines: machines, Inventory: inventory, Gate: spec.Gate, Progress: progress})
	if err != nil {
		return nil, fmt.Errorf("start the container lab: %w", err)
	}
	return &Stand{Containers: lab, path: spec.Path, stocked: map[string]bool{}}, nil
}

// resetScript is a script that removes every trace of etcd from a host, whatever its state. Its
// arguments are the data directories of the next scenario.
const resetScript = `systemctl kill --signal=KILL --kill-whom=all etcd 2>/dev/null
for unit in $(grep -lsE --exclude=etcd.service '^ExecStart=.*bin/etcd( |"|$)' /etc/systemd/system/*.service); do
	systemctl disable --now "${unit##*/}" 2>/dev/null
	rm -rf "$unit" "$unit.d"
done
systemctl unmask etcd 2>/dev/null
systemctl disable --now etcd 2>/dev/null
rm -rf /etc/etcd /etc/systemd/system/etcd.service /etc/systemd/system/etcd.service.d /etc/profile.d/etcdctl.sh /run/etcdrill.lock /etc/pki/infra.* /etc/pki/ca.crt /usr/bin/etcd-*
` + removeStubs + `
find /data -mindepth 1 -delete
for dir; do [ ! -d "$dir" ] || find "$dir" -mindepth 1 -delete; done
systemctl daemon-reload && systemctl reset-failed`

// build resets the containers, installs the inventory of a scenario, and provides the
// scenario's etcd versions as packages.
func (st *Stand) build(ctx context.Context, spec Spec) (*Rig, error) {
	hosts, err := HostsOf(spec)
	if err != nil {
		return nil, err
	}
	group, err := ParseGroup(spec.Inventory, spec.Group)
	if err != nil {
		return nil, err
	}
	dirs := []string{group.DataDir, group.WALDir}
	for _, h := range group.Hosts {
		dirs = append(dirs, h.DataDir, h.WALDir)
	}
	info := st.Containers.Info()
	began := time.Now()
	var used []string
	offered := append(slices.Sorted(maps.Keys(spec.Versions)), image.DefaultEtcd)
	var clearing sync.WaitGroup
	errs := make([]error, len(info.Machines))
	for i, m := range st.Containers.Machines() {
		plays := slices.Contains(hosts, m.Info().For)
		if plays {
			used = append(used, m.Host())
			st.stocked[m.Host()] = st.stocked[m.Host()] || spec.Version != ""
		}
		restock := plays && st.stocked[m.Host()]
		clearing.Go(func() {
			if errs[i] = st.resetHost(ctx, m, dirs); errs[i] == nil && restock {
				errs[i] = m.Stock(ctx, cmp.Or(spec.Version, image.DefaultEtcd), offered...)
			}
		})
	}
	clearing.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	st.last = nil
	beside := filepath.Dir(info.Inventory)
	for _, name := range []string{"files", ".etcdrill", "elsewhere", layoutFile, fault.JournalName} {
		if err := os.RemoveAll(filepath.Join(beside, name)); err != nil {
			return nil, err
		}
	}
	if _, err := st.Containers.Furnish(spec.Inventory); err != nil {
		return nil, err
	}
	if st.last, err = backend.OpenContainer(st.Containers, used, began, st.path); err != nil {
		return nil, err
	}
	st.last.OpenTunnels(ctx)
	return &Rig{Group: spec.Group, Executable: spec.Executable, Backend: st.last}, nil
}

func (st *Stand) resetHost(ctx context.Context, m *container.Machine, dirs []string) error {
	if _, err := m.Heal(ctx); err != nil {
		return err
	}
	if err := m.Power(ctx, true); err != nil {
		return err
	}
	if m.Info().Role == image.Database && st.last != nil {
		if err := postgres.Remove(ctx, m); err != nil {
			return err
		}
	}
	_, err := m.Run(ctx, append([]string{"/bin/sh", "-c", resetScript, "sh"}, dirs...)...)
	if err != nil || st.last == nil {
		return err
	}
	return st.last.ClearLayout(ctx, m)
}

// RemoveStand removes the containers.
func RemoveStand(ctx context.Context, st *Stand) error {
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer stop()
	return st.Containers.Down(ctx)
}

// NewStandFor makes the machines of one rig.
func NewStandFor(ctx context.Context, spec MachineSpec, rig Spec, progress io.Writer) (*Stand, error) {
	hosts, err := HostsOf(rig)
	if err != nil {
		return nil, err
	}
	var machines []container.MachineSpec
	for _, h := range hosts {
		m := container.MachineSpec{Host: h}
		if slices.Contains(PostgresHosts(rig.Inventory, rig.Group), h) {
			m.Role = image.Database
		}
		if rig.Disks {
			m.Disk = SpareDisk
		}
		machines = append(machines, m)
	}
	return NewStand(ctx, spec, machines, rig.Inventory, progress)
}
