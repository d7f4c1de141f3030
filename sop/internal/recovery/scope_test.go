package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/view"
)

func usingOtherEtcd(p *viewtest.Patroni) { p.Endpoints = "10.9.9.9:2379" }
func withoutScope(p *viewtest.Patroni)   { p.Scope = "" }
func withoutDataDir(p *viewtest.Patroni) { p.DataDir = "" }

func inScope(name string) func(*viewtest.Patroni) {
	return func(p *viewtest.Patroni) {
		p.Scope = name
		viewtest.Answering("replica", "running", "")(p)
	}
}

func reporting(more string) func(*viewtest.Patroni) {
	return viewtest.Answering("replica", "running", more)
}

func asSecondInstance(p *viewtest.Patroni) {
	p.Path, p.Unit, p.Listen, p.DataDir = "/etc/second.yml", "second.service", ":8009", "/pg/second"
}

func hostsOf(s Scope) (hosts []string) {
	for _, i := range s.Instances {
		hosts = append(hosts, i.Host)
	}
	return hosts
}

func TestWhetherARecoveryPausesAScope(t *testing.T) {
	onA := func(changes ...func(*viewtest.Patroni)) *viewtest.Site {
		return viewtest.New().Patroni("a", hostA, changes...).With(withEmptyDataDir)
	}
	for name, c := range map[string]struct {
		site *viewtest.Site
		keys map[string]string
		want bool
	}{
		"PostgreSQL runs":                        {site: onA(), want: true},
		"Patroni has never run":                  {site: onA(viewtest.Stopped)},
		"it has saved a configuration":           {site: onA(viewtest.Stopped).With(withSavedConfig), want: true},
		"its data cannot be read":                {site: onA(viewtest.Stopped).With(withBrokenDisk), want: true},
		"it has never run, and a host is silent": {site: onA(viewtest.Stopped).Postgres("shop", hostB).Lose(hostB)},
		"it uses Consul": {
			site: onA(func(p *viewtest.Patroni) { p.Store = "consul" }, viewtest.Stopped).With(withSavedConfig),
		},
		"its file has lost its store": {site: onA(func(p *viewtest.Patroni) { p.Store = "" }), want: true},
		"it works with another etcd":  {site: onA(usingOtherEtcd)},
		"that may be an alias, and it is stopped": {
			site: onA(usingOtherEtcd, viewtest.Stopped).With(withSavedConfig), want: true,
		},
		"it sees no leader key there": {site: onA(usingOtherEtcd, reporting(`,"cluster_unlocked":true`)), want: true},
		"it is in failsafe mode there": {
			site: onA(usingOtherEtcd, reporting(`,"failsafe_mode_is_active":true`)), want: true,
		},
		"the snapshot has its system identifier": {
			site: onA(viewtest.Stopped), keys: map[string]string{"initialize": systemID}, want: true,
		},
		"another program has a key initialize": {
			site: viewtest.New(), keys: map[string]string{"initialize": "done at noon"},
		},
		"that key has a small number":          {site: viewtest.New(), keys: map[string]string{"initialize": "1"}},
		"a key outside members has an api_url": {site: viewtest.New(), keys: map[string]string{"config": memberKey}},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.want, len(Scopes(c.site.View(), snapshotWith(c.keys))) > 0)
		})
	}
}

