package procedure_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/view"
)

// In these tests the second host of each PostgreSQL cluster has all rows, and the first lacks some. The fake
// Patronis promote the first if they get the chance.

var (
	startAll     = maintenance.StartMember{Hosts: fake.Hosts[:3]}
	pausePatroni = lifecycle.PausePatroni{Scope: "pg-test"}
)

func (s site) replica() *fake.Machine { return s.World.Machines[fake.PgHosts[0]] }
func (s site) primary() *fake.Machine { return s.World.Machines[fake.PgHosts[1]] }
func (s site) leader() string         { return s.replica().Patroni.Pg.Leader }

// inOutage runs a test once Patroni has been without etcd for a while. The primaries still run.
func inOutage(t *testing.T, name string, begin, test func(s site)) {
	t.Run(name, func(t *testing.T) {
		onSite(t, func(s site) {
			cluster := s.Etcd()
			for _, replica := range []string{fake.PgHosts[0], syncHosts[0]} {
				s.World.Machines[replica].Patroni.Lacks = 16
				s.postgresOn(replica).Races = true
				primary := s.World.Machines[s.postgresOn(replica).Leader]
				primary.Lead(cluster)
				s.World.Machines[replica].Patroni.Upstream = primary.Name
			}
			s.put("/pg/pg-test/status", `{"optime":4990}`)
			s.World.Tick()
			begin(s)
			time.Sleep(2 * time.Minute)
			s.World.Tick()
			test(s)
		})
	})
}

func stopAllMembers(s site) { s.StopEtcd(fake.Hosts[:3]...) }

// loseKeysAndQuorum leaves a member that shows that the leader keys are gone.
func loseKeysAndQuorum(s site) {
	s.StopEtcd(fake.Hosts[:2]...)
	s.dropLeaderKeys()
}

func (s site) dropLeaderKeys() {
	for _, c := range s.World.Clusters {
		delete(c.Keys, "/pg/pg-test/leader")
		delete(c.Keys, "/pg/pg-sync/leader")
	}
}

// admin can log in. It accepts that a silent Patroni does not report its version.
func (s site) admin() *fake.Operator {
	op := s.AsRoot()
	op.Runner.Waive = []string{safeguard.PatroniVersion}
	return rejectingExpiredCerts(s.Rig, op)
}

func expireCerts(s site) {
	ca, err := pki.DirAt(s.Operator().Site.PKI).Load()
	require.NoError(s.T, err)
	for n, h := range fake.Hosts[:3] {
		pair, err := ca.Issue(rand.Reader, time.Now(), pki.Leaf{Name: fmt.Sprint("etcd-", n+1), Host: h, Validity: time.Second})
		require.NoError(s.T, err)
		s.World.Machines[h].Files[config.ServerCertPath].Content = pair.CertPEM
		s.World.Machines[h].Files[config.ServerKeyPath].Content = pair.KeyPEM
	}
}

func raiseCorrupt(s site) {
	s.Lead(fake.Hosts[0])
	s.Corrupt(fake.Hosts[1])
	s.Alarm(fake.Hosts[1])
}

func raiseNoSpace(s site) { s.Etcd().Alarms[s.IDOn(fake.Hosts[0])] = "NOSPACE" }

func lockPatroniOut(s site) {
	s.Ask("pg_etcd_password: hush")
	enableAuthByHand(s.Rig)
}

// silencePrimaries stops the Patroni of one primary. That of the other is restarted, and waits for etcd.
func (s site) silencePrimaries() {
	s.primary().StopPatroni()
	s.World.Machines[syncHosts[1]].StopPatroni()
	s.World.Machines[syncHosts[1]].StartPatroni()
}

func (s site) requireAllRows(note ...any) {
	s.T.Helper()
	s.Settle()
	s.World.Tick()
	s.requireBack(note...)
	for _, h := range slices.Concat(fake.PgHosts, syncHosts) {
		require.True(s.T, s.World.Machines[h].Patroni.On, note...)
		require.NotContains(s.T, s.World.Machines[h].Files, view.FenceRecordPath(config.PatroniUnit), note...)
		require.NotContains(s.T, s.World.Machines[h].Files, view.StartBlockPath(config.PatroniUnit), note...)
	}
}

func hostsWithStep(pl plan.Plan, id plan.StepID) (hosts []string) {
	for _, s := range pl.Steps() {
		if s.ID == id {
			hosts = append(hosts, s.Host)
		}
	}
	return hosts
}

