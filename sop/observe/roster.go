package observe

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ReadRoster returns v with a new view.Roster. It asks the newest member that answers.
// In an outage that may fail: logins need a quorum, and a member that is corrupt or has just started serves no key. It
// then reads a member's database file.
func (s *Observer) ReadRoster(ctx context.Context, v view.View) view.View {
	scopes, err := s.rosterOfMember(ctx, v)
	isOutage := !v.Linear || len(v.Alarms()) > 0
	if err != nil && isOutage {
		scopes, err = s.rosterOnDisk(ctx, v)
	}
	v.Roster = s.newRoster(ctx, v, scopes)
	needsOnlyRoot := err != nil && isOutage && view.IsPermissionProblem(err.Error())
	if err != nil && !needsOnlyRoot {
		v.Roster.Problem = Explain(err)
	}
	return v
}

// RosterAt returns the roster that the member at an endpoint has. It needs no quorum.
func (s *Observer) RosterAt(ctx context.Context, v view.View, endpoint string) (*view.Roster, error) {
	scopes, err := s.unaccountedScopesAt(ctx, endpoint, v)
	return s.newRoster(ctx, v, scopes), err
}

func (s *Observer) newRoster(ctx context.Context, v view.View, scopes []view.ScopeKeys) *view.Roster {
	if len(scopes) == 0 {
		return new(view.Roster)
	}
	return &view.Roster{Scopes: scopes, Addresses: s.resolveHosts(ctx, v, namesInRoster(v, scopes))}
}

var errNoSurvivor = errors.New("no voter answers")

// newestVoter returns the report with the highest revision among the voters of this cluster.
func newestVoter(v view.View) (_ view.Look, found bool) {
	voters := slices.DeleteFunc(slices.Clone(v.Looks), func(l view.Look) bool { return !v.IsOwnAnswer(l) || l.Learner })
	if len(voters) == 0 {
		return view.Look{}, false
	}
	return slices.MaxFunc(voters, func(a, b view.Look) int { return cmp.Compare(a.Revision, b.Revision) }), true
}

func (s *Observer) rosterOfMember(ctx context.Context, v view.View) ([]view.ScopeKeys, error) {
	newest, found := newestVoter(v)
	if !found {
		return nil, errNoSurvivor
	}
	return s.unaccountedScopesAt(ctx, newest.Endpoint, v)
}

// unaccountedScopesAt reads only the names of the keys of the other scopes, so a complete inventory costs one search.
func (s *Observer) unaccountedScopesAt(ctx context.Context, endpoint string, v view.View) ([]view.ScopeKeys, error) {
	connecting, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
	defer stop()
	member, err := s.MemberConn(connecting, endpoint)
	if err != nil {
		return nil, err
	}
	names := map[string]string{}
	revisions := map[string]int64{}
	for kv, err := range s.keyNames(ctx, member, clientv3.WithSerializable()) {
		if err != nil {
			return nil, err
		}
		if key := string(kv.Key); view.ScopeOfPatroniKey(key) != "" {
			names[key] = ""
			revisions[key] = kv.ModRevision
		}
	}
	prefixes := unaccountedPrefixes(v, dcs.ByPrefix(names))
	return readEach(ctx, s.Deadlines[plan.Calling], prefixes, func(ctx context.Context, prefix string) (view.ScopeKeys, error) {
		scope, err := readScopeKeys(ctx, member, prefix, clientv3.WithSerializable())
		if err == nil && len(v.Alarms()) > 0 {
			addExpiredMembers(ctx, member, scope, revisions[prefix+"status"])
		}
		return scope, err
	})
}

// addExpiredMembers adds the member keys that a scope had at an earlier revision. Under an alarm, no Patroni can keep
// its key.
func addExpiredMembers(ctx context.Context, member Etcd, scope view.ScopeKeys, revision int64) {
	if revision == 0 {
		return
	}
	earlier, _ := readScopeKeys(ctx, member, scope.Prefix, clientv3.WithSerializable(), clientv3.WithRev(revision)) // it may be compacted
	for _, name := range earlier.Keys.MemberNames() {
		scope.Keys[dcs.MembersDir+name] = earlier.Keys[dcs.MembersDir+name]
	}
}

