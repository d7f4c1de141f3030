package config

import (
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/system/hostlocal"
)

// A URLChange is a URL setting of a member that does not fit the URL at which the member
// is expected.
type URLChange struct {
	Key      string // as in etcd.conf
	Peer     bool   // it is about the peer URL, not the client URL
	Old, New string
}

// URLChanges lists what has to change for a member to listen on peerURL and clientURL and
// to advertise them. It accepts further URLs, an advertised host name, and wildcard
// listeners. It says nothing about a side whose URL is not set in the file.
func (m Member) URLChanges(peerURL, clientURL string) []URLChange {
	var all []URLChange
	for _, side := range []struct {
		peer                    bool
		advertiseKey, listenKey string
		advertised, want        string
		listen                  []string
		derive                  func(string) []string
	}{
		{true, keyPeerURL, keyListenPeer, m.PeerURL, peerURL, m.ListenPeer, derivedListenPeer},
		{false, keyClientURL, keyListenClient, m.ClientURL, clientURL, m.ListenClient, derivedListenClient},
	} {
		if side.advertised == "" {
			continue
		}
		if !slices.ContainsFunc(textfmt.Items(side.advertised), func(u string) bool { return advertises(u, side.want) }) {
			all = append(all, URLChange{side.advertiseKey, side.peer, side.advertised, side.want})
		}
		listen := orElse(side.listen, side.derive(side.advertised))
		if !slices.ContainsFunc(listen, func(u string) bool { return listensFor(u, side.want) }) {
			all = append(all, URLChange{side.listenKey, side.peer, strings.Join(listen, ","), strings.Join(side.derive(side.want), ",")})
		}
	}
	return all
}

// compareURLs reports whether two URLs have the same scheme and port, and returns their hosts.
func compareURLs(a, b string) (hostA, hostB string, same bool) {
	x, errX := url.Parse(a)
	y, errY := url.Parse(b)
	if errX != nil || errY != nil {
		return "", "", false
	}
	return x.Hostname(), y.Hostname(), x.Scheme == y.Scheme && x.Port() == y.Port()
}

// advertises reports whether a client that is given one URL can arrive at the wanted one.
// Names are not resolved, so a name is taken to match any address.
func advertises(advertised, want string) bool {
	a, w, same := compareURLs(advertised, want)
	ipA, ipW := net.ParseIP(a), net.ParseIP(w)
	switch {
	case !same || a == w:
		return same
	case a != "" && hostlocal.InURL(a): // a member may listen on a port alone
		return false
	}
	return ipA == nil || ipW == nil || ipA.Equal(ipW)
}

func listensFor(listen, want string) bool {
	l, _, same := compareURLs(listen, want)
	addr, err := netip.ParseAddr(l)
	return same && err == nil && addr.IsUnspecified() || advertises(listen, want)
}
