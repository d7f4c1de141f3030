package recovery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

const memberKey = `{"api_url":"http://10.0.0.7:8008/patroni"}`

func seesPause(i *Instance)      { i.Status.Paused = true }
func seesNoLeader(i *Instance)   { i.Status.Unlocked = true }
func inFailsafeMode(i *Instance) { i.Status.Failsafe = true }
func listsOtherEtcd(i *Instance) { i.mayUseOtherEtcd = true }

// choosing returns a paused scope with some keys, whose first instance is the Primary.
func choosing(keys map[string]string, instances ...Instance) Paused {
	scope := Scope{Prefix: "/pg/shop/", Instances: instances, keys: keys}
	return Paused{Scope: scope, Decision: Decision{Primary: instances[0]}}
}

// requireError checks that an error has a text, or that there is none if the text is empty.
func requireError(t *testing.T, err error, text string) {
	t.Helper()
	if text == "" {
		require.NoError(t, err)
		return
	}
	require.ErrorContains(t, err, text)
}

func TestWhetherAScopeIsUnused(t *testing.T) {
	retired, notFound := instance("a stopped primary disabled", 1, 9), Instance{Host: "a", Unread: errNotFound}
	elsewhere := changed(instance("a stopped primary", 1, 9), listsOtherEtcd)
	for name, c := range map[string]struct {
		instance   Instance
		hadMembers bool
		keys       map[string]string
		waived     []string
		want       bool
	}{
		"Patroni is only stopped":                  {instance: instance("a stopped primary", 1, 9)},
		"Patroni is disabled":                      {instance: retired, want: true},
		"Patroni is disabled, and PostgreSQL runs": {instance: instance("a primary by hand disabled", 1, 9)},
		"its host is silent":                       {instance: Instance{Host: "a", Unread: errSilent}},
		"its host has left the inventory":          {instance: notFound, want: true},
		"its host shows no instance": {
			instance: Instance{Host: "a", isAbsent: true}, hadMembers: true, want: true,
		},
		"Patroni is stopped, and lists another etcd": {instance: elsewhere, want: true},
		"Patroni runs, and may list an alias": {
			instance: changed(elsewhere, func(i *Instance) { i.PatroniRuns = true }),
		},
		"it had data when it was paused":     {instance: notFound, hadMembers: true},
		"it ran when the snapshot was taken": {instance: notFound, keys: map[string]string{"members/a": memberKey}},
		"it had data, and is given up":       {instance: notFound, hadMembers: true, waived: givingUp("a"), want: true},
	} {
		t.Run(name, func(t *testing.T) {
			scope := Scope{Instances: []Instance{c.instance}, keys: c.keys}
			require.Equal(t, c.want, pausedWith(scope, view.Pause{HadMembers: c.hadMembers}, c.waived...).IsUnused())
		})
	}
}

func TestOnlyThePrimaryIsChosen(t *testing.T) {
	a, b := instance("a stopped primary", 1, 9), instance("b stopped replica", 1, 5)
	p := pausedWith(scopeOf("", a, b), view.Pause{})
	require.True(t, p.IsChosen(a))
	require.False(t, p.IsChosen(b))
	second := changed(a, func(i *Instance) { i.Config.Path = "/etc/second.yml" })
	require.False(t, p.IsChosen(second), "a second instance on its host")
	require.False(t, pausedWith(scopeOf("", a, instance("b silent", 0, 0)), view.Pause{}).IsChosen(a), "there is a doubt")
}

func TestWhetherThePrimaryIsConnected(t *testing.T) {
	for name, c := range map[string]struct {
		primary Instance
		want    string
	}{
		"none is chosen":                 {Instance{}, "not known yet"},
		"Patroni is stopped":             {instance("a stopped primary", 1, 9), "does not answer"},
		"Patroni has not seen the pause": {instance("a running primary", 1, 9), "has not read the new etcd"},
		"PostgreSQL runs":                {changed(instance("a running primary", 1, 9), seesPause), ""},
		"PostgreSQL is stopped":          {changed(instance("a primary answering", 1, 9), seesPause), ""},
		"PostgreSQL was started by hand": {changed(instance("a primary answering by hand", 1, 9), seesPause), "has not noticed"},
		"PostgreSQL is about to start": {
			changed(instance("a primary", 1, 9), func(i *Instance) { i.Status.State, i.Status.Paused = "starting", true }),
			"is starting",
		},
	} {
		t.Run(name, func(t *testing.T) { requireError(t, choosing(nil, c.primary).CheckConnected(), c.want) })
	}
}

