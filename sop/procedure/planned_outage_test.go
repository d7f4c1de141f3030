package procedure_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/wayback"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/view"
)

var (
	stopCluster  = lifecycle.StopCluster{}
	startCluster = lifecycle.StartCluster{}
	syncHosts    = []string{"10.10.10.41", "10.10.10.42"}
)

const syncConfig = `{"synchronous_mode":true,"ttl":30}`

// A site has two PostgreSQL clusters, of which pg-sync is synchronous. The second host of each has the primary.
type site struct{ *fake.Rig }

func onSite(t *testing.T, test func(s site)) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		s := site{g}
		g.UpWith()
		g.Postgres("pg-test", fake.VIP, fake.PgHosts...).Leader = fake.PgHosts[1]
		g.Postgres("pg-sync", "10.10.10.4", syncHosts...).Leader = syncHosts[1]
		g.Write(fake.WithPostgres(3, nil, map[string][]string{"pg-test": fake.PgHosts, "pg-sync": syncHosts}))
		for _, scope := range []string{"pg-test", "pg-sync"} {
			s.put("/pg/"+scope+"/initialize", "7000000000000000001")
			s.put("/pg/"+scope+"/leader", scope+"-2")
		}
		s.put("/pg/pg-test/config", `{"ttl":30}`)
		s.put("/pg/pg-sync/config", syncConfig)
		s.put("/pg/pg-sync/sync", `{"leader":"pg-sync-2","sync_standby":"pg-sync-1"}`)
		g.Settle()
		test(s)
	})
}

func (s site) put(key, value string) { s.Etcd().Keys[key] = keyValue(key, value) }

func keyValue(key, value string) *mvccpb.KeyValue {
	return &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value)}
}

func (s site) key(name string) string { return string(s.Etcd().Keys[name].GetValue()) }

func (s site) postgresOn(host string) *fake.Postgres { return s.World.Machines[host].Patroni.Pg }

// powerCycle switches every host off, and all but some on again. Each primary has written since the stop.
func (s site) powerCycle(staysOff ...string) {
	all := slices.Concat(fake.PgHosts, syncHosts, fake.Hosts[:3])
	for _, replica := range []string{fake.PgHosts[0], syncHosts[0]} {
		s.World.Machines[replica].Patroni.Lacks = 16
		s.CutPower(s.postgresOn(replica))
	}
	for _, h := range all {
		s.World.Machines[h].PowerOff()
	}
	for _, h := range all {
		time.Sleep(time.Minute)
		if !slices.Contains(staysOff, h) {
			s.World.Machines[h].PowerOn()
		}
	}
	s.Settle()
}

func (s site) chmodFilesOfPatroni(mode fs.FileMode) {
	for _, h := range slices.Concat(fake.PgHosts, syncHosts) {
		s.World.Machines[h].Files[s.Examine().HostOrZero(h).PatroniClient().Path].Mode = mode
	}
}

func (s site) awaitQuorum() {
	s.T.Helper()
	ctx, stop := context.WithTimeout(s.T.Context(), 3*time.Minute)
	defer stop()
	require.NoError(s.T, wait.Poll(ctx, time.Second, func() error {
		if !s.Look().Linear {
			return errors.New("the members have no quorum")
		}
		return nil
	}))
}

func (s site) requireBack(note ...any) {
	s.T.Helper()
	require.Equal(s.T, fake.PgHosts[1], s.postgresOn(fake.PgHosts[0]).Leader, note...)
	require.Equal(s.T, syncHosts[1], s.postgresOn(syncHosts[0]).Leader, note...)
	require.JSONEq(s.T, `{"ttl":30}`, s.key("/pg/pg-test/config"), note...)
	require.JSONEq(s.T, syncConfig, s.key("/pg/pg-sync/config"), note...)
	require.Empty(s.T, s.key(view.PauseKeys+"/pg/pg-test/"), note...)
}

func (s site) runningMembers() (n int) {
	for _, h := range fake.Hosts[:3] {
		if s.World.Machines[h].Proc != nil {
			n++
		}
	}
	return n
}

// requirePausedIfAnyStopped is what keeps a primary from being demoted.
func (s site) requirePausedIfAnyStopped(note ...any) {
	s.T.Helper()
	for _, h := range slices.Concat(fake.PgHosts, syncHosts) {
		require.True(s.T, s.runningMembers() == 3 || s.World.Machines[h].Patroni.Paused, note...)
	}
}

