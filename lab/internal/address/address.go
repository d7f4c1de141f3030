// Package address rewrites the IPv4 addresses in a text.
//
// Labs that cannot give their hosts the inventory's own addresses use it on
// inventories and command lines, so that these name the lab's hosts.
package address

import (
	"net/netip"
	"regexp"
)

var ipv4 = regexp.MustCompile(`[0-9]{1,3}(?:\.[0-9]{1,3}){3}`)

// Replace replaces each address in text by what mapped returns for it. An address stays
// if mapped returns false. Four numbers next to more digits or dots are not an address.
func Replace(text []byte, mapped func(netip.Addr) (netip.Addr, bool)) []byte {
	var out []byte
	last := 0
	beside := func(i int) bool {
		return i >= 0 && i < len(text) && (text[i] == '.' || text[i] >= '0' && text[i] <= '9')
	}
	for _, at := range ipv4.FindAllIndex(text, -1) {
		a, err := netip.ParseAddr(string(text[at[0]:at[1]]))
		// A dot after the address may be the end of a sentence.
		after := beside(at[1]) && (text[at[1]] != '.' || beside(at[1]+1))
		if err != nil || beside(at[0]-1) || after {
			continue
		}
		if to, ok := mapped(a); ok {
			out = append(append(out, text[last:at[0]]...), to.String()...)
			last = at[1]
		}
	}
	return append(out, text[last:]...)
}
