package procedure_test

import (
	"errors"
	"io/fs"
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
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A shop is a site with one PostgreSQL cluster of three instances. The first was the primary.
type shop struct{ site }

var (
	shopHosts = []string{"10.10.10.41", "10.10.10.42", "10.10.10.43"}
	pauseShop = lifecycle.PausePatroni{Scope: "shop"}
)

func (s shop) machine(n int) *fake.Machine { return s.World.Machines[shopHosts[n]] }
func (s shop) primaryHost() string         { return s.machine(0).Patroni.Pg.Leader }

// onShop runs a test while all members are stopped. So is the primary with its Patroni. Both replicas run and lack
// rows, the second more than the first.
func onShop(t *testing.T, name string, test func(s shop)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			s := shop{site{g}}
			g.UpWith()
			pg := g.Postgres("shop", fake.VIP, shopHosts...)
			g.Write(fake.WithPostgres(3, nil, map[string][]string{"shop": shopHosts}))
			s.put("/pg/shop/initialize", "7000000000000000001")
			s.put("/pg/shop/config", `{"ttl":30}`)
			s.put("/pg/shop/status", `{"optime":4990}`)
			g.Settle()
			pg.Races = true
			s.machine(0).Lead(s.Etcd())
			for n := 1; n <= 2; n++ {
				s.machine(n).Patroni.Upstream = shopHosts[0]
				s.machine(n).Patroni.Lacks = 8 * n
			}
			stopAllMembers(s.site)
			s.machine(0).StopPatroni()
			test(s)
		})
	})
}

func (s shop) setKey(name, value string) {
	for _, c := range s.World.Clusters {
		c.Keys["/pg/shop/"+name] = keyValue("/pg/shop/"+name, value)
	}
}

func (s shop) requireBackWithoutFences(note ...any) {
	s.T.Helper()
	s.Settle()
	s.World.Tick()
	require.Equal(s.T, shopHosts[0], s.primaryHost(), note...)
	require.NotContains(s.T, s.key("/pg/shop/config"), "pause", note...)
	for n := range shopHosts {
		m := s.machine(n)
		require.True(s.T, m.Patroni.On, note...)
		require.False(s.T, m.Patroni.HasNoFailover(), note...)
		require.NotContains(s.T, m.Text(config.PatroniPath), "nofailover", note...)
		require.NotContains(s.T, m.Files, view.FenceRecordPath(config.PatroniUnit), note...)
		require.NotContains(s.T, m.Files, view.StartBlockPath(config.PatroniUnit), note...)
	}
}

// run returns all that a run prints, on one line, and its exit status.
func (s shop) run(p plan.Procedure, waive ...string) (printed string, status int) {
	op := s.newAdminHost()
	op.Runner.Waive = waive
	result, err := op.Do(p)
	return oneLine(op.Printed(p, result, err)), output.ExitStatus(err, result.Changed)
}

func (s shop) status() string {
	_, text := s.Status(s.AsRoot())
	return oneLine(text)
}

func (s shop) requireNoPrimaryForAWhile() {
	s.T.Helper()
	s.LetPatroniLoop(2 * time.Minute)
	require.Empty(s.T, s.primaryHost())
}

func givingUp(n int) string { return safeguard.OnHost(safeguard.PostgresLeader, shopHosts[n]) }

