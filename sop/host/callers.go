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
	connections, err := connectionsIn(tables)
	var found map[int][]string
	for _, c := range connections {
		port := int(c.here.Port())
		if !slices.Contains(ports, port) {
			continue
		}
		if found == nil {
			found = map[int][]string{}
		}
		found[port] = append(found[port], c.there.String())
	}
	for _, all := range found {
		slices.Sort(all)
	}
	return found, err
}

// ClientEndsIn parses the same tables. It returns the local end of each connection to one of some ports, by the inode
// of its socket.
func ClientEndsIn(tables string, ports []int) (map[string]string, error) {
	connections, err := connectionsIn(tables)
	ends := map[string]string{}
	for _, c := range connections {
		if slices.Contains(ports, int(c.there.Port())) {
			ends[c.inode] = c.here.String()
		}
	}
	return ends, err
}

type connection struct {
	here, there netip.AddrPort
	inode       string
}

// connectionsIn returns the established connections.
func connectionsIn(tables string) (all []connection, err error) {
	for line := range strings.Lines(tables) {
		f := strings.Fields(line)
		const local, remote, state, inode, established = 1, 2, 3, 9, "01"
		if len(f) <= state || f[state] != established {
			continue
		}
		var c connection
		if c.here, err = socketEnd(f[local]); err != nil {
			return nil, err
		}
		if c.there, err = socketEnd(f[remote]); err != nil {
			return nil, err
		}
		if len(f) > inode {
			c.inode = f[inode]
		}
		all = append(all, c)
	}
	return all, nil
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
