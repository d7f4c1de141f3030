package sop

import (
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/hostlocal"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// clientURLsOf returns the URLs at which other hosts reach a member. It is the only
// source for endpoint lists.
//
// Members may advertise loopback or wildcard URLs, which lead every client to its own
// host. Those are left out. If no other is advertised, the member's address is taken
// from the inventory, or else from its peer URL. A member that has never started has
// no URL.
func (v View) clientURLsOf(m Member) []string {
	urls := slices.DeleteFunc(slices.Clone(m.ClientURLs), isHostLocal)
	if len(urls) > 0 || len(m.ClientURLs) == 0 {
		return urls
	}
	name := v.HostOf(m)
	if _, inFile := v.Wanted.Host(name); inFile {
		return []string{v.ClientURL(name)}
	}
	spec := inventory.Host{Name: name, Addr: name, ClientPort: v.Wanted.ClientPort}
	if u, err := url.Parse(m.ClientURLs[0]); err == nil && strings.HasPrefix(u.Scheme, "http") {
		if _, err := strconv.Atoi(u.Port()); err == nil {
			return []string{u.Scheme + "://" + net.JoinHostPort(name, u.Port())}
		}
	}
	return []string{v.Wanted.ClientURL(spec)}
}

// isHostLocal reports whether an endpoint means "this host" to whoever dials it: a
// loopback or wildcard address, localhost, or a Unix socket.
func isHostLocal(endpoint string) bool {
	if strings.HasPrefix(endpoint, "unix:") || strings.HasPrefix(endpoint, "unixs:") {
		return true
	}
	return hostlocal.InURL(hostPart(endpoint))
}

func isWildcard(endpoint string) bool {
	ip, err := netip.ParseAddr(hostPart(endpoint))
	return err == nil && ip.Unmap().IsUnspecified()
}

// urlsNaming returns the URLs by which a file on a host can name a member. An advertised
// loopback URL counts only on the member's own host: elsewhere it is another etcd, or a
// proxy. A wildcard counts everywhere, so that a list that has one is repaired.
func (v View) urlsNaming(m Member, on string) []string {
	urls := v.clientURLsOf(m)
	if h, ok := v.Host(v.HostOf(m)); ok && len(urls) > 0 { // a client may use the host's name instead of its address
		port := urls[0][strings.LastIndexByte(urls[0], ':')+1:]
		for _, name := range []string{h.Name, h.Facts.System.Hostname} {
			if name != "" && isName(name) && !strings.HasPrefix(name, "localhost") {
				urls = append(slices.Clip(urls), name+":"+port)
			}
		}
	}
	for _, u := range m.ClientURLs {
		if isHostLocal(u) && (isWildcard(u) || v.HostOf(m) == on) {
			urls = append(urls, u)
		}
	}
	return urls
}

// votersIn counts the members that a list of our own making names. One member may have
// several URLs in it, and a member that is still to be added has one.
func (v View) votersIn(endpoints []string) int {
	n := len(endpoints)
	for _, m := range v.Voters() {
		own := slices.DeleteFunc(v.clientURLsOf(m), func(u string) bool { return !slices.Contains(endpoints, u) })
		n -= max(len(own)-1, 0)
	}
	return n
}

// directURL is a member's client URL with the inventory's address. The admin host may be
// unable to resolve or reach the address that the member advertises.
func directURL(v View, h inventory.Host) string {
	g := inventory.Group{Scheme: strings.Split(v.ClientURL(h.Name), ":")[0]}
	return g.ClientURL(h)
}
