package member

import (
	"cmp"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/hostlocal"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
)

// An endpoint is a parsed URL. It is zero for one that is not valid.
type endpoint struct{ scheme, host, port string }

func parseEndpoint(text string) endpoint {
	u, err := url.Parse(text)
	if err != nil || !strings.HasPrefix(u.Scheme, "http") || u.Port() == "" {
		return endpoint{}
	}
	return endpoint{u.Scheme, u.Hostname(), u.Port()}
}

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
	all := append(settings.Items(list), "")
	return all[max(0, slices.IndexFunc(all, func(u string) bool { return !parseEndpoint(u).local() }))]
}

// has reports whether an address or a name is known to be the host's.
func (c Cluster) has(n *node, address string) bool {
	own := nonEmpty(slices.Concat([]string{n.Spec.Name, n.Spec.IP, n.Spec.Addr}, n.Facts.Addrs)...)
	return !(endpoint{host: address}).local() && slices.ContainsFunc(append([]string{address}, c.Addresses[address]...), func(a string) bool { return slices.Contains(own, a) })
}

// match finds each host's entry in the member list. Stronger evidence comes first, so that
// a host with a copy of another's configuration does not get that member.
func (c Cluster) match(nodes []*node) {
	matched := map[*Listed]bool{}
	for _, fits := range []func(*node, *Listed, endpoint) bool{
		func(n *node, _ *Listed, e endpoint) bool { return e == parseEndpoint(n.Declared.PeerURL) },
		func(n *node, _ *Listed, e endpoint) bool { return e.host == parseEndpoint(n.Declared.PeerURL).host },
		func(n *node, _ *Listed, e endpoint) bool { return e == parseEndpoint(n.Previous.PeerURL) },
		func(n *node, m *Listed, e endpoint) bool {
			return !n.Outside && (m.AnswersOn == n.Spec.Name || c.has(n, e.host))
		},
		func(n *node, _ *Listed, e endpoint) bool {
			return !n.Outside && !isIP(e.host) && e == parseEndpoint(n.Reading.PeerURL) && shortName(e.host) == shortName(n.hostname())
		},
		func(n *node, _ *Listed, e endpoint) bool {
			return !n.Outside && !isIP(e.host) && (e == parseEndpoint(n.Reading.PeerURL) || shortName(e.host) == shortName(n.hostname()))
		},
		func(n *node, _ *Listed, e endpoint) bool { return !isIP(e.host) && c.has(n, e.host) },
		func(n *node, m *Listed, _ endpoint) bool { // its host has a new address
			return !n.Outside && m.AnswersOn == "" && m.Name != "" && m.Name == n.Reading.Name && n.Reading.HasData(n.Facts)
		},
	} {
		for _, n := range nodes {
			for i := range c.Members {
				m := &c.Members[i]
				if n.listed == nil && n.Spec.Name != "" && !matched[m] && slices.ContainsFunc(m.PeerURLs, func(u string) bool { e := parseEndpoint(u); return e.host != "" && fits(n, m, e) }) {
					n.listed, matched[m] = m, true
				}
			}
		}
	}
}

// setURLs sets where each member is expected. Scheme and ports are those of most members,
// so that one damaged configuration stands out, unless the inventory sets them. A member that
// works at another port than the inventory's is expected there until the change is rolled out.
func (c Cluster) setURLs(nodes, siblings []*node) {
	for _, side := range []struct {
		listen   string
		url      func(*Installation) *string
		listed   func(*Listed) []string
		port     func(Choice) int
		recorded func(Rollout) []int
	}{{
		listen:   "listen-peer-urls",
		url:      func(in *Installation) *string { return &in.PeerURL },
		listed:   func(m *Listed) []string { return m.PeerURLs },
		port:     func(c Choice) int { return c.PeerPort },
		recorded: func(r Rollout) []int { return r.PeerPorts },
	}, {
		listen:   "listen-client-urls",
		url:      func(in *Installation) *string { return &in.ClientURL },
		listed:   func(m *Listed) []string { return m.ClientURLs },
		port:     func(c Choice) int { return c.ClientPort },
		recorded: func(r Rollout) []int { return r.ClientPorts },
	}} {
		var schemes, ports []string
		addresses, workingPorts := map[*node]string{}, map[*node]string{}
		for _, n := range nodes {
			declared := parseEndpoint(*side.url(&n.Declared))
			var urls []string
			if n.listed != nil && c.Mode != Vacate {
				urls = side.listed(n.listed)
			}
			hasDefaultPeerURL := side.listen == "listen-peer-urls" && !c.listNamesHosts() && n.Reading.PeerURL != ""
			if (len(urls) == 0 || hasDefaultPeerURL) && slices.Contains(siblings, n) {
				urls = []string{*side.url(&n.Reading.Installation)}
			}
			e := parseEndpoint(firstRemote(strings.Join(urls, ",")))
			if slices.Contains(urls, declared.String()) {
				e = declared
			}
			if listen := n.Reading.Values[side.listen]; e.port != "" && (listen == "" || len(PortsInUse([]int{PortOf(e.String())}, listen)) > 0) {
				if schemes = append(schemes, e.scheme); side.port(n.asked()) == 0 {
					ports = append(ports, e.port)
				}
			}
			if c.worksAt(n, e, side.listen, siblings) {
				workingPorts[n] = e.port
			}
			twice := slices.ContainsFunc(siblings, func(o *node) bool { return o != n && *side.url(&o.Reading.Installation) == e.String() })
			if !e.local() && (c.has(n, e.host) || !isIP(e.host) && (n.listed != nil || !twice)) {
				addresses[n] = e.host
			} else if e.host != "" {
				addresses[n] = declared.host // it has moved, or is damaged
			}
		}
		for _, n := range nodes {
			e := parseEndpoint(*side.url(&n.Declared))
			if e.port == "" {
				continue // not a valid host; procedures refuse it
			}
			if !n.Spec.IsSet("etcd_scheme") {
				e.scheme = majority(schemes, e.scheme)
			}
			proven := provenPort(nodes, side.listen, side.recorded(n.in.Rollout), side.port(n.in.Rollout.Before))
			switch asked := side.port(n.asked()); {
			case c.Mode == Relocate && proven != 0:
				e.port = strconv.Itoa(proven)
			case asked != 0:
				e.port = cmp.Or(workingPorts[n], strconv.Itoa(asked))
			default:
				e.port = majority(ports, e.port)
			}
			if address, known := addresses[n]; known {
				e.host = address
			} else if !n.present || n.listed == nil && len(c.Members) == 0 {
				var votes []string
				for _, s := range nodes {
					if addresses[s] != "" && (s.hostname() != "" || len(s.Facts.Addrs) > 0) {
						votes = append(votes, cmp.Or(n.addressLike(s, addresses[s]), e.host))
					}
				}
				if address := majority(votes, e.host); !slices.ContainsFunc(nodes, func(s *node) bool { return addresses[s] == address }) {
					e.host = address
				}
			}
			*side.url(&n.in) = e.String()
		}
	}
	autoTLS := len(siblings) > 0 && !slices.ContainsFunc(siblings, func(s *node) bool { return s.Reading.TLS })
	for _, n := range nodes {
		n.in.TLS = (!autoTLS || n.Spec.IsSet("etcd_scheme")) && (strings.HasPrefix(n.in.PeerURL, "https:") || strings.HasPrefix(n.in.ClientURL, "https:"))
	}
}

