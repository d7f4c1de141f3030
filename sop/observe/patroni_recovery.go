package observe

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// AddPausedScopes returns v with the scopes that a recovery has paused, if all can be read.
func AddPausedScopes(ctx context.Context, s *Observer, v view.View) view.View {
	if !v.Linear {
		return v
	}
	voter, err := wait.WithTimeout(ctx, s.Deadlines[plan.Calling], func(ctx context.Context) (Etcd, error) {
		return s.VoterFor(ctx, v, 0)
	})
	if err != nil {
		return v
	}
	records, err := s.readPauseRecords(ctx, voter)
	if err != nil {
		return v
	}
	scopes := make([]view.PausedScope, len(records))
	prefixes := make([]string, len(records))
	for n, record := range records {
		if err := json.Unmarshal(record.Value, &scopes[n].Pause); err != nil {
			scopes[n].Pause = view.Pause{ConfigDoubt: "the record of the pause cannot be read"}
		}
		prefixes[n] = strings.TrimPrefix(string(record.Key), view.PauseKeys)
	}
	present, err := s.readKeysOfScopes(ctx, voter, prefixes)
	if err != nil {
		return v
	}
	for n, keys := range present {
		scopes[n].Prefix = keys.Prefix
		scopes[n].Keys = keys.Keys
		scopes[n].ConfigRevision = keys.ConfigRevision
	}
	return view.WithPausedScopes(v, scopes)
}

// readPauseRecords reads those of the focus, or else all in one request.
func (s *Observer) readPauseRecords(ctx context.Context, voter Etcd) ([]*mvccpb.KeyValue, error) {
	prefixes, options := []string{"/"}, []clientv3.OpOption{clientv3.WithPrefix()}
	if s.focus != nil {
		prefixes, options = s.focus.Prefixes, nil
	}
	found, err := readEach(ctx, s.Deadlines[plan.Calling], prefixes, func(ctx context.Context, prefix string) ([]*mvccpb.KeyValue, error) {
		reply, err := voter.KV().Get(ctx, view.PauseKeys+prefix, options...)
		if err != nil {
			return nil, err
		}
		return reply.Kvs, nil
	})
	return slices.Concat(found...), err
}

// readScopeKeys reads the keys of one scope.
func readScopeKeys(ctx context.Context, voter Etcd, prefix string, options ...clientv3.OpOption) (view.ScopeKeys, error) {
	scope := view.ScopeKeys{Prefix: prefix, Keys: map[string]string{}}
	keys, err := voter.KV().Get(ctx, prefix, append(options, clientv3.WithPrefix())...)
	if err != nil {
		return scope, err
	}
	for _, kv := range keys.Kvs {
		name := strings.TrimPrefix(string(kv.Key), scope.Prefix)
		scope.Keys[name] = string(kv.Value)
		if name == "config" {
			scope.ConfigRevision = kv.ModRevision
		}
	}
	return scope, nil
}

// readRecovery adds what a recovery needs once the hosts are read: the paused scopes, and the checksums of WAL.
func (s *Observer) readRecovery(ctx context.Context, v *view.View, scope view.Scope, last view.View) {
	v.Roster = s.run.Roster.Load()
	v.SilenceSurvey = s.run.SilenceSurvey.Load()
	forgetBlockedDials(v)
	if !v.ReadsPostgresData {
		return
	}
	if s.run.OnlyRepairs || scope.ReadsLiveScopes {
		s.readLiveScopes(ctx, v, scope, last)
		v.SurvivingLeaderKeys = last.SurvivingLeaderKeys
		if scope.AllHosts {
			s.readSurvivingLeaderKeys(ctx, v)
		}
	}
	mayHaveScopes := len(v.Wanted.Postgres) > 0 || v.Admin.LastSeed != nil
	if mayHaveScopes || scope.ReadsPausedScopes {
		*v = AddPausedScopes(ctx, s, *v)
	}
	if !s.run.SkipsWAL.Load() {
		s.readChecksums(ctx, v)
	}
	if scope.AllHosts {
		s.resolvePostgresHosts(ctx, v)
	}
}

// resolvePostgresHosts resolves the names that are needed to match the hosts in primary_conninfo and in
// Patroni's keys with those of the inventory.
func (s *Observer) resolvePostgresHosts(ctx context.Context, v *view.View) {
	var listed, others []string
	for _, h := range v.Hosts {
		listed = append(listed, h.Name, v.Spec(h.Name).IP, v.Spec(h.Name).Addr)
		for _, i := range h.PatroniInstances() {
			data, _ := pgdata.Read(h.Facts, i.Location()) // it names no host then
			others = append(others, data.Upstream)
		}
	}
	scopes, _ := v.LiveScopes()
	for _, scope := range scopes {
		for _, name := range scope.Keys.MemberNames() {
			member, _ := scope.Keys.Member(name) // it names no host then
			others = append(others, member.Address())
		}
	}
	slices.Sort(listed)
	others = slices.DeleteFunc(others, func(address string) bool {
		_, isListed := slices.BinarySearch(listed, address)
		return isListed || address == ""
	})
	if len(others) > 0 {
		v.ResolvedAddresses = s.resolveHosts(ctx, *v, slices.Concat(others, listed))
	}
}
