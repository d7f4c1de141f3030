package procedure_test

import (
	"bytes"
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// inBothRecoveries runs a test with a restore and with a rebuild. The snapshot names the first
// instance, and the second was the last primary.
func inBothRecoveries(t *testing.T, test func(g *fake.Rig, pg *fake.Postgres, command func() plan.Procedure)) {
	for _, name := range []string{"restore", "rebuild"} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				pg := loseEtcdAfterSwitchover(g)
				time.Sleep(time.Minute)
				began := time.Now()
				nextRebuild := g.Rebuilding(func() lifecycle.CreateCluster { return rebuild(g) })
				test(g, pg, func() plan.Procedure {
					if name == "restore" {
						return g.Restore(began)
					}
					return nextRebuild()
				})
			})
		})
	}
}

func patroniConfig(g *fake.Rig) string { return string(g.Etcd().Keys["/pg/pg-test/config"].GetValue()) }

func requireResumed(g *fake.Rig) {
	g.T.Helper()
	require.NotEmpty(g.T, patroniConfig(g))
	require.NotContains(g.T, patroniConfig(g), "pause")
}

func TestRecoveryKeepsTheNewestData(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	old, last := fake.PgHosts[0], fake.PgHosts[1]
	for name, since := range map[string]func(g *fake.Rig, pg *fake.Postgres){
		"the primary runs":        func(*fake.Rig, *fake.Postgres) {},
		"the primary was demoted": (*fake.Rig).Demote,
		"a power cut":             (*fake.Rig).CutPower,
		"a demotion, and a power cut": func(g *fake.Rig, pg *fake.Postgres) {
			g.Demote(pg)
			g.CutPower(pg)
			g.World.Machines[old].Patroni.Lacks = 10
		},
		"a power cut, after which the primary's Patroni stays stopped": func(g *fake.Rig, pg *fake.Postgres) {
			g.CutPower(pg)
			g.World.Machines[last].Patroni.On = false
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBothRecoveries(t, func(g *fake.Rig, pg *fake.Postgres, command func() plan.Procedure) {
				for _, h := range fake.PgHosts {
					g.World.Machines[h].Patroni.Config = `{"slots":{"cdc":{}}}`
					g.World.Machines[h].Patroni.ConfigSaved = time.Now()
				}
				since(g, pg)
				p := command()
				res := g.Must(p)
				require.Contains(t, strings.Join(res.Plan.Consent.Lines(), "\n"), "Patroni of pg-test comes back paused")
				require.Contains(t, res.Plan.Consent.Lines(), "pg-test: choice: pg-test-2 on "+last)
				require.Contains(t, endingOf(p, res), "Safe to walk away")
				require.Equal(t, last, pg.Leader)
				require.JSONEq(t, `{"slots":{"cdc":{}}}`, patroniConfig(g))
				require.True(t, g.Must(command()).Plan.Empty())
			})
		})
	}
}

// mustStayPaused runs a command, and requires that it ends with 1 and that status says why.
func mustStayPaused(g *fake.Rig, p plan.Procedure, why string) {
	g.T.Helper()
	op := g.Operator()
	res, err := op.Do(p)
	require.Equal(g.T, output.ExitFailed, output.ExitStatus(err, res.Changed), op.Transcript())
	ending := strings.Join(strings.Fields(output.Ending{Procedure: p, Result: res, Err: err}.Text()), " ")
	require.Regexp(g.T, why+".*NOT safe to walk away: etcd is running, but PostgreSQL cluster pg-test is left paused", ending)
	require.Contains(g.T, patroniConfig(g), "pause")
	for _, d := range report.Diagnose(g.Examine(), advice.Caller{Embedded: true}) {
		if d.ID == "postgres-left-paused" {
			require.Regexp(g.T, why, d.Message)
			return
		}
	}
	require.Fail(g.T, "status does not report the pause")
}

