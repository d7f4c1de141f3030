package recovery

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Patroni's keys say which instances exist. The inventory only says which hosts etcdrill may log in to. An instance on
// any other host can be neither read nor fenced, so no precaution protects its cluster.

// An Unlisted is a scope with instances whose hosts the inventory lacks.
type Unlisted struct {
	Prefix string
	// Addresses has the address of each such instance, by its name. It is empty if their keys have expired.
	Addresses map[string]string
	// IsForeign is set if the inventory says that the scope belongs to others, and has none of its hosts.
	IsForeign bool
	keys      dcs.Keys
}

// Name is that of the Scope.
func (u Unlisted) Name() string { return Scope{Prefix: u.Prefix}.Name() }

// IsPaused reports whether the scope promotes nothing by itself.
func (u Unlisted) IsPaused() bool { return Scope{keys: u.keys}.config().IsPaused() }

// HasLeaderKey reports whether an instance held the leader key when the keys were written.
func (u Unlisted) HasLeaderKey() bool { return u.keys.Leader() != "" }

// Instances names the unlisted instances in a message.
func (u Unlisted) Instances() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(u.Addresses)) {
		names = append(names, Instance{Name: name, Host: u.Addresses[name]}.String())
	}
	return names
}

// String says what was found.
func (u Unlisted) String() string {
	if len(u.Addresses) == 0 {
		return fmt.Sprintf("etcd has the keys of PostgreSQL cluster %s, and the inventory has none of its hosts", u.Name())
	}
	return fmt.Sprintf("PostgreSQL cluster %s has instances on hosts that the inventory lacks: %s",
		u.Name(), plan.JoinFirstFew(u.Instances()))
}

// UnlistedScopes goes by View.Roster, or else by View.LiveScopes. If member keys may have expired although their
// Patronis run, the key "failsafe" counts too, and so does a scope of which no instance is known at all.
func UnlistedScopes(v view.View, keysMayHaveExpired bool) (all []Unlisted) {
	scopes, _ := v.LiveScopes()
	if v.Roster != nil {
		scopes = v.Roster.Scopes
		v.ResolvedAddresses = view.MergeFacts(v.ResolvedAddresses, v.Roster.Addresses)
	}
	if len(scopes) == 0 {
		return nil
	}
	site, hosts := readSite(v), hostsByAlias(v)
	for _, k := range scopes {
		if !k.Keys.ArePatronis() {
			continue
		}
		named := k.Keys.MemberAddresses()
		if config, _ := k.Keys.Config(); keysMayHaveExpired && config.IsOn("failsafe_mode") {
			named = namedIn(k.Keys)
		}
		maps.DeleteFunc(named, func(_, address string) bool { return address == "" }) // no Patroni has written that key
		addresses, hasListedHost := site.withoutListed(k.Prefix, named, hosts)
		if len(addresses) > 0 || (keysMayHaveExpired && !hasListedHost) {
			isForeign := !hasListedHost && v.Wanted.IsForeignScope(view.ScopeOfPatroniKey(k.Prefix+"leader"), k.Prefix)
			all = append(all, Unlisted{Prefix: k.Prefix, Addresses: addresses, IsForeign: isForeign, keys: k.Keys})
		}
	}
	return all
}

// hostsByAlias returns the observed hosts by each of their names and addresses.
func hostsByAlias(v view.View) map[string]string {
	hosts := map[string]string{}
	for _, h := range v.Hosts {
		spec := v.Spec(h.Name)
		for _, alias := range slices.Concat(aliasesOf(v, h.Name, spec.IP, spec.Addr, h.Facts.System.Hostname), h.Facts.Addrs) {
			hosts[alias] = h.Name
		}
	}
	return hosts
}