// forEachRepair runs a test for each kind of outage, with the procedure that ends it.
func forEachRepair(t *testing.T, test func(s site, repair plan.Procedure)) {
	row := func(begin func(site), repair plan.Procedure) {
		inOutage(t, strings.Fields(repair.String())[0], begin, func(s site) {
			s.silencePrimaries()
			test(s, repair)
		})
	}
	row(loseKeysAndQuorum, startAll)
	row(raiseNoSpace, maintenance.DisarmAlarm{})
	row(lockPatroniOut, auth.EnableAuth{})
	row(loseKeysAndQuorum, membership.RepairMember{Hosts: startAll.Hosts[:2]})
	inOutage(t, "rotateCerts", expireCerts, func(s site) {
		s.silencePrimaries()
		test(s, rotation.RotateCerts{Since: time.Now()})
	})
}

func TestRepairsKeepAllRows(t *testing.T) {
	testenv.Slow(t)
	check := func(s site, repair plan.Procedure) {
		pl, v, err := s.admin().Runner.ExplainFully(s.T.Context(), repair)
		require.NoError(s.T, err)
		require.Contains(s.T, oneLine(pl.Summary(v, safeguard.PatroniVersion)), "pg-test: choice: pg-test-2")
		require.Regexp(s.T, "pause Patroni of .*resume [^;]*Patroni of pg-test", oneLine(pl.Summary(v)))
		require.Contains(s.T, endingOf(repair, s.MustAs(s.admin(), repair)), "Safe to walk away")
		s.requireAllRows()
	}
	forEachRepair(t, check)
	type ownProcedure struct{ maintenance.StartMember }
	for _, repair := range []plan.Procedure{startCluster, ownProcedure{startAll}} {
		inOutage(t, fmt.Sprintf("%T", repair), loseKeysAndQuorum, func(s site) {
			s.silencePrimaries()
			check(s, repair)
		})
	}
	inOutage(t, "replaceMember", raiseCorrupt, func(s site) {
		s.silencePrimaries()
		check(s, fake.Replace(2, 4))
	})
	inOutage(t, "removeMember", raiseCorrupt, func(s site) {
		s.silencePrimaries()
		s.Must(membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()})
		s.requireAllRows()
	})
	inOutage(t, "without etcdrill, the rows are lost", raiseNoSpace, func(s site) {
		s.silencePrimaries()
		clear(s.Etcd().Alarms)
		s.Settle()
		s.World.Tick()
		require.Equal(s.T, s.replica().Name, s.leader())
	})
}

func TestWhichFencesARepairSets(t *testing.T) {
	row := func(name string, change func(s site), want string) {
		inOutage(t, name, stopAllMembers, func(s site) {
			change(s)
			pl, _, err := s.Operator().Runner.Explain(s.T.Context(), startAll)
			require.NoError(s.T, err)
			roles := map[string]string{s.replica().Name: " replica", s.primary().Name: " primary"}
			var steps []string
			for _, id := range []plan.StepID{plan.StepTagPatroni, plan.StepStopPatroni, plan.StepPausePatroni} {
				for _, h := range hostsWithStep(pl, id) {
					steps = append(steps, strings.TrimSuffix(string(id), "-patroni")+roles[h])
				}
			}
			require.Equal(s.T, want, strings.Join(steps, ", "))
			require.Empty(s.T, pl.Question())
		})
	}
	demoted := func(then func(s site)) func(s site) {
		return func(s site) {
			s.Demote(s.primary().Patroni.Pg)
			then(s)
		}
	}
	row("the primary runs", func(site) {}, "")
	row("its Patroni is dead", func(s site) { s.primary().Patroni.On = false }, "tag replica")
	row("its Patroni only answers the replica", func(s site) {
		s.primary().Patroni.Silent = true
		s.primary().Patroni.Pg.Failsafe = true
	}, "tag replica")
	row("its host is silent, and the replica streams", func(s site) { s.primary().Reach = false }, "tag replica")
	row("it is demoted", demoted(func(site) {}), "tag replica")
	row("they have diverged", demoted(func(s site) { s.replica().Patroni.OtherRecords = true }), "stop replica, stop primary, pause")
	row("the last primary's host is off", demoted(func(s site) { s.primary().PowerOff() }), "tag replica")
	row("the replica's host is off", demoted(func(s site) { s.replica().PowerOff() }), "pause")
	row("the replica's host is silent, and the primary is stopped", func(s site) {
		s.primary().StopPatroni()
		s.replica().Reach = false
	}, "pause")
	row("all Patronis are stopped", func(s site) {
		s.primary().StopPatroni()
		s.replica().StopPatroni()
	}, "")
}