// newAdminHost returns a run that has the inventory and the certificates, and no record.
func (s site) newAdminHost() *fake.Operator {
	dir := filepath.Join(fake.TempDir(s.T), "other")
	require.NoError(s.T, os.CopyFS(dir, os.DirFS(s.Dir)))
	require.NoError(s.T, os.RemoveAll(filepath.Join(dir, ".etcdrill")))
	return s.OperatorAt(dir, "other")
}

// requireOnlyAdvisesStart requires that a text says how to end the outage, and offers nothing that discards data.
func (s site) requireOnlyAdvisesStart(text string) {
	s.T.Helper()
	require.Contains(s.T, text, "startCluster")
	require.NotRegexp(s.T, `restore \S+\.db|restore FILE|createCluster|forgetHost|removeMember|replaceMember|-survivors`, text)
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

func TestPlannedOutage(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s site) {
		s.Lead(fake.Hosts[1])
		s.put("/pg/pg-test/failover", `{"member":"pg-test-1","scheduled_at":"2030-01-01T00:00:00+00:00"}`)
		cluster := s.Etcd()
		res := s.Must(lifecycle.StopCluster{Since: time.Now()})
		require.Equal(s.T, view.ID(cluster.ID), res.Plan.Consent.Code)
		require.NotNil(s.T, res.View.Admin.Snapshot)
		require.Zero(s.T, s.runningMembers())
		s.requirePausedIfAnyStopped()
		require.Nil(s.T, cluster.Keys["/pg/pg-test/failover"])
		steps := res.Plan.Steps()
		require.Equal(s.T, fake.Hosts[1], steps[len(steps)-1].Host, "the leader is stopped last")
		ending := endingOf(stopCluster, res)
		require.Contains(s.T, ending, "Safe to walk away")
		require.Regexp(s.T, "shut pg-test down in this order: [^:]*"+fake.PgHosts[1]+".*pg_ctl stop.*"+fake.PgHosts[0], ending)
		s.requireOnlyAdvisesStart(ending)
		s.NothingToDo(stopCluster)

		s.powerCycle()
		require.Equal(s.T, 3, s.runningMembers(), "the units stay enabled")
		_, status := s.Status(s.Operator())
		s.requireOnlyAdvisesStart(status)
		s.awaitQuorum()
		_, status = s.Status(s.Operator())
		require.Contains(s.T, status, "etcd serves, but the planned outage was not ended")
		s.requireOnlyAdvisesStart(status)
		require.Contains(s.T, endingOf(startCluster, s.MustAs(s.newAdminHost(), startCluster)), "Safe to walk away")
		s.requireBack()
		s.NothingToDo(startCluster)
		require.Empty(s.T, view.HostsWithStopRecord(s.Examine()))
	})
}

// The first run may have been killed after its last change.
func TestRepeatedStopSaysHowToShutPostgresDown(t *testing.T) {
	onSite(t, func(s site) {
		s.Must(stopCluster)
		again := s.Must(stopCluster).Plan
		require.True(s.T, again.Empty())
		said := strings.Join(again.WarningTexts(), " ")
		require.Contains(s.T, said, "shut pg-test down in this order")
		s.requireOnlyAdvisesStart(said)
	})
}

func TestDryRunOfAStopPredictsNoDemotion(t *testing.T) {
	onSite(t, func(s site) {
		dryRun := func(p plan.Procedure) string {
			pl, v, err := s.Operator().Runner.ExplainFully(s.T.Context(), p)
			require.NoError(s.T, err)
			return oneLine(pl.Summary(v))
		}
		const keepsRunning = "a paused Patroni keeps its primary running"
		require.Contains(s.T, dryRun(stopCluster), keepsRunning)
		require.NotContains(s.T, dryRun(stopCluster), "demotes")

		s.put("/pg/pg-test/config", `{"pause":true}`)
		s.Settle()
		require.Contains(s.T, dryRun(lifecycle.PurgeCluster{}), "demotes", "pg-sync is not paused")
		s.put("/pg/pg-sync/config", `{"pause":true}`)
		s.Settle()
		require.Contains(s.T, dryRun(stopCluster), keepsRunning)
	})
}

func TestStartClusterNamesThePauseThatItKeeps(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s site) {
		const note = " is still paused"
		s.put("/pg/pg-test/config", `{"pause":true}`)
		s.Settle()
		require.NotContains(s.T, endingOf(s.Snapshot(), s.Must(s.Snapshot())), note)
		require.NotContains(s.T, endingOf(stopCluster, s.Must(stopCluster)), note)
		ending := endingOf(startCluster, s.Must(startCluster))
		require.Contains(s.T, ending, "pg-test"+note)
		require.NotContains(s.T, ending, "pg-sync"+note)

		s.Must(stopCluster)
		s.powerCycle(syncHosts[0])
		require.NotContains(s.T, oneLine(s.Ending(startCluster)), note, "both are reported as problems")
	})
}

