package scenarios

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/embedded"
)

// A relay is the admin host of a container lab. This machine can reach production, so a
// user's command must not use its network. It runs in an empty embedded lab instead, whose
// hosts have the addresses of the machines and forward some TCP ports to them.
type relay struct {
	lab       *embedded.Lab
	root      string
	listeners []net.Listener
	stop      context.CancelFunc
	running   sync.WaitGroup
}

// relayedPorts are SSH, PostgreSQL, Patroni, and etcd's ports in the inventory.
func (r *Rig) relayedPorts() ([]int, error) {
	g, err := r.group()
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
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	y.stop = stop
	for _, h := range machines.Hosts {
		for _, port := range ports {
			l, err := y.lab.Listen(ctx, netip.AddrPortFrom(netip.MustParseAddr(h), uint16(port)))
			if err != nil {
				return nil, errors.Join(err, y.close())
			}
			y.listeners = append(y.listeners, l)
			y.running.Go(func() {
				for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
					y.running.Go(func() { forward(life, conn.(*net.TCPConn), l.Addr().String()) })
				}
			})
		}
	}
	return y, nil
}

// forward joins a connection to an address, until both sides have closed or ctx ends.
func forward(ctx context.Context, inside *net.TCPConn, address string) {
	defer inside.Close()
	d := net.Dialer{Timeout: 10 * time.Second}
	conn, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		_ = inside.SetLinger(0) // a reset is the nearest thing to a refusal
		return
	}
	outside := conn.(*net.TCPConn)
	defer outside.Close()
	defer context.AfterFunc(ctx, func() { _, _ = inside.Close(), outside.Close() })()
	var both sync.WaitGroup
	for _, way := range [][2]*net.TCPConn{{inside, outside}, {outside, inside}} {
		both.Go(func() {
			_, _ = io.Copy(way[0], way[1]) // the peers notice a broken connection themselves
			_ = way[0].CloseWrite()
		})
	}
	both.Wait()
}

func (y *relay) close() error {
	y.stop()
	for _, l := range y.listeners {
		_ = l.Close() // nothing is buffered in a listener
	}
	y.running.Wait()
	ctx, stop := context.WithTimeout(context.Background(), 30*time.Second)
	defer stop()
	return errors.Join(y.lab.Down(ctx), os.RemoveAll(y.root))
}
