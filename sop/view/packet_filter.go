package view

// A PacketFilter is a place in a host's firewall that drops or rejects some packets. A packet has to pass all
// of them: in nftables, an accept in one table does not override a drop in another.
type PacketFilter struct {
	Program    string // the one that manages it: nft, iptables, ip6tables, firewall-cmd or ufw
	IsOutgoing bool
	Place      []string // family, table and chain for nft; the zone for firewall-cmd; perhaps UFWRules
}

// UFWRules is the Place of a ufw that blocks packets by rules, and not only by its default policy.
const UFWRules = "rules"