func TestHostsThatAreOffArePartOfThePlannedOutage(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s site) {
		const repair = "repair SSH access"
		status := func(op *fake.Operator) string {
			_, text := s.Status(op)
			return oneLine(text)
		}
		s.Must(stopCluster)
		s.World.Machines[fake.PgHosts[0]].PowerOff()
		require.NotContains(s.T, status(s.newAdminHost()), repair)
		require.Contains(s.T, status(s.newAdminHost()), "switch the host on")

		s.powerCycle(fake.Hosts[:3]...)
		require.NotContains(s.T, status(s.Operator()), repair)
		require.Contains(s.T, status(s.newAdminHost()), repair, "it has seen no sign of a planned outage")

		s.powerCycle()
		s.MustAs(s.newAdminHost(), startCluster)
		s.World.Machines[fake.PgHosts[0]].PowerOff()
		require.Contains(s.T, status(s.Operator()), repair, "another admin host has ended the outage")
	})
}

func TestStoppedClusterOnlyAsksToBeStarted(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s site) {
		s.Must(stopCluster)
		for _, p := range []plan.Procedure{
			membership.AddMember{Host: fake.Hosts[3]}, membership.RemoveMember{Host: fake.Hosts[2]},
			maintenance.Restart{Since: time.Now()}, maintenance.Defragment{}, s.Snapshot(),
		} {
			s.requireOnlyAdvisesStart(strings.ReplaceAll(oneLine(s.Ending(p)), "Later: x "+p.String(), ""))
		}
		for _, off := range fake.Hosts[:3] {
			report, status := s.Status(s.newAdminHost())
			require.Equal(s.T, "cluster-stopped", report.Diagnoses[0].ID, status)
			s.requireOnlyAdvisesStart(status)
			s.World.Machines[off].PowerOff()
		}
		s.World.Machines[fake.Hosts[0]].PowerOn()
		s.Settle()
		s.Refusal(s.Operator(), startCluster, safeguard.Votes)
		s.requireOnlyAdvisesStart(oneLine(s.Ending(startCluster)))
	})
}

func TestCreateClusterReplacesAStoppedClusterOnlyWithClean(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Must(stopCluster)
		create := g.Create()
		require.Contains(g.T, g.Refusal(g.Operator(), create, safeguard.EtcdClean).Hint.String(), "startCluster")
		create.Clean = new(true)
		g.Must(create)
	})
}

func TestStartClusterStartsTheMembers(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s site) {
		s.Must(stopCluster)
		s.CutPower(s.postgresOn(syncHosts[0]))
		s.World.Machines[syncHosts[1]].Patroni.On = false
		time.Sleep(time.Hour)
		ending := endingOf(startCluster, s.MustAs(s.newAdminHost(), startCluster))
		require.Contains(s.T, ending, "Patroni is stopped on "+syncHosts[1])
		require.Equal(s.T, 3, s.runningMembers())
		s.requireBack()
	})
}

func TestStartClusterWithoutAMember(t *testing.T) {
	testenv.Slow(t)
	for why, lose := range map[string]func(s site){
		"its host cannot be reached": func(s site) { s.World.Machines[fake.Hosts[0]].PowerOff() },
		"it does not have its data":  func(s site) { s.WipeData(fake.Hosts[0]) },
	} {
		t.Run(why, func(t *testing.T) {
			onSite(t, func(s site) {
				s.Must(stopCluster)
				lose(s)
				require.Contains(s.T, endingOf(startCluster, s.Must(startCluster)), "is not started, because "+why)
				require.Equal(s.T, 2, s.runningMembers())
				s.requireBack()
			})
		})
	}
}

// Even a replica's host is a doubt, because nothing shows what was done to it during the outage.
func TestStartClusterWithoutAnInstance(t *testing.T) {
	testenv.Slow(t)
	for n, why := range []string{"whether somebody has promoted it", "may have been the last primary"} {
		t.Run(why, func(t *testing.T) {
			onSite(t, func(s site) {
				missing := fake.PgHosts[n]
				s.Must(stopCluster)
				s.powerCycle(missing)
				mustStayPaused(s.Rig, startCluster, missing+" cannot be read.*"+why)
				require.Empty(s.T, s.postgresOn(missing).Leader)
				require.Equal(s.T, syncHosts[1], s.postgresOn(syncHosts[0]).Leader, "the other cluster does not wait")

				s.World.Machines[missing].PowerOn()
				s.Must(startCluster)
				s.requireBack()
			})
		})
	}
}