func TestWhetherTheChoiceIsSteady(t *testing.T) {
	standby := map[string]string{"config": standbyConfig}
	streaming := instance("b running replica streaming", 1, 9)
	replaying := changed(instance("c running replica", 1, 5), func(i *Instance) { i.mayStillReplay = true })
	for name, c := range map[string]struct {
		paused Paused
		want   string
	}{
		"the primary is stopped":                  {choosing(nil, instance("a stopped primary", 1, 9)), "is not running"},
		"Patroni starts a standby cluster itself": {choosing(standby, instance("a stopped replica", 1, 9), replaying), ""},
		"a primary runs":                          {choosing(nil, instance("a running primary", 1, 9), replaying), ""},
		"a replica runs":                          {choosing(nil, instance("a running replica", 1, 9)), ""},
		"it streams from an unknown server":       {choosing(nil, streaming), "may be a running primary"},
		"it streams from another replica": {
			choosing(nil, streaming, instance("a running replica feeds", 1, 9)), "",
		},
		"another replica may still replay": {
			choosing(nil, instance("a running replica", 1, 9), replaying), "stopped moving",
		},
	} {
		t.Run(name, func(t *testing.T) { requireError(t, c.paused.CheckSteady(view.View{}), c.want) })
	}
}

func TestWhetherAPositionHasStoppedMoving(t *testing.T) {
	observed := func(position string, ago time.Duration) *viewtest.Site {
		report := viewtest.Answering("replica", "running", `,"timeline":1,"xlog":{"replayed_location":`+position+`}`)
		return viewtest.New().Patroni("a", hostA, report).With(func(n *viewtest.Node) { n.Taken = n.Taken.Add(-ago) })
	}
	for name, c := range map[string]struct {
		before *viewtest.Site
		want   bool
	}{
		"it was the same a second ago":     {observed("9", time.Second), true},
		"it was lower a second ago":        {observed("8", time.Second), false},
		"it was the same a moment ago":     {observed("9", time.Millisecond), false},
		"its host was silent a second ago": {observed("9", time.Second).CutSSH(), false},
	} {
		t.Run(name, func(t *testing.T) {
			v := observed("9", 0).View()
			v.Before = new(c.before.View())
			require.Equal(t, c.want, instanceOnA(v).hasSteadyPosition(v))
		})
	}
}

func TestElectionEdits(t *testing.T) {
	primary, replica := instance("a running primary", 1, 9), instance("a running replica", 1, 9)
	const request = `{"leader":"etcdrill-recovery","member":"a"}`
	unidentified := changed(primary, func(i *Instance) { i.WAL.SystemID = "" })
	for name, c := range map[string]struct {
		primary Instance
		keys    map[string]string
		want    datadir.KeyEdit
	}{
		"a primary only needs time": {primary: primary},
		"the placeholder has the leader key": {
			primary, map[string]string{"leader": placeholder}, datadir.KeyEdit{Key: "leader", Delete: true},
		},
		"the keys are of another database": {
			primary, map[string]string{"initialize": "2"}, datadir.KeyEdit{Key: "initialize", Value: "1"},
		},
		"its system identifier is not known": {primary: unidentified},
		"a replica is promoted":              {replica, nil, datadir.KeyEdit{Key: "failover", Value: request}},
		"its promotion is under way":         {primary: replica, keys: map[string]string{"failover": request}},
		"another one's promotion is pending": {
			primary, map[string]string{"failover": `{"member":"b"}`}, datadir.KeyEdit{Key: "failover", Delete: true},
		},
		"a standby cluster promotes nothing": {primary: replica, keys: map[string]string{"config": standbyConfig}},
	} {
		t.Run(name, func(t *testing.T) {
			p := choosing(map[string]string{"initialize": "1"}, c.primary)
			for key, value := range c.keys {
				p.keys[key] = value
			}
			var want []datadir.KeyEdit
			if c.want.Key != "" {
				c.want.Key = p.Prefix + c.want.Key
				want = append(want, c.want)
			}
			require.Equal(t, want, p.ElectionEdits())
		})
	}
}

