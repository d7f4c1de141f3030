package engine_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/output"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/state/journal"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

var startAllMembers = procedure.StartMember{Hosts: fake.Hosts[:3]}

// A powerCut has stopped all members, and the PostgreSQL cluster pg-test. Its replica lacks rows, and is promoted
// if the leader key expires. The primary's Patroni does not reach etcd before reconnect is called.
type powerCut struct {
	*fake.Rig
	cluster          *fake.Cluster
	primary, replica *fake.Machine
	op               *fake.Operator
}

func afterPowerCut(t *testing.T, name string, test func(c powerCut)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			pg := g.WithClients(3)
			c := powerCut{Rig: g, cluster: g.Etcd()}
			c.replica = g.World.Machines[fake.PgHosts[0]]
			c.primary = g.World.Machines[fake.PgHosts[1]]
			c.put("initialize", "7000000000000000001")
			c.put("config", `{"ttl":30}`)
			pg.Races = true
			c.primary.Lead(c.cluster)
			c.replica.Patroni.Lacks = 16
			c.replica.Patroni.Upstream = c.primary.Name
			g.Settle()
			g.World.Tick()
			g.StopEtcd(fake.Hosts[:3]...)
			time.Sleep(2 * time.Minute)
			g.CutPower(pg)
			c.primary.Patroni.CutOff = true
			c.op = g.Operator()
			test(c)
		})
	})
}

func (c powerCut) put(name, value string) {
	key := "/pg/pg-test/" + name
	c.cluster.Keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value)}
}

func (c powerCut) isPaused() bool {
	return strings.Contains(string(c.cluster.Keys["/pg/pg-test/config"].Value), "pause")
}

// after changes the world while a run goes on.
func (c powerCut) after(d time.Duration, change func()) {
	time.AfterFunc(d, func() {
		c.World.Mu.Lock()
		defer c.World.Mu.Unlock()
		change()
	})
}

func (c powerCut) reconnect() { c.primary.Patroni.CutOff = false }

// leaderLater returns the primary's host after the leader key has had time to expire.
func (c powerCut) leaderLater() string {
	c.LetPatroniLoop(2 * time.Minute)
	return c.primary.Patroni.Pg.Leader
}

func (c powerCut) startByHand() {
	for _, h := range fake.Hosts[:3] {
		c.World.Machines[h].Start(time.Now())
	}
	time.Sleep(5 * time.Second)
	c.World.Tick()
}

func (c powerCut) fail(what string, err error) {
	c.World.Hazards = func(_, request string) fake.Fault {
		if request == what {
			return fake.Fault{Err: err}
		}
		return fake.Fault{}
	}
}

func (c powerCut) failStartOn(hosts ...string) {
	c.World.Hazards = func(where, what string) fake.Fault {
		if slices.Contains(hosts, where) && strings.Contains(what, "start") {
			return fake.Fault{Err: errors.New("no such unit")}
		}
		return fake.Fault{}
	}
}

// An ending is what a run has printed, on one line.
type ending struct {
	text string
	err  error
}

func (c powerCut) run(ctx context.Context, op *fake.Operator) ending {
	result, err := op.DoCtx(ctx, startAllMembers)
	return ending{strings.Join(strings.Fields(op.Printed(startAllMembers, result, err)), " "), err}
}

func (c powerCut) runAgain() ending { return c.run(c.T.Context(), c.Operator()) }

// interruptAt presses Ctrl-C at the first record of a kind, and also returns how long the run took to end.
func (c powerCut) interruptAt(is func(journal.Record) bool) (ending, time.Duration) {
	ctx, cancel := context.WithCancel(c.T.Context())
	defer cancel()
	var at time.Time
	c.op.On = func(r journal.Record) {
		if is(r) && at.IsZero() {
			at = time.Now()
			cancel()
		}
	}
	end := c.run(ctx, c.op)
	require.False(c.T, at.IsZero(), c.op.Transcript())
	return end, time.Since(at)
}

func keepsKey(r journal.Record) bool { return r.StepID == plan.StepWaitPrimary }

func startsEtcd(r journal.Record) bool { return r.ActKind == plan.ActStartEtcd }

// requireRepair requires that the same command brings the last primary back.
func (c powerCut) requireRepair() {
	c.T.Helper()
	c.reconnect()
	end := c.runAgain()
	require.NoError(c.T, end.err, end.text)
	require.Contains(c.T, end.text, "Safe to walk away")
	require.Equal(c.T, c.primary.Name, c.leaderLater())
	require.False(c.T, c.isPaused())
	require.Empty(c.T, c.op.Site.StateDir().ReadKeptKeys())
}