// The front end observes once more after a failure, for the last lines.
func TestRecoveryIsSeenAfterItsRun(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s site) {
		s.Must(stopCluster)
		s.powerCycle(fake.PgHosts[1])
		op := s.Operator()
		res, failed := op.Do(startCluster)
		var err error
		res.View, err = op.Site.AsLastRun().Observe(s.T.Context(), view.Scope{AllHosts: true})
		require.NoError(s.T, err)
		ending := oneLine(output.Ending{Procedure: startCluster, Result: res, Err: failed}.Text())
		require.Regexp(s.T, "The instances of pg-test: .*stopped replica.*pg-test is left paused", ending)
	})
}

func TestStartClusterDistrustsDisksFromBeforeTheStop(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s site) {
		s.put("/pg/pg-test/members/pg-test-2", `{"api_url":"http://`+fake.PgHosts[1]+`:8008/patroni","timeline":1,"xlog_location":5000}`)
		s.Must(stopCluster)
		s.powerCycle()
		s.World.Machines[fake.PgHosts[1]].Patroni.Lacks = 16
		mustStayPaused(s.Rig, startCluster, "lacks WAL that pg-test-2 had before the pause")
	})
}

func TestStopClusterWaitsForEveryPatroni(t *testing.T) {
	testenv.Slow(t)
	replica := fake.PgHosts[0]
	for name, silence := range map[string]func(m *fake.Machine){
		"that does not answer": func(m *fake.Machine) { m.Patroni.Silent = true },
		"whose host is off":    (*fake.Machine).PowerOff,
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(s site) {
				silence(s.World.Machines[replica])
				require.Equal(s.T, replica, s.Refusal(s.Operator(), stopCluster, safeguard.PatroniPaused).Host)
				require.NotContains(s.T, s.key("/pg/pg-sync/config"), "pause")
				s.Waive = []string{"patroni-paused:" + replica}
				s.Must(stopCluster)
				require.True(s.T, s.World.Machines[fake.PgHosts[1]].Patroni.Paused)
			})
		})
	}
	t.Run("that does not see the pause", func(t *testing.T) {
		onSite(t, func(s site) {
			s.World.Machines[replica].Patroni.Phase = time.Now().Add(time.Hour) // its loop hangs
			_, err := s.Operator().Do(stopCluster)
			require.ErrorContains(s.T, err, "does not report the pause")
			require.Equal(s.T, 3, s.runningMembers())
		})
	})
	t.Run("unless it is stopped", func(t *testing.T) {
		onSite(t, func(s site) {
			s.World.Machines[replica].Patroni.On = false
			s.Must(stopCluster)
			require.Zero(s.T, s.runningMembers())
		})
	})
	t.Run("of a cluster that the inventory lacks", func(t *testing.T) {
		onSite(t, func(s site) {
			s.Write(fake.WithPostgres(3, nil, map[string][]string{"pg-test": fake.PgHosts}))
			s.Refusal(s.Operator(), stopCluster, safeguard.PostgresListed)
		})
	})
	t.Run("without a quorum", func(t *testing.T) {
		onSite(t, func(s site) {
			s.StopEtcd(fake.Hosts[:2]...)
			s.Settle()
			s.Refusal(s.Operator(), stopCluster, safeguard.PatroniPaused)
		})
	})
}

// A replanned is startCluster, whose next run has another plan or is refused.
type replanned struct {
	lifecycle.StartCluster
	next    plan.Plan
	refusal error
}

func (p replanned) Plan(view.View) (plan.Plan, error) { return p.next, p.refusal }
func (p replanned) Unwrap() plan.Procedure            { return p.StartCluster }

