package member

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/system/hostlocal"
)

// A side is one of a member's two kinds of URLs: those for peers, or those for clients.
type side struct {
	isPeer    bool
	listenKey string
	url       func(*Installation) *string
	listed    func(*Listed) []string
	port      func(Choice) int
	recorded  func(Rollout) []int
}

var sides = []side{{
	isPeer:    true,
	listenKey: "listen-peer-urls",
	url:       func(in *Installation) *string { return &in.PeerURL },
	listed:    func(m *Listed) []string { return m.PeerURLs },
	port:      func(c Choice) int { return c.PeerPort },
	recorded:  func(r Rollout) []int { return r.PeerPorts },
}, {
	listenKey: "listen-client-urls",
	url:       func(in *Installation) *string { return &in.ClientURL },
	listed:    func(m *Listed) []string { return m.ClientURLs },
	port:      func(c Choice) int { return c.ClientPort },
	recorded:  func(r Rollout) []int { return r.ClientPorts },
}}

// A urlSurvey has what the hosts advertise on one side.
type urlSurvey struct {
	Cluster
	side
	nodes, siblings []*node

	schemes, ports []string         // one vote for each member
	addresses      map[*node]string // empty for a host that advertises none
}

// setURLs sets where each member is expected. Scheme and ports are those of most members,
// so that one damaged configuration stands out, unless the inventory sets them. A member that
// works at another port than the inventory's is expected there until the change is rolled out.
func (c Cluster) setURLs(nodes, siblings []*node) {
	for _, side := range sides {
		s := &urlSurvey{Cluster: c, side: side, nodes: nodes, siblings: siblings, addresses: map[*node]string{}}
		for _, n := range nodes {
			s.count(n)
		}
		for _, n := range nodes {
			if s.declared(n).port == "" {
				continue // not a valid host; procedures refuse it
			}
			*s.url(&n.in) = endpoint{s.expectedScheme(n), s.expectedAddress(n), s.expectedPort(n)}.String()
		}
	}
}

func (s *urlSurvey) declared(n *node) endpoint { return parseEndpoint(*s.url(&n.Declared)) }
func (s *urlSurvey) configured(n *node) string { return *s.url(&n.Reading.Installation) }

// advertised returns a host's URL in the member list, or else that of its configuration. It may be zero.
func (s *urlSurvey) advertised(n *node) endpoint {
	var urls []string
	if n.listed != nil && s.Mode != Vacate {
		urls = s.listed(n.listed)
	}
	// The list keeps the peer URL of the first start, which for a package is on localhost.
	isListOutdated := s.isPeer && !s.listNamesHosts() && s.configured(n) != ""
	if (len(urls) == 0 || isListOutdated) && slices.Contains(s.siblings, n) {
		urls = []string{s.configured(n)}
	}
	if declared := s.declared(n); slices.Contains(urls, declared.String()) {
		return declared
	}
	return parseEndpoint(firstRemote(strings.Join(urls, ",")))
}

// count adds a host's votes and its address.
func (s *urlSurvey) count(n *node) {
	e := s.advertised(n)
	if e.port != "" && s.mayListenOn(n, e.port) {
		s.schemes = append(s.schemes, e.scheme)
		if s.port(n.asked()) == 0 { // a port that is set for one host says nothing about the others
			s.ports = append(s.ports, e.port)
		}
	}
	switch {
	case s.isOnHost(e, n) || s.isCredibleName(e, n):
		s.addresses[n] = e.host
	case e.host != "":
		s.addresses[n] = s.declared(n).host // it has moved, or is damaged
	}
}

func (s *urlSurvey) mayListenOn(n *node, port string) bool {
	urls := textfmt.Items(n.Reading.Values[s.listenKey])
	return len(urls) == 0 || hasPort(urls, port)
}

// isCredibleName accepts a name that may not resolve here, unless it may come from a copied configuration.
func (s *urlSurvey) isCredibleName(e endpoint, n *node) bool {
	if e.local() || isIP(e.host) {
		return false
	}
	hasItToo := func(other *node) bool { return other != n && s.configured(other) == e.String() }
	return n.listed != nil || !slices.ContainsFunc(s.siblings, hasItToo)
}

