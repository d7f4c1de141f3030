package inventory

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/system/hostlocal"
)

// checkMemberIdentities checks the names and numbers of the members.
func (l *linter) checkMemberIdentities() {
	g := l.group
	next := g.NextSeq()
	advice := func() string {
		next++
		return fmt.Sprintf("set its etcd_seq: %d", next-1)
	}
	related := l.relatedGroups()
	seqs := map[int]Host{}
	ips := map[netip.Addr]Host{}
	names := map[string]Host{}
	for _, h := range g.Hosts {
		l.checkHostName(h, ips)
		l.checkAddresses(h)
		l.checkMisplacedKeys(h)
		name := g.MemberName(h)
		if first, taken := names[name]; taken && cmp.Or(h.MemberName, first.MemberName) != "" {
			l.add(h.at(), Fault, fmt.Sprintf("host %s has the member name %s, the same as %s on %s", h.Name, name, first.Name, first.at()), "give it another etcd_member_name")
		}
		names[name] = h
		if !h.HasSeq {
			if _, set := h.Vars["etcd_seq"]; !set && l.numbered {
				l.add(h.at(), Fault, fmt.Sprintf("host %s has no etcd_seq", h.Name), advice())
			}
			continue
		}
		if first, taken := seqs[h.Seq]; taken {
			l.add(h.at(), Fault, fmt.Sprintf("host %s has etcd_seq %d, the same as %s on %s", h.Name, h.Seq, first.Name, first.at()),
				advice())
			continue
		}
		seqs[h.Seq] = h
	}
	for _, name := range l.v.etcdGroups() {
		if slices.Contains(related, name) {
			continue
		}
		o, err := l.v.members(name)
		if err != nil || o.Cluster != g.Cluster {
			continue
		}
		for _, h := range o.Hosts {
			if mine, same := seqs[h.Seq]; same && h.HasSeq && !sameHost(mine.Name, h.Name) {
				l.add(mine.at(), Fault, fmt.Sprintf("member %s is also on host %s of group %s, but certificates are stored by member name",
					g.MemberName(mine), h.Name, name), "give one of the two groups another etcd_cluster")
			}
		}
	}
}

func (l *linter) checkHostName(h Host, ips map[netip.Addr]Host) {
	if isTemplate(h.Name) {
		l.add(h.at(), Fault, fmt.Sprintf("host %s is a Jinja template", h.Name), "write the IP")
		return
	}
	ip, err := netip.ParseAddr(cmp.Or(h.IP, h.Name))
	switch {
	case err != nil || !isIP(h.Name) && !namePattern.MatchString(h.Name):
		if strings.Trim(h.Name, "0123456789.") == "" {
			l.add(h.at(), Fault, fmt.Sprintf("host %s is not a valid IP address", h.Name), "write four numbers from 0 to 255 without leading zeros")
			return
		}
		if !namePattern.MatchString(h.Name) {
			l.add(h.at(), Fault, fmt.Sprintf("host %q is neither an IP nor a host name", h.Name), "write the IP")
			return
		}
		if !l.numbered {
			return
		}
		l.add(h.at(), Note, fmt.Sprintf("host %s is a name that is used in URLs and certificates, so all hosts must resolve it to the same address", h.Name),
			"Pigsty's playbooks need an IP address")
		return
	case ip.Zone() != "":
		l.add(h.at(), Fault, fmt.Sprintf("host %s has an IPv6 zone, which other hosts cannot use", h.Name), "use an address with a wider scope")
	case ip.IsUnspecified() || ip.IsMulticast():
		l.add(h.at(), Fault, fmt.Sprintf("host %s is not a unicast address", h.Name), "write the host's own IP")
	case hostlocal.Is(cmp.Or(h.IP, h.Name)):
		l.add(h.at(), Warning, fmt.Sprintf("host %s is a loopback address, which other hosts cannot reach", h.Name), "write the host's own IP")
	}
	if first, taken := ips[ip.Unmap()]; taken {
		l.add(h.at(), Fault, fmt.Sprintf("host %s is the same IP as %s on %s", h.Name, first.Name, first.at()), "keep one of them")
		return
	}
	ips[ip.Unmap()] = h
}

// checkClusterSize checks the number of members.
func (l *linter) checkClusterSize() {
	where, n := l.v.groups[l.name].at, len(l.group.Hosts)
	switch {
	case n == 0:
		l.add(where, Fault, fmt.Sprintf("group %s has no hosts", l.name), "list at least one")
	case n == 1:
		l.add(where, Warning, "1 member: it tolerates no failure, so it is not suitable for production", "use three members")
	case n == 2:
		l.add(where, Warning, "2 members: they tolerate no failure, so this is not suitable for production", "use three members")
	case n%2 == 0:
		l.add(where, Warning, fmt.Sprintf("%d members: an even number tolerates no more failures than %d", n, n-1), fmt.Sprintf("use %d or %d", n-1, n+1))
	}
	if n > 7 {
		l.add(where, Warning, fmt.Sprintf("%d members: every write waits for %d of them", n, n/2+1), "use 3, 5 or 7")
	}
}
