package inventory

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/system/hostlocal"
)

// A group is numbered if its hosts have etcd_seq, as in Pigsty. This file is about the other
// groups, such as autobase's and kubespray's, whose hosts may be aliases.

const autobaseGroup = "etcd_cluster"

// addressVariables give a host's address for etcd, in order of preference.
var addressVariables = []string{"etcd_access_address", "access_ip", "ip", "bind_address"}

// numbered reports whether a group's hosts need etcd_seq: one has it, or there are none yet.
func (v *Inventory) numbered(group string) bool {
	hosts := v.hostsOf(group)
	return len(hosts) == 0 || slices.ContainsFunc(hosts, func(e entry) bool { return v.hostVars(e.host).has("etcd_seq") })
}

func (x values) has(name string) bool {
	_, ok := x.raw(name)
	return ok
}

// addressSources returns the addressVariables that apply to a host. Pigsty puts inventory names
// in URLs, so none apply where the members are numbered.
func (x values) addressSources() []string {
	v := x.v
	if v.allNumbered == nil {
		groups := v.etcdGroups()
		v.allNumbered = new(len(groups) > 0 && !slices.ContainsFunc(groups, func(g string) bool { return !v.numbered(g) }))
	}
	if *v.allNumbered || x.host == "" || x.has("etcd_seq") {
		return nil
	}
	return addressVariables
}

// address returns Host.IP.
func (x values) address() string {
	sources := x.addressSources()
	for _, name := range sources {
		if ip, err := netip.ParseAddr(x.text(name, "")); err == nil && !ip.IsUnspecified() {
			return ip.String()
		}
	}
	// Beside a name that is an address, ansible_host is a way in from outside. So is a port on loopback.
	if addr := x.text("ansible_host", ""); sources != nil && !isIP(x.host) && isIP(addr) && !hostlocal.Is(addr) {
		return canonical(addr)
	}
	return ""
}

// unnumberedName names a member after its host. Positions are not used, because they change.
func (g *Group) unnumberedName(h Host) string {
	hostname, _ := h.Vars["hostname"].(string)
	taken := func(o Host) bool {
		return o.Name != h.Name && (o.Vars["hostname"] == hostname || o.Name == hostname || o.MemberName == hostname)
	}
	switch {
	case namePattern.MatchString(hostname) && !slices.ContainsFunc(g.Hosts, taken):
		return hostname
	case isIP(h.Name):
		return g.Cluster + "-" + strings.NewReplacer(".", "-", ":", "-").Replace(canonical(h.Name))
	}
	return h.Name
}

// checkAddresses warns about address variables that cannot be used. They often refer to Ansible's
// facts. That is no error, because a member's URLs are read from its host.
func (l *linter) checkAddresses(h Host) {
	x := l.v.hostVars(h.Name)
	for _, name := range x.addressSources() {
		y, _ := x.get(name)
		value := x.text(name, "")
		if isIP(value) {
			return
		}
		if y.unresolved != nil || value != "" {
			l.add(y.at(), Warning, fmt.Sprintf("%s on %s does not resolve to an IP address, so it is not used for the URLs of new members", name, y.on), "write the address on each host")
		}
	}
}

// ManualRemoval says why Remove leaves a host in a group although its file can be edited, and
// what the user has to do: the edit would also change something other than etcd. It returns ""
// if that is not so.
func (v *Inventory) ManualRemoval(group, host string) string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.manualRemoval(group, host)
}

func (v *Inventory) manualRemoval(group, host string) string {
	h, ok := v.hosts[host]
	if !ok {
		return ""
	}
	below := v.below(group)
	for _, e := range h.entries {
		if !slices.Contains(below, e.group) {
			continue
		}
		if v.hasOtherPurpose(group, e.group) {
			return fmt.Sprintf("%[1]s is in group %[2]s through %[3]s (%[4]s), which may give it another role too. Take %[1]s out of %[3]s; "+
				"or, if it stays there, list the other members in %[2]s itself and take %[3]s out of its children", host, group, e.group, v.located(e.at()))
		}
		if needed, movable := v.neededElsewhere(group, e); needed && !movable {
			return fmt.Sprintf("the entry of %s in group %s (%s) has variables that its other groups need. Move the entry to the hosts of all",
				host, e.group, v.located(e.at()))
		}
	}
	return ""
}

// hasOtherPurpose reports whether a descendant of an etcd group may give its hosts another role.
func (v *Inventory) hasOtherPurpose(group, child string) bool {
	return child != group && !strings.Contains(child, "etcd") && (strings.HasPrefix(child, "kube") || !v.numbered(group))
}

// neededElsewhere reports whether an entry is the only one to define a variable, such as
// ansible_host, of a host that stays in other groups. It is movable if its line means the same
// anywhere in the file.
func (v *Inventory) neededElsewhere(group string, e entry) (needed, movable bool) {
	below := v.below(group)
	others := slices.DeleteFunc(slices.Clone(v.hosts[e.host].entries), func(o entry) bool { return slices.Contains(below, o.group) })
	if len(others) == 0 || v.numbered(group) {
		return false, false
	}
	movable = e.source.format == formatINI
	for _, x := range e.vars {
		repeated := slices.ContainsFunc(others, func(o entry) bool {
			return slices.ContainsFunc(o.vars, func(y variable) bool { return y.name == x.name })
		})
		needed = needed || !repeated && !strings.HasPrefix(x.name, "etcd_")
		movable = movable && !repeated
	}
	return needed, movable
}
