package health

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// After a change of addresses, etcdrill updates etcd and the endpoint lists. It only names the other settings.

// An OutdatedFile is a file of Patroni, PostgreSQL or vip-manager that has old addresses.
type OutdatedFile struct {
	Host, Path string
	Settings   []string // each with its old address
}

func (f OutdatedFile) String() string {
	return fmt.Sprintf("%s on %s has %s", f.Path, f.Host, strings.Join(f.Settings, ", "))
}

// OutdatedFiles returns the files that a person has to edit.
func OutdatedFiles(v view.View) []OutdatedFile {
	search := addressSearch{v: v, changes: view.KnownAddressChanges(v)}
	if len(search.changes) == 0 {
		return nil
	}
	for _, check := range []func(view.HostView){search.checkOwnAddresses, search.checkHBA, search.checkVIP} {
		for _, h := range v.Hosts {
			check(h)
		}
	}
	return search.found
}

type addressSearch struct {
	v       view.View
	changes []view.AddressChange // checkOwnAddresses adds those of hosts without a member
	found   []OutdatedFile
}

func (s *addressSearch) add(name, file, setting string) {
	at := slices.IndexFunc(s.found, func(f OutdatedFile) bool { return f.Host == name && f.Path == file })
	if at < 0 {
		at = len(s.found)
		s.found = append(s.found, OutdatedFile{Host: name, Path: file})
	}
	s.found[at].Settings = textfmt.AppendNew(s.found[at].Settings, setting)
}

func (s *addressSearch) checkOwnAddresses(h view.HostView) {
	for _, i := range h.PatroniInstances() {
		for _, key := range clients.OwnAddressKeys {
			for _, address := range i.AddressesIn(h.Facts, key) {
				if s.hasLeft(h, address) {
					s.add(h.Name, cmp.Or(i.Dir, i.Path), address+" in "+key)
					s.changes = append(s.changes, view.AddressChange{Host: h.Name, Old: address})
				}
			}
		}
	}
}

// hasLeft reports whether an address is an old one of a host. Behind NAT, a host lacks its address too. So the
// address must be on record, unless the members' addresses are changing right now.
func (s *addressSearch) hasLeft(h view.HostView, address string) bool {
	if address == s.v.Spec(h.Name).Addr || !view.LacksAddress(s.v, h.Name, net.JoinHostPort(address, "0")) {
		return false
	}
	isOnRecord := slices.ContainsFunc(s.changes, func(c view.AddressChange) bool { return c.Old == address })
	return isOnRecord || len(s.v.AddressChanges()) > 0
}

func (s *addressSearch) checkHBA(h view.HostView) {
	files := cmp.Or(s.v.Survey, &view.CopySurvey{}).HBAFiles[h.Name]
	for _, i := range h.PatroniInstances() {
		rules, place := i.HBARules(files[i.HBAFile()].Content)
		for _, rule := range rules {
			isLockedOut := func(c view.AddressChange) bool { return s.locksOut(h, rule, rules, c) }
			if slices.ContainsFunc(s.changes, isLockedOut) {
				s.add(h.Name, place, rule.Network.String()+" in pg_hba")
			}
		}
	}
}

// locksOut reports whether a rule on a host has let a PostgreSQL host in, and no rule like it does so now.
func (s *addressSearch) locksOut(on view.HostView, rule clients.HBARule, all []clients.HBARule, c view.AddressChange) bool {
	if !containsAny(rule.Network, c.Old) {
		return false
	}
	from := s.v.HostOrZero(c.Host)
	if !from.HasPostgres() { // it shows only that a whole network has changed
		if rule.Network.IsSingleIP() || containsAny(rule.Network, c.New) {
			return false
		}
		from = on
	}
	return !slices.ContainsFunc(all, func(other clients.HBARule) bool {
		isAlike := other.Database == rule.Database && (other.User == rule.User || other.User == "all")
		return isAlike && containsAny(other.Network, addressesWithoutVIP(from)...)
	})
}

// checkVIP finds a VIP in a network that the hosts have left.
func (s *addressSearch) checkVIP(h view.HostView) {
	vip, isSet := vipNetworkOn(h)
	wasInNetwork := slices.ContainsFunc(s.changes, func(c view.AddressChange) bool { return containsAny(vip, c.Old) })
	if isSet && wasInNetwork && !containsAny(vip, addressesWithoutVIP(h)...) {
		s.add(h.Name, plan.VIPManagerClient(h).Path, "the VIP "+vip.String())
	}
}

func vipNetworkOn(h view.HostView) (netip.Prefix, bool) {
	return clients.VIPNetwork(h.Facts.Files[plan.VIPManagerClient(h).Path].Content)
}

func addressesWithoutVIP(h view.HostView) []string {
	vip, _ := vipNetworkOn(h)
	return slices.DeleteFunc(slices.Clone(h.Facts.Addrs), func(a string) bool { return a == vip.Addr().String() })
}

func containsAny(network netip.Prefix, addresses ...string) bool {
	return slices.ContainsFunc(addresses, func(address string) bool {
		ip, _ := netip.ParseAddr(address) // no network contains an invalid one
		return network.Contains(ip)
	})
}
