package plan

import (
	"maps"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/view"
)

// IsMemberHost reports whether the member list has a member with the host's peer URL.
func IsMemberHost(v view.View, name string) bool {
	_, ok := v.At(name)
	return ok
}

// ClientEnvHosts returns the hosts that have etcdctl's environment: the members' hosts, the infra
// hosts and the admin host.
func ClientEnvHosts(v view.View, also ...string) []string {
	var names []string
	for _, m := range v.Members {
		names = textfmt.AppendNew(names, v.HostOf(m))
	}
	names = textfmt.AppendNew(names, also...)
	slices.Sort(names)
	return textfmt.AppendNew(names, InfraHosts(v)...)
}

// InfraHosts returns the hosts for monitoring and administration.
func InfraHosts(v view.View) []string {
	return textfmt.AppendNew(slices.Clone(v.Wanted.InfraHosts), v.Wanted.AdminHost)
}

// EndpointListHosts returns all hosts that may have endpoint lists.
func EndpointListHosts(v view.View) []string {
	names := ClientEnvHosts(v)
	listed := map[string]bool{}
	for _, name := range names {
		listed[name] = true
	}
	for _, name := range append(PostgresHosts(v), slices.Sorted(maps.Keys(v.Wanted.ClientFiles))...) {
		if !listed[name] && (v.HostOrZero(name).Reachable() || !IsFormerHost(v, name)) {
			names, listed[name] = append(names, name), true
		}
	}
	return names
}

// isClientConfig reports whether f is a client's own configuration file, which contains its
// secrets.
func isClientConfig(f view.File) bool {
	return f == view.PatroniConf || f == view.VIPConf || f == view.PatronictlConf
}

// EndpointsIn returns the endpoints in a client's file.
func EndpointsIn(f view.File, content []byte) ([]string, error) {
	switch f {
	case view.PatroniConf, view.PatronictlConf:
		return config.PatroniEndpoints(content)
	case view.VIPConf:
		return config.VIPManagerEndpoints(content)
	case OtherClientConf:
		return clients.Endpoints(content), nil
	}
	env, err := config.ParseClientEnv(content)
	return env.Endpoints, err
}

// PatronictlFiles returns a Refresh for each of the two paths at which a host may have patronictl's
// configuration.
func PatronictlFiles(name string) []Refresh {
	return []Refresh{{Host: name, File: view.PatronictlConf, At: config.PatronictlPath}, {Host: name, File: view.PatronictlConf, At: config.PatronictlInfraPath}}
}

// Clients are searched for when all hosts are observed; other observations read what the last
// search found. A host is asked again only if its answer names units or files that were not
// asked for.

// OtherClientConf is the kind of a file in etcd_client_files that has no known format.
const OtherClientConf view.File = "client-files"

// ClientFileKinds maps each kind of client to the kind of its configuration file.
var ClientFileKinds = map[clients.Kind]view.File{clients.Patroni: view.PatroniConf, clients.VIPManager: view.VIPConf, clients.Other: OtherClientConf}

// VIPManagerClient returns the vip-manager that etcdrill manages on a host.
func VIPManagerClient(h view.HostView) clients.Client {
	return h.ManagedClient(clients.VIPManager)
}

// ClientReading returns the client that reads a file, or the zero Client.
func ClientReading(h view.HostView, file string) clients.Client {
	if i := slices.IndexFunc(h.FoundClients, func(c clients.Client) bool { return c.Path == file }); i >= 0 {
		return h.FoundClients[i]
	}
	return clients.Client{}
}

// PatroniReading returns the configuration that a file of Patroni or patronictl is part of.
func PatroniReading(h view.HostView, file string) clients.PatroniInstance {
	c := ClientReading(h, file)
	c.Kind, c.Path = clients.Patroni, file
	return c.Patroni(h.Facts)
}

// FoundClientFiles returns the files of the clients that were found on some hosts.
func FoundClientFiles(hosts ...view.HostView) (all []Refresh) {
	for _, h := range hosts {
		for _, c := range h.FoundClients {
			if ClientReading(h, c.Path) == c { // several instances may share a file
				all = append(all, EndpointChange{}.RefreshFor(h.Name, c))
			}
		}
	}
	return all
}

// PostgresHosts returns the PostgreSQL hosts in the inventory.
func PostgresHosts(v view.View) (names []string) {
	for _, p := range v.Wanted.Postgres {
		names = append(names, p.Host)
	}
	return names
}

// IsFormerHost reports whether a host is recorded as having clients, but is no longer in the
// inventory.
func IsFormerHost(v view.View, name string) bool {
	return slices.ContainsFunc(v.FormerHosts(), func(c view.ClientHost) bool { return c.Name == name })
}