func TestRepairThatCannotEndTheOutageStopsNoPatroni(t *testing.T) {
	inOutage(t, "too few members", stopAllMembers, func(s site) {
		s.silencePrimaries()
		one := maintenance.StartMember{Hosts: fake.Hosts[:1]}
		require.Regexp(s.T, "No Patroni reports a primary of .*pg-test", endingOf(one, s.Must(one)))
		require.True(s.T, s.replica().Patroni.On)
	})
	inOutage(t, "a refusal", stopAllMembers, func(s site) {
		s.silencePrimaries()
		s.WipeData(fake.Hosts[0])
		s.Refusal(s.Operator(), startAll, safeguard.MemberData)
		require.True(s.T, s.replica().Patroni.On)
	})
}

func TestRunOnHealthyEtcdLeavesSilentPatronisAlone(t *testing.T) {
	for name, silent := range map[string][]string{"the primary's": fake.PgHosts[1:], "all": fake.PgHosts} {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(s site) {
				for _, h := range silent {
					s.World.Machines[h].Patroni.Silent = true
				}
				pl, v, err := s.Operator().Runner.Explain(s.T.Context(), maintenance.Restart{Since: time.Now()})
				require.NoError(s.T, err)
				require.False(s.T, v.ReadsPostgresData)
				require.Empty(s.T, hostsWithStep(pl, plan.StepPausePatroni))
				require.Empty(s.T, pl.Question())
			})
		})
	}
}

func TestRepairInSpecialCases(t *testing.T) {
	testenv.Slow(t)
	inOutage(t, "the silent Patroni of a running primary is not restarted", stopAllMembers, func(s site) {
		s.primary().Patroni.Silent = true
		s.Must(startAll)
		require.Equal(s.T, s.primary().Name, s.leader())
		require.Zero(s.T, s.primary().Patroni.Restarts)
	})
	inOutage(t, "a primary without its Patroni keeps running", stopAllMembers, func(s site) {
		s.primary().Patroni.On = false
		op := s.Operator()
		op.Runner.Point = func(engine.Point) { require.Equal(s.T, s.primary().Name, s.leader()) }
		s.MustAs(op, startAll)
		s.requireAllRows()
	})
	inOutage(t, "a unit that is not enabled is started again", loseKeysAndQuorum, func(s site) {
		s.silencePrimaries()
		s.replica().Patroni.Disabled = true
		s.Must(startAll)
		s.requireAllRows()
	})
	inOutage(t, "a doubt holds up only its own cluster", stopAllMembers, func(s site) {
		s.silencePrimaries()
		s.replica().Patroni.OtherRecords = true
		ending := oneLine(s.Ending(startAll))
		require.Regexp(s.T, "different records.*NOT safe to walk away.*pg-test is left paused", ending)
		require.Empty(s.T, s.leader())
		require.JSONEq(s.T, syncConfig, s.key("/pg/pg-sync/config"))
		require.Equal(s.T, syncHosts[1], s.postgresOn(syncHosts[0]).Leader)
	})
	inOutage(t, "a primary that starts in the meantime prevents the stop", stopAllMembers, func(s site) {
		s.replica().Patroni.Upstream = "" // so it may have the leader key
		s.Demote(s.primary().Patroni.Pg)
		op := s.Operator()
		op.Runner.Point = func(engine.Point) { s.primary().Patroni.Pg.Leader = s.primary().Name }
		s.MustAs(op, startAll)
		require.Contains(s.T, oneLine(op.Transcript()), "runs as the leader")
		require.Zero(s.T, s.replica().Patroni.Restarts)
		s.requireAllRows()
	})
	inOutage(t, "a lockout has only just begun", func(site) {}, func(s site) {
		lockPatroniOut(s)
		s.primary().StopPatroni()
		require.Len(s.T, hostsWithStep(s.MustAs(s.admin(), auth.EnableAuth{}).Plan, plan.StepPausePatroni), 1)
		s.requireAllRows()
	})
	inOutage(t, "a killed run is repeated during the election", stopAllMembers, func(s site) {
		s.silencePrimaries()
		s.KillAtNth(startAll, "start etcd", 3)
		require.NoError(s.T, s.World.Machines[fake.Hosts[2]].Systemctl(host.Systemctl{Verb: host.Start, Unit: config.UnitName}))
		s.Must(startAll)
		s.requireAllRows()
	})
	inOutage(t, "a waiver leaves a Patroni alone", loseKeysAndQuorum, func(s site) {
		s.primary().StopPatroni()
		op := s.Operator()
		op.Runner.Waive = []string{safeguard.OnHost(safeguard.PatroniPaused, s.replica().Name)}
		require.Empty(s.T, hostsWithStep(s.MustAs(op, startAll).Plan, plan.StepStopPatroni))
		require.Contains(s.T, op.Transcript(), "may be promoted without the last rows")
	})
}

