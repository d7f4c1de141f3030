//go:build linux

package embedded

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// withinNamespace runs a function in the network namespace of a host.
func (s *supervisor) withinNamespace(name string, f func() error) error {
	n, err := s.node(name)
	if err != nil {
		return err
	}
	if n.lab != nil { // f would see the connections of this machine
		return fmt.Errorf("the hosts of a loopback lab have no network of their own: %w", errors.ErrUnsupported)
	}
	return n.within(f)
}

func (s *supervisor) connections(r request) (all []Connection, err error) {
	err = s.withinNamespace(r.At, func() (err error) {
		all, err = establishedConnections()
		return err
	})
	return all, err
}

// establishedConnections lists those of the calling thread's namespace.
func establishedConnections() (all []Connection, err error) {
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		sockets, err := netlink.SocketDiagTCPInfo(family)
		if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
			return nil, fmt.Errorf("list the connections: %w", err)
		}
		for _, socket := range sockets {
			if id := socket.InetDiagMsg.ID; socket.InetDiagMsg.State == netlink.TCP_ESTABLISHED && socket.TCPInfo != nil {
				all = append(all, Connection{
					Local:    addrPort(id.Source, id.SourcePort),
					Remote:   addrPort(id.Destination, id.DestinationPort),
					Received: socket.TCPInfo.Bytes_received,
				})
			}
		}
	}
	return all, nil
}

func addrPort(ip net.IP, port uint16) netip.AddrPort {
	a, _ := netip.AddrFromSlice(ip) // the kernel's addresses are valid
	return netip.AddrPortFrom(a.Unmap(), port)
}

func (s *supervisor) resetConnections(r request) (reset []Connection, err error) {
	err = s.withinNamespace(r.At, func() error {
		all, err := establishedConnections()
		if err != nil {
			return err
		}
		for _, c := range all {
			if c.Remote.Addr() != r.Address.Addr() {
				continue
			}
			switch err := netlink.SocketDestroy(net.TCPAddrFromAddrPort(c.Local), net.TCPAddrFromAddrPort(c.Remote)); {
			case err == nil:
				reset = append(reset, c)
			case errors.Is(err, unix.ENOENT): // it has been closed since
			case errors.Is(err, unix.EOPNOTSUPP), errors.Is(err, netlink.ErrNotImplemented):
				return fmt.Errorf("a reset needs IPv4, and a kernel with CONFIG_INET_DIAG_DESTROY: %w", errors.ErrUnsupported)
			default:
				return fmt.Errorf("reset the connection to %s: %w", c.Remote, err)
			}
		}
		return nil
	})
	return reset, err
}