func TestTagsProtectARepair(t *testing.T) {
	testenv.Slow(t)
	onShop(t, "the replicas serve all the time, and their files stay as they were", func(s shop) {
		const tags = "tags:\n  nofailover: false  # never on this one\n"
		replica := s.machine(1)
		text := replica.Text(config.PatroniPath) + tags
		replica.Lay(config.PatroniPath, "root", "postgres", 0o660, text)
		op := s.Operator()
		atFirstStart(op, func() {
			require.True(s.T, replica.Patroni.HasNoFailover())
			require.True(s.T, s.machine(2).Patroni.HasNoFailover())
		})
		pl := s.MustAs(op, startAll).Plan
		require.Empty(s.T, hostsWithStep(pl, plan.StepStopPatroni))
		require.Empty(s.T, hostsWithStep(pl, plan.StepPausePatroni))
		file := replica.File(config.PatroniPath)
		require.Equal(s.T, text, string(file.Content))
		require.Equal(s.T, "root:postgres", file.Owner+":"+file.Group)
		require.Equal(s.T, fs.FileMode(0o660), file.Mode)
		require.False(s.T, replica.Patroni.HasNoFailover())
		require.Equal(s.T, shopHosts[0], s.primaryHost())
	})
	onShop(t, "the user's own tag stays", func(s shop) {
		text := s.machine(1).Text(config.PatroniPath) + "tags: {nofailover: true}\n"
		s.machine(1).Lay(config.PatroniPath, "postgres", "postgres", 0o640, text)
		op := s.Operator()
		atFirstStart(op, func() { require.True(s.T, s.machine(1).Patroni.HasNoFailover(), "it had not been loaded") })
		s.MustAs(op, startAll)
		require.Equal(s.T, text, s.machine(1).Text(config.PatroniPath))
		require.NotContains(s.T, s.status(), "postgres-fenced")
	})
	onShop(t, "without them, the rows are lost", func(s shop) {
		s.startMembersByHand()
		s.LetPatroniLoop(time.Minute)
		require.Equal(s.T, shopHosts[1], s.primaryHost())
	})
	onShop(t, "a Patroni that does not load the tag is stopped", func(s shop) {
		s.machine(1).Patroni.Deaf = true
		op := s.Operator()
		atFirstStart(op, func() { require.False(s.T, s.machine(1).Patroni.On) })
		s.MustAs(op, startAll)
		s.requireBackWithoutFences()
	})
	onShop(t, "the primary cannot start", func(s shop) {
		s.machine(0).Patroni.Broken = true
		printed, status := s.run(startAll)
		require.Equal(s.T, 1, status)
		require.Regexp(s.T, "if shop-1 .* cannot be started.*"+givingUp(0)+".*NOT safe.*has fenced shop-2", printed)
		s.requireNoPrimaryForAWhile()
	})
}

func TestAFenceIsNeverForgotten(t *testing.T) {
	testenv.Slow(t)
	onShop(t, "etcd does not start", func(s shop) {
		s.World.Starts = func(*fake.Machine) bool { return false }
		printed, _ := s.run(startAll)
		require.Regexp(s.T, "startMember has fenced shop-2 .*nofailover.* startCluster", printed)
		require.False(s.T, s.machine(1).Patroni.Down, "it still serves reads")
	})
	onShop(t, "the run is killed, and the primary leads by itself", func(s shop) {
		s.KillAtNth(startAll, "start etcd", 3)
		s.LetPatroniLoop(time.Minute)
		require.Equal(s.T, shopHosts[0], s.primaryHost())
		require.Regexp(s.T, "has fenced shop-2 .* and shop-3 .*postgres-fenced.*startCluster", s.status())
		require.NotEmpty(s.T, s.World.Machines[fake.Hosts[0]].Claim)
		op := s.newAdminHost()
		s.MustAs(op, startCluster)
		s.requireBackWithoutFences()
		require.Empty(s.T, s.World.Machines[fake.Hosts[0]].Claim, "the killed run's lock would refuse the next repair")
		require.NotContains(s.T, op.Transcript(), "restart vip-manager")
	})
	onShop(t, "etcd is repaired by hand, and the primary's host is dead", func(s shop) {
		s.Must(pauseShop)
		s.machine(0).Reach = false
		s.startMembersByHand()
		s.requireNoPrimaryForAWhile()
		require.Regexp(s.T, "Each running replica is fenced.* startCluster -waive="+givingUp(0), s.status())
		require.NotContains(s.T, s.status(), "failover --candidate")
		_, status := s.run(startCluster, givingUp(0))
		require.Zero(s.T, status)
		require.NotEmpty(s.T, s.primaryHost())
	})
	onShop(t, "a playbook has written the file again", func(s shop) {
		text := s.machine(1).Text(config.PatroniPath)
		s.Must(pauseShop)
		s.machine(1).Lay(config.PatroniPath, "postgres", "postgres", 0o640, text)
		op := s.Operator()
		atFirstStart(op, func() {
			s.machine(1).StartPatroni() // as the playbook would at its next run
			require.False(s.T, s.machine(1).Patroni.On)
		})
		s.MustAs(op, startAll)
		s.requireBackWithoutFences()
	})
	onShop(t, "its record is deleted", func(s shop) {
		s.Must(pauseShop)
		delete(s.machine(1).Files, view.FenceRecordPath(config.PatroniUnit))
		require.Contains(s.T, s.status(), "has fenced shop-2")
		s.Must(startCluster)
		s.requireBackWithoutFences()
	})
	onShop(t, "its host dies before the fence is lifted", func(s shop) {
		op := s.Operator()
		atFirstStart(op, func() { s.machine(2).Reach = false })
		result, err := op.Do(startAll)
		require.Error(s.T, err)
		require.Contains(s.T, oneLine(op.Printed(startAll, result, err)), shopHosts[2]+" does not answer, and its instance may still be fenced")
	})
	onShop(t, "a release without fences has stopped a Patroni", func(s shop) {
		const record = "# This command of etcdrill has stopped Patroni. startCluster starts it, and removes this file.\n" +
			"startMember\npatroni.service\n"
		path := view.PatroniStopRecordPath(config.PatroniUnit)
		s.machine(1).StopPatroni()
		s.machine(1).Lay(path, "root", "root", 0o644, record)
		s.Must(startAll)
		s.requireBackWithoutFences()
		require.NotContains(s.T, s.machine(1).Files, path)
	})
}