func TestAPauseEndsWithAPrimary(t *testing.T) {
	testenv.Slow(t)
	row := func(name string, test func(s site)) {
		inOutage(t, name, loseKeysAndQuorum, func(s site) {
			s.primary().StopPatroni()
			test(s)
		})
	}
	fails := func(s site, m *fake.Machine, action string) {
		s.World.Hazards = func(where, what string) fake.Fault {
			if where == m.Name && strings.Contains(what, action) {
				return fake.Fault{Err: errors.New("Read-only file system")}
			}
			return fake.Fault{}
		}
	}
	row("the REST API denies the start", func(s site) {
		s.primary().Patroni.Allowlist = true
		require.Contains(s.T, oneLine(s.Ending(startAll)), "The primary of pg-test is pg-test-2")
		s.requireAllRows()
	})
	row("the chosen instance does not wait for the others", func(s site) {
		op := s.Operator()
		op.Runner.Point = func(at engine.Point) {
			if at.StepID == plan.StepRecordPatroniStart {
				require.Equal(s.T, s.primary().Name, s.leader())
			}
		}
		require.NotEmpty(s.T, hostsWithStep(s.MustAs(op, startAll).Plan, plan.StepRecordPatroniStart))
	})
	row("the replica's host cannot be written", func(s site) {
		fails(s, s.replica(), "/etc/systemd/system")
		op := s.Operator()
		s.MustAs(op, startAll)
		require.Contains(s.T, oneLine(op.Transcript()), "a reboot or a playbook can start Patroni of pg-test-1")
		s.requireAllRows()
	})
	row("a failed repair names the stop", func(s site) {
		s.replica().Patroni.Deaf = true
		s.World.Starts = func(*fake.Machine) bool { return false }
		require.Regexp(s.T, "has fenced pg-test-1 .* Patroni is stopped there.* startCluster", oneLine(s.Ending(startAll)))
	})
	row("it also names one without a record", func(s site) {
		fails(s, s.replica(), "/etc/systemd/system")
		s.World.Starts = func(*fake.Machine) bool { return false }
		require.Regexp(s.T, s.replica().Name+" is stopped.*systemctl start patroni", oneLine(s.Ending(startAll)))
	})
}

func TestWhichSilentHostsARepairWaitsFor(t *testing.T) {
	testenv.Slow(t)
	row := func(name string, silent func(site) *fake.Machine, keys map[string]string, leader string) {
		inOutage(t, name, lockPatroniOut, func(s site) {
			s.primary().StopPatroni()
			silent(s).PowerOff()
			for key, value := range keys {
				s.put("/pg/pg-test/"+key, value)
			}
			s.MustAs(s.admin(), pausePatroni)
			s.Etcd().Auth = false
			_, err := s.Operator().Do(startCluster)
			require.Equal(s.T, leader, s.leader(), err)
			if leader == "" {
				require.ErrorContains(s.T, err, silent(s).Name+" cannot be read")
			}
		})
	}
	type keys = map[string]string
	const nobody = ""
	primary := fake.PgHosts[1]
	row("a replica", site.replica, nil, primary)
	row("a replica that was promoted", site.replica, keys{"history": `[[1,4000,"no recovery target"]]`}, nobody)
	row("a replica that has the leader key", site.replica, keys{"leader": "pg-test-1"}, nobody)
	row("a replica, and the primary has lost WAL", site.replica, keys{"status": `{"optime":6000}`}, nobody)
	row("a replica, and etcd has no position", site.replica, keys{"status": `{}`}, nobody)
	row("the primary", site.primary, nil, nobody)
	row("the primary, and the replica is not synchronous", site.primary, keys{"config": syncConfig}, nobody)
}

