package recovery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

const systemID = "7000000000000000001"

func snapshotWith(keys map[string]string) view.Saved {
	prefixed := map[string]string{}
	for key, value := range keys {
		prefixed[viewtest.ScopePrefix+key] = value
	}
	return view.WithPatroniKeys(view.Saved{SHA256: "ab"}, prefixed)
}

func withConfig(config string, saved int64) func(*Instance) {
	return func(i *Instance) {
		i.Data.Config, i.Data.ConfigIsOwn, i.configSaved = []byte(config), true, time.Unix(saved, 0)
	}
}

func TestWhoGetsTheLeaderKey(t *testing.T) {
	const free = ""
	primary, replica := instance("a running primary", 1, 9), instance("a running replica", 1, 9)
	standbyLeader := changed(replica, func(i *Instance) { i.Status.Role = "standby_leader" })
	second, silent := instance("b running primary", 1, 9), instance("b silent", 0, 0)
	for name, c := range map[string]struct {
		instances []Instance
		config    string
		pause     view.Pause
		wasPaused bool
		want      string
	}{
		"a replica has other WAL on the primary's timeline": {
			instances: []Instance{primary, instance("b running replica", 1, 29)}, want: "a",
		},
		"a replica of another database runs": {
			instances: []Instance{primary, instance("b running replica foreign", 2, 9)}, want: "a",
		},
		"a replica lags on the timeline before": {
			instances: []Instance{instance("a running primary", 2, 9), instance("b running replica", 1, 5)}, want: "a",
		},
		"a stopped replica is not rewound": {
			instances: []Instance{primary, instance("b stopped replica", 2, 9)}, want: "a",
		},
		"two primaries run": {
			instances: []Instance{primary, second}, pause: view.Pause{Primary: "b"}, want: placeholder,
		},
		"one of the two is confirmed": {
			instances: []Instance{primary, second}, pause: view.Pause{Primary: "b", Confirmed: true}, want: "b",
		},
		"a primary is still starting": {
			instances: []Instance{changed(primary, func(i *Instance) { i.Status.State = "starting" })},
			want:      placeholder,
		},
		"the user has paused the scope":  {instances: []Instance{replica}, wasPaused: true, want: free},
		"a primary in a standby cluster": {instances: []Instance{primary}, config: standbyConfig, want: free},
		"a standby leader":               {instances: []Instance{standbyLeader}, config: standbyConfig, want: "a"},
		"its source is in doubt": {
			instances: []Instance{standbyLeader}, config: standbyConfig, pause: view.Pause{ConfigDoubt: "old"},
			want: free,
		},
		"its cluster was promoted": {instances: []Instance{standbyLeader}, want: free},
		"a silent leader keeps a replica in failsafe mode": {
			instances: []Instance{changed(replica, inFailsafeMode), silent}, want: free,
		},
		"a replica streams, and no host is silent": {
			instances: []Instance{instance("a running replica streaming", 1, 9)}, want: placeholder,
		},
		"a primary runs without Patroni, and a host is silent": {
			instances: []Instance{instance("a running replica streaming", 1, 9), instance("c primary by hand", 1, 9), silent},
			want:      placeholder,
		},
	} {
		t.Run(name, func(t *testing.T) {
			key := scopeOf("", c.instances...).leaderKey(dcs.ParseConfig([]byte(c.config)), c.pause, c.wasPaused)
			require.Equal(t, c.want, key.Value)
			require.Equal(t, c.want == free, key.Delete)
		})
	}
}

func TestWhetherAScopeHadMembers(t *testing.T) {
	stopped := instance("a stopped primary", 1, 9)
	for name, c := range map[string]struct {
		instance Instance
		keys     map[string]string
		want     bool
	}{
		"an instance has data":        {instance: stopped, want: true},
		"its data directory is empty": {instance: instance("a empty", 0, 0)},
		"it lists another etcd":       {instance: changed(stopped, listsOtherEtcd)},
		"its Patroni is disabled":     {instance: instance("a stopped primary disabled", 1, 9)},
		"the snapshot has a member key": {
			instance: instance("a empty", 0, 0), keys: map[string]string{"members/a": memberKey}, want: true,
		},
	} {
		_, pause := Scope{Instances: []Instance{c.instance}, keys: c.keys}.newPause(emptySite(view.View{}), view.Saved{})
		require.Equal(t, c.want, pause.HadMembers, name)
	}
}

func TestThePauseNamesAnInstanceThatOnlyLacksItsData(t *testing.T) {
	unmounted := changed(instance("a empty", 0, 0), func(i *Instance) { i.Config.Prefix = "/pg/shop/" })
	for name, c := range map[string]struct {
		instance Instance
		want     map[string]string
	}{
		"its file has its name": {unmounted, map[string]string{"a": "a"}},
		"its file has no name":  {changed(unmounted, withoutName), map[string]string{}},
		"its file has no scope": {instance("a empty", 0, 0), map[string]string{}},
	} {
		_, pause := scopeOf("", c.instance).newPause(emptySite(view.View{}), view.Saved{})
		require.Equal(t, c.want, pause.Named, name)
	}
}

