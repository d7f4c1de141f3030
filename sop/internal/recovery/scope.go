package recovery

import (
	"cmp"
	"errors"
	"maps"
	"net"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Scope is the instances that share one leader key: a PostgreSQL cluster, or a group of Citus.
type Scope struct {
	Prefix string // of its keys, with a final slash
	// Instances has every instance that the inventory, a host or a key names, and every unreadable
	// host that may have one.
	Instances []Instance
	keys      dcs.Keys
	blocks    []view.Block // of earlier runs
}

// Name returns the name that Patroni has for the scope, with the group of Citus if there is one.
func (s Scope) Name() string {
	name := view.ScopeOfPatroniKey(s.Prefix + "leader")
	if group := path.Base(s.Prefix); group != name {
		return name + "/" + group
	}
	return name
}

// Hosts returns the hosts that have to be observed for the scope.
func (s Scope) Hosts(v view.View) (hosts []string) {
	for _, i := range s.Instances {
		if _, known := v.Host(i.Host); known && !slices.Contains(hosts, i.Host) {
			hosts = append(hosts, i.Host)
		}
	}
	return hosts
}

// Cluster returns the name under which the other steps know the scope's PostgreSQL cluster.
func (s Scope) Cluster(v view.View) string {
	for _, i := range s.Instances {
		pg, listed := v.Wanted.PostgresOn(i.Host)
		if listed && i.Config.Path == v.HostOrZero(i.Host).PatroniClient().Path {
			return pg.Cluster
		}
	}
	return s.Name()
}

// Instance returns the instance with this host and configuration file.
func (s Scope) Instance(host, file string) (Instance, bool) {
	return find(s.Instances, func(i Instance) bool { return i.isAt(host, file) })
}

func (s Scope) named(name string) (Instance, bool) {
	return find(s.Instances, func(i Instance) bool { return i.Name == name })
}

// config returns the key "config". It is nil if that is absent or cannot be decoded. Patroni goes on with its own
// copy in both cases, and presentConfig says which it is.
func (s Scope) config() dcs.Config {
	config, _ := s.keys.Config()
	return config
}

// Scopes returns the scopes that a recovery pauses: those with data on the hosts, and those in the
// snapshot. A rebuild has no snapshot, and passes the zero value.
func Scopes(v view.View, snapshot view.Saved) []Scope {
	return readSite(v).existingScopes(snapshot)
}

func (s site) existingScopes(snapshot view.Saved) []Scope {
	return slices.DeleteFunc(s.scopes(snapshot), func(scope Scope) bool { return !scope.exists() })
}

// exists is false for a cluster that Patroni has yet to create, or to take over.
func (s Scope) exists() bool {
	hasRun := func(i Instance) bool {
		mayHaveData := i.Unread != nil && i.Config.Prefix != ""
		return i.Data.Config != nil || i.Runs() || mayHaveData
	}
	return len(s.keys) > 0 || slices.ContainsFunc(s.Instances, hasRun)
}

// scopes returns the scopes of the snapshot, and those on the hosts that may use this etcd.
func (s site) scopes(snapshot view.Saved) (all []Scope) {
	keys := keysByScope(view.PatroniKeys(snapshot))
	for prefix, instances := range s.byPrefix {
		if keys[prefix] == nil && !useOtherEtcd(instances) {
			keys[prefix] = dcs.Keys{}
		}
	}
	for _, prefix := range slices.Sorted(maps.Keys(keys)) {
		all = append(all, s.scope(prefix, keys[prefix], s.addressesByName(prefix, keys[prefix], snapshot), nil))
	}
	return all
}

func listsMember(i Instance) bool { return !i.mayUseOtherEtcd }

// useOtherEtcd needs a Patroni that works without this cluster, because endpoints may be aliases.
func useOtherEtcd(instances []Instance) bool {
	return !slices.ContainsFunc(instances, listsMember) && slices.ContainsFunc(instances, Instance.seesLeaderKey)
}

// worksWithOtherEtcd reports whether an instance sees a leader key that is not that of a paused scope here.
func (i Instance) worksWithOtherEtcd() bool {
	return i.mayUseOtherEtcd && i.seesLeaderKey() && !i.Status.Paused
}

// scope accounts for every instance of one scope. named has the addresses of those that keys name,
// and remembered the hosts that the scope had when it was paused.
func (s site) scope(prefix string, keys dcs.Keys, named map[string]string, remembered []string) Scope {
	scope := Scope{Prefix: prefix, keys: keys, Instances: s.inScope(prefix), blocks: blocksOf(s.view, prefix)}
	unplaced := s.search(func(x *index) []Instance { return x.unplaced })
	absent := s.search(func(x *index) []Instance { return x.absent })
	if slices.ContainsFunc(scope.Instances, listsMember) {
		isInNamesake := func(i Instance) bool { // a scope of the same name in another etcd
			return i.worksWithOtherEtcd() && named[i.Name] == ""
		}
		scope.Instances = slices.DeleteFunc(scope.Instances, isInNamesake)
	}
	for _, name := range slices.Sorted(maps.Keys(named)) {
		if _, found := scope.named(name); found {
			continue
		}
		host := s.hostAt(named[name])
		missing, isSilent := find(unplaced, func(i Instance) bool { return i.Host == host })
		if !isSilent {
			missing = Instance{Host: cmp.Or(host, name), Unread: errNotFound}
		}
		missing.Name = name
		scope.Instances = append(scope.Instances, missing)
	}
	for _, i := range append(unplaced, absent...) {
		isListed := slices.ContainsFunc(scope.Instances, func(o Instance) bool { return o.Host == i.Host && o.Unread != nil })
		if !isListed && s.mayBelong(i, scope) {
			scope.Instances = append(scope.Instances, i)
		}
	}
	for _, host := range slices.Concat(remembered, s.upstreamsOf(scope), s.straysOf(scope)) {
		if s.isOldAddress(host, scope, named) {
			continue
		}
		host = s.hostAt(host)
		isListed := slices.ContainsFunc(scope.Instances, func(i Instance) bool { return i.Host == host })
		if !isListed {
			scope.Instances = append(scope.Instances, s.missingOn(host, prefix))
		}
	}
	for n, i := range scope.Instances {
		if i.Name == "" {
			scope.Instances[n].usualNames = usualNamesOn(s.view, i.Host)
		}
		if i.Data.Upstream != "" && slices.ContainsFunc(scope.Instances, Instance.IsSilent) {
			scope.Instances[n].upstreamHost = s.hostAt(i.Data.Upstream)
		}
	}
	return scope
}

// rememberedBy returns the hosts that a scope may have had when it was paused. A host that could not be
// read then is left out once it turns out to belong to another scope, unless the record or the inventory
// has placed it in this one. A host can have several instances, and one of them may be out of sight.
func (s site) rememberedBy(pause view.Pause) []string {
	return slices.DeleteFunc(slices.Clone(pause.Hosts), func(host string) bool {
		if s.view.IsPigstyPostgres(host) || slices.Contains(slices.Collect(maps.Values(pause.Named)), host) {
			return false
		}
		return slices.Contains(pause.Missing, host) && slices.ContainsFunc(s.othersOn(host, pause.Prefix), Instance.hasData)
	})
}

// straysOf returns the hosts that pg_cluster puts in a scope, and that have an instance of another one.
func (s site) straysOf(scope Scope) (hosts []string) {
	for _, i := range s.outside(scope.Prefix, func(x *index) []Instance { return x.byCluster[scope.Name()] }) {
		hosts = append(hosts, i.Host)
	}
	return hosts
}

// missingOn stands for an instance that a host may have, although none was found there.
func (s site) missingOn(host, prefix string) Instance {
	if h, observed := s.view.Host(host); observed && h.Reachable() {
		other, _ := find(s.othersOn(host, prefix), func(Instance) bool { return true })
		return Instance{Host: host, isAbsent: true, otherPrefix: other.Config.Prefix}
	}
	return Instance{Host: host, Unread: errNotFound}
}

// upstreamsOf returns the hosts that the replicas of a scope are set up to stream from, unless an
// instance advertises that address. Such a host may have the primary, and be in no other source.
func (s site) upstreamsOf(scope Scope) (hosts []string) {
	for _, i := range scope.Instances {
		upstream := i.Data.Upstream
		advertisesIt := func(o Instance) bool { return o.advertisedHost() == upstream }
		if upstream == "" || slices.ContainsFunc(scope.Instances, advertisesIt) {
			continue
		}
		// After the promotion of a standby cluster, a replica may still name the cluster that it followed.
		others := s.outside(scope.Prefix, func(x *index) []Instance { return x.byAddress[upstream] })
		isFormerSource := slices.ContainsFunc(others, scope.hasForkedFrom)
		if !isFormerSource && !dcs.ParseConfig(i.Data.Config).IsStandbyCluster() {
			hosts = append(hosts, s.hostAt(upstream))
		}
	}
	return hosts
}

// advertisedHost returns the address that an instance gives its replicas.
func (i Instance) advertisedHost() string {
	address, _, _ := net.SplitHostPort(i.Config.PostgresConnect)
	return address
}

// hasForkedFrom reports whether the scope has had a promotion that a copy of its database has not
// followed. Any other copy may be its own primary, with another scope or namespace in Patroni's file.
func (s Scope) hasForkedFrom(other Instance) bool {
	isOwn := func(f pgdata.Fork) bool { return !slices.Contains(other.WAL.Forks, f) }
	return slices.ContainsFunc(s.Instances, func(i Instance) bool {
		return i.WAL.SystemID == other.WAL.SystemID && slices.ContainsFunc(i.WAL.Forks, isOwn)
	})
}

var (
	errSilent   = errors.New("the host does not answer")
	errNotFound = errors.New("it was not found on the hosts of the inventory")
)

// hostAt returns the inventory's name for an address or a host name.
func (s site) hostAt(address string) string {
	if host, found := s.hostWith(aliasesOf(s.view, address)); found {
		return host
	}
	if s.isRenumbered() {
		return view.CurrentHost(s.view, address)
	}
	return address
}

// aliasesOf returns some addresses and host names, and the addresses that those names resolve to.
func aliasesOf(v view.View, hosts ...string) (all []string) {
	for _, name := range hosts {
		if name != "" {
			resolved := slices.Clone(v.ResolvedAddresses[name])
			all = append(append(all, name), slices.DeleteFunc(resolved, view.IsLoopback)...)
		}
	}
	return all
}

// mayBelong reports whether an instance whose configuration is unknown may be in a scope.
func (s site) mayBelong(i Instance, scope Scope) bool {
	name := view.ScopeOfPatroniKey(scope.Prefix + "leader")
	if i.Answers() {
		return i.Status.Scope == name
	}
	if !s.view.IsPigstyPostgres(i.Host) {
		return true
	}
	pg, _ := s.view.Wanted.PostgresOn(i.Host)
	return pg.Cluster == name || pg.Cluster == scope.Cluster(s.view)
}

// keysByScope divides the keys of a snapshot by scope. Keys that only have the names of Patroni's are left out.
func keysByScope(keys map[string]string) map[string]dcs.Keys {
	scopes := dcs.ByPrefix(keys)
	maps.DeleteFunc(scopes, func(_ string, keys dcs.Keys) bool { return !keys.ArePatronis() })
	return scopes
}

// namedIn returns the address of each instance that the keys "members" and "failsafe" name.
func namedIn(keys dcs.Keys) map[string]string {
	named, _ := keys.Failsafe() // see undecodableKeys
	for name, address := range keys.MemberAddresses() {
		named[name] = cmp.Or(address, named[name])
	}
	return named
}

// wasNotRead reports whether the observation left out the data directory, as that of status does.
func (i Instance) wasNotRead(v view.View) bool {
	_, err := pgdata.Read(v.HostOrZero(i.Host).Facts, i.Config.Location())
	return i.Config.DataDir != "" && errors.Is(err, pgdata.ErrNotRead)
}

func find(all []Instance, is func(Instance) bool) (Instance, bool) {
	if at := slices.IndexFunc(all, is); at >= 0 {
		return all[at], true
	}
	return Instance{}, false
}

func filter(all []Instance, is func(Instance) bool) []Instance {
	return slices.DeleteFunc(slices.Clone(all), func(i Instance) bool { return !is(i) })
}