// unaccountedPrefixes needs only the names of the keys.
func unaccountedPrefixes(v view.View, scopes map[string]dcs.Keys) (prefixes []string) {
	observed := map[string][]string{} // the names of the instances, by prefix
	for _, h := range v.Hosts {
		for _, i := range h.PatroniInstances() {
			observed[i.Prefix] = append(observed[i.Prefix], i.Name)
		}
	}
	for _, prefix := range slices.Sorted(maps.Keys(scopes)) {
		isUnobserved := func(name string) bool { return !slices.Contains(observed[prefix], name) }
		_, isInitialized := scopes[prefix]["initialize"]
		hasOthers := len(observed[prefix]) == 0 || slices.ContainsFunc(scopes[prefix].MemberNames(), isUnobserved)
		mayHaveLostKeys := len(v.Alarms()) > 0
		if isInitialized && (hasOthers || mayHaveLostKeys) {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}

// rosterOnDisk reads the database that was written last, or the next one if that fails.
func (s *Observer) rosterOnDisk(ctx context.Context, v view.View) (scopes []view.ScopeKeys, err error) {
	for _, name := range hostsByLastWrite(v) {
		var backend datadir.Backend
		backend, err = s.fetchBackendOn(ctx, v, name)
		isOnlyEvidence := len(v.Wanted.Postgres) == 0 && !v.Examined // status has to stay quick
		if errors.Is(err, datadir.ErrTooLarge) && isOnlyEvidence {
			backend, err = s.downloadBackendOn(ctx, v, name)
		}
		switch {
		case errors.Is(err, datadir.ErrTooLarge), errors.Is(err, context.DeadlineExceeded):
			return nil, err
		case err != nil:
			continue
		}
		keys := dcs.ByPrefix(backend.Patroni)
		for _, prefix := range unaccountedPrefixes(v, keys) {
			scopes = append(scopes, view.ScopeKeys{Prefix: prefix, Keys: keys[prefix]})
		}
		return scopes, nil
	}
	return nil, err
}

func (s *Observer) fetchBackendOn(ctx context.Context, v view.View, name string) (datadir.Backend, error) {
	h, err := s.HostConn(v.Spec(name))
	if err != nil {
		return datadir.Backend{}, err
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Inspecting])
	defer stop()
	backend, err := datadir.FetchBackend(ctx, h.Fetch, view.BackendPath(v.Spec(name).DataDir), view.LockKey)
	if err != nil {
		return backend, cmp.Or(ctx.Err(), err)
	}
	return backend, nil
}

// downloadBackendOn is fetchBackendOn for a database that is too large to hold in memory.
func (s *Observer) downloadBackendOn(ctx context.Context, v view.View, name string) (datadir.Backend, error) {
	h, err := s.HostConn(v.Spec(name))
	if err != nil {
		return datadir.Backend{}, err
	}
	dir := v.Spec(name).DataDir
	f, err := s.ScratchFile(v.HostOrZero(name).Facts.Dirs[dir].UsedBytes)
	if err != nil {
		return datadir.Backend{}, err
	}
	defer f.Close()
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Starting])
	defer stop()
	if err := h.Fetch(ctx, view.BackendPath(dir), f); err != nil {
		return datadir.Backend{}, cmp.Or(ctx.Err(), err)
	}
	info, err := f.Stat()
	if err != nil {
		return datadir.Backend{}, err
	}
	return datadir.ReadBackend(f, info.Size(), view.LockKey, false)
}

// hostsByLastWrite returns the members' hosts that have data of this cluster, the one with the newest file first.
func hostsByLastWrite(v view.View) (names []string) {
	for _, s := range v.MemberStates() {
		if s.Reachable && !s.HasLostData() {
			names = append(names, s.Host)
		}
	}
	written := func(name string) time.Time { return v.HostOrZero(name).Facts.Dirs[v.Spec(name).DataDir].Changed }
	slices.SortStableFunc(names, func(a, b string) int { return written(b).Compare(written(a)) })
	return names
}

// namesInRoster returns the names that are needed to match the hosts in some keys with those of the inventory.
func namesInRoster(v view.View, scopes []view.ScopeKeys) (names []string) {
	for _, scope := range scopes {
		names = slices.AppendSeq(names, maps.Values(scope.Keys.MemberAddresses()))
	}
	for _, h := range v.Hosts {
		if !h.Reachable() { // any other has reported its addresses
			names = append(names, h.Name, v.Spec(h.Name).Addr)
		}
	}
	return names
}
