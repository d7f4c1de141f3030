package rig

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/embedded"
)

// A relay is the admin host of a container lab. This machine can reach production, so a
// user's command must not use its network. It runs in an empty embedded lab instead, whose
// hosts have the addresses of the machines and forward some TCP ports to them.
type relay struct {
	lab        *embedded.Lab
	root       string
	forwarders []*Forwarder
}

// relayedPorts are SSH, PostgreSQL, Patroni, and etcd's ports in the inventory.
func (r *Rig) relayedPorts() ([]int, error) {
	g, err := r.InventoryGroup()
	if err != nil {
		return nil, err
	}
	ports := []int{22, 5432, 8008, g.ClientPort, g.PeerPort}
	for _, h := range g.Hosts {
		ports = append(ports, h.ClientPort, h.PeerPort)
	}
	slices.Sort(ports)
	return slices.Compact(ports), nil
}

func (r *Rig) openRelay(ctx context.Context, machines container.Info) (*relay, error) {
	if machines.Gate != "" {
		return nil, fmt.Errorf("lab %s has no admin host, because its Docker engine is remote: use -host=", machines.Name)
	}
	ports, err := r.relayedPorts()
	if err != nil {
		return nil, err
	}
	y := &relay{}
	if y.root, err = os.MkdirTemp("", "etcdrill-admin-"); err != nil {
		return nil, err
	}
	if y.lab, err = embedded.Up(ctx, embedded.Spec{Root: y.root, Hosts: machines.Hosts, Executable: r.Executable}); err != nil {
		return nil, errors.Join(fmt.Errorf("create the admin host: %w", err), os.RemoveAll(y.root))
	}
	dialer := net.Dialer{Timeout: 10 * time.Second}
	for _, h := range machines.Hosts {
		for _, port := range ports {
			l, err := y.lab.Listen(ctx, netip.AddrPortFrom(netip.MustParseAddr(h), uint16(port)))
			if err != nil {
				return nil, errors.Join(err, y.close())
			}
			dial := func(ctx context.Context) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", l.Addr().String()) }
			y.forwarders = append(y.forwarders, Forward(l, dial, plainCopy))
		}
	}
	return y, nil
}

func (y *relay) close() error {
	for _, f := range y.forwarders {
		_ = f.Close() // nothing is buffered in a listener
	}
	ctx, stop := context.WithTimeout(context.Background(), 30*time.Second)
	defer stop()
	return errors.Join(y.lab.Down(ctx), os.RemoveAll(y.root))
}
