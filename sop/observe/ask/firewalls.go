package ask

import (
	"strings"

	"github.com/etcdrill/etcdrill/sop/view"
)

// FirewallTrialName is the name under which firewallScript runs.
const FirewallTrialName = "etcdrill-firewall"

// FirewallScript prints "in" or "out", the program and the place of each view.PacketFilter. It leaves out the
// tables of nftables that another program manages. It needs root, and changes nothing. firewall-cmd and ufw
// each take seconds to start on a slow host.
const FirewallScript = `exec 2>/dev/null
managed=
if [ "$(systemctl is-active firewalld)" != inactive ] && firewall-cmd --state >/dev/null; then
	managed='inet firewalld,'
	{ firewall-cmd --get-default-zone; firewall-cmd --get-active-zones; } |
		awk '/^[^ ]/ && !seen[$1]++ { print "in firewall-cmd", $1 }'
fi
ufw=$(ufw status verbose)
if echo "$ufw" | grep -q '^Status: active'; then
	managed="${managed}ip filter,ip6 filter,"
	place=$(echo "$ufw" | grep -Eq 'DENY|REJECT|LIMIT' && echo ` + view.UFWRules + `)
	echo in ufw $place
	echo "$ufw" | grep -Eq '(deny|reject) .outgoing|(DENY|REJECT) OUT' && echo out ufw $place
else
	for family in ip ip6; do
		rules=$(${family}tables -S) || continue
		managed="$managed$family filter,"
		echo "$rules" | grep -Eq ' (DROP|REJECT)' || continue
		echo "$rules" | grep -Eq '^(-A INPUT |-P INPUT DROP)' && echo in ${family}tables
		echo "$rules" | grep -Eq '^(-A OUTPUT |-P OUTPUT DROP)' && echo out ${family}tables
	done
fi
nft list ruleset | awk -v managed=",$managed" '
	$1 == "table" { table = $2 " " $3; n = 0; drops = 0 }
	$1 == "chain" { chain = $2; way = "" }
	/type filter hook (input|prerouting) / { way = "in" }
	/type filter hook (output|postrouting) / { way = "out" }
	/[ \t](drop|reject)([ ;,]|$)/ { drops = 1 }
	way && /[ \t](drop|reject|jump|goto|vmap)([ ;,]|$)/ { found[++n] = way " nft " table " " chain; way = "" }
	/^}/ && drops && !index(managed, "," table ",") { for (i = 1; i <= n; i++) print found[i] }'
`

// ParsePacketFilters reads the output of the script that looks for firewalls.
func ParsePacketFilters(output string) (all []view.PacketFilter) {
	for line := range strings.Lines(output) {
		if words := strings.Fields(line); len(words) >= 2 && (words[0] == "in" || words[0] == "out") {
			all = append(all, view.PacketFilter{Program: words[1], IsOutgoing: words[0] == "out", Place: words[2:]})
		}
	}
	return all
}
