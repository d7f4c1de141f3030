package recovery

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// pausedWith applies the rule, with some waivers.
func pausedWith(s Scope, pause view.Pause, waived ...string) Paused {
	var v view.View
	v.WaivedSafeguards = waived
	return newPaused(v, s, pause)
}

func givingUp(hosts ...string) []string {
	return advice.WaiversPerHost(safeguard.PostgresLeader, hosts)
}

func withoutUnit(i *Instance)     { i.Config.Unit = "" }
func withDamagedFile(i *Instance) { i.Unread = errors.New("patroni.yml has no scope") }
func withoutName(i *Instance)     { i.Name = "" }

func TestWhichInstanceCanLead(t *testing.T) {
	stopped := instance("a stopped replica", 1, 9)
	startedByHand := changed(stopped, func(i *Instance) { i.PatroniRuns = true })
	for name, c := range map[string]struct {
		instance Instance
		config   string
		want     bool
	}{
		"Patroni is stopped, and has a unit":              {instance: stopped, want: true},
		"Patroni is stopped, and has no unit":             {instance: changed(stopped, withoutUnit)},
		"Patroni was started by hand, and waits for etcd": {instance: changed(startedByHand, withoutUnit), want: true},
		"Patroni answers from a container": {
			instance: changed(instance("a running replica", 1, 9), withoutUnit), want: true,
		},
		"it has data, and Patroni's file is damaged": {instance: changed(stopped, withDamagedFile)},
		"a primary with nofailover needs no promotion": {
			instance: instance("a stopped primary nofailover", 1, 9), want: true,
		},
		"a standby cluster promotes no replica": {
			instance: instance("a stopped replica nofailover", 1, 9), config: standbyConfig, want: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.want, Decide(scopeOf(c.config, c.instance), view.Pause{}, nil).Primary.Host != "")
		})
	}
}

func TestWhatAWaiverGivesUp(t *testing.T) {
	a, silent := instance("a stopped replica", 1, 5), instance("b silent", 0, 0)
	bWasMissing := view.Pause{Missing: []string{"b"}}
	for name, c := range map[string]struct {
		b      Instance
		pause  view.Pause
		waived []string
		leader string
		open   int // doubts that are not given up
	}{
		"the waiver names no host":      {b: silent, waived: []string{safeguard.PostgresLeader}, leader: "a"},
		"the waiver names another host": {b: silent, waived: givingUp("c"), leader: "a", open: 1},
		"the waivers name every host":   {b: silent, waived: givingUp("a", "b"), leader: "a"},
		"it runs as a primary without Patroni": {
			b: instance("b primary by hand", 1, 9), waived: givingUp("b"), leader: "b",
		},
		"it has failed to start": {
			b: instance("b stopped primary answering", 1, 9), waived: givingUp("b"), leader: "a",
		},
		"it has returned, without Patroni": {
			b: instance("b stopped primary", 1, 9), pause: bWasMissing, waived: givingUp("b"), leader: "a",
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := Decide(scopeOf("", a, c.b), c.pause, c.waived)
			require.Equal(t, c.leader, d.Primary.Name)
			require.Len(t, unwaived(d.Doubts), c.open)
		})
	}
}

func TestWhichWaiverCoversTheSnapshot(t *testing.T) {
	scope := scopeOf("", instance("a stopped primary", 1, 5), instance("b stopped replica", 1, 5))
	for name, c := range map[string]struct {
		led    string
		waived []string
		host   string
	}{
		"its leader is kept":                         {"b", nil, "shop"},
		"its leader is given up":                     {"b", givingUp("b"), "b"},
		"its leader is unknown, and all is given up": {"c", []string{safeguard.PostgresLeader}, "shop"},
	} {
		t.Run(name, func(t *testing.T) {
			doubts := Decide(scope, ledInSnapshot(c.led, 1, 9), c.waived).Doubts
			require.Len(t, doubts, 1)
			require.Equal(t, c.host, doubts[0].Host)
		})
	}
}

func TestAnInstanceWithoutANameIsNotTheLastPrimary(t *testing.T) {
	unnamed := changed(instance("b stopped replica", 1, 5), withoutName)
	require.Empty(t, Decide(scopeOf("", instance("a running primary recycled", 1, 9), unnamed), view.Pause{}, nil).Doubts)
}