func TestRecoveryWithASilentHost(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	last := fake.PgHosts[1]
	silence := func(g *fake.Rig, pg *fake.Postgres, command func() plan.Procedure) {
		g.Demote(pg)
		g.World.Machines[fake.PgHosts[0]].Patroni.Lacks = 10
		g.World.Machines[last].On = false
		for range 2 {
			mustStayPaused(g, command(), last+" cannot be read")
			require.Empty(t, pg.Leader)
		}
	}
	t.Run("that returns", func(t *testing.T) {
		inBothRecoveries(t, func(g *fake.Rig, pg *fake.Postgres, command func() plan.Procedure) {
			silence(g, pg, command)
			g.World.Machines[last].On = true
			g.Waive = []string{"postgres-leader:" + last} // it never chooses the primary
			g.Must(command())
			require.Equal(t, last, pg.Leader)
			requireResumed(g)
		})
	})
	t.Run("that returns after its waiver, and cannot start", func(t *testing.T) {
		inBothRecoveries(t, func(g *fake.Rig, pg *fake.Postgres, command func() plan.Procedure) {
			silence(g, pg, command)
			m := g.World.Machines[last]
			m.On, m.Patroni.Down, m.Patroni.Broken = true, true, true
			g.Waive = []string{"postgres-leader:" + last}
			_, err := g.Operator().Do(command())
			require.ErrorContains(t, err, "restart failed", "it has the most WAL, so it is tried once")
			g.Must(command())
			require.Equal(t, fake.PgHosts[0], pg.Leader)
		})
	})
	t.Run("that returns after a member has lost its data", func(t *testing.T) {
		inBothRecoveries(t, func(g *fake.Rig, pg *fake.Postgres, command func() plan.Procedure) {
			silence(g, pg, command)
			g.Lose(fake.Hosts[0])
			time.Sleep(time.Minute)
			g.World.Machines[last].On = true
			g.Must(command())
			require.Equal(t, last, pg.Leader)
			require.NotContains(t, patroniConfig(g), "pause")
		})
	})
	t.Run("that is removed from the inventory", func(t *testing.T) {
		inBothRecoveries(t, func(g *fake.Rig, pg *fake.Postgres, command func() plan.Procedure) {
			silence(g, pg, command)
			g.Write(fake.WithPostgres(3, []string{fake.InfraHost}, map[string][]string{"pg-test": fake.PgHosts[:1]}))
			mustStayPaused(g, command(), last+" cannot be read")
			require.Empty(t, pg.Leader)
		})
	})
	t.Run("that is given up", func(t *testing.T) {
		inBothRecoveries(t, func(g *fake.Rig, pg *fake.Postgres, command func() plan.Procedure) {
			silence(g, pg, command)
			g.Waive = []string{"postgres-leader:" + last}
			g.Must(command())
			require.Equal(t, fake.PgHosts[0], pg.Leader)
			requireResumed(g)
		})
	})
}

func TestRecoveryDistrustsAPrimaryOnAnOldTimeline(t *testing.T) {
	testenv.Slow(t)
	inBothRecoveries(t, func(g *fake.Rig, pg *fake.Postgres, command func() plan.Procedure) {
		pg.Timeline, g.World.Machines[pg.Leader].Patroni.Behind = 2, 1
		g.Waive = []string{"postgres-leader"}
		mustStayPaused(g, command(), "runs as a primary, but pg-test-1 on [0-9.]+ has WAL that it lacks")
		require.NotContains(t, string(g.Etcd().Keys["/pg/pg-test/leader"].GetValue()), "pg-test")
	})
}

