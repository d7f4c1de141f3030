package view

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A host is known by its data, not by its address. This file has the one map from old addresses to hosts. It
// follows from the member ID in each host's data, and the peer URL that is stored for that member. A repair or
// a restore overwrites that evidence, so the admin host records the map first.

// An AddressChange says that a host of the inventory no longer has an address that its member has used.
type AddressChange struct {
	Host string `json:"host"`
	Old  string `json:"old"`
	New  string `json:"new"`
	// InPeerURL is set if the other members know the host by Old. Otherwise etcd only listened there.
	InPeerURL bool `json:"in_peer_url,omitempty"`
	// Completed is when a run first found the member and all endpoint lists updated; zero until then.
	Completed time.Time `json:"completed,omitzero"`
}

// FoundAddressChanges returns the changes that the members' data and configurations show now.
func FoundAddressChanges(v View) (all []AddressChange) {
	for _, h := range v.Wanted.Hosts {
		if m, isListed := v.At(h.Name); v.Linear && isListed && v.Alive(m) {
			continue
		}
		oldPeer := oldPeerAddress(v, h.Name)
		if oldPeer != "" {
			newPeer := HostOfURL(v.PeerURL(h.Name))
			all = append(all, AddressChange{Host: h.Name, Old: oldPeer, New: newPeer, InPeerURL: true})
		}
		if c, found := changedListener(v, h, oldPeer); found {
			all = append(all, c)
		}
	}
	return all
}

// AddressChanges returns the changes that are found now, and the recorded ones that no run has completed.
func (v View) AddressChanges() []AddressChange {
	return slices.DeleteFunc(KnownAddressChanges(v), func(c AddressChange) bool { return !c.Completed.IsZero() })
}

// KnownAddressChanges also returns the completed changes. Older snapshots still have those addresses.
func KnownAddressChanges(v View) []AddressChange {
	all := FoundAddressChanges(v)
	for _, c := range v.Admin.RecordedAddresses {
		if isInInventory(v, c.Host) && !v.HasAddress(c.Host, c.Old) && !slices.Contains(all, c) {
			all = append(all, c)
		}
	}
	return all
}

// CurrentHost returns the host that has left an address. It returns any other address or name unchanged.
func CurrentHost(v View, address string) string {
	if isInInventory(v, address) {
		return address
	}
	for _, c := range KnownAddressChanges(v) {
		if c.Old == address {
			return c.Host
		}
	}
	return address
}

// HostOfStoredURL is View.HostOf for a peer URL that may be older than a change of addresses.
func (v View) HostOfStoredURL(peerURL string) string {
	return CurrentHost(v, v.HostOf(Member{PeerURLs: []string{peerURL}}))
}

// HasLeftPeerAddress reports whether the other members look for a host at an address that it no longer has.
func (v View) HasLeftPeerAddress(name string) bool { return oldPeerAddress(v, name) != "" }

// oldPeerAddress returns that address, or "".
func oldPeerAddress(v View, name string) string {
	urls := storedPeerURLsOn(v, name)
	if !lacksAll(v, name, urls) || slices.Contains(urls, v.PeerURL(name)) {
		return ""
	}
	old := HostOfURL(urls[0])
	if v.Linear && !hasUsedAddress(v, name, old) { // somebody has put a wrong URL into the member list
		return ""
	}
	// Unless the host at that address has moved too, this one has only a copy of its data.
	if holder := v.HostOf(Member{PeerURLs: urls}); isInInventory(v, holder) {
		if v.Linear || !lacksAll(v, holder, storedPeerURLsOn(v, holder)) {
			return ""
		}
	}
	return old
}

// storedPeerURLsOn returns the peer URLs of the member whose data is on a host. Without root, and without a
// member list, those in its configuration stand in for them.
func storedPeerURLsOn(v View, name string) []string {
	if v.Exists() {
		return memberKeptOn(v, name).PeerURLs
	}
	if CheckReadableOn(v, name, DataDirs(v.Spec(name))...) != nil {
		return configuredURLs(v, name, "initial-advertise-peer-urls")
	}
	who := ownDataOn(v, name)
	if who.Member == 0 {
		return nil
	}
	onDisk := copies.Copy{Kind: copies.Directory, Host: name, Cluster: who.Cluster, Member: who.Member}
	return withSurveyResult(v, onDisk).OwnPeerURLs
}

