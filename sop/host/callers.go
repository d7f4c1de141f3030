package host

import (
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// CallersIn parses the kernel's socket tables, /proc/net/tcp and tcp6. It returns the remote
// addresses that are connected to the given ports, in the format of Facts.Callers.
func CallersIn(tables string, ports []int) (map[int][]string, error) {
	var found map[int][]string
	for line := range strings.Lines(tables) {
		f := strings.Fields(line)
		const local, remote, state, established = 1, 2, 3, "01"
		if len(f) <= state || f[state] != established {
			continue
		}
		here, err := socketEnd(f[local])
		if err != nil {
			return nil, err
		}
		if !slices.Contains(ports, int(here.Port())) {
			continue
		}
		there, err := socketEnd(f[remote])
		if err != nil {
			return nil, err
		}
		if found == nil {
			found = map[int][]string{}
		}
		found[int(here.Port())] = append(found[int(here.Port())], there.String())
	}
	for _, all := range found {
		slices.Sort(all)
	}
	return found, nil
}

// socketEnd parses an address and port in the kernel's format, in which the address consists
// of little-endian 32-bit words.
func socketEnd(text string) (netip.AddrPort, error) {
	address, port, _ := strings.Cut(text, ":")
	b, err := hex.DecodeString(address)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("read socket %s: %w", text, err)
	}
	for i := 0; i+4 <= len(b); i += 4 {
		slices.Reverse(b[i : i+4])
	}
	a, ok := netip.AddrFromSlice(b)
	n, err := strconv.ParseUint(port, 16, 16)
	if !ok || err != nil {
		return netip.AddrPort{}, fmt.Errorf("read socket %s: no address and port", text)
	}
	return netip.AddrPortFrom(a.Unmap(), uint16(n)), nil
}