func TestPauseWhileTheKeyIsAheadOfThePrimary(t *testing.T) {
	row := func(name string, warns bool, change func(s site)) {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(s site) {
				s.put("/pg/pg-test/members/pg-test-2",
					`{"api_url":"http://`+fake.PgHosts[1]+`:8008/patroni","timeline":1,"xlog_location":6000}`)
				change(s)
				warnings := strings.Join(plannedBy(s.Rig, s.admin(), pausePatroni).WarningTexts(), "\n")
				require.Equal(s.T, warns, strings.Contains(warnings, "lacks WAL"), warnings)
			})
		})
	}
	row("it serves, and has written since it was read", false, func(site) {})
	row("it is stopped", true, func(s site) { s.primary().Patroni.Down = true })
	row("its Patroni is locked out", true, func(s site) {
		s.primary().Patroni.Pg.Races = true
		lockPatroniOut(s)
		time.Sleep(time.Minute)
	})
}

func TestPausePatroni(t *testing.T) {
	testenv.Slow(t)
	byHand := func(name string, begin, repair func(s site)) {
		inOutage(t, name, begin, func(s site) {
			s.primary().StopPatroni()
			require.Contains(s.T, endingOf(pausePatroni, s.MustAs(s.admin(), pausePatroni)), "startCluster")
			require.True(s.T, s.MustAs(s.admin(), pausePatroni).Plan.Empty())
			s.replica().StartPatroni() // as a reboot or a playbook does
			repair(s)
			time.Sleep(time.Minute)
			_, status := s.Status(s.newAdminHost())
			require.Regexp(s.T, `(?s)postgres-(left-paused|fenced).*startCluster`, status)
			s.MustAs(s.newAdminHost(), startCluster)
			s.requireAllRows()
		})
	}
	byHand("a lockout", lockPatroniOut, func(s site) { s.Etcd().Auth = false })
	byHand("an alarm", raiseNoSpace, func(s site) { clear(s.Etcd().Alarms) })
	inOutage(t, "a primary without etcd", stopAllMembers, func(s site) {
		s.Must(pausePatroni)
		require.True(s.T, s.replica().Patroni.On && s.replica().Patroni.HasNoFailover())
		require.Equal(s.T, s.primary().Name, s.leader())
	})
	t.Run("a healthy cluster", func(t *testing.T) {
		onSite(t, func(s site) {
			refusal := s.Refusal(s.Operator(), lifecycle.PausePatroni{Scope: "pg"}, safeguard.PatroniPaused)
			require.Contains(s.T, refusal.Found, "pg-sync, pg-test")
			s.Must(pausePatroni)
			require.True(s.T, s.primary().Patroni.Paused && s.replica().Patroni.Paused)
			require.JSONEq(s.T, syncConfig, s.key("/pg/pg-sync/config"))
			s.StopEtcd(fake.Hosts[0])
			s.Settle()
			s.Must(startAll)
			require.Contains(s.T, s.key("/pg/pg-test/config"), "pause", "only startCluster ends this pause")
			s.Must(startCluster)
			s.requireAllRows()
			require.Zero(s.T, s.primary().Patroni.Restarts+s.replica().Patroni.Restarts)
		})
	})
}

// setPermanentSlots makes a stop the fence of the replica.
func (s site) setPermanentSlots() {
	const withSlots = `{"slots":{"backup":{"type":"physical"}}}`
	for _, c := range s.World.Clusters {
		c.Keys["/pg/pg-test/config"] = keyValue("/pg/pg-test/config", withSlots)
	}
	s.primary().Patroni.Config = withSlots
	s.replica().Patroni.Config = withSlots
}

