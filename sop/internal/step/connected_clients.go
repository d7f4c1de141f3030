package step

import (
	"fmt"
	"path"
	"regexp"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A ConnectedClient is the source of some connections to a member. A program that etcdrill does not know is a client
// of its own, wherever it runs. The other connections of an address count as one client: those of the known clients,
// and those whose process cannot be seen.
type ConnectedClient struct {
	Address   string
	Process   host.SocketOwner // zero unless it IsForeign
	IsScraper bool             // it reads only metrics or health, which needs no login
}

// IsForeign reports whether the client was seen to be a program that etcdrill does not maintain.
func (c ConnectedClient) IsForeign() bool { return c.Process != host.SocketOwner{} }

func (c ConnectedClient) String() string {
	if c.IsForeign() {
		return fmt.Sprintf("%s (PID %d) on %s", c.Process.Program, c.Process.PID, c.Address)
	}
	return c.Address
}

var (
	// A check that closes its connection needs no entry, because the safeguards wait until it has.
	aScraper = regexp.MustCompile(`^(prometheus|vmagent|victoria-metrics|telegraf|alloy|grafana-agent|otelcol|metricbeat|` +
		`elastic-agent|agentbeat|zabbix_agent|go\.d\.plugin|blackbox_exporter|pmm-agent|kubelet$|consul$)`)
	aKnownClient = regexp.MustCompile(`^(patroni|patronictl|vip-manager)$`)
	aTunnel      = regexp.MustCompile(`^(sshd|sshd-session|dropbear)$`) // of -tunnel, and of the probes of clients
	aProxy       = regexp.MustCompile(`^(haproxy|nginx|envoy|socat|\S+ grpc-proxy|\S+ gateway)$`)
)

// ClientsOnlyOn lists the unknown clients that are connected to the member on a host
// and to no other voter. With surplus, it also lists those that have more connections to this
// member than to any other. The voters on alsoLeaving do not count.
func ClientsOnlyOn(v view.View, name string, surplus bool, alsoLeaving ...string) (found []string) {
	most := map[ConnectedClient]int{}
	for _, o := range v.Voters() {
		if v.HostOf(o) == name || slices.Contains(alsoLeaving, v.HostOf(o)) {
			continue
		}
		for client, n := range ClientConnections(v, v.HostOf(o)) {
			most[client] = max(most[client], n)
		}
	}
	for client, n := range ClientConnections(v, name) {
		isStranded := most[client] == 0 || (surplus && n > most[client])
		if isStranded && !client.IsScraper && !isManagedClient(v, client) {
			found = append(found, fmt.Sprintf("%s (%s)", client, textfmt.Pluralize(n-most[client], "connection")))
		}
	}
	slices.Sort(found)
	return found
}

// ClientConnections counts the connections of each client to the client port of a host's member, as last observed.
func ClientConnections(v view.View, name string) map[ConnectedClient]int {
	return connectionsTo(v, name, v.Spec(name).ClientPort)
}

// connectionsTo leaves out the connections of etcdrill. From the member's own host, only a foreign program counts,
// because etcd connects to itself.
func connectionsTo(v view.View, name string, ports ...int) map[ConnectedClient]int {
	h, count := v.HostOrZero(name), map[ConnectedClient]int{}
	for _, port := range ports {
		for _, caller := range h.Facts.Callers[port] {
			owner := h.CallerOwners[caller]
			isOurs := owner.IsEtcdrill && owner.Program != "etcdctl" // a lab's etcdctl is etcdrill under that name
			if slices.Contains(v.Admin.Connections, caller) || isOurs || aTunnel.MatchString(owner.Program) {
				continue
			}
			client := ConnectedClient{Address: view.HostOfURL(caller), IsScraper: aScraper.MatchString(owner.Program)}
			isLocal := view.IsLoopback(client.Address) || client.Address == v.Spec(name).Addr || isAddressOf(v, name, client.Address)
			if isForeign(v, name, owner) {
				client.Process = owner
				client.Address = hostAtAddress(v, name, client.Address)
			}
			if client.IsForeign() || !isLocal {
				count[client]++
			}
		}
	}
	return count
}

func isForeign(v view.View, member string, owner host.SocketOwner) bool {
	switch program := owner.Program; {
	case program == "", aKnownClient.MatchString(program), aScraper.MatchString(program):
		return false
	case program == "etcd", program == path.Base(v.LayoutOn(member).Binary):
		return false
	case aProxy.MatchString(program): // proxy-knows checks those of the known clients
		return !slices.ContainsFunc(v.Hosts, hasClientBehindProxy)
	}
	return true
}

func hasClientBehindProxy(h view.HostView) bool {
	return slices.ContainsFunc(h.Routes, func(r view.Route) bool { return r.LeadsHere })
}

// hostAtAddress names the host that a member sees at an address, so that a process with several addresses is one client.
func hostAtAddress(v view.View, member, address string) string {
	if view.IsLoopback(address) {
		return member
	}
	for _, h := range v.Hosts {
		if isAddressOf(v, h.Name, address) {
			return h.Name
		}
	}
	return address
}

// isManagedClient reports whether a client is on a PostgreSQL host that runs Patroni on this
// cluster, and is among those whose endpoint lists etcdrill updates.
func isManagedClient(v view.View, c ConnectedClient) bool {
	return !c.IsForeign() && slices.ContainsFunc(PatroniHosts(v), func(h string) bool { return isAddressOf(v, h, c.Address) })
}
