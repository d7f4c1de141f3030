package guard

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An Opening is what the firewall of one host has to let through.
type Opening struct {
	Host       string
	IsOutgoing bool
	Port       int

	isIPv6 bool
	peers  []string // the addresses at the other end
}

// WithOpening adds an opening for one address to those of the same direction.
func WithOpening(all []Opening, o Opening, peer string) []Opening {
	o.isIPv6 = strings.Contains(peer, ":")
	at := slices.IndexFunc(all, func(e Opening) bool {
		return e.Host == o.Host && e.Port == o.Port && e.isIPv6 == o.isIPv6
	})
	if at < 0 {
		at = len(all)
		all = append(all, o)
	}
	all[at].peers = slices.Compact(slices.Sorted(slices.Values(append(all[at].peers, peer))))
	return all
}

// OpeningCommands returns the commands for each packet filter that was found in the way of some openings.
func OpeningCommands(v view.View, openings []Opening) (commands []advice.Command) {
	for _, o := range openings {
		h := v.HostOrZero(o.Host)
		for _, filter := range h.PacketFilters {
			for _, line := range o.commandsFor(filter) {
				commands = append(commands, advice.RunOnHost(o.Host, line))
			}
		}
	}
	return commands
}

// commandsFor puts an accept before all other rules of a filter. It returns nothing if the filter does not
// see the packets.
func (o Opening) commandsFor(filter view.PacketFilter) (lines []string) {
	if filter.IsOutgoing != o.IsOutgoing {
		return nil
	}
	family, zoneFamily := "ip", "ipv4"
	if o.isIPv6 {
		family, zoneFamily = "ip6", "ipv6"
	}
	address, chain, option := "saddr", "INPUT", "-s"
	if o.IsOutgoing {
		address, chain, option = "daddr", "OUTPUT", "-d"
	}
	port, list, place := fmt.Sprint(o.Port), strings.Join(o.peers, ","), filter.Place
	switch {
	case filter.Program == "nft" && len(place) == 3 && (place[0] == "inet" || place[0] == family):
		return []string{shell.Join("nft", "insert", "rule", place[0], place[1], place[2],
			family, address, "{"+list+"}", "tcp", "dport", port, "accept")}
	case filter.Program == family+"tables":
		return []string{shell.Join(filter.Program, "-I", chain, "-p", "tcp", option, list, "--dport", port, "-j", "ACCEPT")}
	}
	for _, peer := range o.peers {
		switch {
		case filter.Program == "firewall-cmd" && len(place) == 1:
			rule := fmt.Sprintf("rule priority=-32768 family=%s source address=%s port port=%s protocol=tcp accept",
				zoneFamily, peer, port)
			lines = append(lines, shell.Join("firewall-cmd", "--zone", place[0], "--add-rich-rule", rule))
		case filter.Program == "ufw" && o.IsOutgoing:
			lines = append(lines, ufwAllowFirst(filter, "out", "proto", "tcp", "to", peer, "port", port))
		case filter.Program == "ufw":
			lines = append(lines, ufwAllowFirst(filter, "proto", "tcp", "from", peer, "to", "any", "port", port))
		}
	}
	return lines
}

// ufwAllowFirst puts an allow before ufw's other rules. ufw skips a prepended rule, and exits with 0, if it has
// any rule for the same packets. A plain allow replaces that rule in its place, where it can then be deleted.
func ufwAllowFirst(filter view.PacketFilter, packets ...string) string {
	rule := "allow " + shell.Join(packets...)
	if !slices.Contains(filter.Place, view.UFWRules) {
		return "ufw prepend " + rule
	}
	return shell.And("ufw "+rule, "ufw delete "+rule, "ufw prepend "+rule)
}