func TestWhichEarlierPauseIsCarriedOver(t *testing.T) {
	for name, c := range map[string]struct {
		prefix, config string
		want           bool
	}{
		"the scope is still paused":     {"/pg/shop/", `{"pause":"on"}`, true},
		"it was resumed since":          {"/pg/shop/", `{}`, false},
		"the pause is of another scope": {"/pg/other/", `{"pause":"on"}`, false},
	} {
		v := view.WithPausedScopes(view.View{}, []view.PausedScope{{Pause: view.Pause{Prefix: c.prefix}}})
		require.Equal(t, c.want, scopeOf("").unfinishedPause(v, dcs.ParseConfig([]byte(c.config))).Prefix != "", name)
	}
}

func TestWhetherTheUserHasPausedAScope(t *testing.T) {
	primary := instance("a running primary", 1, 9)
	for name, c := range map[string]struct {
		instance      Instance
		config, doubt string
		want          bool
	}{
		"patronictl has paused it":                  {primary, `{"pause":true}`, "", true},
		"an earlier recovery has paused it":         {primary, `{"pause":"on"}`, "", false},
		"only an outdated copy has the pause":       {primary, `{"pause":true}`, "old", false},
		"the copy is in doubt, and Patroni says so": {changed(primary, seesPause), `{}`, "old", true},
	} {
		isPaused := scopeOf("", c.instance).isPausedByUser(dcs.ParseConfig([]byte(c.config)), view.Pause{ConfigDoubt: c.doubt})
		require.Equal(t, c.want, isPaused, name)
	}
}

func TestWhetherACopyOfTheConfigurationIsOutdated(t *testing.T) {
	const old, present = `{"slots":{}}`, `{"slots":{"cdc":{}}}`
	replica := changed(instance("b stopped replica", 1, 9), withConfig(old, 50))
	for name, c := range map[string]struct {
		other    Instance
		snapshot string
		want     bool
	}{
		"a running primary has saved the present one": {
			other: changed(instance("a running primary", 1, 9), withConfig(present, 100)), want: true,
		},
		"a stopped primary has not gone on": {
			other: changed(instance("a stopped primary", 1, 9), withConfig(present, 100)),
		},
		"the primary has saved its copy earlier": {
			other: changed(instance("a running primary", 1, 9), withConfig(present, 40)),
		},
		"the primary has a third configuration": {
			other: changed(instance("a running primary", 1, 9), withConfig(`{"x":1}`, 100)),
		},
		"a later snapshot has the old one": {
			other: changed(instance("a stopped primary", 1, 9), withConfig(present, 100)), snapshot: old,
		},
	} {
		scope := scopeOf(c.snapshot, c.other, replica)
		isOutdated := scope.hasOutdatedConfig(replica, dcs.ParseConfig([]byte(present)), time.Unix(150, 0))
		require.Equal(t, c.want, isOutdated, name)
	}
}

func TestASnapshotWithoutTheScopeConfirmsNoConfiguration(t *testing.T) {
	primary := changed(instance("a stopped primary", 1, 9), withConfig(`{}`, 100))
	replica := changed(instance("b stopped replica", 1, 9), withConfig(`{"slots":{"cdc":{}}}`, 50))
	require.False(t, scopeOf("", primary, replica).hasOutdatedConfig(replica, dcs.Config{}, time.Unix(150, 0)))
}

func TestTheKeysBelongToTheDatabaseThatServes(t *testing.T) {
	foreign := []Instance{instance("b stopped replica foreign", 1, 9), instance("c stopped replica foreign", 1, 9)}
	require.Equal(t, "1", scopeOf("", append(foreign, instance("a running primary", 1, 9))...).systemID(view.Pause{}))
}

func TestWhichConfigurationAScopeGets(t *testing.T) {
	primary, replica := instance("a running primary", 1, 9), instance("a running replica", 1, 9)
	for name, c := range map[string]struct {
		instance       Instance
		snapshot, want string
		isDoubt        bool
	}{
		"a newer snapshot differs only in a timeout": {
			changed(replica, withConfig(`{"ttl":40}`, 100)), `{"ttl":30}`, `{"ttl":40}`, false,
		},
		"a newer snapshot has no configuration": {changed(replica, withConfig(`{"x":1}`, 100)), "", `{"x":1}`, false},
		"only the snapshot has one":             {replica, standbyConfig, standbyConfig, true},
		"it would rewind a running primary":     {primary, standbyConfig, `{}`, true},
		"the primary itself has saved that": {
			changed(primary, withConfig(standbyConfig, 100)), "", standbyConfig, false,
		},
	} {
		config, doubts := scopeOf(c.snapshot, c.instance).presentConfig(view.View{}, time.Unix(150, 0))
		require.JSONEq(t, c.want, config.String(), name)
		require.Equal(t, c.isDoubt, doubts.ConfigDoubt != "", name)
	}
}

