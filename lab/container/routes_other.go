//go:build !linux

package container

import (
	"fmt"
	"net"
	"net/netip"
)

// routes returns the networks of this machine's interfaces. Other routes do not matter
// here: Docker runs in a virtual machine, and labs are reached through their gate.
func routes() ([]netip.Prefix, error) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		return nil, fmt.Errorf("list network addresses: %w", err)
	}
	var prefixes []netip.Prefix
	for _, a := range all {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().Is4() {
			prefixes = append(prefixes, p.Masked())
		}
	}
	return prefixes, nil
}