func TestAnInterruptStoresThePause(t *testing.T) {
	requirePause := func(c powerCut, end ending) {
		require.Equal(c.T, output.ExitInterrupted, output.ExitStatus(end.err, true), end.text)
		require.Regexp(c.T, "NOT safe to walk away: PostgreSQL cluster pg-test is left paused.*Go on: startMember", end.text)
		require.Empty(c.T, c.op.Site.StateDir().ReadKeptKeys(), "the pause has its own record")
		require.Empty(c.T, c.leaderLater())
		c.requireRepair()
	}
	afterPowerCut(t, "while the key is kept", func(c powerCut) {
		end, took := c.interruptAt(keepsKey)
		require.Less(c.T, took, 2*time.Second)
		require.Regexp(c.T, "a second Ctrl-C ends it at once.*promotes pg-test-1 on .*, which lacks 16 B", end.text)
		requirePause(c, end)
	})
	afterPowerCut(t, "before the election", func(c powerCut) {
		end, _ := c.interruptAt(func(r journal.Record) bool { return r.StepID == plan.StepWaitCluster })
		requirePause(c, end)
	})
	afterPowerCut(t, "in a second run, which has changed nothing", func(c powerCut) {
		c.startByHand()
		end, _ := c.interruptAt(keepsKey)
		requirePause(c, end)
	})
	afterPowerCut(t, "after a failed step", func(c powerCut) {
		c.failStartOn(fake.Hosts[2])
		ctx, cancel := context.WithTimeout(c.T.Context(), 30*time.Second)
		defer cancel()
		require.ErrorContains(c.T, c.run(ctx, c.op).err, "no such unit")
		require.True(c.T, c.isPaused())
	})
	afterPowerCut(t, "the output is closed", func(c powerCut) {
		isClosed := false
		c.op.Runner.Journal = journal.JournalFunc(func(r journal.Record) error {
			if isClosed = isClosed || keepsKey(r); isClosed {
				return fmt.Errorf("%w: %w", plan.ErrInterrupted, os.ErrClosed)
			}
			return nil
		})
		began := time.Now()
		_, err := c.op.Runner.Do(c.T.Context(), startAllMembers)
		require.NoError(c.T, c.op.Site.Close())
		require.ErrorIs(c.T, err, plan.ErrInterrupted)
		require.Less(c.T, time.Since(began), 20*time.Second)
		require.Empty(c.T, c.leaderLater())
		c.requireRepair()
	})
	afterPowerCut(t, "not once the primary leads", func(c powerCut) {
		c.reconnect()
		end, _ := c.interruptAt(func(r journal.Record) bool { return keepsKey(r) && r.State == journal.Done })
		require.NotContains(c.T, end.text, "pausing")
		require.False(c.T, c.isPaused())
	})
}

func TestARunThatCannotPauseNamesTheRows(t *testing.T) {
	const rows = "NOT safe to walk away: Without a pause, pg-test loses the rows that only pg-test-2 on .* has if " +
		"Patroni promotes pg-test-1 on .*, which lacks 16 B of WAL. "
	afterPowerCut(t, "there is no quorum", func(c powerCut) {
		c.World.Starts = func(*fake.Machine) bool { return false }
		end, took := c.interruptAt(startsEtcd)
		require.Less(c.T, took, 10*time.Second)
		require.Regexp(c.T, rows+".* only 30 seconds once etcd has a quorum", end.text)
	})
	afterPowerCut(t, "a step fails, and there is no quorum", func(c powerCut) {
		c.World.Starts = func(*fake.Machine) bool { return false }
		end := c.run(c.T.Context(), c.op)
		require.Regexp(c.T, rows+".* once etcd has a quorum", end.text)
		require.NotContains(c.T, end.text, "pausing")
	})
	afterPowerCut(t, "etcd is full", func(c powerCut) {
		end, took := c.interruptAt(func(r journal.Record) bool {
			if keepsKey(r) {
				c.fail("put", rpctypes.ErrNoSpace)
			}
			return keepsKey(r)
		})
		require.Less(c.T, took, 2*time.Second)
		require.Regexp(c.T, rows+`.* only 2\d more seconds`, end.text)
		require.Len(c.T, c.op.Site.StateDir().ReadKeptKeys(), 1)
	})
	afterPowerCut(t, "the key is gone, and each pause times out", func(c powerCut) {
		delete(c.cluster.Keys, "/pg/pg-test/leader")
		c.replica.Patroni.CutOff = true
		c.fail("put", rpctypes.ErrTimeout)
		end := c.run(c.T.Context(), c.op)
		require.Regexp(c.T, rows+"The leader key is gone", end.text)
		require.Contains(c.T, end.text, "its leader key is gone, and the pause has failed")
		require.NotContains(c.T, end.text, "pg-test is paused")
	})
	afterPowerCut(t, "the lock is lost", func(c powerCut) {
		c.startByHand()
		c.after(10*time.Second, func() { delete(c.cluster.Keys, view.LockKey) })
		end := c.run(c.T.Context(), c.op)
		require.Regexp(c.T, "pg-test has to be paused, because .*the lock was lost.*"+rows, end.text)
		require.False(c.T, c.isPaused())
	})
}

