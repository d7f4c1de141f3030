package rig

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A Rig is a lab with an inventory, on which procedures can run.
type Rig struct {
	Lab   *embedded.Lab // nil for a container lab
	Group string
	// Executable is the etcdrill binary that Command runs. It may be empty if procedures run
	// only in this process.
	Executable string
	// Password is the password of etcd's root user. It is empty if authentication is never
	// enabled.
	Password string

	Backend backend.Lab
	Twin    *TwinHosts      // nil unless a scenario runs on a twin
	Layout  *layout.Cluster // nil if members are installed as Pigsty does it

	etcd string // the binary with which the hosts began; empty for the built-in one

	formerClientURLs map[string]string // by host; see KeepClientURLs
	followed         *followed         // nil for a lab that is used by hand
}

// Spec configures a rig.
type Spec struct {
	Root       string   // absolute path of the directory of labs
	Executable string   // the etcdrill binary; needed only for Rig.Command
	Inventory  []byte   // content of the lab's inventory
	Group      string   // the inventory group; defaults to etcd
	Spares     []string // lab hosts that are not in the inventory
	Seed       int64
	Mounts     []string // directories on every host that cannot be renamed
	Disks      bool     // data directories support disk faults; see embedded.Spec
	Points     bool     // members listen for requests to enable gofail points
	// Crowded means that other labs share the CPUs. Members then run with GOMAXPROCS=1, so
	// that they waste no time waking threads that have no CPU to run on. Timers may be a
	// millisecond late: otherwise Go's runtime polls every 20 µs after each wake-up.
	Crowded bool
	// Version is the etcd version installed on the hosts, or empty for the built-in one.
	// Versions holds the real binaries that the hosts can install as packages.
	Version  string
	Versions map[string]string
	Stand    *Stand // a container lab to use; nil creates an embedded lab
	// Loopback makes an embedded lab without namespaces, whose hosts have other addresses
	// than the inventory's; see embedded.Spec.
	Loopback bool
	Renumber bool // see embedded.Spec
	// Instances is the number of hosts for a user's client. A container lab has none.
	Instances int

	layout   layout.Layout // zero for none
	captured *CapturedTwin // nil for none
}

// Build starts a lab for an inventory. The lab has a host for each host of the group, each of
// the group's client hosts, and each spare.
func Build(ctx context.Context, spec Spec) (*Rig, error) {
	r, err := startLab(ctx, spec)
	if err == nil {
		r.etcd, r.followed = spec.Versions[spec.Version], &followed{members: map[string]*knownMember{}}
	}
	if err == nil && spec.captured != nil {
		if err := spec.captured.Attach(r); err != nil {
			return nil, errors.Join(err, r.Backend.Leave(ctx))
		}
	}
	return r, err
}

func startLab(ctx context.Context, spec Spec) (*Rig, error) {
	if spec.Group == "" {
		spec.Group = "etcd"
	}
	if spec.Stand != nil {
		return spec.Stand.build(ctx, spec)
	}
	hosts, err := HostsOf(spec)
	if err != nil {
		return nil, err
	}
	var environment []string
	if spec.Points {
		environment = []string{fault.PointsEnvironment}
	}
	var slack time.Duration
	if spec.Crowded {
		environment, slack = append(environment, "GOMAXPROCS=1"), time.Millisecond
	}
	lab, err := embedded.Up(ctx, embedded.Spec{
		Root: spec.Root, Hosts: hosts, Inventory: spec.Inventory, Seed: spec.Seed,
		Executable: spec.Executable, Mounts: spec.Mounts, Disks: spec.Disks, DataDir: spec.layout.DataDir,
		Version: spec.Version, Versions: spec.Versions, Environment: environment, Loopback: spec.Loopback,
		Renumber: spec.Renumber, TimerSlack: slack, Instances: spec.Instances,
	})
	if err != nil {
		return nil, fmt.Errorf("start the lab: %w", err)
	}
	return &Rig{Lab: lab, Group: spec.Group, Executable: spec.Executable, Backend: backend.Embedded{Lab: lab}}, nil
}

// HostsOf returns the hosts that the lab of a spec needs.
func HostsOf(spec Spec) ([]string, error) {
	inv, err := inventory.Parse("inventory", spec.Inventory)
	if err != nil {
		return nil, err
	}
	g, err := inv.Group(spec.Group)
	if err != nil {
		return nil, err
	}
	var hosts []string
	for _, h := range g.Hosts {
		if spec.layout.Aliases {
			h.Name = h.Addr
		}
		hosts = append(hosts, h.Name)
	}
	for _, h := range slices.Concat(g.Clients(), spec.Spares) {
		if !slices.Contains(hosts, h) {
			hosts = append(hosts, h)
		}
	}
	return hosts, nil
}

// Inventory returns the path of the lab's inventory.
func (r *Rig) Inventory() string { return r.Backend.Inventory() }

// State returns the directory of journals and snapshots.
func (r *Rig) State() string { return filepath.Join(filepath.Dir(r.Inventory()), ".etcdrill") }

// PKI returns the directory of the lab's CA.
func (r *Rig) PKI() pki.Dir {
	return pki.DirAt(filepath.Join(filepath.Dir(r.Inventory()), "files", "pki"))
}

// ErrInfrastructure means that a check could not be made, because the lab or the check's own tools
// failed.
var ErrInfrastructure = errors.New("the lab failed")

// Pause waits for d, or until ctx ends. Its uses include etcd's HealthInterval and the quiet
// window.
func Pause(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	return wait.Sleep(ctx, d)
}

// MaxOutage is the gap between writes, or between reads, that a busy machine cannot explain. It
// is not a performance target. It detects a run that breaks the quorum, because the quorum
// then stays lost.
const MaxOutage = 10 * time.Second
