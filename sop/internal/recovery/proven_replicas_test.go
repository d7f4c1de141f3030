package recovery

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
)

func busyWith(work activity.Work) func(*Instance) {
	return func(i *Instance) {
		i.PatroniRuns = true
		i.isNotListening = true
		i.sources.Processes.Workers = map[activity.Work]time.Duration{work: time.Second}
	}
}

func patroniIsKilled(i *Instance) { i.PatroniRuns = false }

func TestOnlyARealDoubtTakesTheSlowPath(t *testing.T) {
	row := viewtest.RowsOf(t, (*outage).precaution)
	halfACopy := func(i *Instance) { i.Data.IsUnusedCopy = true }
	damaged := func(i *Instance) { i.Unread = errors.New("its checksum is wrong") }
	mayRun := func(i *Instance) { i.sources.Processes = activity.Processes{} }
	ahead := func(i *Instance) { i.WAL.End = 20 }
	const unmeasured = "stopped replica uninspected"

	o := stoppedEtcd
	row("a replica has no data, and another follows the primary", o().c("empty"), "fence tag:b tag:c start")
	row("and that one has all rows", o().b(aReplica, followsA, caughtUp).c("empty"), "fence tag:c start")
	demoted := func() *outage { return o().a(aReplica, startedAt(1)).b(aReplica, followsA, caughtUp) }
	row("an excused replica has no data", demoted().c("empty"), "fence tag:c")
	row("it may have an old copy soon", demoted().c("empty", busyWith(activity.BaseBackup)), "fence tag:c")
	row("its control file is damaged", o().c("empty", damaged), "fence tag:b tag:c start")
	row("it may run", o().c("empty", damaged, mayRun), "fence+pause tag:b tag:c stop:a doubt")
	row("its WAL cannot be read", o().c(unmeasured, followsA), "fence tag:b tag:c start")
	row("it is known to be ahead", o().c(unmeasured+" nofailover", followsA, ahead), "fence+pause tag:b stop:a doubt")
	row("it follows nobody", o().c(unmeasured), "fence+pause tag:b stop:a stop:c doubt")
	row("it was a primary", o().c("stopped primary uninspected"), "fence+pause tag:b stop:a stop:c doubt")
	row("no instance is known to have led", o().a(aDownReplica).c("empty"), "fence+pause tag:b tag:c stop:a doubt")

	// No instance is set up to follow the primary.
	unproven := func() *outage { return o().b(aReplica, func(i *Instance) { i.Data.Upstream = hostC }) }
	row("the empty instance may have led", unproven().c("empty"), "fence+pause tag:b tag:c stop:a doubt")
	row("a survivor shows that it has not", unproven().c("empty").survivorShows("a"), "fence tag:b tag:c start")
	row("it has half a base backup", unproven().c("empty", halfACopy), "fence tag:b tag:c start")
	row("it is being rewound", unproven().c("empty", busyWith(activity.Rewind)), "fence tag:b tag:c start")

	lockout := func() *outage { return newOutage().serving() }
	row("under a pause, the keys excuse a standby", lockout().c(unmeasured, followsA), "pause")
	row("but none that is ahead", lockout().c(unmeasured+" nofailover", followsA, ahead), "pause doubt")
}

func TestWhichInstanceIsAnUnmeasuredStandby(t *testing.T) {
	row := viewtest.RowsOf(t, Instance.isUnmeasuredStandby)
	c := func(words string, changes ...func(*Instance)) Instance {
		return newOutage().c(words, append(changes, followsA)...).instances[2]
	}
	const unmeasured = "stopped replica uninspected"
	row("its WAL cannot be read", c(unmeasured), true)
	row("it can", c(aDownReplica), false)
	row("it has written that WAL itself", c(unmeasured, func(i *Instance) { i.Data.InRecovery = false }), false)
	row("its control file is damaged", c(unmeasured, func(i *Instance) { i.Unread = errors.New("a wrong checksum") }), false)
}

func TestOnlyAnInstanceThatHasLedProvesAReplica(t *testing.T) {
	isProven := func(o *outage, why reason) bool {
		o.c("empty", busyWith(activity.Rewind))
		r := Return{Paused: Paused{Scope: o.scope(), Decision: Decision{Primary: o.instances[0]}}}
		return r.isProvenReplica(o.site.View(), Doubt{Instance: o.instances[2], reason: why})
	}
	require.True(t, isProven(newOutage(), cannotBeCompared))
	require.False(t, isProven(newOutage(), divergedBefore), "it is known to differ")
	require.False(t, isProven(newOutage().a(aDownReplica), cannotBeCompared), "the chosen instance has not led")
}

func TestARepairStopsNoPatroniThatReplacesItsData(t *testing.T) {
	row := viewtest.RowsOf(t, (*outage).precaution)
	o := func() *outage { return stoppedEtcd().full("leader", "a") }
	row("it rewinds", o().c("empty", busyWith(activity.Rewind)), "fence+pause tag:b tag:c")
	row("it takes a base backup", o().c("empty", busyWith(activity.BaseBackup)), "fence+pause tag:b tag:c")
	row("no other Patroni runs", o().b("empty", busyWith(activity.BaseBackup)), "fence+pause tag:b")
	row("no instance has rows yet", o().a("empty").b("empty", busyWith(activity.Initdb)), "nothing")
	row("the copy has outlived its Patroni", o().c("empty", busyWith(activity.BaseBackup), patroniIsKilled), "fence+pause tag:b tag:c")
	row("it only replays its WAL", o().c(aDownReplica, followsA, busyWith(activity.SingleUser)), "fence+pause tag:b tag:c")
}