// A replica that connects to a primary overwrites its last segment, and then looks like any other.
func TestRecoveryRemembersThatInstancesHaveDiverged(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	other, last := fake.PgHosts[0], fake.PgHosts[1]
	for name, isSilentAtFirst := range map[string]bool{"seen before the pause": false, "seen by a later run": true} {
		t.Run(name, func(t *testing.T) {
			inBothRecoveries(t, func(g *fake.Rig, pg *fake.Postgres, command func() plan.Procedure) {
				g.Demote(pg)
				m := g.World.Machines[other]
				m.Patroni.OtherRecords = true
				if isSilentAtFirst {
					m.On = false
					mustStayPaused(g, command(), other+" cannot be read")
					m.On = true
				}
				mustStayPaused(g, command(), "have different records")
				require.Contains(t, oneLine(g.Ending(command())), "cp -aLT /pg/data /pg/data.timeline-1")
				m.Patroni.OtherRecords = false
				mustStayPaused(g, command(), "earlier in this recovery")

				g.Waive = []string{"postgres-leader:" + other}
				warnings := oneLine(strings.Join(g.Must(command()).Plan.WarningTexts(), " "))
				require.Regexp(t, "is given up. Its Patroni will stay stopped", warnings)
				require.Equal(t, last, pg.Leader)
				requireResumed(g)
				m.StartPatroni()
				require.False(t, m.Patroni.On, "it is excluded")
			})
		})
	}
}

func TestRecoveryKeepsAndNamesOnlyUnknownSlots(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	dead, last := fake.PgHosts[0], fake.PgHosts[1]
	inBothRecoveries(t, func(g *fake.Rig, pg *fake.Postgres, command func() plan.Procedure) {
		g.Demote(pg)
		g.World.Machines[dead].On = false
		g.World.Machines[last].Patroni.Slots = []string{"pg_test_1", "barman"}
		g.Waive = []string{"postgres-leader:" + dead}
		p := command()
		ending := endingOf(p, g.Must(p))
		require.JSONEq(t, `{"ttl":30,"ignore_slots":[{"name":"barman","kept_by":"etcdrill"}]}`, patroniConfig(g))
		const drop = `pg_drop_replication_slot\(\$\$barman\$\$\)`
		require.Regexp(t, "slot barman of pg-test is kept.*"+drop, ending)
		require.Contains(t, statusMessages(g), "replication slot barman")

		g.World.Machines[last].Patroni.Slots = nil
		require.NotContains(t, statusMessages(g), "replication slot barman")
	})
}

func TestRecoveryGoesOnWithoutAnInstanceThatCannotStart(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	other, last := fake.PgHosts[0], fake.PgHosts[1]
	inBothRecoveries(t, func(g *fake.Rig, pg *fake.Postgres, command func() plan.Procedure) {
		g.CutPower(pg)
		g.World.Machines[other].Patroni.Lacks = 16
		g.World.Machines[last].Patroni.Broken = true
		p := command()
		res, err := g.Operator().Do(p)
		ending := strings.Join(strings.Fields(output.Ending{Procedure: p, Result: res, Err: err}.Text()), " ")
		require.Contains(t, ending, "give it up with -waive=postgres-leader:"+last)
		require.True(t, g.World.Machines[other].Patroni.Down, "only the chosen instance is started")

		g.Waive = []string{"postgres-leader:" + last}
		g.Must(command())
		require.Equal(t, other, pg.Leader)
		requireResumed(g)
	})
}

func TestRecoveryAsksWhenTheConfigurationsDisagree(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	inBothRecoveries(t, func(g *fake.Rig, pg *fake.Postgres, command func() plan.Procedure) {
		g.World.Machines[fake.PgHosts[0]].Patroni.Config = `{"slots":{"cdc":{}}}`
		mustStayPaused(g, command(), "differs in slots")
		g.Waive = []string{"postgres-config:pg-test"}
		g.Must(command())
		requireResumed(g)
	})
}

func TestRecoveryLeavesARetiredClusterOff(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	inBothRecoveries(t, func(g *fake.Rig, pg *fake.Postgres, command func() plan.Procedure) {
		g.CutPower(pg)
		for _, h := range fake.PgHosts {
			g.World.Machines[h].Patroni.On, g.World.Machines[h].Patroni.Disabled = false, true
		}
		p := command()
		require.Contains(t, endingOf(p, g.Must(p)), "pg-test stays stopped and paused")
		for _, h := range fake.PgHosts {
			require.False(t, g.World.Machines[h].Patroni.On)
		}
	})
}

