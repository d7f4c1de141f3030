//go:build linux

package embedded

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/lab/internal/address"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A loopback lab has one /17 of 127.128.0.0/9. The lower half holds a /24 for each /24 of
// the inventory. The upper half mirrors it, with what each host has for its 127.0.0.1.
const (
	loopbackLabs     = 256
	loopbackNetworks = 64
)

// localOf returns what the host with an address has for its 127.0.0.1.
func localOf(a netip.Addr) netip.Addr {
	b := a.As4()
	b[2] += loopbackNetworks
	return netip.AddrFrom4(b)
}

// unroutedRange is reserved for benchmarks (RFC 2544). Container labs have its other half.
const unroutedRange = "198.18.0.0/17"

// moveToLoopback gives the hosts of a labConfig addresses in a range that no other lab has.
// The range is reserved for as long as any process has the returned file open.
func (c *labConfig) moveToLoopback(content []byte) (*os.File, error) {
	i := &c.Info
	for _, n := range c.Nodes {
		if !n.Addrs[0].Is4() {
			return nil, fmt.Errorf("host %s has an IPv6 address, which needs a lab with namespaces: lab:doctor says how to allow them", n.Name)
		}
	}
	c.findNetworks(content)
	if len(i.Networks) > loopbackNetworks {
		return nil, fmt.Errorf("the inventory has addresses in %d /24 networks, and a loopback lab has room for %d: lab:doctor says how to allow namespaces", len(i.Networks), loopbackNetworks)
	}
	reservation, err := i.reserveRange()
	if err != nil {
		return nil, err
	}
	for _, port := range etcdPorts(content) {
		if err := i.checkPort(port); err != nil {
			return nil, errors.Join(fmt.Errorf("%w: stop that program, or allow namespaces as lab:doctor says", err), reservation.Close())
		}
	}
	c.moveIntoRange()
	return reservation, nil
}

// renumber is for Spec.Renumber.
func (c *labConfig) renumber(content []byte) error {
	c.findNetworks(content)
	hasIPv6 := slices.ContainsFunc(c.Nodes, func(n nodeSpec) bool { return !n.Addrs[0].Is4() })
	if hasIPv6 || len(c.Info.Networks) > loopbackNetworks {
		return fmt.Errorf("the lab needs other addresses than the inventory's, and can replace only IPv4 addresses in up to %d /24 networks", loopbackNetworks)
	}
	c.Info.Range = netip.MustParsePrefix(unroutedRange)
	c.moveIntoRange()
	return nil
}

// findNetworks sets Info.Networks, from the nodes and the content of an inventory.
func (c *labConfig) findNetworks(content []byte) {
	i := &c.Info
	note := func(a netip.Addr) (netip.Addr, bool) {
		isMask := a.As4()[0] == 255
		if p := netip.PrefixFrom(a, 24).Masked(); !a.IsLoopback() && !a.IsUnspecified() && !isMask && !slices.Contains(i.Networks, p) {
			i.Networks = append(i.Networks, p)
		}
		return a, false
	}
	for _, n := range c.Nodes {
		if n.Addrs[0].Is4() {
			note(n.Addrs[0])
		}
	}
	address.Replace(content, note)
}

func (c *labConfig) moveIntoRange() {
	i := &c.Info
	for k, n := range c.Nodes {
		a, _ := i.translate(n.Addrs[0])
		c.Nodes[k].Name, c.Nodes[k].Addrs = i.Here(n.Name), []netip.Addr{a}
	}
	for k, h := range i.Hosts {
		i.Hosts[k] = i.Here(h)
	}
}

// reserveRange sets Range to the first one that is free. Abstract socket names make the
// reservation: like loopback addresses they are shared by all users of a network
// namespace, and the kernel frees them.
func (i *Info) reserveRange() (*os.File, error) {
	for n := range loopbackLabs {
		i.Range = netip.PrefixFrom(netip.AddrFrom4([4]byte{127, byte(128 + n/2), byte(n % 2 * 128), 0}), 17)
		conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: "@etcdrill-lab-" + i.Range.String()})
		if errors.Is(err, unix.EADDRINUSE) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("reserve loopback addresses: %w", err)
		}
		defer conn.Close()
		return conn.File()
	}
	return nil, fmt.Errorf("%d loopback labs are running, which is the limit: stop one with lab:down", loopbackLabs)
}

// etcdPorts returns the ports that the members of an inventory listen on.
func etcdPorts(content []byte) (ports []uint16) {
	inv, err := inventory.Parse("of the lab", content)
	if err != nil {
		return nil // whoever uses the inventory reports it
	}
	for _, name := range inv.Groups() {
		if g, err := inv.Group(name); err == nil {
			for _, h := range g.Hosts {
				ports = append(ports, uint16(h.ClientPort), uint16(h.PeerPort))
			}
		}
	}
	return ports
}

// checkPort fails if a program outside the lab listens on a port on all addresses. It
// would answer at the lab's addresses too, and it may be a production service.
func (i Info) checkPort(port uint16) error {
	// With SO_REUSEADDR a bind conflicts with listeners only, and not with another check.
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err == nil {
		defer unix.Close(fd)
		err = errors.Join(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1),
			unix.Bind(fd, &unix.SockaddrInet4{Addr: i.Range.Addr().As4(), Port: int(port)}))
	}
	if err == nil {
		return nil
	}
	if errors.Is(err, unix.EADDRINUSE) {
		return fmt.Errorf("a program outside the lab listens on port %d on all addresses, so a loopback lab cannot use that port", port)
	}
	return fmt.Errorf("a loopback lab cannot use port %d: %w", port, err)
}

// proxyEnvironment keeps processes of a loopback lab on loopback addresses. etcd, etcdctl
// and curl send all other connections to the proxy, at an address where nothing listens.
func (i Info) proxyEnvironment() []string {
	if !i.Loopback {
		return nil
	}
	proxy := "http://" + netip.AddrPortFrom(i.Range.Addr(), 1).String()
	direct := i.Range.String()
	return []string{"HTTP_PROXY=" + proxy, "HTTPS_PROXY=" + proxy, "NO_PROXY=" + direct, "http_proxy=" + proxy, "https_proxy=" + proxy, "no_proxy=" + direct}
}
