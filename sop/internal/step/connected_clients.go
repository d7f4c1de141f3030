package step

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ClientsOnlyOn lists the addresses of unknown clients that are connected to the member on a host
// and to no other voter. With surplus, it also lists those that have more connections to this
// member than to any other. The voters on alsoLeaving do not count.
func ClientsOnlyOn(v view.View, name string, surplus bool, alsoLeaving ...string) (found []string) {
	most := map[string]int{}
	for _, o := range v.Voters() {
		if v.HostOf(o) == name || slices.Contains(alsoLeaving, v.HostOf(o)) {
			continue
		}
		for from, n := range ClientConnections(v, v.HostOf(o)) {
			most[from] = max(most[from], n)
		}
	}
	for from, n := range ClientConnections(v, name) {
		if n > most[from] && (surplus || most[from] == 0) && !isManagedClient(v, from) {
			found = append(found, fmt.Sprintf("%s (%s)", from, textfmt.Pluralize(n-most[from], "connection")))
		}
	}
	slices.Sort(found)
	return found
}

// ClientConnections counts the connections to the client port of a host's member by source address, as
// last observed. It excludes connections from the host itself and from etcdrill.
func ClientConnections(v view.View, name string) map[string]int {
	h, _ := v.Host(name)
	f, count := h.Facts, map[string]int{}
	for _, c := range f.Callers[v.Spec(name).ClientPort] {
		from := view.HostOfURL(c)
		isOwnAddress := from == name || from == v.Spec(name).Addr || slices.Contains(f.Addrs, from)
		if isOwnAddress || view.IsLoopback(from) || slices.Contains(v.Admin.Connections, c) {
			continue
		}
		count[from]++
	}
	return count
}

// isManagedClient reports whether address belongs to a PostgreSQL host that runs Patroni on this
// cluster, and whose endpoint lists etcdrill updates.
func isManagedClient(v view.View, address string) bool {
	return slices.ContainsFunc(PatroniHosts(v), func(h string) bool { return h == address || v.HasAddress(h, address) })
}