func TestRerunIsNotOfferedForTheUsersPause(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s site) {
		s.put("/pg/pg-test/config", `{"pause":true}`)
		s.Settle()
		s.Must(stopCluster)
		s.powerCycle()
		res, err := s.Operator().Do(startCluster)
		require.ErrorAs(s.T, err, new(engine.PostgresError))
		ending := func(p plan.Procedure, err error) string {
			return output.Ending{Procedure: p, Err: err, Result: res, Command: "x startCluster"}.Text()
		}
		const rerun = "x startCluster"
		require.NotContains(s.T, ending(startCluster, err), rerun)

		errOpen := errors.New("not done")
		open := plan.Step{ID: "open", Until: func(view.View) error { return errOpen }}
		unfinished := replanned{next: plan.Plan{Stages: []plan.Stage{{Steps: []plan.Step{open}}}}}
		require.Contains(s.T, ending(unfinished, err), "Go on:   "+rerun)
		res.Plan = plan.Plan{} // a refusal leaves the steps of that plan open
		refused := replanned{refusal: &plan.Refusal{Safeguard: safeguard.Votes}}
		require.Contains(s.T, ending(refused, err), "Later:   "+rerun)
		require.Contains(s.T, ending(startCluster, errOpen), "Go on:   "+rerun, "it has failed for another reason")
	})
}

func TestPlannedOutageKeepsTheUsersPause(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s site) {
		const paused = `{"pause":true}`
		s.put("/pg/pg-test/config", paused)
		s.Settle()
		require.Contains(s.T, strings.Join(s.Must(stopCluster).Plan.Consent.Lines(), "\n"), "pg-test is already paused")
		s.powerCycle()
		_, err := s.Operator().Do(startCluster)
		require.ErrorContains(s.T, err, "pg-test does not have a single primary, and is paused")
		require.Contains(s.T, oneLine(s.Ending(startCluster)), "status -sudo")
		require.Equal(s.T, paused, s.key("/pg/pg-test/config"))
		require.Equal(s.T, syncHosts[1], s.postgresOn(syncHosts[0]).Leader)

		_, status := s.Status(s.Operator())
		require.Contains(s.T, status, "pg-test-2 on "+fake.PgHosts[1]+" has the WAL of all other instances")
		require.Contains(s.T, status, "restart pg-test pg-test-2")
		require.NotContains(s.T, status, "only if you cannot", "the command is the remedy, and no alternative")
		s.World.Machines[fake.PgHosts[0]].Mkdir("/pg/data", "postgres", "postgres", 0o700)
		for _, mode := range []fs.FileMode{0o644, 0o600} {
			s.chmodFilesOfPatroni(mode)
			_, status = s.Status(s.Plain())
			require.Contains(s.T, oneLine(status), "Only root can read which one that is")
			require.NotRegexp(s.T, "cause is not known|procedures-blocked", status)
		}

		s.World.Machines[fake.PgHosts[1]].PowerOff()
		_, status = s.Status(s.Operator())
		require.Contains(s.T, status, "you have checked that no other instance has rows that pg-test-1 lacks")
	})
}

func TestStartClusterWithoutAStop(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		for _, p := range []plan.Procedure{stopCluster, startCluster} {
			g.Refusal(g.Operator(), p, safeguard.Quorum)
		}
		g.UpWith()
		g.NothingToDo(startCluster)
		require.Contains(g.T, g.Refusal(g.Operator(), maintenance.StopMember{Hosts: fake.Hosts[:2]}, safeguard.Votes).Hint.String(), "stopCluster")

		g.LoseQuorum()
		g.KillAtNth(g.Restore(time.Now()), "send the snapshot", 2)
		require.Contains(g.T, g.Refusal(g.Operator(), startCluster, safeguard.MemberData).Found, "was not finished")
	})
}

func TestStartClusterStartsNoMemberWithoutData(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Must(stopCluster)
		g.WipeData(fake.Hosts[:2]...)
		g.Refused(g.Operator(), startCluster, safeguard.Votes)
		report, _ := g.Status(g.Operator())
		require.Equal(g.T, "majority-lost", report.Diagnoses[0].ID, "the record of the stop does not hide a loss")
	})
}

func TestRecordOfAnotherClustersStopIsIgnored(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.PutFile(fake.Hosts[0], g.Look().StopRecordPath(fake.Hosts[0]), string(view.StopRecord(1)))
		require.Empty(g.T, view.HostsWithStopRecord(g.Examine()))
	})
}

func firstDiagnosis(g *fake.Rig, op *fake.Operator) string {
	report, status := g.Status(op)
	require.NotEmpty(g.T, report.Diagnoses, status)
	return report.Diagnoses[0].ID
}

func conditionOf(g *fake.Rig, p plan.Procedure, id plan.StepID) plan.Condition {
	pl, err := p.Plan(g.Examine())
	require.NoError(g.T, err)
	return conditionIn(pl, id)
}

func conditionIn(pl plan.Plan, id plan.StepID) plan.Condition {
	steps := pl.Steps()
	return steps[slices.IndexFunc(steps, func(s plan.Step) bool { return s.ID == id })].Until
}