func TestWhetherAHostCountsForAScope(t *testing.T) {
	shop := func() *viewtest.Site { return viewtest.New().Patroni("a", hostA).With(withEmptyDataDir) }
	pigsty := func() *viewtest.Site { return shop().PigstyPostgres("shop", hostA) }
	onB := func(changes ...func(*viewtest.Patroni)) *viewtest.Site {
		return pigsty().Patroni("b", hostB, changes...)
	}
	outsideEtcd := func(v *view.View) { v.Wanted.Hosts = v.Wanted.Hosts[:1] }
	formerMember := func(v *view.View) {
		outsideEtcd(v)
		v.Admin.RecordedClientHosts = []view.ClientHost{{Name: hostB}}
	}
	keyOfB := map[string]string{"members/b": `{"api_url":"http://` + hostB + `:8008/patroni"}`}
	for name, c := range map[string]struct {
		site *viewtest.Site
		keys map[string]string
		want bool
	}{
		"it has only etcd": {site: shop()},
		"it is silent, and Patroni runs beside the other members": {site: shop().Lose(hostB), want: true},
		"it is silent, and Pigsty lists every database host":      {site: pigsty().Lose(hostB)},
		"it is a silent infra host":                               {site: shop().Lose(hostB).Edit(outsideEtcd)},
		"it is silent, and had a member": {
			site: shop().Lose(hostB).Edit(formerMember), want: true,
		},
		"it is silent, and no member has Patroni": {
			site: viewtest.New().Lose(hostB), keys: map[string]string{"initialize": systemID},
		},
		"it is silent, and pg_cluster has it":     {site: shop().PigstyPostgres("shop", hostB).Lose(hostB), want: true},
		"it is silent, and in another pg_cluster": {site: pigsty().PigstyPostgres("other", hostB).Lose(hostB)},
		"it is silent, and the scope is not named as pg_cluster": {
			site: shop().PigstyPostgres("pg-1", hostA, hostB).Lose(hostB), want: true,
		},
		"it is silent, and only pg_cluster names the scope": {
			site: shop().PigstyPostgres("pg-1", hostA).PigstyPostgres("shop", hostB).Lose(hostB), want: true,
		},
		"it is silent, and a key names it":          {site: shop().Lose(hostB), keys: keyOfB, want: true},
		"it is listed, and shows no instance":       {site: pigsty().PigstyPostgres("shop", hostB), want: true},
		"it is listed, and has another scope":       {site: onB(inScope("other")).Postgres("shop", hostB)},
		"its file has no data directory":            {site: onB(withoutDataDir, viewtest.Stopped)},
		"it answers without a known data directory": {site: onB(withoutDataDir), want: true},
		"its file is damaged": {
			site: onB(withoutDataDir, withoutScope, viewtest.Stopped), want: true,
		},
		"its file has no scope, and it has no data": {site: onB(withoutScope, viewtest.Stopped)},
		"its file has no scope, and it has data": {
			site: onB(withoutScope, viewtest.Stopped).With(withDatabase, hostB), want: true,
		},
		"its file has no scope, and it runs":             {site: onB(withoutScope, viewtest.NotListening), want: true},
		"its file has no scope, and it reports this one": {site: onB(withoutScope), want: true},
		"its file has no scope, and it reports another":  {site: onB(inScope("other"), withoutScope)},
		"it has a namesake in another etcd":              {site: onB(usingOtherEtcd)},
		"that one is paused": {
			site: onB(usingOtherEtcd, reporting(`,"pause":true`)), want: true,
		},
		"that one is stopped": {site: onB(usingOtherEtcd, viewtest.Stopped), want: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := readSite(c.site.View()).scope(viewtest.ScopePrefix, c.keys, namedIn(c.keys), nil)
			onB := filter(s.Instances, func(i Instance) bool { return i.Host == hostB })
			require.Equal(t, c.want, len(onB) > 0)
			require.LessOrEqual(t, len(onB), 1)
		})
	}
}

func TestEveryInstanceOfAScopeIsAccountedFor(t *testing.T) {
	shop := func() *viewtest.Site { return viewtest.New().Patroni("a", hostA).With(withEmptyDataDir) }
	for name, c := range map[string]struct {
		site *viewtest.Site
		want []string
	}{
		"two hosts are silent": {shop().Lose(hostB, hostC), []string{hostA, hostB, hostC}},
		"a host has a second instance whose file is damaged": {
			shop().Patroni("a2", hostA, asSecondInstance, withoutScope, viewtest.Stopped), []string{hostA, hostA},
		},
		"all instances list an alias": {
			viewtest.New().Patroni("a", hostA, usingOtherEtcd).Patroni("b", hostB, usingOtherEtcd), []string{hostA, hostB},
		},
	} {
		require.Equal(t, c.want, hostsOf(readSite(c.site.View()).scope(viewtest.ScopePrefix, nil, nil, nil)), name)
	}
}

