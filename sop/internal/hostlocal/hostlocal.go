// Package hostlocal recognizes the addresses that mean "this host" to whoever uses them.
//
// These are the loopback addresses, such as 127.0.0.1, Debian's 127.0.1.1 and ::1, with
// one exception: 127.128.0.0/9 is for hosts that share one machine, as those of a
// loopback lab do. There, each address identifies one host to all the others.
package hostlocal

import "net/netip"

// Is reports whether text is an IP address that means "this host".
func Is(text string) bool {
	a, err := netip.ParseAddr(text)
	a = a.Unmap()
	return err == nil && a.IsLoopback() && !netip.MustParsePrefix("127.128.0.0/9").Contains(a)
}
