package inventory

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// A Postgres is one host of a PostgreSQL cluster, and so a client of some etcd cluster. The
// inventory does not record which one. The endpoints in the host's files determine that.
type Postgres struct {
	Host    string // inventory name
	Cluster string // pg_cluster, patroni_cluster_name or the group's name
	Role    string // pg_role as written: the initial role, not the current one
	Port    int    // of Patroni's REST API
	TLS     bool   // whether that API uses TLS
	VIP     string // address without its mask; "" unless pg_vip_enabled
}

// Pigsty's defaults.
const (
	defaultPatroniPort = 8008
	defaultTargets     = "/etc/prometheus/targets"
	infraTargets       = "/infra/targets" // since Pigsty 4; not configurable
)

// postgres lists the hosts of PostgreSQL clusters, in inventory order. This includes hosts
// that are also in the group infra or run a member.
func (v *Inventory) postgres() []Postgres {
	type found struct {
		Postgres
		entry
	}
	var hosts []found
	for _, name := range v.names {
		x := v.hostVars(name)
		groups := v.groupsOf(name)
		if !v.isPostgres(x) && !slices.ContainsFunc(groups, func(g string) bool { return slices.Contains(postgresGroups, g) }) {
			continue
		}
		e := v.postgresEntry(name)
		if slices.Contains(groups, autobasePostgres) {
			e.group = autobasePostgres // not master or replica
		}
		p := Postgres{
			Host:    name,
			Cluster: x.text("pg_cluster", x.text("patroni_cluster_name", e.group)),
			Role:    x.text("pg_role", ""),
			Port:    x.port("patroni_port", x.port("patroni_restapi_port", defaultPatroniPort)),
			TLS:     x.flag("patroni_ssl_enabled", false),
		}
		if vip, _, _ := strings.Cut(x.text("pg_vip_address", ""), "/"); x.flag("pg_vip_enabled", false) && isIP(vip) {
			p.VIP = vip
		}
		hosts = append(hosts, found{p, e})
	}
	slices.SortStableFunc(hosts, func(a, b found) int { return compareEntries(a.entry, b.entry) })
	var all []Postgres
	for _, h := range hosts {
		all = append(all, h.Postgres)
	}
	return all
}

const autobasePostgres = "postgres_cluster"

// The variables and the group names that mark a database host.
var (
	postgresMarks  = []string{"pg_cluster", "pg_seq", "pg_role", "patroni_cluster_name"}
	postgresGroups = []string{autobasePostgres, "patroni", "patroni_cluster", "postgres", "postgresql"}
)

// clientFiles returns etcd_client_files for each host that has it.
func (v *Inventory) clientFiles() (all map[string][]string) {
	for _, name := range v.names {
		if files, ok := pathList(v.hostVars(name).value("etcd_client_files")); ok {
			if all == nil {
				all = map[string][]string{}
			}
			all[name] = files
		}
	}
	return all
}

// pathList parses a list of absolute paths, or a text with commas between them.
func pathList(value any) (paths []string, ok bool) {
	paths, ok = textList(value)
	return paths, ok && !slices.ContainsFunc(paths, func(p string) bool {
		return !path.IsAbs(p) || path.Clean(p) != p || strings.ContainsAny(p, "\x00\n\r*?")
	})
}

// isPostgres reports whether one of postgresMarks is set on a host, or
// on one of its groups other than all.
func (v *Inventory) isPostgres(x values) bool {
	for _, l := range x.layers {
		for _, name := range postgresMarks {
			if y, ok := l[name]; ok && y.on != "all.vars" {
				return true
			}
		}
	}
	return false
}

// IsOnlyDatabaseGroup reports whether a database host in an etcd group has no other group that a playbook for
// the database could use. If the etcd group marks its hosts as database hosts, that other group must do so too.
func (v *Inventory) IsOnlyDatabaseGroup(group, host string) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !slices.ContainsFunc(v.hostsOf(group), func(e entry) bool { return e.host == host }) {
		return false
	}
	return !slices.ContainsFunc(v.hosts[host].entries, func(e entry) bool {
		isEtcdEntry := slices.Contains(v.below(group), e.group) && !v.hasOtherPurpose(group, e.group)
		if isEtcdEntry || e.group == "all" || e.group == "ungrouped" {
			return false
		}
		return v.isPostgresGroup(e.group) || !v.isPostgresGroup(group)
	})
}

// isPostgresGroup reports whether a group or one of its ancestors marks its hosts as database hosts.
func (v *Inventory) isPostgresGroup(name string) bool {
	contains := func(ancestor string) bool { return slices.Contains(v.below(ancestor), name) }
	return slices.ContainsFunc(postgresGroups, contains) || v.isPostgres(v.groupVars(name))
}

