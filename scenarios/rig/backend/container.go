package backend

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// Container implements Lab for a container lab, for one scenario. etcdrill and the
// clients are processes on this machine, so no fault can be injected between them and the lab.
type Container struct {
	Lab *container.Lab

	path       string
	ssh        *ssh.Client // used by checks and faults
	inventory  *inventory.Inventory
	hosts      []string
	began      time.Time
	withLayout []string // hosts that were prepared for a layout

	mu      sync.Mutex
	links   map[netswitch.Link]netswitch.Rule
	hits    map[netswitch.Link]int64 // packets dropped by filters that were since replaced
	refused map[string]int64         // writes refused by a full disk, by host
	off     map[string]bool          // hosts that are powered off
}

// OpenContainer connects to the given hosts of a running container lab, whose inventory must
// be in place. Logs begin at the time since. path is the PATH of etcdrill processes, or empty
// for the default. Leave closes the connections, and the lab keeps running.
func OpenContainer(lab *container.Lab, hosts []string, since time.Time, path string) (*Container, error) {
	g := &Container{Lab: lab, path: path, hosts: hosts, began: since,
		links: map[netswitch.Link]netswitch.Rule{}, hits: map[netswitch.Link]int64{}, refused: map[string]int64{}, off: map[string]bool{}}
	var err error
	if g.inventory, err = inventory.Read(g.Inventory()); err != nil {
		return nil, err
	}
	if g.ssh, err = ssh.New(ssh.Config{}); err != nil {
		return nil, err
	}
	return g, nil
}

// OpenTunnels connects to all hosts in advance if the lab is reached through a gate. Two SSH
// handshakes may take longer than a client waits for a connection.
func (g *Container) OpenTunnels(ctx context.Context) {
	if g.Lab.Info().Gate == "" {
		return
	}
	var all []inventory.Host
	for _, h := range g.hosts {
		all = append(all, g.inventory.Host(h))
	}
	g.ssh.Through(ctx, all)
}

// Kind implements Lab.
func (g *Container) Kind() string { return ContainerKind }

// Dir implements Lab.
func (g *Container) Dir() string { return g.Lab.Info().Dir }

// Inventory implements Lab.
func (g *Container) Inventory() string { return g.Lab.Info().Inventory }

// Hosts implements Lab.
func (g *Container) Hosts() []string { return slices.Clone(g.hosts) }

// Here implements Lab.
func (g *Container) Here(text string) string { return g.Lab.Info().Here(text) }

// SetInventory implements Lab.
func (g *Container) SetInventory(content []byte) error {
	_, err := g.Lab.Furnish(content)
	return err
}

// Host implements Lab.
func (g *Container) Host(name string) host.Host {
	spec, err := ssh.SpecOf(g.inventory.Host(name))
	if err != nil {
		return Unreachable(name, err)
	}
	return g.ssh.Host(spec)
}

// HostFromAdmin implements Lab. No fault cuts a container off from this machine.
func (g *Container) HostFromAdmin(name string) host.Host { return g.Host(name) }

// Connect implements Lab. A connection from a host of the lab is tunneled through SSH, so
// that members see that host's address. If the lab is reached through a gate, all connections
// are tunneled.
func (g *Container) Connect(at string) func(ctx context.Context, address string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		name := g.Here(at)
		if !slices.Contains(g.hosts, name) && g.Lab.Info().Gate != "" {
			name, _, _ = net.SplitHostPort(address)
			if !slices.Contains(g.hosts, name) {
				return nil, fmt.Errorf("dial %s: it is not a host of the lab", address)
			}
		}
		if slices.Contains(g.hosts, name) {
			return g.ssh.Through(ctx, []inventory.Host{g.inventory.Host(name)})(ctx, address)
		}
		var d net.Dialer
		return d.DialContext(ctx, "tcp", address)
	}
}

// Surroundings implements Lab.
func (g *Container) Surroundings() map[string]string {
	if g.path == "" {
		return nil
	}
	return map[string]string{"PATH": g.path}
}

// Leave implements Lab.
func (g *Container) Leave(context.Context) error { return g.ssh.Close() }