func TestASilentHostMayHaveANewerConfiguration(t *testing.T) {
	for words, want := range map[string][]string{"a stopped replica": {"b"}, "a running replica": nil} {
		scope := scopeOf("", changed(instance(words, 1, 9), withConfig(`{}`, 100)), instance("b silent", 0, 0))
		_, doubts := scope.presentConfig(view.View{}, time.Time{})
		require.Equal(t, want, doubts.MayHaveNewerConfig, words)
	}
}

func TestWhatASnapshotDoesNotProve(t *testing.T) {
	saved := view.Saved{Leaders: map[string]string{"/pg/shop/leader": "b"}}
	for name, c := range map[string]struct {
		key, value             string
		hasLeader, hasFailover bool
	}{
		"it has all keys":                {"", "", true, true},
		"it has no system identifier":    {"initialize", "", false, true},
		"its leader reports no timeline": {"members/b", `{}`, false, true},
		"it was taken during a recovery": {"config", `{"pause":"on"}`, false, false},
		"a timeline is not a number":     {"history", `[["one",700]]`, true, false},
		"a position is not a number":     {"history", `[[1,"0/2BC"]]`, true, false},
	} {
		s := scopeOf("")
		s.keys = map[string]string{"initialize": systemID, "members/b": `{"timeline":2}`, "history": `[[1,700]]`}
		s.keys[c.key] = c.value
		require.Equal(t, c.hasLeader, s.leaderIn(saved) != nil, name)
		failovers, err := s.failovers()
		require.Equal(t, c.hasFailover, len(failovers) > 0, name)
		require.Equal(t, c.key == "history", err != nil, name)
	}
}

func TestWhichPatroniCannotBePaused(t *testing.T) {
	const unknownConfig, unknownKeys, needsRoot = "the configuration of shop is unknown", "its keys are not known", "root"
	stopped := func(changes ...func(*viewtest.Patroni)) *viewtest.Site {
		return viewtest.New().Patroni("a", hostA, append(changes, viewtest.Stopped)...)
	}
	v2 := func(p *viewtest.Patroni) { p.Store = "etcd" }
	hiddenFile := func(p *viewtest.Patroni) { p.File.Problem = viewtest.Denied }
	withKeys := snapshotWith(map[string]string{"initialize": systemID, "config": `{"ttl":30}`})
	for name, c := range map[string]struct {
		site     *viewtest.Site
		snapshot view.Saved
		isNew    bool // there was no etcd before
		want     string
	}{
		"it has saved its configuration":       {site: stopped().With(withDatabase).With(withSavedConfig)},
		"it has data, and no configuration":    {site: stopped().With(withDatabase), want: "has no patroni.dynamic.json"},
		"the snapshot has its configuration":   {site: stopped().With(withDatabase), snapshot: withKeys},
		"its data directory was not asked for": {site: stopped()},
		"its disk fails":                       {site: stopped().With(withBrokenDisk), want: unknownConfig},
		"its disk fails before the first etcd": {site: stopped().With(withBrokenDisk), isNew: true, want: unknownConfig},
		"only root can read its data":          {site: stopped().With(withHiddenDataDir), want: needsRoot},
		"it has no data yet":                   {site: stopped().With(withEmptyDataDir)},
		"it is yet to take a database over":    {site: stopped().With(withDatabase), isNew: true},
		"it runs without a known data directory": {
			site: viewtest.New().Patroni("a", hostA, func(p *viewtest.Patroni) { p.DataDir = "" }), want: unknownConfig,
		},
		"it has used the v2 API":           {site: stopped(v2).With(withDatabase).With(withSavedConfig), want: "v2 API"},
		"it has never run with the v2 API": {site: stopped(v2).With(withEmptyDataDir)},
		"it uses the v2 API of another etcd": {
			site: stopped(v2, usingOtherEtcd).With(withDatabase).With(withSavedConfig),
		},

		"a database host is silent":          {site: viewtest.New().Postgres("shop", hostA).Lose(hostA), want: unknownKeys},
		"it is silent before the first etcd": {site: viewtest.New().Postgres("shop", hostA).Lose(hostA), isNew: true},
		"it is silent, and its scope is known": {
			site: stopped().With(withDatabase).With(withSavedConfig).Postgres("shop", hostB).Lose(hostB),
		},
		"no source names a scope for it": {
			site: viewtest.New().Postgres("shop", hostA).Lose(hostA), snapshot: snapshotWith(nil),
		},
		"pg_cluster names one that the snapshot lacks": {
			site: viewtest.New().PigstyPostgres("shop", hostA).Lose(hostA), snapshot: snapshotWith(nil),
			want: unknownKeys,
		},
		"only root can read Patroni's file": {site: stopped(hiddenFile), want: needsRoot},
	} {
		t.Run(name, func(t *testing.T) {
			err := Unpausable(c.site.View(), c.snapshot, !c.isNew)
			requireError(t, err, c.want)
			require.Equal(t, c.want == needsRoot, plan.IsHiddenError(err))
		})
	}
}
