package sop

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
)

// isName reports whether host is a name rather than an IP address.
func isName(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil
}

// named returns an error unless name is valid in URLs and is spelled as in the inventory or,
// if the inventory does not list the host, as in the member list. Hosts are compared by their
// spelling, and an IPv6 address has several spellings.
func (v View) named(name string) error {
	if err := validHost(name); err != nil {
		return err
	}
	as := name
	if h, ok := v.Wanted.Host(name); ok {
		as = h.Name
	} else if m, ok := v.At(name); ok {
		as = v.HostOf(m)
	}
	if as != name {
		return fmt.Errorf("%s is spelled %s in the inventory or member list", name, as)
	}
	return nil
}

// listenOn picks the address that etcd listens on for a host name: the host's own address that
// the name resolves to on the admin host. The host itself often resolves its name to
// 127.0.1.1. If the name resolves to none of the host's addresses, as with NAT, listenOn
// returns the host's only address. If the host has several, it returns "", which means all of
// them.
func (s *Site) listenOn(ctx context.Context, name string, own []string) string {
	if s.Resolve != nil {
		if found, err := s.Resolve(ctx, name); err == nil {
			slices.Sort(found)
			for _, a := range found {
				if slices.Contains(own, a) {
					return a
				}
			}
		}
	}
	if len(own) == 1 {
		return own[0]
	}
	return ""
}

// listenURLs returns the listen URLs for an advertised URL.
func listenURLs(advertised, address string, more ...string) []string {
	u, err := url.Parse(advertised)
	if err != nil {
		return nil
	}
	if address == "" {
		address, more = "0.0.0.0", nil
	}
	var all []string
	for _, a := range append([]string{address}, more...) {
		all = append(all, u.Scheme+"://"+net.JoinHostPort(a, u.Port()))
	}
	return all
}