func exitAtBoot(g *fake.Rig, host string) {
	g.World.TracksData = true // the journal is read
	m := g.World.Machines[host]
	m.Kill()
	m.Logs(`{"level":"fatal","msg":"open /etc/etcd/server.crt: no such file or directory"}`)
}

func TestRecordOfTheStop(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	first, second, third := fake.Hosts[0], fake.Hosts[1], fake.Hosts[2]
	for name, test := range map[string]func(g *fake.Rig){
		"is seen without root": func(g *fake.Rig) {
			for _, h := range fake.Hosts[:3] {
				g.World.Machines[h].Files[config.ConfDir].Mode = 0o750
			}
			require.Equal(g.T, "cluster-stopped", firstDiagnosis(g, g.Plain()))
			other := site{g}.newAdminHost()
			other.Plain = true
			require.Equal(g.T, "cluster-stopped", firstDiagnosis(g, other), "it cannot read the cluster's ID")
		},
		"says when that was": func(g *fake.Rig) {
			stopped := time.Now().UTC().Format("2006-01-02")
			time.Sleep(72 * time.Hour)
			_, status := g.Status(g.Operator())
			require.Contains(g.T, oneLine(status), "for a planned outage at "+stopped)
		},
		"on a host that has missed the start does not explain a later outage": func(g *fake.Rig) {
			g.World.Machines[third].PowerOff()
			g.Must(startCluster)
			g.World.Machines[third].PowerOn()
			g.Settle()
			_, status := g.Status(g.Operator())
			require.Contains(g.T, oneLine(status), "the planned outage was not ended on "+third)
			g.StopEtcd(fake.Hosts[:3]...)
			require.Equal(g.T, "quorum-lost", firstDiagnosis(g, g.Operator()))
			require.NotContains(g.T, oneLine(g.Ending(maintenance.Defragment{})), "planned outage")
		},
		"does not hide members that exit": func(g *fake.Rig) {
			for _, h := range []string{first, second} {
				exitAtBoot(g, h)
			}
			g.Settle()
			require.Equal(g.T, "quorum-lost", firstDiagnosis(g, g.Operator()))
		},
		"keeps a host that is off from being given up": func(g *fake.Rig) {
			exitAtBoot(g, first)
			g.WipeData(second)
			g.World.Machines[third].PowerOff()
			g.Settle()
			require.Equal(g.T, "cluster-stopped", firstDiagnosis(g, g.Operator()))
		},
		"does not let a second stop succeed with a majority out of reach": func(g *fake.Rig) {
			g.World.Machines[first].PowerOff()
			g.World.Machines[second].PowerOff()
			_, err := g.Operator().Do(stopCluster)
			require.ErrorAs(g.T, err, new(*plan.Refusal))
		},
		"does not make a wait fail while enough members may come up": func(g *fake.Rig) {
			hasQuorum := conditionOf(g, startCluster, plan.StepWaitCluster)
			isExit := func() bool { return errors.As(hasQuorum(g.LookAtHosts()), new(*guard.CrashLoop)) }
			g.World.Machines[first].Kill()
			require.False(g.T, isExit())
			g.World.Machines[second].Kill()
			require.True(g.T, isExit())
			for _, status := range []int{0, 15} { // systemd has ended it
				g.World.Machines[second].Exit = status
				require.False(g.T, isExit())
			}
		},
		"is removed by a purge": func(g *fake.Rig) {
			record := g.Look().StopRecordPath(first)
			require.Contains(g.T, g.World.Machines[first].Files, record)
			g.Must(lifecycle.PurgeCluster{})
			require.NotContains(g.T, g.World.Machines[first].Files, record)
		},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Must(stopCluster)
				test(g)
			})
		})
	}
}

func TestStopClusterAwaitsTheEndOfAnElection(t *testing.T) {
	onSite(t, func(s site) {
		v := s.Look()
		require.NoError(s.T, stopCluster.Traits().Awaits(v))
		v.Linear = false
		require.ErrorContains(s.T, stopCluster.Traits().Awaits(v), "no leader")
		s.StopEtcd(fake.Hosts[:2]...)
		s.Settle()
		require.NoError(s.T, stopCluster.Traits().Awaits(s.Look()))
	})
}

