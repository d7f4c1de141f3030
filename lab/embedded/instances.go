package embedded

import (
	"context"
	"net/netip"
	"strconv"
)

// InstanceHost returns the name of the host for the nth instance of a user's client, counted from 1.
func InstanceHost(n int) string { return "instance-" + strconv.Itoa(n) }

// A Connection is an established TCP connection of a host.
type Connection struct {
	Local, Remote netip.AddrPort
	Received      uint64 // bytes
}

// Connections lists the connections of a host.
func (l *Lab) Connections(ctx context.Context, at string) ([]Connection, error) {
	r, err := l.ask(ctx, request{Op: opConnections, At: at})
	return r.Connections, err
}

// ResetConnections aborts the IPv4 connections of a host to an address, and returns them. The other end
// gets a TCP reset. The error wraps errors.ErrUnsupported if the kernel cannot do that.
func (l *Lab) ResetConnections(ctx context.Context, at string, to netip.Addr) ([]Connection, error) {
	r, err := l.ask(ctx, request{Op: opReset, At: at, Address: netip.AddrPortFrom(to, 0)})
	return r.Connections, err
}
