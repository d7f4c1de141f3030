package recovery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/view"
)

const standbyConfig = `{"standby_cluster":{"host":"source"}}`

// changed returns an instance with a change for which instance has no word.
func changed(i Instance, change func(*Instance)) Instance {
	change(&i)
	return i
}

func scopeOf(config string, instances ...Instance) Scope {
	return Scope{Prefix: "/pg/shop/", Instances: instances, keys: map[string]string{"config": config}}
}

func ledInSnapshot(name string, timeline int, end pgdata.LSN) view.Pause {
	wal := pgdata.WAL{SystemID: "1", Timeline: timeline, End: end}
	return view.Pause{Leader: &view.InstanceWAL{Name: name, WAL: wal}}
}

// failedOver is a snapshot whose key "history" has the failover from timeline 1.
func failedOver(systemID string, at time.Time) view.Pause {
	return view.Pause{Failovers: []view.Failover{{SystemID: systemID, Fork: pgdata.Fork{From: 1, At: forkAt}, Time: at}}}
}

func withLastPrimary(pause view.Pause, name string, confirmed bool) view.Pause {
	pause.Primary, pause.Confirmed = name, confirmed
	return pause
}

func TestWhetherTheLeaderHasAllRowsOfAnother(t *testing.T) {
	failover := failedOver("1", time.Unix(150, 0))
	bWasAheadOf := func(timeline int, end pgdata.LSN) view.Pause {
		return view.Pause{Writer: map[string]view.InstanceWAL{"b": {WAL: pgdata.WAL{Timeline: timeline, End: end}}}}
	}
	bDiverged := recorded(instance("b diverged", 1, 9))
	for name, c := range map[string]struct {
		a, b   Instance
		pause  view.Pause
		config string
		want   reason
	}{
		"a replica of another database streams, and the bytes cannot be read": {
			a: instance("a running primary unreadable", 1, 9), b: instance("b running replica streaming foreign", 1, 5),
			pause: view.Pause{Primary: "a", Confirmed: true}, want: hasOtherWAL,
		},
		"a replica streams on a later timeline, and the bytes cannot be read": {
			a: instance("a running primary unreadable", 1, 9), b: instance("b running replica streaming", 2, 9),
			want: hasOtherWAL,
		},
		"a replica streams and is ahead of a stopped primary, whose bytes cannot be read": {
			a: instance("a stopped primary unreadable", 1, 5), b: instance("b running replica streaming", 1, 9),
			want: hasOtherWAL,
		},
		"a stopped replica is ahead of a primary whose bytes cannot be read": {
			a: instance("a running primary unreadable", 1, 5), b: instance("b stopped replica", 1, 9), want: hasOtherWAL,
		},
		"a fed replica has not replayed the switch to the new timeline yet": {
			a: instance("a running primary feeds", 2, 29), b: instance("b running replica streaming", 1, 8),
			want: isContained,
		},
		"a replica was read after the replica that feeds it": {
			a: readLater(instance("a running replica feeds", 1, 8)), b: instance("b running replica streaming", 1, 9),
			want: isContained,
		},
		"a stopped primary has the bytes of a replica in segments that it would not replay": {
			a: readLater(instance("a stopped primary", 1, 5)), b: instance("b stopped replica", 1, 9), want: hasOtherWAL,
		},
		"the replicas of a standby cluster get what they lack from the source": {
			a: instance("a running replica", 1, 5), b: instance("b running replica", 1, 9), config: standbyConfig,
			want: isContained,
		},
		"a replica of a standby cluster is on a later timeline": {
			a: instance("a running replica", 1, 9), b: instance("b running replica", 2, 9), config: standbyConfig,
			want: hasOtherWAL,
		},
		"a replica of a standby cluster has passed the fork of the leader's timeline": {
			a: instance("a running replica", 2, 29), b: instance("b running replica", 1, 9), config: standbyConfig,
			want: hasOtherWAL,
		},
		"a primary in a standby cluster has rows that the source lacks": {
			a: instance("a running replica", 1, 5), b: instance("b stopped primary", 1, 9), config: standbyConfig,
			want: hasOtherWAL,
		},

		"the leader in the snapshot led this timeline, and the segment is recycled": {
			a: instance("a running replica recycled", 1, 9), b: instance("b stopped replica", 1, 5),
			pause: ledInSnapshot("b", 1, 4), want: isBeyondProof,
		},
		"the leader in the snapshot has followed a later timeline since": {
			a: instance("a running replica recycled", 2, 29), b: instance("b stopped replica", 2, 9),
			pause: ledInSnapshot("b", 1, 4), want: isContained,
		},
		"another instance led in the snapshot": {
			a: instance("a running replica recycled", 1, 9), b: instance("b stopped replica", 1, 5),
			pause: ledInSnapshot("a", 1, 4), want: isContained,
		},

		"a failover has abandoned rows, and the segment of its fork is recycled": {
			a: instance("a stopped primary", 2, 9), b: instance("b stopped primary recycled", 1, 8),
			pause: failover, want: isContained,
		},
		"the failover in the snapshot is that of another database": {
			a: instance("a stopped primary", 2, 9), b: instance("b stopped primary", 1, 8),
			pause: failedOver("2", time.Unix(150, 0)), want: hasOtherWAL,
		},
		"a failover from an earlier timeline abandons nothing on this one": {
			a: instance("a stopped primary", 2, 8), b: instance("b stopped replica", 2, 9), pause: failover,
			want: hasOtherWAL,
		},
		"the old timeline had the primary when etcd was lost": {
			a: instance("a stopped primary", 2, 9), b: instance("b running replica", 1, 8),
			pause: withLastPrimary(failover, "b", false), want: hasOtherWAL,
		},
		"a replica stayed on the old timeline": {
			a: instance("a stopped primary", 2, 9), b: instance("b stopped replica restarted", 1, 8),
			pause: failover, want: isContained,
		},
		"the time of the failover is not known, nor that of a replica's last checkpoint": {
			a: instance("a stopped primary", 2, 9), b: instance("b stopped replica", 1, 8),
			pause: failedOver("1", time.Time{}), want: hasOtherWAL,
		},

		"release 6 saw it ahead of the primary, which feeds it now": {
			a: instance("a running primary feeds recycled", 1, 29), b: instance("b running replica streaming", 1, 9),
			pause: bWasAheadOf(1, 5), want: isContained,
		},
		"release 6 saw it behind the primary": {
			a: instance("a running primary recycled", 1, 29), b: instance("b stopped replica", 1, 9),
			pause: bWasAheadOf(1, 9), want: isContained,
		},
		"it had diverged, and the bytes of its new data cannot be compared": {
			a: instance("a stopped replica recycled", 2, 29), b: instance("b stopped primary", 1, 5),
			pause: bDiverged, want: isBeyondProof,
		},
		"a failover has ended its timeline, and the leader has recycled that segment": {
			a: instance("a stopped primary recycled", 2, 9), b: instance("b stopped primary", 1, 5),
			pause: failover, want: isContained,
		},
		"it had diverged, and its host is silent, so its name is not known": {
			a:     instance("a running primary", 1, 29),
			b:     changed(instance("b silent", 0, 0), func(i *Instance) { i.Name = "" }),
			pause: withLastPrimary(bDiverged, "a", true), want: divergedBefore,
		},
		"another instance on its host had diverged": {
			a:     instance("a running primary", 1, 29),
			b:     changed(instance("b stopped replica", 1, 9), func(i *Instance) { i.Name = "b2" }),
			pause: bDiverged, want: isContained,
		},
		"the leader had diverged as a primary, and has got other data back": {
			a: instance("a stopped primary", 1, 9), b: instance("b stopped replica", 1, 5),
			pause: recorded(instance("a diverged", 1, 9)), want: isContained,
		},
		"a slot on an earlier timeline was given up with that failover": {
			a: instance("a stopped primary", 2, 9), b: instance("b stopped primary slot", 1, 5), want: isContained,
		},
		"a slot of a replica is no obstacle": {
			a: instance("a stopped primary", 1, 9), b: instance("b stopped replica slot", 1, 5), want: isContained,
		},
		"a standby cluster needs no bytes": {
			a: instance("a running replica", 1, 5), b: instance("b running replica unreadable", 1, 9),
			config: standbyConfig,
			want:   isContained,
		},
		"a replica is fed from the new timeline, and the bytes cannot be read": {
			a: instance("a running primary feeds unreadable", 2, 29), b: instance("b running replica streaming", 1, 8),
			want: isContained,
		},
		"the confirmed primary has gone silent": {
			a: instance("a running replica", 1, 9), b: instance("b silent", 0, 0),
			pause: view.Pause{Primary: "b", Confirmed: true}, want: cannotBeCompared,
		},
		"an instance on another host had diverged": {
			a: instance("a running primary", 1, 29), b: changed(instance("c silent", 0, 0), withoutName),
			pause: withLastPrimary(bDiverged, "a", true), want: isContained,
		},
	} {
		t.Run(name, func(t *testing.T) {
			all := scopeOf(c.config, c.a, c.b).withStandings(c.pause, nil)
			require.Equal(t, c.want, whyNotContained(all[0], all[1]))
		})
	}
}

