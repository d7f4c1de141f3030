package embedded

import (
	"net/netip"
	"slices"

	"github.com/etcdrill/etcdrill/lab/internal/address"
)

// LoopbackLimits says in one line what a loopback lab is and what it cannot do.
const LoopbackLimits = "loopback lab (no namespaces): hosts have 127.x addresses, and network and disk faults are not available; lab:doctor says more"

// Here returns a text with the lab's addresses in place of those of the inventory that
// the lab was made from. Only a loopback lab and a renumbered one have addresses of their own.
func (i Info) Here(text string) string {
	return string(address.Replace([]byte(text), i.translate))
}

func (i Info) translate(a netip.Addr) (netip.Addr, bool) {
	n := slices.Index(i.Networks, netip.PrefixFrom(a, 24).Masked())
	if n < 0 {
		return a, false
	}
	b := i.Range.Addr().As4()
	return netip.AddrFrom4([4]byte{b[0], b[1], b[2] + byte(n), a.As4()[3]}), true
}