// worksAt reports whether a member serves an endpoint, or would if it ran. It is false for a new cluster.
func (c Cluster) worksAt(n *node, e endpoint, listenKey string, siblings []*node) bool {
	if c.Mode.replacesMembers() || c.Mode == Relocate || !n.present || e.port == "" {
		return false
	}
	hasPort := func(url string) bool { return parseEndpoint(url).port == e.port }
	listen := settings.Items(n.Reading.Values[listenKey])
	mayListen := len(listen) == 0 || slices.ContainsFunc(listen, hasPort)
	if n.listed != nil {
		return mayListen || slices.ContainsFunc(n.listed.AnswersAt, hasPort)
	}
	return mayListen && n.hasKnownPeerURL(siblings)
}

// hasKnownPeerURL stands in for the member list. Without a witness, the configuration may be damaged,
// or that of another cluster's member.
func (n *node) hasKnownPeerURL(siblings []*node) bool {
	witnesses := siblings
	if len(siblings) > 1 {
		witnesses = slices.DeleteFunc(slices.Clone(siblings), func(s *node) bool { return s == n })
	}
	hasWantedPort := PortOf(n.Reading.PeerURL) == PortOf(n.Declared.PeerURL)
	return hasWantedPort || peerName(witnesses, n.Reading.PeerURL) != ""
}

// majority is mostFrequent with a value that wins a tie, or if there is no other.
func majority(all []string, preferred string) string {
	if at := slices.Index(all, preferred); at > 0 {
		all = slices.Concat(all[at:], all[:at])
	}
	return cmp.Or(mostFrequent(all), preferred)
}

// addressLike returns what a host has in the place of a sibling's address: its host name,
// or its address in the same network. It returns "" for the inventory's address.
func (n *node) addressLike(sibling *node, address string) string {
	ip, err := netip.ParseAddr(address)
	switch {
	case address == parseEndpoint(sibling.Declared.PeerURL).host:
		return ""
	case address == sibling.Spec.Name && !isIP(n.Spec.Name):
		return n.Spec.Name
	case err != nil:
		if name := ReplaceWord(address, shortName(sibling.hostname()), shortName(n.hostname())); name != address && !(endpoint{host: name}).local() {
			return name
		}
		return ""
	}
	for bits := ip.BitLen(); bits >= ip.BitLen()/2; bits-- {
		for _, own := range n.Facts.Addrs {
			if a, err := netip.ParseAddr(own); err == nil && netip.PrefixFrom(ip, bits).Contains(a) {
				return own
			}
		}
	}
	return ""
}

// VersionPage is a path that a member answers without a quorum and without a user.
const VersionPage = "/version"

// UnadvertisedURLs returns the host's own listen-client-urls with a port that no advertised client URL
// and no peer URL has. A proxy may forward to them.
func UnadvertisedURLs(v settings.Values) []string {
	others := settings.Items(v[clientURLs] + "," + v[peerURLs] + "," + v["listen-peer-urls"])
	return slices.DeleteFunc(settings.Items(v["listen-client-urls"]), func(listen string) bool {
		e := parseEndpoint(listen)
		isOwn := e.local() || slices.ContainsFunc(others, func(u string) bool { return parseEndpoint(u).host == e.host })
		return e.host == "" || !isOwn || slices.ContainsFunc(others, func(u string) bool { return parseEndpoint(u).port == e.port })
	})
}