func TestWhetherTheLeaderHasReachedTheSnapshot(t *testing.T) {
	for name, c := range map[string]struct {
		leader     Instance
		pause      view.Pause
		hasReached bool
	}{
		"it has passed that position": {
			leader: instance("a stopped primary", 1, 9), pause: ledInSnapshot("b", 1, 8), hasReached: true,
		},
		"it is behind":                  {leader: instance("a stopped primary", 1, 5), pause: ledInSnapshot("b", 1, 8)},
		"it is behind its own position": {leader: instance("a stopped primary", 1, 5), pause: ledInSnapshot("a", 1, 8)},
		"it has held the leader key since": {
			leader: instance("a running primary", 1, 5), pause: withLastPrimary(ledInSnapshot("b", 1, 8), "a", true),
			hasReached: true,
		},
		"its end is not known, on that timeline": {
			leader: instance("a stopped primary uninspected", 1, 5), pause: ledInSnapshot("b", 1, 8), hasReached: true,
		},
		"its end is not known, and it left that timeline too early": {
			leader: instance("a stopped primary uninspected", 2, 9), pause: ledInSnapshot("b", 1, 8),
		},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.hasReached, len(Decide(scopeOf("", c.leader), c.pause, nil).Doubts) == 0)
		})
	}
}

func TestWhatIsRecordedAsDiverged(t *testing.T) {
	for name, c := range map[string]struct {
		a, b Instance
		want int
	}{
		"a replica is ahead of a running primary": {
			instance("a running primary", 1, 5), instance("b stopped replica", 1, 9), 2,
		},
		"a replica is ahead of a stopped primary": {
			instance("a stopped primary", 1, 5), instance("b stopped replica", 1, 9), 0,
		},
		"a replica of another database is ahead": {
			instance("a running primary", 1, 5), instance("b stopped replica foreign", 1, 9), 0,
		},
		"a replica is on a later timeline": {
			instance("a running primary", 1, 5), instance("b stopped replica", 2, 9), 0,
		},
		"the primary's tail is in a recycled segment": {
			instance("a running primary recycled", 1, 9), instance("b stopped primary", 1, 5), 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			require.Len(t, Decide(scopeOf("", c.a, c.b), view.Pause{}, nil).newlyDiverged, c.want)
		})
	}
}
