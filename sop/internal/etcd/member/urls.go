package member

import (
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/memo"
	"github.com/etcdrill/etcdrill/sop/internal/system/hostlocal"
)

// An endpoint is a parsed URL. It is zero for one that is not valid.
type endpoint struct{ scheme, host, port string }

func parseEndpoint(text string) endpoint {
	e, _ := endpointOf(text) // the zero value stands for any text that is no endpoint
	return e
}

// Each observation compares the same few URLs many times.
var endpointOf = memo.Of(func(text string) (endpoint, error) {
	u, err := url.Parse(text)
	if err != nil || !strings.HasPrefix(u.Scheme, "http") || u.Port() == "" {
		return endpoint{}, err
	}
	return endpoint{u.Scheme, u.Hostname(), u.Port()}, nil
})

func (e endpoint) String() string { return e.scheme + "://" + net.JoinHostPort(e.host, e.port) }

// local reports whether other hosts cannot use the endpoint.
func (e endpoint) local() bool { return hostlocal.InURL(e.host) }

func (e endpoint) loopback() bool { return e.host == "localhost" || hostlocal.Is(e.host) }

func isIP(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}

// firstRemote returns the first URL of a list that other hosts can use, or else the first.
func firstRemote(list string) string {
	all := append(textfmt.Items(list), "")
	return all[max(0, slices.IndexFunc(all, func(u string) bool { return !parseEndpoint(u).local() }))]
}

func hasPort(urls []string, port string) bool {
	return slices.ContainsFunc(urls, func(url string) bool { return parseEndpoint(url).port == port })
}

// VersionPage is a path that a member answers without a quorum and without a user.
const VersionPage = "/version"

// UnadvertisedURLs returns the host's own listen-client-urls with a port that no advertised client URL
// and no peer URL has. A proxy may forward to them.
func UnadvertisedURLs(v settings.Values) []string {
	others := textfmt.Items(v[clientURLs] + "," + v[peerURLs] + "," + v["listen-peer-urls"])
	return slices.DeleteFunc(textfmt.Items(v["listen-client-urls"]), func(listen string) bool {
		e := parseEndpoint(listen)
		isOwn := e.local() || slices.ContainsFunc(others, func(u string) bool { return parseEndpoint(u).host == e.host })
		return e.host == "" || !isOwn || hasPort(others, e.port)
	})
}