// withoutListed returns those of some named instances that are on no host of the inventory, and whether any host of
// the inventory has an instance of the scope, or may have.
func (s site) withoutListed(prefix string, named, hostsByAlias map[string]string) (_ map[string]string, hasListedHost bool) {
	scope := Scope{Prefix: prefix, Instances: s.inScope(prefix)}
	unread := filter(s.unplaced, func(i Instance) bool { return s.mayBelong(i, scope) })
	hasListedHost = len(scope.Instances)+len(unread) > 0
	unlisted := map[string]string{}
	for name, address := range named {
		host := ""
		for _, alias := range aliasesOf(s.view, address, name) {
			host = cmp.Or(host, hostsByAlias[alias])
		}
		if _, isObserved := scope.named(name); !isObserved && host == "" {
			unlisted[name] = address
			continue
		}
		hasListedHost = true
		unread = slices.DeleteFunc(unread, func(i Instance) bool { return i.Host == host })
	}
	// A host that cannot be read may have an address that the inventory does not show.
	unread = slices.DeleteFunc(unread, func(i Instance) bool { return s.view.HostOrZero(i.Host).Reachable() })
	if len(unlisted) <= len(unread) {
		return nil, hasListedHost
	}
	return unlisted, hasListedHost
}

// leftToPatroni returns the prefixes of the unlisted scopes that belong to others, or that have a waiver. No run fences,
// pauses or waits for those.
func leftToPatroni(v view.View) (prefixes []string) {
	isItsWaiver := func(waiver string) bool { return strings.HasPrefix(waiver, safeguard.PostgresListed) }
	if len(v.Wanted.ForeignScopes) == 0 && !slices.ContainsFunc(v.WaivedSafeguards, isItsWaiver) {
		return nil
	}
	for _, u := range UnlistedScopes(v, true) {
		hasWaiver := slices.Contains(v.WaivedSafeguards, safeguard.PostgresListed) ||
			slices.Contains(v.WaivedSafeguards, safeguard.OnHost(safeguard.PostgresListed, u.Name()))
		if u.IsForeign || hasWaiver {
			prefixes = append(prefixes, u.Prefix)
		}
	}
	return prefixes
}

// plainWord matches what may be copied from a key into an inventory. Any client of etcd can write those keys.
var plainWord = regexp.MustCompile(`^\w[\w.:/-]*$`)

// DatabaseHosts returns the hosts of some scopes that have an address which other hosts can use.
func DatabaseHosts(scopes []Unlisted) (hosts []inventory.DatabaseHost) {
	isSeen := map[string]bool{}
	for _, u := range scopes {
		for _, name := range slices.Sorted(maps.Keys(u.Addresses)) {
			address := u.Addresses[name]
			if isSeen[address] || !plainWord.MatchString(address) || view.IsHostLocal(address) {
				continue
			}
			isSeen[address] = true
			host := inventory.DatabaseHost{Address: address, Comment: "Patroni"}
			if plainWord.MatchString(name) && plainWord.MatchString(u.Name()) {
				host.Comment = name + " of " + u.Name()
			}
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// AdviseListing says how to complete the inventory for some scopes.
func AdviseListing(v view.View, scopes []Unlisted) advice.Text {
	foreign := "If a cluster belongs to others, add its name to " + varname.ForeignScopes + " instead"
	hosts := DatabaseHosts(scopes)
	if len(hosts) == 0 {
		edit := advice.Shell(shell.Join("vi", v.Inventory.Path))
		return advice.Say("add its hosts to the group postgres_cluster in the inventory: %s", edit).Add(foreign)
	}
	var lines string
	for _, line := range inventory.DatabaseGroupLines(v.Inventory.Content, hosts) {
		lines += "\n" + textfmt.CommandIndent + line
	}
	return advice.Say("add these hosts to the inventory:" + lines + "\n" + foreign)
}

// AllListed refuses for each of some scopes that does not belong to others.
func AllListed(v view.View, scopes []Unlisted) plan.Safeguard {
	scopes = slices.DeleteFunc(slices.Clone(scopes), func(u Unlisted) bool { return u.IsForeign })
	hint := AdviseListing(v, scopes)
	var refusals plan.RefusalList
	for _, u := range scopes {
		refusals = append(refusals, &plan.Refusal{
			Host:   u.Name(),
			Found:  u.String(),
			Needed: "every host of that cluster, so that the run can keep Patroni from promoting a replica that lacks rows",
			Hint:   hint,
		})
	}
	return plan.Check(safeguard.PostgresListed, func(view.View) error { return refusals.OrElse(nil) })
}
