package observe

import (
	"context"
	"path"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ReadScopes returns v with Patroni's keys under some prefixes, and the system identifiers of their
// instances. It leaves out a scope whose keys cannot be read, or that has not been initialized.
func (s *Observer) ReadScopes(ctx context.Context, v view.View, prefixes []string) view.View {
	scopes := make([]view.PatroniScope, len(prefixes))
	hostsOf := map[string][]view.HostView{} // by prefix
	for _, h := range v.Hosts {
		for _, prefix := range slices.Compact(slices.Sorted(slices.Values(prefixesOn(h)))) {
			hostsOf[prefix] = append(hostsOf[prefix], h)
		}
	}
	unplaced := slices.DeleteFunc(slices.Clone(v.Wanted.Postgres), func(pg inventory.Postgres) bool {
		return v.HostOrZero(pg.Host).ManagedPatroni().Prefix != ""
	})
	read := func(i int) { scopes[i] = s.readScope(ctx, v, prefixes[i], hostsOf[prefixes[i]], unplaced) }
	s.ForEachHost(ctx, len(prefixes), read, func(int) {})
	isUninitialized := func(p view.PatroniScope) bool { return p.Initialize == "" }
	v.PatroniScopes = slices.DeleteFunc(scopes, isUninitialized)
	return v
}

// ReadNamespaces reads the keys in the namespaces of the instances on the inspected hosts. It returns v
// with the dynamic configurations and member keys there. idle are the prefixes that have the key initialize, but neither
// a member nor one of those instances.
func (s *Observer) ReadNamespaces(ctx context.Context, v view.View) (_ view.View, idle []string) {
	inUse, namespaces := map[string]bool{}, map[string]bool{}
	for _, h := range v.Hosts {
		for _, i := range h.PatroniInstances() {
			inUse[i.Prefix] = true
			if v.Linear && i.ScopePrefix != "" {
				namespaces[namespaceOf(i)] = true
			}
		}
	}
	var listed view.ListedKeys
	all := map[string]string{}
	for namespace := range namespaces {
		keys := s.keysBelow(ctx, v, namespace)
		if keys != nil {
			listed.Namespaces = append(listed.Namespaces, namespace)
		}
		for name, value := range keys {
			all[namespace+name] = value
		}
	}
	listed.ByPrefix = dcs.ByPrefix(all)
	for prefix, keys := range listed.ByPrefix {
		_, isInitialized := keys["initialize"]
		if isInitialized && !inUse[prefix] && len(keys.MemberNames()) == 0 {
			idle = append(idle, prefix)
		}
	}
	slices.Sort(idle)
	v.ListedKeys = listed
	v.ResolvedAddresses = s.resolveNames(ctx, v, unplacedEndpoints(v))
	return v, idle
}

// unplacedEndpoints returns the endpoints that have to be resolved to see whether a Patroni's file names this etcd.
func unplacedEndpoints(v view.View) (all []string) {
	for _, r := range census.Instances(v) {
		if r.Conflict() == census.PerhapsOtherStore {
			all = append(all, r.Config.Etcd.Endpoints...)
		}
	}
	return all
}

// namespaceOf returns only the scope's own prefix if its namespace is the whole key space.
func namespaceOf(i clients.PatroniInstance) string {
	if namespace := path.Dir(path.Clean(i.ScopePrefix)); namespace != "/" {
		return namespace + "/"
	}
	return i.ScopePrefix
}

// readScope gets the hosts that have an instance of the scope, and those whose scope is not known.
func (s *Observer) readScope(ctx context.Context, v view.View, prefix string, hosts []view.HostView,
	unplaced []inventory.Postgres,
) view.PatroniScope {
	keys := s.keysBelow(ctx, v, prefix)
	scope := view.PatroniScope{Prefix: prefix, Initialize: keys.SystemID(), Leader: keys.Leader()}
	if scope.Initialize == "" {
		return scope
	}
	var clusters []string
	for _, h := range hosts {
		for _, i := range h.PatroniInstances() {
			if i.Prefix != prefix {
				continue
			}
			delete(keys, dcs.MembersDir+i.Name)
			instance, isKnown := s.readInstance(ctx, v, h, i)
			if !plan.InstanceMayUseCluster(v, h, i) {
				scope.Elsewhere = append(scope.Elsewhere, instance)
				continue
			}
			listed, _ := v.Wanted.PostgresOn(h.Name)
			clusters = append(clusters, listed.Cluster)
			if isKnown {
				scope.Instances = append(scope.Instances, instance)
			} else {
				scope.Unread = append(scope.Unread, h.Name)
			}
		}
	}
	for _, pg := range unplaced {
		isOfScope := slices.Contains(clusters, pg.Cluster) || strings.Contains(prefix, "/"+pg.Cluster+"/")
		if isOfScope || !v.IsPigstyPostgres(pg.Host) {
			scope.Unread = append(scope.Unread, pg.Host)
		}
	}
	scope.Unread = append(scope.Unread, keys.MemberNames()...)
	scope.Unread = slices.Compact(slices.Sorted(slices.Values(scope.Unread)))
	return scope
}

// keysBelow returns the keys under a prefix by the rest of their names; none if they cannot be read.
func (s *Observer) keysBelow(ctx context.Context, v view.View, prefix string) dcs.Keys {
	const most = 50_000 // a site has about three keys for each host
	ctx, cancel := context.WithTimeout(ctx, s.Deadlines[plan.Calling])
	defer cancel()
	voter, err := s.VoterFor(ctx, v, 0)
	if err != nil {
		return nil
	}
	page, err := voter.KV().Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithLimit(most))
	if err != nil || page.More {
		return nil
	}
	keys := dcs.Keys{}
	for _, kv := range page.Kvs {
		keys[strings.TrimPrefix(string(kv.Key), prefix)] = string(kv.Value)
	}
	return keys
}

// readInstance takes the system identifier from Patroni's report, or else from pg_control.
func (s *Observer) readInstance(ctx context.Context, v view.View, h view.HostView,
	i clients.PatroniInstance) (instance view.ScopeInstance, isKnown bool) {
	reported, _ := view.InstanceStatus(v, h, i) // it is zero without an answer
	instance = view.ScopeInstance{Host: h.Name, Config: i, SystemID: reported.SystemID}
	if reported.SystemID != "" || i.DataDir == "" {
		return instance, reported.SystemID != ""
	}
	name := path.Join(i.DataDir, pgdata.ControlFile)
	facts, err := s.QueryHost(ctx, v, h.Name, host.Question{Files: []string{name}})
	if file := facts.Files[name]; err != nil || file.Problem != "" || !file.Exists {
		return instance, err == nil && file.Problem == ""
	}
	control, err := pgdata.ParseControl(facts.Files[name].Content)
	instance.SystemID = control.SystemID
	return instance, err == nil
}