func TestAnInstanceThatAKeyNamesIsNoNamesake(t *testing.T) {
	v := viewtest.New().Patroni("a", hostA).Patroni("b", hostB, usingOtherEtcd).View()
	scope := readSite(v).scope(viewtest.ScopePrefix, nil, map[string]string{"b": hostB}, nil)
	require.Len(t, scope.Instances, 2)
	require.True(t, scope.Instances[1].Answers())
}

func TestTheKeysOfAScopeOnTheHostsAreThoseOfTheSnapshot(t *testing.T) {
	keys := dcs.Keys{"initialize": systemID}
	require.Equal(t, keys, Scopes(viewtest.New().Patroni("a", hostA).View(), snapshotWith(keys))[0].keys)
}

func TestWhichHostsOfAScopeAreObserved(t *testing.T) {
	scope := scopeOf("", Instance{Host: hostA}, Instance{Host: hostA}, Instance{Host: "10.9.9.9"})
	require.Equal(t, []string{hostA}, scope.Hosts(viewtest.New().View()))
}

func TestOnlyTheManagedInstanceHasTheInventorysName(t *testing.T) {
	site := func() *viewtest.Site {
		return viewtest.New().Patroni("a", hostA).Patroni("a2", hostA, asSecondInstance, inScope("zoo"))
	}
	names := func(v view.View) (all []string) {
		for _, s := range Scopes(v, view.Saved{}) {
			all = append(all, s.Cluster(v))
		}
		return all
	}
	require.Equal(t, []string{"pg-1", "zoo"}, names(site().PigstyPostgres("pg-1", hostA).View()))
	require.Equal(t, []string{"shop", "zoo"}, names(site().View()))
}

func TestWhetherAPauseRemembersAHostThatWasSilent(t *testing.T) {
	other := func(on string) *viewtest.Site { return viewtest.New().Patroni("x", on, inScope("other")) }
	for name, c := range map[string]struct {
		site *viewtest.Site
		want bool
	}{
		"it turns out to have another scope":  {other(hostB), false},
		"another host has another scope":      {other(hostC), true},
		"it has another, and Pigsty lists it": {other(hostB).PigstyPostgres("shop", hostB), true},
	} {
		pause := view.Pause{Prefix: viewtest.ScopePrefix, Hosts: []string{hostB}, Missing: []string{hostB}}
		require.Equal(t, c.want, len(readSite(c.site.View()).rememberedBy(pause)) > 0, name)
	}
}

func TestARememberedHostThatIsSilentIsNotEmpty(t *testing.T) {
	require.ErrorIs(t, readSite(viewtest.New().Lose(hostB).View()).missingOn(hostB, "").Unread, errNotFound)
	require.ErrorIs(t, readSite(viewtest.New().View()).missingOn("10.9.9.9", "").Unread, errNotFound)
}

func TestTheSourceOfAStandbyClusterIsNoInstance(t *testing.T) {
	replica := changed(instance("b running replica following", 1, 5), withConfig(standbyConfig, 1))
	require.Empty(t, emptySite(view.View{}).upstreamsOf(scopeOf("", replica)))
}

func TestAPrimaryHasNoUpstream(t *testing.T) {
	primary := changed(instance("a running primary", 1, 9), func(i *Instance) { i.Config.PostgresConnect = "a:5432" })
	require.Empty(t, emptySite(view.View{}).upstreamsOf(scopeOf("", primary)))
}

func TestTheHostOfAnAddress(t *testing.T) {
	v := viewtest.New().With(func(n *viewtest.Node) { n.Spec.IP, n.Spec.Addr = "10.1.0.2", "10.2.0.2" }, hostB).View()
	for address, want := range map[string]string{"10.1.0.2": hostB, "10.2.0.2": hostB, "10.9.9.9": "10.9.9.9", "": ""} {
		require.Equal(t, want, emptySite(v).hostAt(address))
	}
}