func (s *urlSurvey) expectedScheme(n *node) string {
	if n.Spec.IsSet(varname.Scheme) {
		return s.declared(n).scheme
	}
	return majority(s.schemes, s.declared(n).scheme)
}

func (s *urlSurvey) expectedPort(n *node) string {
	proven := provenPort(s.nodes, s.listenKey, s.recorded(n.in.Rollout), s.port(n.in.Rollout.Before))
	asked := s.port(n.asked())
	advertised := s.advertised(n).port
	switch {
	case s.Mode == Relocate && proven != 0:
		return strconv.Itoa(proven)
	case asked == 0 && n.Outside && n.keepsOwnLayout() && s.configured(n) != "":
		return parseEndpoint(s.configured(n)).port
	case asked == 0:
		return majority(s.ports, s.declared(n).port)
	case s.worksAt(n, advertised):
		return advertised
	}
	return strconv.Itoa(asked)
}

// worksAt reports whether a member serves a port, or would if it ran.
func (s *urlSurvey) worksAt(n *node, port string) bool {
	isNewCluster := s.Mode.replacesMembers() || s.Mode == Relocate
	if isNewCluster || !n.present || port == "" {
		return false
	}
	if n.listed != nil {
		return s.mayListenOn(n, port) || hasPort(n.listed.AnswersAt, port)
	}
	return s.mayListenOn(n, port) && n.hasKnownPeerURL(s.siblings)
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

func (s *urlSurvey) expectedAddress(n *node) string {
	if address, isAdvertised := s.addresses[n]; isAdvertised {
		return address
	}
	declared := s.declared(n).host
	if n.present && len(s.Members) > 0 {
		return declared
	}
	var votes, inUse []string
	for _, other := range s.nodes {
		address := s.addresses[other]
		inUse = append(inUse, address)
		wasInspected := other.hostname() != "" || len(other.Facts.Addrs) > 0
		if address != "" && wasInspected {
			votes = append(votes, cmp.Or(n.addressLike(other, address), declared))
		}
	}
	if address := majority(votes, declared); !slices.Contains(inUse, address) {
		return address
	}
	return declared
}

// addressLike returns what a host has in the place of a sibling's address: its host name,
// or its address in the same network. It returns "" for the inventory's address.
func (n *node) addressLike(sibling *node, address string) string {
	switch {
	case address == parseEndpoint(sibling.Declared.PeerURL).host:
		return ""
	case address == sibling.Spec.Name && !isIP(n.Spec.Name):
		return n.Spec.Name
	case isIP(address):
		return n.addressNear(netip.MustParseAddr(address))
	}
	name := ReplaceWord(address, sibling.shortHostname(), n.shortHostname())
	if name == address || hostlocal.InURL(name) {
		return ""
	}
	return name
}

// addressNear returns the host's address that shares the longest prefix with ip, and at least half of it.
func (n *node) addressNear(ip netip.Addr) string {
	for bits := ip.BitLen(); bits >= ip.BitLen()/2; bits-- {
		for _, own := range n.Facts.Addrs {
			a, _ := netip.ParseAddr(own) // no prefix contains an invalid one
			if netip.PrefixFrom(ip, bits).Contains(a) {
				return own
			}
		}
	}
	return ""
}

// majority is mostFrequent with a value that wins a tie, or if there is no other.
func majority(all []string, preferred string) string {
	if at := slices.Index(all, preferred); at > 0 {
		all = slices.Concat(all[at:], all[:at])
	}
	return cmp.Or(mostFrequent(all), preferred)
}

// setTLS decides which hosts need certificate files. Members with auto-tls have https without any.
func setTLS(nodes, siblings []*node) {
	hasCertificate := func(s *node) bool { return s.Reading.TLS }
	usesFiles := len(siblings) == 0 || slices.ContainsFunc(siblings, hasCertificate)
	for _, n := range nodes {
		usesHTTPS := strings.HasPrefix(n.in.PeerURL, "https:") || strings.HasPrefix(n.in.ClientURL, "https:")
		n.in.TLS = usesHTTPS && (usesFiles || n.Spec.IsSet(varname.Scheme))
	}
}