func TestTheRecordedDoubtAboutTheConfigurationComesFirst(t *testing.T) {
	pause := view.Pause{ConfigDoubt: "it is empty", MayHaveNewerConfig: []string{"a"}}
	require.Equal(t, "it is empty", Decide(scopeOf("", instance("a stopped primary", 1, 9)), pause, nil).ConfigDoubt)
}

func TestWhatADoubtSays(t *testing.T) {
	primary, stopped := instance("a running primary", 1, 5), instance("a stopped primary", 1, 5)
	foreignSnapshot := ledInSnapshot("c", 1, 5)
	foreignSnapshot.Leader.WAL.SystemID = "2"
	foreignAndDamaged := changed(instance("b stopped replica foreign", 1, 5), withDamagedFile)
	for name, c := range map[string]struct {
		a, b        Instance
		pause       view.Pause
		found, hint string
	}{
		"the snapshot is of another database": {
			a: stopped, b: instance("b stopped replica", 1, 5), pause: foreignSnapshot,
			found: "another system identifier than the database in the snapshot", hint: "point-in-time recovery",
		},
		"a host shows no instance": {
			a: primary, b: Instance{Host: "b", isAbsent: true}, found: "no instance was found on b",
			hint: "brought b or its disk back",
		},
		"a data directory is empty": {
			a: primary, b: instance("b empty", 0, 0), found: "has no data", hint: "brought b or its disk back",
		},
		"Patroni's file is damaged": {
			a: primary, b: changed(instance("b stopped replica", 1, 4), withDamagedFile),
			found: "b on b cannot be read", hint: "brought b or its disk back",
		},
		"it is damaged, and another database": {
			a: primary, b: foreignAndDamaged, found: "different system identifiers", hint: "repaired /etc/patroni.yml",
		},
		"pg_waldump is missing": {
			a: primary, b: instance("b stopped replica uninspected", 1, 4), found: "not known where", hint: "can be read again",
		},
		"a running primary is behind a replica": {
			a: instance("a stopped replica", 1, 9), b: instance("b running primary", 1, 5), pause: ledInSnapshot("a", 1, 8),
			found: "b on b runs as a primary, but a on a has WAL", hint: "cp -aLT",
		},
		"a running primary has diverged from a replica": {
			a: instance("a running primary", 1, 9), b: instance("b stopped replica", 2, 9),
			found: "have diverged: each", hint: "cp -aLT",
		},
		"a running primary cannot lead": {
			a: instance("a stopped replica", 1, 5), b: changed(instance("b primary by hand", 1, 9), withoutUnit),
			found: "b on b may have rows that a on a lacks, but its Patroni is stopped",
			hint:  "pg_ctl stop",
		},
		"a disabled instance has diverged": {
			a: instance("a running primary", 1, 9), b: instance("b stopped replica disabled", 2, 9),
			found: "keeping b on b loses rows of a on a", hint: "systemctl start patroni.service",
		},
		"a replica with nofailover is ahead": {
			a: stopped, b: instance("b stopped replica nofailover", 1, 9), found: "may have rows",
			hint: "removed nofailover",
		},
		"a primary has a slot": {
			a: instance("a stopped replica", 1, 9), b: instance("b stopped primary slot", 1, 5),
			found: "lacks replication slots", hint: "lose the replication slots of b",
		},
		"a disabled primary has a slot": {
			a: instance("a stopped replica", 1, 9), b: instance("b stopped primary slot disabled", 1, 9),
			found: "lacks replication slots", hint: "systemctl start",
		},
		"no instance that has data can be read": {
			a: changed(stopped, withDamagedFile), b: instance("b empty", 0, 0), found: "the data of no instance",
			hint: "bring its hosts",
		},
		"the only instance is disabled": {
			a: instance("a stopped primary disabled", 1, 9), b: instance("b empty", 0, 0),
			found: "a on a has data, but its Patroni is disabled", hint: "systemctl start",
		},
		"a replica is ahead, and Patroni's file is damaged": {
			a: stopped, b: changed(instance("b stopped replica", 1, 9), withDamagedFile),
			found: "b on b may have rows that a on a lacks, but the configuration", hint: "repaired /etc/patroni.yml on b",
		},
		"a host that had diverged shows no instance": {
			a: primary, b: Instance{Host: "b", isAbsent: true}, pause: recorded(instance("b diverged", 1, 9)),
			found: "earlier in this recovery", hint: "brought b or its disk back",
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, refusal := decideWith(scopeOf("", c.a, c.b), c.pause, nil)
			require.NotNil(t, refusal)
			require.Contains(t, refusal.Found, c.found)
			require.Contains(t, refusal.Hint.String(), c.hint)
		})
	}
}