func TestStoppedPatronis(t *testing.T) {
	testenv.Slow(t)
	inOutage(t, "one that a person had stopped cannot start, and is not started", raiseNoSpace, func(s site) {
		s.setPermanentSlots()
		s.primary().StopPatroni()
		s.replica().StopPatroni()
		s.Must(pausePatroni)
		s.replica().StartPatroni()
		clear(s.Etcd().Alarms)
		s.Must(startCluster)
		require.False(s.T, s.replica().Patroni.On)
		s.replica().StartPatroni()
		require.True(s.T, s.replica().Patroni.On)
		require.Equal(s.T, s.primary().Name, s.leader())
	})
	inOutage(t, "the repair is to switch the primary's host on", raiseNoSpace, func(s site) {
		s.primary().StopPatroni()
		s.primary().PowerOff()
		s.Must(pausePatroni)
		clear(s.Etcd().Alarms)
		s.Settle()
		s.primary().PowerOn()
		s.Must(startCluster)
		s.requireAllRows()
	})
	inOutage(t, "a unit that stops with Patroni is started again", stopAllMembers, func(s site) {
		s.setPermanentSlots()
		s.primary().StopPatroni()
		s.replica().Reloaded = map[string]host.Unit{
			config.PatroniUnit:    {Dependents: []host.Dependent{{Name: config.VIPManagerUnit, Runs: true}, {Name: "idle.service"}}},
			config.VIPManagerUnit: {Requires: []string{config.PatroniUnit}},
		}
		require.Contains(s.T, strings.Join(s.Must(pausePatroni).Plan.WarningTexts(), " "), "with Patroni: "+config.VIPManagerUnit)
		require.False(s.T, s.replica().VIP.On)
		ending := endingOf(startCluster, s.MustAs(s.newAdminHost(), startCluster))
		require.NotContains(s.T, ending, "Patroni is stopped")
		require.True(s.T, s.replica().VIP.On)
	})
}

func TestPatroniThatLosesEtcdDuringThePause(t *testing.T) {
	testenv.Slow(t)
	for _, killMode := range []string{"process", "control-group"} {
		inOutage(t, killMode, func(s site) { s.Must(pausePatroni) }, func(s site) {
			s.primary().Patroni.KillMode = killMode
			s.primary().Patroni.ForgetMembers()
			time.Sleep(time.Minute)
			op := s.Operator()
			op.Runner.Point = func(engine.Point) { require.Equal(s.T, s.primary().Name, s.leader()) }
			_, err := op.Do(startCluster)
			if killMode == "process" {
				require.NoError(s.T, err)
				s.requireAllRows()
				return
			}
			require.Error(s.T, err)
			require.Contains(s.T, oneLine(op.Transcript()), "set KillMode=process")
			require.Zero(s.T, s.primary().Patroni.Restarts)
		})
	}
}

func TestRepairAdoptsAnotherDatabaseOnlyWithAWaiver(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s site) {
		s.primary().StopPatroni()
		s.put("/pg/pg-test/initialize", "7000000000000000002")
		s.Must(pausePatroni)
		op := s.Operator()
		_, err := op.Do(startCluster)
		require.ErrorContains(s.T, err, "has database 7000000000000000001")
		op.Runner.Waive = []string{safeguard.OnHost(safeguard.PostgresLeader, "pg-test")}
		s.MustAs(op, startCluster)
		require.Equal(s.T, "7000000000000000001", s.key("/pg/pg-test/initialize"))
	})
}

func TestRepairsSurviveAKill(t *testing.T) {
	testenv.Slow(t)
	sweep := func(s site, p plan.Procedure, finish func(cut site, point int)) {
		clone := func() site { return site{s.Clone(filepath.Join(fake.TempDir(s.T), "cut"))} }
		points := 0
		counting := clone().admin()
		counting.Runner.Point = func(at engine.Point) { points = at.N }
		s.MustAs(counting, p)
		for _, n := range fake.SweepPoints(s.Rig, points) {
			cut := clone()
			_, at, err := cut.admin().DieAt(n, p) // lanes race, so a run may have fewer points
			require.NoError(s.T, err)
			s.T.Logf("killed at %+v", at)
			cut.LetPatroniLoop(time.Minute)
			finish(cut, n)
			cut.requireAllRows()
		}
	}
	forEachRepair(t, func(s site, repair plan.Procedure) {
		sweep(s, repair, func(cut site, point int) {
			if _, startsEtcd := repair.(maintenance.StartMember); startsEtcd && point%2 == 0 {
				cut.Must(startCluster)
			} else {
				cut.MustAs(cut.admin(), repair)
			}
		})
	})
	inOutage(t, "pausePatroni", stopAllMembers, func(s site) {
		s.silencePrimaries()
		sweep(s, pausePatroni, func(cut site, _ int) {
			cut.Must(pausePatroni)
			require.True(cut.T, cut.replica().Patroni.HasNoFailover())
			cut.Must(startCluster)
		})
	})
}