// The last release started the stopped replicas, and its record has no position of the snapshot.
func TestRecoveryOfAnEarlierReleaseIsFinished(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	other, last := fake.PgHosts[0], fake.PgHosts[1]
	inBothRecoveries(t, func(g *fake.Rig, pg *fake.Postgres, command func() plan.Procedure) {
		g.Demote(pg)
		g.CutPower(pg)
		g.World.Machines[other].Patroni.Lacks = 16
		g.KillAt(command(), "start PostgreSQL if it may have the newest data")
		record := `{"prefix":"/pg/pg-test/","hosts":["` + other + `","` + last + `"],"had_members":true}`
		g.Etcd().Keys["/etcdrill/paused/pg/pg-test/"].Value = []byte(record)
		g.World.Machines[other].Patroni.Down = false
		time.Sleep(time.Minute)
		g.Must(command())
		require.Equal(t, last, pg.Leader)
		requireResumed(g)
	})
}

func TestRecoveryKeepsAnEarlierPause(t *testing.T) {
	testenv.Slow(t)
	inBothRecoveries(t, func(g *fake.Rig, _ *fake.Postgres, command func() plan.Procedure) {
		for _, h := range fake.PgHosts {
			g.World.Machines[h].Patroni.Config = `{"pause":true}`
		}
		g.Must(command())
		require.JSONEq(t, `{"pause":true}`, patroniConfig(g))
	})
}

// The leader key outlives its primary.
func TestVerdictOnADeadPrimary(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := g.WithClients(3)
		g.World.Machines[pg.Leader].Patroni.On = false
		g.World.Machines[pg.Leader].Patroni.Down = true
		p := rollout.ReloadConfig{VIPs: true}
		res, err := g.Operator().Do(p)
		require.ErrorAs(t, err, new(engine.PostgresError))
		require.Equal(t, output.ExitFailed, output.ExitStatus(err, res.Changed))
		require.Regexp(t, "NOT safe to walk away.*does not run as the primary: it is stopped", endingOf(p, res))
		require.Contains(t, g.Ending(p), "Go on:   x reloadConfig", "no other command is known")
		needsAction := false
		for _, d := range report.Diagnose(g.Examine(), advice.Caller{Embedded: true}) {
			needsAction = needsAction || d.NeedsAction()
		}
		require.True(t, needsAction)
	})
}

// A tornHost gives answers that do not fit its files for a moment, as during a promotion.
type tornHost struct {
	host.Host
	until *atomic.Int64 // in Unix milliseconds
}

func (h tornHost) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	facts, err := h.Host.Look(ctx, q)
	for url, reply := range facts.HTTP {
		if strings.HasSuffix(url, "/patroni") && time.Now().UnixMilli() < h.until.Load() {
			reply.Body = bytes.Replace(reply.Body, []byte(`"timeline":`), []byte(`"timeline":9`), 1)
			facts.HTTP[url] = reply
		}
	}
	return facts, err
}

func TestOneTornObservationDoesNotStopARecovery(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	inBothRecoveries(t, func(g *fake.Rig, pg *fake.Postgres, command func() plan.Procedure) {
		g.Demote(pg)
		var until atomic.Int64
		op := g.Operator()
		reach := op.Site.Hosts
		op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
			h, err := reach(spec)
			if spec.Name == fake.PgHosts[1] {
				h = tornHost{h, &until}
			}
			return h, err
		}
		op.Runner.Point = func(pt engine.Point) {
			if pt.Title == "promote it unless it is the primary" && pt.State == journal.Answered {
				until.Store(time.Now().Add(700 * time.Millisecond).UnixMilli())
			}
		}
		g.MustAs(op, command())
		require.NotZero(g.T, until.Load())
		requireResumed(g)
	})
}
