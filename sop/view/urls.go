package view

import (
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/system/hostlocal"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// ReachableClientURLs returns the URLs at which other hosts reach a member. It is the only
// source for endpoint lists.
//
// Members may advertise loopback or wildcard URLs, which lead every client to its own
// host. Those are left out. If no other is advertised, the member's address is taken
// from the inventory, or else from its peer URL. A member that has never started has
// no URL.
func ReachableClientURLs(v View, m Member) []string {
	urls := slices.DeleteFunc(slices.Clone(m.ClientURLs), IsHostLocal)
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

// ClientURLsByAddress returns the client URLs of a member outside the inventory's group, with an address for each
// host name. Only the hosts may know that name. A member in the group has its DirectClientURL.
func ClientURLsByAddress(v View, m Member) (urls []string) {
	if isInInventory(v, v.HostOf(m)) {
		return nil
	}
	for _, u := range m.ClientURLs {
		scheme, _, _ := strings.Cut(u, "://")
		for _, address := range v.ResolvedAddresses[HostOfURL(u)] {
			urls = append(urls, scheme+"://"+net.JoinHostPort(address, strconv.Itoa(EndpointPort(u))))
		}
	}
	return urls
}

// IsHostLocal reports whether an endpoint means "this host" to whoever dials it: a
// loopback or wildcard address, localhost, or a Unix socket.
func IsHostLocal(endpoint string) bool {
	if strings.HasPrefix(endpoint, "unix:") || strings.HasPrefix(endpoint, "unixs:") {
		return true
	}
	return hostlocal.InURL(HostOfURL(endpoint))
}

// IsWildcard reports whether the address of an endpoint is 0.0.0.0 or ::.
func IsWildcard(endpoint string) bool {
	ip, err := netip.ParseAddr(HostOfURL(endpoint))
	return err == nil && ip.Unmap().IsUnspecified()
}

// URLsNamingMember returns the URLs by which a file on a host can name a member. An advertised
// loopback URL counts only on the member's own host: elsewhere it is another etcd, or a
// proxy. A wildcard counts everywhere, so that a list that has one is repaired.
func URLsNamingMember(v View, m Member, on string) []string {
	urls := ReachableClientURLs(v, m)
	if h, ok := v.Host(v.HostOf(m)); ok && len(urls) > 0 { // a client may use the host's name instead of its address
		port := urls[0][strings.LastIndexByte(urls[0], ':')+1:]
		aliases := namesInHostsFile(v.HostOrZero(on), HostOfURL(urls[0]))
		for _, name := range append([]string{h.Name, h.Facts.System.Hostname}, aliases...) {
			if name != "" && IsHostName(name) && !strings.HasPrefix(name, "localhost") {
				urls = append(slices.Clip(urls), name+":"+port)
			}
		}
	}
	advertised := slices.Clone(urls)
	for _, port := range v.RolloutClientPorts(v.HostOf(m)) {
		for _, u := range advertised {
			urls = append(urls, AtPort(u, port))
		}
	}
	for _, u := range m.ClientURLs {
		if IsHostLocal(u) && (IsWildcard(u) || v.HostOf(m) == on) {
			urls = append(urls, u)
		}
	}
	return urls
}

// HostsFile has the addresses of host names that the admin host may not know.
const HostsFile = "/etc/hosts"

// AddressesInHostsFile returns the addresses that a hosts file gives a name.
func AddressesInHostsFile(content []byte, name string) (all []string) {
	for line := range strings.Lines(string(content)) {
		line, _, _ = strings.Cut(line, "#")
		if words := strings.Fields(line); len(words) > 1 && slices.Contains(words[1:], name) {
			all = append(all, words[0])
		}
	}
	return all
}

// namesInHostsFile returns the names that a host has for an address, or beside another name.
func namesInHostsFile(h HostView, address string) (names []string) {
	for line := range strings.Lines(string(h.Facts.Files[HostsFile].Content)) {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if slices.Contains(words, address) && !IsLoopback(words[0]) {
			names = append(names, words[1:]...)
		}
	}
	return names
}

// AtPort returns a URL or a host:port with another port.
func AtPort(endpoint string, port int) string {
	return endpoint[:strings.LastIndexByte(endpoint, ':')+1] + strconv.Itoa(port)
}

// EndpointPort returns the port of a URL or of host:port, or 0.
func EndpointPort(endpoint string) int {
	text := strings.TrimSuffix(endpoint[strings.LastIndexByte(endpoint, ':')+1:], "/")
	port, _ := strconv.Atoi(text) // it may have none
	return port
}

// CountMembersIn counts the members that a list of our own making names. One member may have
// several URLs in it, and a member that is still to be added has one.
func CountMembersIn(v View, endpoints []string) int {
	n := len(endpoints)
	for _, m := range v.Voters() {
		own := slices.DeleteFunc(ReachableClientURLs(v, m), func(u string) bool { return !slices.Contains(endpoints, u) })
		n -= max(len(own)-1, 0)
	}
	return n
}

// DirectClientURL is a member's client URL with the inventory's address. The admin host may be
// unable to resolve or reach the address that the member advertises.
func (v View) DirectClientURL(h inventory.Host) string {
	g := inventory.Group{Scheme: strings.Split(v.ClientURL(h.Name), ":")[0]}
	return g.ClientURL(h)
}

// PeerURL returns the peer URL that the member on a host has or would have.
func (v View) PeerURL(name string) string { return InstallationOn(v, name).PeerURL }

// ClientURL returns the client URL that the member on a host has or would have.
func (v View) ClientURL(name string) string { return InstallationOn(v, name).ClientURL }

// Endpoints returns the sorted client URLs of the available voters, for use by clients. It
// never includes learners.
func (v View) Endpoints() []string {
	var urls []string
	for _, m := range v.LivingVoters() {
		urls = append(urls, ReachableClientURLs(v, m)...)
	}
	slices.Sort(urls)
	return slices.Compact(urls)
}

// VoterURLs returns the client URLs of all voters, including those that are down, except
// those on the given hosts.
func (v View) VoterURLs(without ...string) []string {
	var urls []string
	for _, m := range v.Voters() {
		if slices.Contains(without, v.HostOf(m)) {
			continue
		}
		urls = append(urls, ReachableClientURLs(v, m)...)
	}
	slices.Sort(urls)
	return slices.Compact(urls)
}

// HostOfURL returns the host of a URL or of host:port, without the brackets of an IPv6 address.
func HostOfURL(url string) string {
	rest := WithoutScheme(url)
	if strings.HasPrefix(rest, "[") {
		if inner, _, ok := strings.Cut(rest[1:], "]"); ok {
			return inner
		}
	}
	host, _, _ := strings.CutLast(rest, ":")
	return host
}

// IsHostName reports whether host is a name rather than an IP address.
func IsHostName(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil
}

// CheckHostSpelling returns an error unless name is valid in URLs and is spelled as in the inventory or,
// if the inventory does not list the host, as in the member list. Hosts are compared by their
// spelling, and an IPv6 address has several spellings.
func CheckHostSpelling(v View, name string) error {
	if err := CheckHostName(name); err != nil {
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

// ListenURLs returns the listen URLs for an advertised URL.
func ListenURLs(advertised, address string, more ...string) []string {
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

// CheckHostName checks that a name can be used in URLs and certificates.
func CheckHostName(name string) error {
	if bare := strings.Trim(name, "[]"); bare != name {
		if _, err := netip.ParseAddr(bare); err == nil {
			return fmt.Errorf("write %s without brackets: %s", name, bare)
		}
	}
	if ip, err := netip.ParseAddr(name); err == nil && ip.Zone() == "" {
		return nil
	}
	if _, err := url.Parse("https://" + name); err != nil || name == "" || strings.ContainsAny(name, "/,:*@#? \t") {
		return fmt.Errorf("%q is not a valid host name or address", name)
	}
	return nil
}

// WithoutScheme returns what follows "://" in a URL, or the whole URL if it has no scheme.
func WithoutScheme(url string) string {
	if _, after, ok := strings.Cut(url, "://"); ok {
		return after
	}
	return url
}

// IsLoopback reports whether ip is a loopback address. Until 3.7, Pigsty wrote 127.0.0.1 for a
// cluster without a VIP.
func IsLoopback(ip string) bool { return hostlocal.Is(ip) }

// WantedPeerURLs returns the peer URLs of the inventory's hosts.
func (v View) WantedPeerURLs() (urls []string) {
	for _, h := range v.Wanted.Hosts {
		urls = append(urls, v.PeerURL(h.Name))
	}
	return urls
}
