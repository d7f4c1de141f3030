package container

import (
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// routes are the networks that this machine has a way to, whatever table it
// stands in. The way to everything is none of them, and its halves and
// quarters, as VPNs write it, are not either.
func routes() ([]netip.Prefix, error) {
	const short = 8
	all, err := netlink.RouteListFiltered(unix.AF_INET, &netlink.Route{Table: unix.RT_TABLE_UNSPEC}, netlink.RT_FILTER_TABLE)
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	var prefixes []netip.Prefix
	for _, r := range all {
		if r.Dst == nil {
			continue
		}
		a, ok := netip.AddrFromSlice(r.Dst.IP.To4())
		ones, _ := r.Dst.Mask.Size()
		if ok && ones >= short {
			prefixes = append(prefixes, netip.PrefixFrom(a, ones))
		}
	}
	return prefixes, nil
}