func TestASecondRunReportsAPromotion(t *testing.T) {
	row := func(name string, test func(c powerCut)) {
		afterPowerCut(t, name, func(c powerCut) {
			c.failStartOn(fake.Hosts[:3]...)
			require.Error(c.T, c.run(c.T.Context(), c.op).err)
			c.World.Hazards = nil
			c.primary.StopPatroni()
			c.startByHand()
			require.Equal(c.T, c.replica.Name, c.leaderLater())
			test(c)
		})
	}
	afterPowerCut(t, "after a kill", func(c powerCut) {
		c.KillAt(startAllMembers, "start etcd")
		c.primary.StopPatroni()
		c.startByHand()
		require.Equal(c.T, c.replica.Name, c.leaderLater())
		require.ErrorContains(c.T, c.runAgain().err, "was promoted")
	})
	row("until the rows are given up", func(c powerCut) {
		for range 2 {
			end := c.runAgain()
			require.Equal(c.T, output.ExitFailed, output.ExitStatus(end.err, false))
			require.Regexp(c.T, "pg-test-1 of pg-test was promoted.*NOT safe to walk away.*/pg/data on "+c.primary.Name, end.text)
		}
		require.False(c.T, c.primary.Patroni.On)
		op := c.Operator()
		op.Runner.Waive = []string{"postgres-leader:" + c.primary.Name}
		require.NoError(c.T, c.run(c.T.Context(), op).err)
		require.NoError(c.T, c.runAgain().err)
	})
	row("once, if two runs have left a record", func(c powerCut) {
		dir := c.op.Site.StateDir()
		require.NoError(c.T, dir.WriteKeptKeys(append(dir.ReadKeptKeys(), dir.ReadKeptKeys()...)))
		require.Equal(c.T, 1, strings.Count(c.runAgain().text, "was promoted"))
	})
	row("another repair reports it too", func(c powerCut) {
		_, err := c.Operator().Do(procedure.RepairMember{Hosts: fake.Hosts[:1]})
		require.ErrorContains(c.T, err, "was promoted")
	})
	row("other commands do not, unless they have left the record", func(c powerCut) {
		c.Must(procedure.InstallClientEnv{})
		dir := c.op.Site.StateDir()
		kept := dir.ReadKeptKeys()
		kept[0].By = strings.Fields(procedure.InstallClientEnv{}.String())[0]
		require.NoError(c.T, dir.WriteKeptKeys(kept))
		_, err := c.Operator().Do(procedure.InstallClientEnv{})
		require.ErrorContains(c.T, err, "was promoted")
	})
}

func TestTheKeepersWritesPassTheGate(t *testing.T) {
	lagsTooFar := func(c powerCut) {
		c.put("config", `{"maximum_lag_on_failover":10}`)
		c.put("status", `{"optime":4990}`)
	}
	status := func(c powerCut) string { return string(c.cluster.Keys["/pg/pg-test/status"].Value) }
	afterPowerCut(t, "the correction of the position is journaled", func(c powerCut) {
		lagsTooFar(c)
		c.after(20*time.Second, c.reconnect)
		c.MustAs(c.op, startAllMembers)
		require.JSONEq(c.T, `{"optime":5000}`, status(c))
		require.NotContains(c.T, c.op.Transcript(), "going on under a pause")
		require.Regexp(c.T, "(?s)recorded +correct the position of pg-test.*answered +correct the position", c.op.Transcript())
	})
	afterPowerCut(t, "it needs the lock", func(c powerCut) {
		c.startByHand()
		c.after(10*time.Second, func() {
			delete(c.cluster.Keys, view.LockKey)
			lagsTooFar(c)
		})
		require.Error(c.T, c.run(c.T.Context(), c.op).err)
		require.JSONEq(c.T, `{"optime":4990}`, status(c))
	})
	afterPowerCut(t, "-notAfter does not prevent the pause", func(c powerCut) {
		c.op.Runner.NotAfter = time.Now().Add(20 * time.Second)
		require.Error(c.T, c.run(c.T.Context(), c.op).err)
		require.True(c.T, c.isPaused())
	})
}

func TestTheKeeperGoesOnAfterAFailure(t *testing.T) {
	afterPowerCut(t, "of a step", func(c powerCut) {
		c.failStartOn(fake.Hosts[2])
		c.after(25*time.Second, c.reconnect)
		require.ErrorContains(c.T, c.run(c.T.Context(), c.op).err, "no such unit")
		require.Equal(c.T, c.primary.Name, c.primary.Patroni.Pg.Leader, "it leads when the run ends")
	})
	for _, request := range []string{"ttl", "keepalive", "put"} {
		afterPowerCut(t, "of one request: "+request, func(c powerCut) {
			var hasFailed atomic.Bool
			c.World.Hazards = func(_, what string) fake.Fault {
				if what == request && !hasFailed.Swap(true) {
					return fake.Fault{Err: rpctypes.ErrTimeout}
				}
				return fake.Fault{}
			}
			c.after(time.Minute, c.reconnect)
			end := c.run(c.T.Context(), c.op)
			require.NoError(c.T, end.err, end.text)
			require.True(c.T, hasFailed.Load())
			require.Contains(c.T, end.text, "going on under a pause: pg-test is paused, because Patroni of pg-test-2")
		})
	}
}
