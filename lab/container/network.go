package container

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
)

// pool returns the range from which labs take their networks. RFC 2544 reserves these
// addresses for tests, so production does not use them. The lower half of the reserved range
// is avoided, because some proxies use it for fake addresses.
func pool() netip.Prefix { return netip.MustParsePrefix("198.19.0.0/16") }

const block = 24 // prefix length of the networks that are mapped individually

// A mapping maps the inventory's networks to the lab's.
type mapping struct {
	from []netip.Prefix // /24 networks, in the inventory's order
	to   netip.Prefix   // the lab's network, large enough for all of them
}

// networksOf returns the /24 networks that the hosts are in.
func networksOf(hosts []string) ([]netip.Prefix, error) {
	var all []netip.Prefix
	seen := map[netip.Addr]bool{}
	for _, h := range hosts {
		a, err := netip.ParseAddr(h)
		if err != nil || !a.Is4() {
			return nil, fmt.Errorf("host %s is not an IPv4 address, which container labs require; the embedded lab (-kind=embedded) also supports IPv6", h)
		}
		if seen[a] {
			return nil, fmt.Errorf("host %s is listed twice", h)
		}
		seen[a] = true
		p, err := a.Prefix(block)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(all, p) {
			all = append(all, p)
		}
	}
	if len(all) == 0 {
		return nil, errors.New("the lab has no hosts")
	}
	const most = 16
	if len(all) > most {
		return nil, fmt.Errorf("the hosts are in %d networks of /24; a lab has at most %d", len(all), most)
	}
	return all, nil
}

// bits returns the prefix length of a network that holds the given number of blocks.
func bits(blocks int) int {
	b := block
	for n := 1; n < blocks; n *= 2 {
		b--
	}
	return b
}

// nth returns the nth network with the given prefix length in pool.
func nth(pool netip.Prefix, bits, n int) (netip.Prefix, bool) {
	a := pool.Addr().As4()
	v := uint32(a[0])<<24 | uint32(a[1])<<16 | uint32(a[2])<<8 | uint32(a[3])
	v += uint32(n) << (32 - bits)
	p := netip.PrefixFrom(netip.AddrFrom4([4]byte{byte(v >> 24), byte(v >> 16), byte(v >> 8), byte(v)}), bits)
	return p, pool.Contains(p.Addr())
}

// addr maps an address into the lab. It returns false for an address outside the mapped
// networks.
func (m mapping) addr(a netip.Addr) (netip.Addr, bool) {
	for i, from := range m.from {
		if from.Contains(a) {
			p, ok := nth(m.to, block, i)
			b := p.Addr().As4()
			b[3] = a.As4()[3]
			return netip.AddrFrom4(b), ok
		}
	}
	return netip.Addr{}, false
}

// usable returns an error if a is the network address or the broadcast address, which a
// machine cannot have.
func (m mapping) usable(a netip.Addr) error {
	last := m.to.Addr().As4()
	host := uint32(1)<<(32-m.to.Bits()) - 1
	last[1] |= byte(host >> 16)
	last[2] |= byte(host >> 8)
	last[3] |= byte(host)
	if a == m.to.Addr() || a == netip.AddrFrom4(last) {
		return fmt.Errorf("%s is the first or last address of its network, which a host cannot have", a)
	}
	return nil
}

// free returns the highest address of the lab's network that is not taken.
func (m mapping) free(taken func(netip.Addr) bool) (netip.Addr, error) {
	p, _ := nth(m.to, block, 1<<(block-m.to.Bits())-1)
	b := p.Addr().As4()
	for last := 254; last > 0; last-- {
		b[3] = byte(last)
		if a := netip.AddrFrom4(b); m.usable(a) == nil && !taken(a) {
			return a, nil
		}
	}
	return netip.Addr{}, fmt.Errorf("no address is left in %s", m.to)
}

// makeNetwork creates the lab's network in the first range that overlaps no route of this
// machine and no network of the engine.
func (e engine) makeNetwork(ctx context.Context, from []netip.Prefix, gateway func(mapping) (netip.Addr, error), labels map[string]string) (m mapping, name string, err error) {
	taken, err := routes()
	if err != nil {
		return m, "", err
	}
	// Leftover containers of a lab keep their names even if its network is gone.
	there, err := e.labelled(ctx, labelMachine)
	if err != nil {
		return m, "", err
	}
	for _, c := range there {
		if a, err := netip.ParseAddr(c.Labels[labelMachine]); err == nil {
			taken = append(taken, netip.PrefixFrom(a, a.BitLen()))
		}
	}
	// The engine creates the network even if the request is cancelled, so do not cancel it.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	m.from = from
	var last error
	for n := 0; ; n++ {
		p, ok := nth(pool(), bits(len(from)), n)
		if !ok {
			break
		}
		if slices.ContainsFunc(taken, p.Overlaps) {
			continue
		}
		m.to = p
		gate, err := gateway(m)
		if err != nil {
			return m, "", err
		}
		name = "etcdrill-" + p.Addr().String()
		_, err = e.docker.NetworkCreate(ctx, name, client.NetworkCreateOptions{
			Driver: "bridge", Internal: true, Labels: labels,
			IPAM: &network.IPAM{Config: []network.IPAMConfig{{Subnet: p, Gateway: gate}}},
		})
		if err == nil {
			return m, name, nil
		}
		if !overlaps(err) {
			return m, "", fmt.Errorf("make network %s: %w", name, err)
		}
		last = err
	}
	return m, "", fmt.Errorf("no network is free in %s: this machine's routes or other labs use all of it (%w)", pool(), last)
}

// overlaps reports whether the engine rejected a network because its name or some of its
// addresses are in use.
func overlaps(err error) bool {
	says := func(words string) bool { return strings.Contains(err.Error(), words) }
	return errdefs.IsConflict(err) || says("overlaps") || says("already exists") || says("is already used")
}

// local reports whether this machine is on the lab's network. If so, the engine is local and
// the machines are reached directly.
func local(gateway netip.Addr) (bool, error) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return false, fmt.Errorf("list this machine's addresses: %w", err)
	}
	return slices.ContainsFunc(addrs, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		if !ok {
			return false
		}
		b, ok := netip.AddrFromSlice(n.IP.To4())
		return ok && b == gateway
	}), nil
}

// removeNetwork removes a network. It is not an error if the network is already gone.
func (e engine) removeNetwork(ctx context.Context, name string) error {
	_, err := e.docker.NetworkRemove(ctx, name, client.NetworkRemoveOptions{})
	if err != nil && !errdefs.IsNotFound(err) {
		return fmt.Errorf("remove network %s: %w", name, err)
	}
	return nil
}
