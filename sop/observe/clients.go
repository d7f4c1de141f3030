package observe

import (
	"context"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// findClients completes the observation of a host with its clients.
func findClients(ctx context.Context, on host.Host, h view.HostView, v view.View, scope view.Scope, last view.View) view.HostView {
	known := last.HostOrZero(h.Name)
	search := ask.NeedsClientSearch(scope, known)
	h.FoundClients = known.FoundClients
	h.Routes = known.Routes
	if !search && h.HasPostgres() {
		h.Facts.Processes = clients.KeepProcesses(h.Facts, known.Facts)
		if q := clients.RestartedPatroniQuestion(h.Facts, h.FoundClients); len(q.Processes) > 0 {
			listed, err := on.Look(ctx, q)
			if err != nil {
				return failedHost(h, err)
			}
			h.Facts.Processes = view.MergeFacts(h.Facts.Processes, listed.Processes)
		}
	}
	const depth = 9 // process, unit, environment, directory, pattern, file, REST API, history files, and the result
	for range depth {
		if search {
			h.FoundClients = rankedClients(h, v.Wanted, last)
		}
		more := ask.AddClientSearch(&h.LastQuestion, v, h, search)
		if member.AsksNothing(more) {
			break
		}
		rest, err := on.Look(ctx, more)
		if err != nil {
			return failedHost(h, err)
		}
		f := &h.Facts
		f.Files, f.Units, f.Globs = view.MergeFacts(f.Files, rest.Files), view.MergeFacts(f.Units, rest.Units), view.MergeFacts(f.Globs, rest.Globs)
		f.HTTP, f.Programs = view.MergeFacts(f.HTTP, rest.HTTP), view.MergeFacts(f.Programs, rest.Programs)
		f.Dirs = view.MergeFacts(f.Dirs, rest.Dirs)
		if more.Addrs {
			f.Addrs = rest.Addrs
		}
	}
	h.PatroniClusterReadAt = known.PatroniClusterReadAt
	h.PatroniLastLoop = known.PatroniLastLoop
	m, err := dcs.ParseReport(h.Facts.HTTP[v.PatroniRESTURL(h, "patroni")].Body)
	if err == nil && health.ReportedAfter(h, m.LastSeen, h.PatroniClusterReadAt) {
		h.PatroniLastLoop = m.LastSeen
	}
	return h
}

// rankedClients returns the clients on a host, the units that use this cluster first. Otherwise those of the
// host's PostgreSQL cluster in the inventory come first, because the checks of that cluster read only them.
func rankedClients(h view.HostView, wanted inventory.Group, last view.View) []clients.Client {
	declared, isDeclared := wanted.PostgresOn(h.Name)
	isOfDeclaredCluster := func(c clients.Client) bool {
		return isDeclared && c.Unit != "" && scopeOfClient(h, c) == declared.Cluster
	}
	usesThisCluster := func(c clients.Client) bool {
		return c.Unit != "" && config.MeetsCluster(plan.ClientEndpoints(h, c), plan.KnownURLs(last, h.Name))
	}
	found := clients.Find(h.Facts, wanted.ClientFiles[h.Name])
	return putFirst(putFirst(found, isOfDeclaredCluster), usesThisCluster)
}

func putFirst(all []clients.Client, comesFirst func(clients.Client) bool) []clients.Client {
	var first, rest []clients.Client
	for _, c := range all {
		if comesFirst(c) {
			first = append(first, c)
		} else {
			rest = append(rest, c)
		}
	}
	return append(first, rest...)
}

// scopeOfClient returns the scope of a Patroni, or that of the key which a vip-manager watches.
func scopeOfClient(h view.HostView, c clients.Client) string {
	if c.Kind == clients.Patroni {
		return c.Patroni(h.Facts).Scope
	}
	return view.ScopeOfPatroniKey(c.Access(h.Facts).Request.Reads)
}

// Dependents asks a voter which clients use the cluster. It only reads, and needs no
// quorum.
func (s *Observer) Dependents(ctx context.Context, c Etcd) *view.Dependents {
	d := &view.Dependents{Watchers: -1}
	all, err := c.KV().Get(ctx, "", clientv3.WithFromKey(), clientv3.WithCountOnly(), clientv3.WithSerializable())
	if err != nil {
		if plan.IsEtcdError(err, rpctypes.ErrUserEmpty, rpctypes.ErrPermissionDenied) {
			return nil
		}
		return d
	}
	d.Keys = all.Count
	d.Leased = s.firstLeasedKeys(ctx, c)
	if n, err := c.Watchers(ctx); err == nil {
		d.Watchers = n
	}
	return d
}

// firstLeasedKeys names some keys of running clients. Of a large database, it searches only the beginning.
func (s *Observer) firstLeasedKeys(ctx context.Context, c Etcd) (leased []string) {
	const mostNamed, mostKeys, mostBytes = 8, 10_000, 32 << 20
	keys, bytes := 0, 0
	for kv, err := range KeysWithLeases(ctx, c.KV(), s.Deadlines[plan.Calling], "", clientv3.WithSerializable()) {
		if err != nil {
			break
		}
		if kv.Lease != 0 && !strings.HasPrefix(string(kv.Key), view.LockKey) {
			leased = append(leased, string(kv.Key))
		}
		keys++
		bytes += len(kv.Value)
		if len(leased) == mostNamed || keys == mostKeys || bytes > mostBytes {
			break
		}
	}
	return leased
}

// readWatches queries a member for its open watches.
func readWatches(ctx context.Context, c Etcd) *view.Watches {
	open, err := c.Watchers(ctx)
	if err != nil {
		return nil // unknown without metrics
	}
	behind, err := c.Behind(ctx)
	if err != nil {
		return nil
	}
	return &view.Watches{Open: open, Behind: behind}
}