func TestWhetherThePrimaryLeads(t *testing.T) {
	primary := changed(instance("a running primary", 1, 9), seesPause)
	const synchronous = `{"synchronous_mode":true}`
	for name, c := range map[string]struct {
		primary              Instance
		leader, config, sync string
		want                 string
	}{
		"it holds the leader key": {primary: primary, leader: "a"},
		"it is stopped": {
			primary: instance("a stopped primary", 1, 9), leader: "a", want: "does not run as the primary",
		},
		"it is not promoted yet": {
			primary: changed(instance("a running replica", 1, 9), seesPause), leader: "a",
			want: "does not run as the primary",
		},
		"the placeholder has the key": {primary: primary, leader: placeholder, want: "does not hold"},
		"the key is only that of the seed": {
			primary: instance("a running primary", 1, 9), leader: "a", want: "does not hold",
		},
		"it has not read the key":      {primary: changed(primary, seesNoLeader), leader: "a", want: "does not hold"},
		"it is still in failsafe mode": {primary: changed(primary, inFailsafeMode), leader: "a", want: "does not hold"},
		"the key sync is missing":      {primary: primary, leader: "a", config: synchronous, want: "key sync"},
		"it is missing in quorum mode": {
			primary: primary, leader: "a", config: `{"synchronous_mode":"quorum"}`, want: "key sync",
		},
		"it has written the key sync":      {primary: primary, leader: "a", config: synchronous, sync: `{"leader":"a"}`},
		"a standby cluster has no primary": {primary: instance("a running replica", 1, 9), config: standbyConfig},
	} {
		t.Run(name, func(t *testing.T) {
			keys := map[string]string{"leader": c.leader, "config": c.config, "sync": c.sync}
			requireError(t, choosing(keys, c.primary).CheckLeads(), c.want)
		})
	}
}

func TestWhichSlotsAreKept(t *testing.T) {
	primary := instance("a running primary", 1, 9)
	primary.Data.Slots = []string{"pg_basebackup_7", "ignored"}
	keys := map[string]string{"config": `{"ignore_slots":[{"name":"ignored"}]}`}
	p := choosing(keys, primary, instance("b stopped replica slot", 1, 5))
	p.ConfigDoubt, p.waived = "old", givingUp("b")
	config, kept := p.ResumedConfig()
	require.Empty(t, kept, "those of a base backup, of the user's ignore_slots, and of an instance that is given up")
	require.Equal(t, p.keys["config"], config)
}

func TestAResumedConfigurationIsNeverEmpty(t *testing.T) {
	config, _ := choosing(map[string]string{"config": `{"pause":"on"}`}, instance("a running primary", 1, 9)).ResumedConfig()
	require.Equal(t, `{"ttl":30}`, config)
}

func TestWhoDropsASlot(t *testing.T) {
	for runsAs, want := range map[string]string{"": "postgres", "root": "postgres", "dba": "dba"} {
		i := instance("a running primary", 1, 9).Config
		i.RunsAs = runsAs
		require.Equal(t, []string{"runuser", "-u", want}, KeptSlot{Name: "cdc"}.DropCommand(i)[:3])
	}
}

func TestSlotNames(t *testing.T) {
	require.Equal(t, "pg_1_a_zu0058u0126", slotName("PG-1.a_z:~"))
}

func TestTheSlotOfASilentHostFollowsFromTheInventory(t *testing.T) {
	setting := func(name string) func(*viewtest.Node) { return func(n *viewtest.Node) { n.Spec.Vars[name] = "2" } }
	for name, c := range map[string]struct {
		site *viewtest.Site
		want string
	}{
		"Pigsty numbers it":            {viewtest.New().Postgres("shop", hostB).With(setting("pg_seq")), "shop-2"},
		"it has no number":             {viewtest.New().Postgres("shop", hostB), hostB},
		"it is in no cluster":          {viewtest.New().With(setting("pg_seq")), hostB},
		"autobase gives it a hostname": {viewtest.New().With(setting("hostname")), "2"},
	} {
		require.Equal(t, []string{c.want}, usualNamesOn(c.site.View(), hostB), name)
	}
}