func TestAHostChangesWhileItIsFenced(t *testing.T) {
	testenv.Slow(t)
	onShop(t, "a playbook removes the tag", func(s shop) {
		text := s.machine(1).Text(config.PatroniPath)
		s.Must(pauseShop)
		s.machine(1).Lay(config.PatroniPath, "postgres", "postgres", 0o640, text)
		require.Regexp(s.T, "has fenced shop-2 on [0-9.]+, but that fence is not in force", s.status())
		require.Regexp(s.T, "has fenced shop-3 on [0-9.]+ with the tag", s.status())
	})
	withoutComments := func(name string, test func(s shop, original string)) {
		onShop(t, "a tool removes the comments, and "+name, func(s shop) {
			m := s.machine(1)
			original := m.Text(config.PatroniPath)
			s.Must(pauseShop)
			m.Lay(config.PatroniPath, "postgres", "postgres", 0o640, strings.ReplaceAll(m.Text(config.PatroniPath), " # etcdrill fence", ""))
			printed, _ := s.run(startCluster)
			require.Regexp(s.T, "NOT safe.*shop-2 .* has lost its comment", printed)
			require.Equal(s.T, shopHosts[0], s.primaryHost())
			require.False(s.T, s.machine(2).Patroni.HasNoFailover())
			require.Regexp(s.T, "shop-2 .* has lost its comment.*postgres-fenced.*patroni.etcdrill-fence", s.status())
			test(s, original)
		})
	}
	withoutComments("the user removes the tag", func(s shop, original string) {
		s.machine(1).Lay(config.PatroniPath, "postgres", "postgres", 0o640, original)
		s.Must(startCluster)
		s.requireBackWithoutFences()
	})
	withoutComments("the user keeps the tag", func(s shop, _ string) {
		delete(s.machine(1).Files, view.FenceRecordPath(config.PatroniUnit))
		require.NotContains(s.T, s.status(), "postgres-fenced")
	})
	onShop(t, "its Patroni is restarted", func(s shop) {
		m := s.machine(1)
		listProcess := func() {
			m.Patroni.Process = &host.Process{
				PID: 4000 + m.Patroni.Restarts, Unit: config.PatroniUnit, Args: []string{"patroni", config.PatroniPath},
			}
		}
		listProcess()
		op := s.Operator()
		atFirstStart(op, func() {
			m.StopPatroni()
			m.StartPatroni()
			listProcess()
		})
		s.MustAs(op, startAll)
		s.requireBackWithoutFences()
	})
	onShop(t, "its Patroni misses the signal that the tag is gone", func(s shop) {
		m := s.machine(1)
		op := s.Operator()
		atFirstStart(op, func() { m.Patroni.Deaf = true })
		_, err := op.Do(startAll)
		require.ErrorContains(s.T, err, "still reports the tag")
		loaded := m.Patroni.Read
		m.Patroni.Deaf = false
		s.LetPatroniLoop(time.Minute) // that uses up the signal
		m.Patroni.Read = loaded
		s.MustAs(s.newAdminHost(), startCluster)
		s.requireBackWithoutFences()
	})
	for name, before := range map[string]func(s shop){"the repair": func(shop) {}, "pausePatroni": func(s shop) { s.Must(pauseShop) }} {
		onShop(t, "the signal of "+name+" ends a Patroni that is still loading", func(s shop) {
			m := s.machine(1)
			m.StopPatroni()
			m.StartPatroni()
			m.Patroni.LoadsSlowly = true
			before(s)
			s.MustAs(s.newAdminHost(), startAll)
			s.requireBackWithoutFences()
		})
	}
}