func TestInterruptedStopLeadsToStartCluster(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s site) {
		back := wayback.WayBackOf(stopCluster, plan.Plan{}, plan.Plan{}, s.Look())
		require.True(s.T, back.Command.Calls("startCluster"))

		s.KillAt(stopCluster, "stop etcd")
		time.Sleep(5 * time.Minute) // its lock expires
		s.chmodFilesOfPatroni(0o600)
		_, status := s.Status(s.Plain())
		s.requireOnlyAdvisesStart(status)
		require.Contains(s.T, oneLine(status), "only root can read the instances")
		require.NotRegexp(s.T, `del --prefix|patronictl.* resume`, status)
	})
}

func TestKeysOfAPausedScopeStayWhileAnInstanceMayExist(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s site) {
		s.put("/pg/pg-test/members/pg-test-2", `{"api_url":"http://`+fake.PgHosts[1]+`:8008/patroni"}`)
		s.Must(stopCluster)
		s.powerCycle(fake.PgHosts...)
		require.NotContains(s.T, s.Ending(startCluster), "del --prefix")
		s.Write(fake.WithPostgres(3, nil, map[string][]string{"pg-sync": syncHosts}))
		require.NotContains(s.T, s.Ending(startCluster), "del --prefix", "an instance has a key")
		delete(s.Etcd().Keys, "/pg/pg-test/members/pg-test-2")
		_, status := s.Status(s.newAdminHost())
		require.Contains(s.T, status, "del --prefix /pg/pg-test/")
	})
}

func TestStatusWhileHostsAreOff(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s site) {
		s.Must(stopCluster)
		s.powerCycle(fake.Hosts[:3]...)
		_, status := s.Status(s.Operator())
		require.Contains(s.T, oneLine(status), "the last change from this admin host was stopCluster")
		s.requireOnlyAdvisesStart(status)

		s.powerCycle(fake.Hosts[2])
		s.awaitQuorum()
		_, status = s.Status(s.Operator())
		require.Regexp(s.T, `run +\S+ startCluster`, status, "a missing member does not hold it up")

		s.Must(startCluster)
		s.powerCycle(fake.Hosts[:3]...)
		_, status = s.Status(s.Operator())
		require.NotContains(s.T, status, "stopCluster")
	})
}

func TestStartClusterReportsAnExitThatCostsTheQuorum(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Must(stopCluster)
		for _, h := range fake.Hosts[:2] {
			g.World.Machines[h].Broken = 1
		}
		_, err := g.Operator().Do(startCluster)
		require.ErrorAs(g.T, err, new(*guard.CrashLoop))
	})
}

func TestStatusNamesReplicasThatAPauseKeepsStopped(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s site) {
		const finding = "pg-test is paused, and PostgreSQL is stopped on "
		s.put("/pg/pg-test/config", `{"pause":true}`)
		s.Settle()
		_, status := s.Status(s.Operator())
		require.NotContains(s.T, oneLine(status), finding)

		replica := s.World.Machines[fake.PgHosts[0]]
		replica.Patroni.Down = true
		s.Settle()
		_, status = s.Status(s.Operator())
		require.Regexp(s.T, finding+fake.PgHosts[0]+".*patronictl.* resume", oneLine(status))
		require.Contains(s.T, status, "a change is not finished: postgres-paused", "maintenance raises no alarm")

		primary := s.World.Machines[fake.PgHosts[1]].Patroni
		primary.Down = true // its leader key still lives
		require.NotContains(s.T, fmt.Sprint(diagnose.ApplyRules(s.Examine())), finding)
		primary.Down = false

		s.put("/pg/pg-test/config", `{"ttl":30}`)
		s.KillAt(stopCluster, "stop etcd")
		replica.Patroni.Down = true
		time.Sleep(5 * time.Minute) // its lock expires
		_, status = s.Status(s.Operator())
		require.NotContains(s.T, oneLine(status), finding, "only startCluster ends its own pause")
	})
}