func TestTheSnapshotIsReportedUnlessItsLeaderIs(t *testing.T) {
	scope := scopeOf("", instance("a stopped primary", 1, 5), instance("b silent", 0, 0))
	for led, reported := range map[string]int{"b": 1, "c": 2} {
		require.Len(t, pausedWith(scope, ledInSnapshot(led, 1, 9)).doubtsToReport(), reported, led)
	}
	alone := scopeOf("", instance("a stopped primary", 1, 5))
	require.Len(t, pausedWith(alone, ledInSnapshot("b", 1, 9)).doubtsToReport(), 1)
}

func TestWhenGivingUpThePrimaryIsOffered(t *testing.T) {
	primary, replica := instance("a stopped primary", 1, 9), instance("b stopped replica", 1, 5)
	diverged, third := instance("a running replica diverged", 1, 9), instance("c stopped replica", 1, 5)
	inDoubt := view.Pause{ConfigDoubt: "old"}
	for name, c := range map[string]struct {
		paused Paused
		want   bool
	}{
		"it has not started": {pausedWith(scopeOf("", primary, replica), view.Pause{}), true},
		"it runs, and two that differ are given up": {
			pausedWith(scopeOf("", diverged, replica, third), view.Pause{}, givingUp("b", "c")...), false,
		},
		"it runs": {
			pausedWith(scopeOf("", instance("a running replica", 1, 5), replica), view.Pause{}), false,
		},
		"there is no other instance": {pausedWith(scopeOf("", primary), view.Pause{}), false},
		"another instance is in doubt": {
			pausedWith(scopeOf("", primary, replica, instance("c silent", 0, 0)), view.Pause{}), false,
		},
		"the configuration is in doubt": {pausedWith(scopeOf("", primary, replica), inDoubt), false},
		"that is waived for the scope": {
			pausedWith(scopeOf("", primary, replica), inDoubt, "postgres-config:shop"), true,
		},
		"that is waived for every scope": {pausedWith(scopeOf("", primary, replica), inDoubt, "postgres-config"), true},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.want, strings.Contains(strings.Join(c.paused.Describe(), "\n"), "cannot be started"))
		})
	}
}

func TestWhichInstanceIsExcluded(t *testing.T) {
	row := func(name string, other string, waived []string, want bool) {
		p := pausedWith(scopeOf("", instance("a running primary", 1, 9), instance(other, 1, 5)), view.Pause{}, waived...)
		var v view.View
		v.WaivedSafeguards = waived
		require.Equal(t, want, len(p.ToExclude(v)) > 0, name)
	}
	row("it has other records", "b stopped replica diverged", givingUp("b"), true)
	row("it is not given up", "b stopped replica diverged", nil, false)
	row("it is another database", "b stopped replica foreign", givingUp("b"), true)
	row("it was not compared", "b stopped replica unreadable", givingUp("b"), true)
	row("it only has a slot", "b stopped primary slot", givingUp("b"), false)
	row("it only lags", "b stopped replica", givingUp("b"), false)
	row("its host is silent", "b silent", givingUp("b"), false)
}

func TestAnInstanceThatIsOnlyAheadHasNotDiverged(t *testing.T) {
	scope := scopeOf("", instance("a stopped replica", 1, 5), instance("b stopped replica", 1, 9))
	p := pausedWith(scope, view.Pause{}, givingUp("b")...)
	require.Equal(t, "b on b has WAL that a on a lacks", p.describeDoubt(p.Doubts[0]))
}

func TestWhatTheListOfInstancesSays(t *testing.T) {
	for want, i := range map[string]Instance{
		"running primary, timeline 2 since 0/7, at 0/9": instance("a running primary", 2, 9),
		"stopped replica, timeline 1, at 0/9 or later":  instance("a replica answering uninspected", 1, 9),
		"unknown, because silent":                       instance("a silent", 0, 0),
		"no data":                                       instance("a empty", 0, 0),
	} {
		require.Equal(t, "a on a: "+want, i.Describe())
	}
	require.Equal(t, "a on a: replica that may be running, timeline 1, at 0/9; its Patroni is disabled",
		instance("a replica disabled", 1, 9).Describe())
}
