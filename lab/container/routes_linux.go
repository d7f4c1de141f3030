package container

import (
	"fmt"
	"net/netip"
	"syscall"
)

// routes returns the IPv4 networks that this machine has a route to, in any routing table.
// It leaves out the default route, and the halves and quarters of it that VPNs add.
func routes() ([]netip.Prefix, error) {
	const shortest = 8
	dump, err := syscall.NetlinkRIB(syscall.RTM_GETROUTE, syscall.AF_INET)
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	messages, err := syscall.ParseNetlinkMessage(dump)
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	var prefixes []netip.Prefix
	for _, m := range messages {
		if m.Header.Type != syscall.RTM_NEWROUTE {
			continue
		}
		attributes, err := syscall.ParseNetlinkRouteAttr(&m)
		if err != nil {
			return nil, fmt.Errorf("list routes: %w", err)
		}
		bits := int(m.Data[1]) // rtm_dst_len of struct rtmsg
		for _, a := range attributes {
			if addr, ok := netip.AddrFromSlice(a.Value); ok && a.Attr.Type == syscall.RTA_DST && bits >= shortest {
				prefixes = append(prefixes, netip.PrefixFrom(addr, bits))
			}
		}
	}
	return prefixes, nil
}