// memberKeptOn returns the listed member that answers on a host or has its data there, or the zero value.
func memberKeptOn(v View, name string) Member {
	id := ownDataOn(v, name).Member
	if l := v.LookAt(name); v.IsOwnAnswer(l) {
		id = l.MemberID
	}
	m, _ := v.ByID(id)
	return m
}

// ownDataOn returns whose data a host has. It is zero for data of another cluster.
func ownDataOn(v View, name string) Identity {
	who, err := Identify(WALHead(v.HostOrZero(name).Facts, v.Spec(name)))
	if err != nil || cmp.Or(v.OwnClusterID(), who.Cluster) != who.Cluster {
		return Identity{}
	}
	return who
}

func hasUsedAddress(v View, name, address string) bool {
	m := memberKeptOn(v, name)
	urls := slices.Concat(m.ClientURLs, configuredURLs(v, name, "initial-cluster"))
	return slices.ContainsFunc(urls, func(url string) bool { return HostOfURL(url) == address })
}

// changedListener finds a lost address that is in no peer URL: one behind a DNS name, or in the clients' network.
func changedListener(v View, h inventory.Host, oldPeer string) (AddressChange, bool) {
	if oldPeer == "" && !IsHostName(HostOfURL(v.PeerURL(h.Name))) {
		return AddressChange{}, false
	}
	urls := slices.Concat(configuredURLs(v, h.Name, listenClientURLs), configuredURLs(v, h.Name, "listen-peer-urls"))
	urls = slices.DeleteFunc(urls, func(url string) bool { return IsHostLocal(url) || HostOfURL(url) == oldPeer })
	if !lacksAll(v, h.Name, urls) {
		return AddressChange{}, false
	}
	for _, address := range []string{HostOfURL(v.ClientURL(h.Name)), v.HostOrZero(h.Name).Listen, h.IP, h.Addr} {
		if v.HasAddress(h.Name, address) {
			return AddressChange{Host: h.Name, Old: HostOfURL(urls[0]), New: address}, true
		}
	}
	return AddressChange{}, false
}

func configuredURLs(v View, name, key string) []string {
	return textfmt.Items(InstallationOn(v, name).Next.Values[key])
}

// AdvertisesLostAddress reports whether the peer URL in a host's configuration has an address that the host lacks.
func (v View) AdvertisesLostAddress(name string) bool {
	return lacksAll(v, name, configuredURLs(v, name, "initial-advertise-peer-urls"))
}

func lacksAll(v View, name string, urls []string) bool {
	return len(urls) > 0 && !slices.ContainsFunc(urls, func(url string) bool { return !LacksAddress(v, name, url) })
}

// LacksAddress reports whether no interface of a host has the IP address in a URL. A host's facts leave
// out loopback and link-local addresses.
func LacksAddress(v View, name, url string) bool {
	own := v.HostOrZero(name).Facts.Addrs
	ip, err := netip.ParseAddr(HostOfURL(url))
	isListable := err == nil && ip.IsGlobalUnicast() && ip.Zone() == ""
	isSame := func(address string) bool { // an IPv6 address has several spellings
		parsed, _ := netip.ParseAddr(address)
		return parsed.Unmap() == ip.Unmap()
	}
	return isListable && len(own) > 0 && !slices.ContainsFunc(own, isSame)
}

// AtAddress returns a URL or a host:port with another address.
func AtAddress(endpoint, address string) string {
	scheme := strings.TrimSuffix(endpoint, WithoutScheme(endpoint))
	return scheme + net.JoinHostPort(address, strconv.Itoa(EndpointPort(endpoint)))
}

// atNewAddresses changes each URL at most once, because hosts may have swapped their addresses.
func atNewAddresses(urls []string, changes []AddressChange) (all []string) {
	for _, url := range urls {
		if at := slices.IndexFunc(changes, func(c AddressChange) bool { return c.Old == HostOfURL(url) }); at >= 0 {
			url = AtAddress(url, changes[at].New)
		}
		all = textfmt.AppendNew(all, url)
	}
	return all
}

// AddressChangesOn returns the AddressChanges of some hosts.
func (v View) AddressChangesOn(names ...string) []AddressChange {
	return slices.DeleteFunc(v.AddressChanges(), func(c AddressChange) bool { return !slices.Contains(names, c.Host) })
}