// postgresEntry returns the entry that marks a host as a PostgreSQL host, or else its first
// entry.
func (v *Inventory) postgresEntry(host string) entry {
	entries := v.hosts[host].entries
	for _, e := range entries {
		if len(entries) == 1 || slices.ContainsFunc(e.vars, func(x variable) bool { return slices.Contains(postgresMarks, x.name) }) || v.isPostgres(v.groupVars(e.group)) {
			return e
		}
	}
	return entries[0]
}

// targetDirs returns the directories on infra hosts that may hold etcd's monitoring targets.
func targetDirs(dir string) []string {
	if !path.IsAbs(dir) {
		dir = defaultTargets
	}
	return slices.Compact([]string{path.Join(dir, "etcd"), path.Join(infraTargets, "etcd")})
}

// A clientIndex finds the clients of a Group in constant time. Callers may build or change a
// Group, so an index is valid only for the slices that it was built from.
type clientIndex struct {
	postgres   []Postgres
	others     []Host
	infra      []string
	postgresAt map[string]int
	otherAt    map[string]int
	isInfra    map[string]bool
	clusters   map[string][]Postgres
}

// IndexClients makes the lookups of clients take constant time again, after a change of Postgres or Others.
func (g *Group) IndexClients() { g.index = indexClients(g) }

func indexClients(g *Group) *clientIndex {
	x := &clientIndex{g.Postgres, g.Others, g.InfraHosts, map[string]int{}, map[string]int{}, map[string]bool{}, map[string][]Postgres{}}
	for _, p := range g.Postgres {
		x.clusters[p.Cluster] = append(x.clusters[p.Cluster], p)
	}
	for i, p := range slices.Backward(g.Postgres) {
		x.postgresAt[canonical(p.Host)] = i
	}
	for i, h := range g.Others {
		x.otherAt[h.Name] = i
	}
	for _, name := range g.InfraHosts {
		x.isInfra[name] = true
	}
	return x
}

func sameSlice[T any](a, b []T) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// PostgresOn returns the entry of a host of a PostgreSQL cluster.
func (g *Group) PostgresOn(host string) (Postgres, bool) {
	var i int
	var ok bool
	if g.index != nil && sameSlice(g.index.postgres, g.Postgres) {
		i, ok = g.index.postgresAt[canonical(host)]
	} else {
		i = slices.IndexFunc(g.Postgres, func(p Postgres) bool { return sameHost(p.Host, host) })
		ok = i >= 0
	}
	if !ok {
		return Postgres{}, false
	}
	return g.Postgres[i], true
}

// PostgresOf lists the hosts of one PostgreSQL cluster.
func (g *Group) PostgresOf(cluster string) []Postgres {
	if g.index != nil && sameSlice(g.index.postgres, g.Postgres) {
		return slices.Clone(g.index.clusters[cluster])
	}
	return slices.DeleteFunc(slices.Clone(g.Postgres), func(p Postgres) bool { return p.Cluster != cluster })
}

// Other finds a host of Others by its name.
func (g *Group) Other(name string) (Host, bool) {
	var i int
	var ok bool
	if g.index != nil && sameSlice(g.index.others, g.Others) {
		i, ok = g.index.otherAt[name]
	} else {
		i = slices.IndexFunc(g.Others, func(h Host) bool { return h.Name == name })
		ok = i >= 0
	}
	if !ok {
		return Host{}, false
	}
	return g.Others[i], true
}

// IsClient reports whether Clients names a host.
func (g *Group) IsClient(name string) bool {
	if _, member := g.Host(name); member || name == "" {
		return false
	}
	_, hasFiles := g.ClientFiles[name]
	if _, ok := g.PostgresOn(name); ok || hasFiles || name == g.AdminHost {
		return true
	}
	if g.index != nil && sameSlice(g.index.infra, g.InfraHosts) {
		return g.index.isInfra[name]
	}
	return slices.Contains(g.InfraHosts, name)
}

// Clients returns the hosts outside the group whose files may list its members: infra hosts,
// the admin host, PostgreSQL hosts and hosts with etcd_client_files.
func (g *Group) Clients() []string {
	var names []string
	seen := map[string]bool{"": true}
	for _, h := range g.Hosts {
		seen[canonical(h.Name)] = true
	}
	add := func(name string) {
		if key := canonical(name); !seen[key] {
			names, seen[key] = append(names, name), true
		}
	}
	for _, h := range g.InfraHosts {
		add(h)
	}
	add(g.AdminHost)
	for _, p := range g.Postgres {
		add(p.Host)
	}
	for _, h := range slices.Sorted(maps.Keys(g.ClientFiles)) {
		add(h)
	}
	return names
}