func TestPlannedOutageWithoutSomeHosts(t *testing.T) {
	t.Parallel()
	third := fake.Hosts[2]
	for name, test := range map[string]func(g *fake.Rig){
		"a dead minority is left out": func(g *fake.Rig) {
			g.World.Machines[third].PowerOff()
			g.Settle()
			require.Contains(g.T, strings.Join(g.Must(stopCluster).Plan.WarningTexts(), " "), third+" cannot be reached")
		},
		"a member that serves must be stopped": func(g *fake.Rig) {
			g.World.Machines[third].Reach = false
			_, err := g.Operator().Do(stopCluster)
			require.ErrorAs(g.T, err, new(*plan.Refusal))
			require.Equal(g.T, 3, site{g}.runningMembers())
		},
		"a host without a member is not needed": func(g *fake.Rig) {
			g.Write(fake.InventoryText(4, "", ""))
			g.NothingToDo(startCluster)
			g.World.Machines[fake.Hosts[3]].PowerOff()
			g.World.Machines[third].PowerOff()
			g.Settle()
			g.Must(stopCluster)
		},
		"a host without a member is left alone": func(g *fake.Rig) {
			g.Write(fake.InventoryText(4, "", ""))
			for _, s := range g.Must(stopCluster).Plan.Steps() {
				require.NotEqual(g.T, fake.Hosts[3], s.Host)
			}
		},
		"hosts that are up are not taken for switched off": func(g *fake.Rig) {
			g.Must(stopCluster)
			g.MustAs(site{g}.newAdminHost(), startCluster)
			for _, h := range fake.Hosts[:3] {
				g.World.Machines[h].Hidden = true
			}
			_, status := g.Status(g.Operator())
			require.NotContains(g.T, status, "stopCluster")
		},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				test(g)
			})
		})
	}
}

func TestStopClusterAfterAnEarlierPause(t *testing.T) {
	onSite(t, func(s site) {
		first := s.Must(stopCluster)
		isPaused := conditionIn(first.Plan, plan.StepPausePatroni)
		require.NoError(s.T, isPaused(view.WithLiveScopes(first.View, nil)), "a scope that is deleted needs no pause")

		s.powerCycle()
		s.awaitQuorum()
		s.put("/pg/pg-test/failover", `{"member":"pg-test-1","scheduled_at":"2030-01-01T00:00:00+00:00"}`)
		require.NotContains(s.T, strings.Join(s.Must(stopCluster).Plan.WarningTexts(), " "), "switchover")
	})
}

func TestStatusNamesNoPrimaryForAPausedStandbyCluster(t *testing.T) {
	onSite(t, func(s site) {
		s.put("/pg/pg-test/config", `{"pause":true,"standby_cluster":{"host":"source"}}`)
		s.Settle()
		s.powerCycle()
		s.awaitQuorum()
		s.Settle()
		_, status := s.Status(s.Operator())
		require.Contains(s.T, oneLine(status), "Patroni elects the leader of a standby cluster")
		require.NotContains(s.T, status, "failover pg-test")
	})
}

func TestStopClusterNamesAScopeThatStaysPaused(t *testing.T) {
	onSite(t, func(s site) {
		s.put("/pg/pg-old/initialize", "7000000000000000002")
		s.put("/pg/pg-old/config", `{"ttl":30}`)
		ending := endingOf(stopCluster, s.Must(stopCluster))
		require.Contains(s.T, ending, "pg-old has no Patroni in use, and stays paused")
		require.NotContains(s.T, ending, "pg-test has no Patroni in use")
	})
}

// Each command is killed at a sample of its kill points, or at all of them with -exhaustive.
func TestPlannedOutageSurvivesAKill(t *testing.T) {
	testenv.Slow(t)
	sweep := func(s site, p plan.Procedure, finish func(cut site, at string)) {
		clone := func() site { return site{s.Clone(filepath.Join(fake.TempDir(s.T), "cut"))} }
		for _, n := range fake.SweepPoints(s.Rig, clone().Count(p)) {
			cut := clone()
			_, at, err := cut.Operator().DieAt(n, p) // lanes race, so a run may have fewer points
			require.NoError(s.T, err)
			finish(cut, fmt.Sprintf("killed at %+v", at))
		}
	}
	start := func(cut site, at string) {
		cut.Must(startCluster)
		cut.requireBack(at)
	}
	t.Run("stop, and stop again", func(t *testing.T) {
		onSite(t, func(s site) {
			sweep(s, stopCluster, func(cut site, at string) {
				cut.requirePausedIfAnyStopped(at)
				cut.Must(stopCluster)
				cut.requirePausedIfAnyStopped(at)
				require.Zero(cut.T, cut.runningMembers(), at)
				cut.powerCycle()
				start(cut, at)
			})
		})
	})
	t.Run("stop, and give up", func(t *testing.T) {
		onSite(t, func(s site) {
			sweep(s, stopCluster, func(cut site, at string) {
				cut.Settle()
				start(cut, at)
			})
		})
	})
	t.Run("start", func(t *testing.T) {
		onSite(t, func(s site) {
			s.Must(stopCluster)
			s.powerCycle()
			s.StopEtcd(fake.Hosts[:3]...)
			s.Settle()
			sweep(s, startCluster, start)
		})
	})
}