func TestRowsAreGivenUpOnlyWithConsent(t *testing.T) {
	testenv.Slow(t)
	withDeadPrimary := func(name string, test func(s shop)) {
		onShop(t, name, func(s shop) {
			s.machine(0).Reach = false
			test(s)
		})
	}
	for _, repair := range []plan.Procedure{startAll, startCluster, membership.RepairMember{Hosts: startAll.Hosts}} {
		withDeadPrimary(repair.String(), func(s shop) {
			printed, status := s.run(repair)
			require.Equal(s.T, 1, status)
			bothCommands := "choice 1: .*all rows.*" + plan.TargetOf(repair) + ".*choice 2: .*-waive=" + givingUp(0)
			require.Regexp(s.T, bothCommands, printed)
			require.Regexp(s.T, "choice 1: .*startCluster.*choice 2: .*startCluster -waive="+givingUp(0), s.status())
			s.requireNoPrimaryForAWhile()

			s.machine(0).Reach = true
			s.MustAs(s.newAdminHost(), repair)
			s.requireBackWithoutFences()
		})
	}
	withDeadPrimary("the waiver needs only one command", func(s shop) {
		require.Regexp(s.T, "startMember .* loses any rows that only "+shopHosts[0]+".*startMember .*-waive="+givingUp(0), s.status())
		_, status := s.run(startAll, givingUp(0))
		require.Zero(s.T, status)
		require.Equal(s.T, shopHosts[1], s.primaryHost())
	})
	withDeadPrimary("startCluster after pausePatroni", func(s shop) {
		s.Must(pauseShop)
		_, status := s.run(startCluster)
		require.Equal(s.T, 1, status)
		s.requireNoPrimaryForAWhile()
	})
	withDeadPrimary("the host is back before the election", func(s shop) {
		op := s.Operator()
		op.Runner.Waive = []string{givingUp(0)}
		op.Runner.Point = func(at engine.Point) {
			if at.StepID == plan.StepPausePatroni {
				s.machine(0).Reach = true
			}
		}
		s.MustAs(op, startAll)
		require.Equal(s.T, shopHosts[1], s.primaryHost())
		require.Contains(s.T, s.status(), "shop-1 on "+shopHosts[0]+" is excluded")
	})
	withDeadPrimary("it is silent only for the admin host", func(s shop) {
		s.machine(0).StartPatroni()
		_, status := s.run(startAll)
		require.Zero(s.T, status)
		s.requireBackWithoutFences()
	})
	inSynchronousMode := func(s shop, sync string) {
		const synchronous = `{"ttl":30,"synchronous_mode":true}`
		s.setKey("config", synchronous)
		s.setKey("sync", sync)
		s.machine(1).Patroni.Config = synchronous
		s.machine(2).Patroni.Config = synchronous
	}
	withDeadPrimary("too few standbys of a quorum can be read", func(s shop) {
		inSynchronousMode(s, `{"leader":"shop-1","sync_standby":"shop-2,shop-3","quorum":1}`)
		s.machine(2).PowerOff()
		_, status := s.run(startAll)
		require.Equal(s.T, 1, status)
		s.requireNoPrimaryForAWhile()
	})
	withDeadPrimary("its host is back before the standby is promoted", func(s shop) {
		inSynchronousMode(s, `{"leader":"shop-1","sync_standby":"shop-2"}`)
		op := s.Operator()
		op.Runner.Point = func(at engine.Point) {
			if at.StepID == plan.StepUntagPatroni {
				s.machine(0).Reach = true
			}
		}
		s.MustAs(op, startAll)
		s.requireBackWithoutFences()
	})
	withDeadPrimary("a synchronous standby has its commits", func(s shop) {
		inSynchronousMode(s, `{"leader":"shop-1","sync_standby":"shop-2"}`)
		op := s.Operator()
		op.Runner.Point = func(at engine.Point) {
			if at.StepID == plan.StepElectPrimary { // the fake Patroni does not write this key
				s.setKey("sync", `{"leader":"shop-2"}`)
			}
		}
		s.MustAs(op, startAll)
		require.Contains(s.T, oneLine(op.Transcript()), "synchronous_commit=local or off may then be lost")
		require.Equal(s.T, shopHosts[1], s.primaryHost())
	})
}

func TestPausePatroniHoldsInAnyOrderOfBooting(t *testing.T) {
	testenv.Slow(t)
	onShop(t, "only the primary's host is off", func(s shop) {
		s.machine(0).Reach = false
		s.Must(pauseShop)
		for n := 1; n <= 2; n++ {
			s.machine(n).StopPatroni()
			s.machine(n).StartPatroni()
		}
		s.startMembersByHand()
		s.requireNoPrimaryForAWhile()
	})
	for name, off := range map[string][]int{"a replica's host is off": {1}, "and so is the primary's": {0, 1}} {
		onShop(t, name, func(s shop) {
			for _, n := range off {
				s.machine(n).Reach = false
			}
			printed, status := s.run(pauseShop)
			require.NotZero(s.T, status)
			require.Regexp(s.T, "shop is not safe.* keep 10.10.10.4. off .*systemctl disable --now patroni", printed)
			require.Contains(s.T, printed, shopHosts[1]+" does not answer")
			isBest := slices.Contains(off, 0)
			require.Equal(s.T, !isBest, s.machine(2).Patroni.HasNoFailover())
			_, status = s.run(pauseShop)
			require.NotZero(s.T, status)
			_, status = s.run(pauseShop, safeguard.PatroniPaused)
			require.Zero(s.T, status)
		})
	}
}