// RenumberedSettings returns new values for those of a host's settings whose URLs have its old address.
func RenumberedSettings(v View, name string, values settings.Values) settings.Values {
	changed := settings.Values{}
	changes := v.AddressChangesOn(name)
	if len(changes) == 0 {
		return changed
	}
	for key, value := range values {
		if settings.Lookup(key).Type != settings.URLs {
			continue
		}
		urls := atNewAddresses(textfmt.Items(value), changes)
		if !slices.Equal(urls, textfmt.Items(value)) {
			changed[key] = strings.Join(urls, ",")
		}
	}
	return changed
}

// WithNewAddresses returns v with the member list that a serving cluster has once its members are repaired.
func WithNewAddresses(v View) View {
	changes := v.AddressChanges()
	if !v.Linear || len(changes) == 0 {
		return v
	}
	members := slices.Clone(v.Members)
	for _, c := range changes {
		moved := memberKeptOn(v, c.Host)
		if at := slices.IndexFunc(members, func(m Member) bool { return m.ID == moved.ID }); at >= 0 {
			members[at].PeerURLs = atNewAddresses(members[at].PeerURLs, []AddressChange{c})
			members[at].ClientURLs = atNewAddresses(members[at].ClientURLs, []AddressChange{c})
		}
	}
	return WithFutureMembers(v, members)
}

// WithFutureMembers returns v with another member list. It keeps the address changes that the present one shows.
func WithFutureMembers(v View, members []Member) View {
	v.Admin.RecordedAddresses = KnownAddressChanges(v)
	v.Members = members
	return v
}

// IsForOldAddress reports whether a certificate was issued for an address that a host has left.
func (v View) IsForOldAddress(name string, cert []byte) bool {
	return slices.ContainsFunc(v.AddressChangesOn(name), func(c AddressChange) bool { return pki.IssuedTo(cert, c.Old) })
}

// OldClientURLs returns the URLs that clients had for the hosts of some changes.
func (v View) OldClientURLs(changes []AddressChange) (urls []string) {
	for _, c := range changes {
		urls = append(urls, AtAddress(v.ClientURL(c.Host), c.Old))
	}
	return urls
}

// VacatedAddresses returns the found changes whose old address no member's host has now.
func (v View) VacatedAddresses() []AddressChange {
	return slices.DeleteFunc(FoundAddressChanges(v), func(c AddressChange) bool {
		return slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool { return v.HasAddress(h.Name, c.Old) })
	})
}

// HostsWithSameMember returns the first two hosts that have the data of one member, or nil.
func HostsWithSameMember(v View) []string {
	seenOn := map[Identity]string{}
	for _, h := range v.Wanted.Hosts {
		who := ownDataOn(v, h.Name)
		if first, isSeen := seenOn[who]; isSeen && who.Member != 0 {
			return []string{first, h.Name}
		}
		seenOn[who] = h.Name
	}
	return nil
}

// An OldAddressProbe says what was found at one of the VacatedAddresses.
type OldAddressProbe struct {
	Address       string
	Cluster       uint64 // of the etcd that answers the admin host there; zero if none does
	ReachableFrom string // a host that can connect to the peer port there; empty if none can
}

// DescribeAddressChanges returns "OLD is now NEW" for each change.
func DescribeAddressChanges(changes []AddressChange) string {
	var all []string
	for _, c := range changes {
		all = append(all, c.Old+" is now "+c.New)
	}
	return strings.Join(all, ", ")
}

// SeemsRenumbered is a guess for a user who can read neither the data nor the configuration of a member. Its
// host's etcdctl.sh lists as many endpoints as there are members, and none has an address of that host.
func SeemsRenumbered(v View, s MemberState) bool {
	isHidden := CheckReadableOn(v, s.Host, v.LayoutOn(s.Host).Conf) != nil && s.Data == DataUnknown
	if !isHidden || s.Unit.Enabled != "enabled" {
		return false
	}
	endpoints := clientEnvIn(v.HostOrZero(s.Host).Facts).Endpoints
	isListed := config.MeetsCluster(endpoints, []string{v.ClientURL(s.Host)})
	return len(endpoints) == len(v.Wanted.Hosts) && !isListed && lacksAll(v, s.Host, endpoints)
}