func TestAnExcludedInstanceStaysFenced(t *testing.T) {
	testenv.Slow(t)
	diverged := func(name string, test func(s shop, excluded *fake.Machine)) {
		onShop(t, name, func(s shop) {
			s.machine(1).Patroni.OtherRecords = true
			test(s, s.machine(1))
		})
	}
	requireExcluded := func(s shop, m *fake.Machine) {
		require.Equal(s.T, shopHosts[0], s.primaryHost())
		m.StartPatroni()
		require.False(s.T, m.Patroni.On)
		require.Regexp(s.T, "postgres-excluded.*find -H /pg/data .* mv .*startCluster", s.status())
	}
	diverged("until it has a new copy", func(s shop, m *fake.Machine) {
		_, status := s.run(startAll)
		require.Equal(s.T, 1, status)
		printed, status := s.run(startAll, givingUp(1))
		require.Zero(s.T, status)
		require.Regexp(s.T, "shop-2 .* is excluded.*NOT safe to walk away", printed)
		requireExcluded(s, m)
		s.Must(startCluster)
		requireExcluded(s, m)

		m.Patroni.OtherRecords = false
		m.Patroni.IsEmpty = true
		require.Regexp(s.T, "postgres-excluded.*make sure that its disk is mounted", s.status())
		s.Must(startCluster)
		requireExcluded(s, m)

		m.Mkdir("/pg/data.excluded-3E8", "root", "root", 0o700)
		require.Regexp(s.T, "making a new copy.*postgres-fenced.*startCluster", s.status())
		s.Must(startCluster)
		s.requireBackWithoutFences()
	})
	diverged("also through the next outage, in which it is no doubt and no candidate", func(s shop, m *fake.Machine) {
		s.run(startAll, givingUp(1))
		stopAllMembers(s.site)
		s.machine(0).StopPatroni()
		_, status := s.run(startAll)
		require.Zero(s.T, status)
		requireExcluded(s, m)
	})
	diverged("no run has its Patroni rewind it without a waiver", func(s shop, m *fake.Machine) {
		s.Must(pauseShop)
		s.startMembersByHand()
		s.machine(0).Patroni.Down = false // somebody has chosen the primary by hand
		s.machine(0).Patroni.On = true
		s.machine(0).Lead(s.Etcd())
		printed, status := s.run(startCluster)
		require.NotZero(s.T, status)
		require.Regexp(s.T, "shop-2 .* may have rows that the primary .*cp -aLT /pg/data", printed)
		require.False(s.T, m.Patroni.On)
		_, status = s.run(startCluster, givingUp(1))
		require.Zero(s.T, status)
		requireExcluded(s, m)
	})
}

func TestAPatroniThatCannotBeFenced(t *testing.T) {
	testenv.Slow(t)
	onShop(t, "neither its tag nor its stop works", func(s shop) {
		s.World.Hazards = func(where, what string) fake.Fault {
			if where == shopHosts[1] && (strings.Contains(what, "stop") || strings.Contains(what, "/etc/")) {
				return fake.Fault{Err: errors.New("Access denied")}
			}
			return fake.Fault{}
		}
		printed, status := s.run(startAll)
		require.Equal(s.T, 1, status)
		require.Regexp(s.T, "Access denied.*can neither tag nor stop its Patroni.*-waive=patroni-paused:"+shopHosts[1], printed)
		require.Nil(s.T, s.World.Machines[fake.Hosts[0]].Proc, "etcd is not started")

		_, status = s.run(startAll, safeguard.OnHost(safeguard.PatroniPaused, shopHosts[1]))
		require.Zero(s.T, status)
		s.requireBackWithoutFences()
	})
	onShop(t, "its host dies while it is fenced", func(s shop) {
		op := s.Operator()
		s.beforeStep(op, plan.StepTagPatroni, s.machine(1), func() { s.machine(1).Reach, s.machine(1).Patroni.On = false, false })
		s.MustAs(op, startAll)
		require.Equal(s.T, shopHosts[0], s.primaryHost())
		require.Contains(s.T, oneLine(op.Transcript()), "cannot be fenced: "+shopHosts[1])
	})
}
