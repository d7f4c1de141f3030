package runbook_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/runbook"
	"github.com/etcdrill/etcdrill/sop/view"
)

// onDatabase runs a test on a site with one PostgreSQL cluster, whose primary is on the first of its hosts.
func onDatabase(t *testing.T, hosts []string, test func(s *site, pg *fake.Postgres)) {
	t.Helper()
	onSite(t, func(s *site) {
		s.Write(fake.WithPostgres(3, nil, map[string][]string{"pg1": hosts}))
		pg := s.Postgres("pg1", "", hosts...)
		pg.ListsSenders = true
		test(s, pg)
	})
}

func (s *site) patroni(host string) *fake.Machine { return s.World.Machines[host] }

func (s *site) tag(hosts ...string) {
	for _, host := range hosts {
		s.patroni(host).Patroni.Read += "tags:\n  nofailover: true\n"
	}
}

// vacate prepares another host first, so that a refusal shows that it comes before the first change.
func vacate(r *runbook.Runbook) {
	r.Command("prepare", c, "prepare")
	r.SwitchOver(a)
	r.Reboot(a)
}

func TestSwitchOverMovesThePrimaryOnce(t *testing.T) {
	onDatabase(t, []string{a, b, c}, func(s *site, pg *fake.Postgres) {
		s.patroni(b).Patroni.Lacks = 100
		s.mustRun(call{list: func(r *runbook.Runbook) {
			for _, host := range []string{b, c, a} {
				if host != c {
					r.SwitchOver(host)
				}
			}
			r.Local("look", func(context.Context) error { return s.did("primary on " + pg.Leader) })
		}})
		require.Equal(t, []string{"primary on " + c}, s.log, "the next step waits for the replica with the most WAL")
		require.Equal(t, 1, pg.Switchovers)
	})
}

func TestSwitchOverAvoidsAReplicaWithOtherRows(t *testing.T) {
	switchOverWith := func(diverged []string, check func(pg *fake.Postgres, err error)) {
		onDatabase(t, []string{a, b, c}, func(s *site, pg *fake.Postgres) {
			pg.Timeline = 2
			for _, host := range diverged {
				s.patroni(host).Patroni.ForkedEarly = 8
			}
			check(pg, s.run(call{list: func(r *runbook.Runbook) { r.SwitchOver(a) }}).err)
		})
	}
	for diverged, sound := range map[string]string{b: c, c: b} {
		switchOverWith([]string{diverged}, func(pg *fake.Postgres, err error) {
			require.NoError(t, err)
			require.Equal(t, sound, pg.Leader)
		})
	}
	switchOverWith([]string{b, c}, func(pg *fake.Postgres, err error) {
		require.ErrorContains(t, err, "other rows than the primary")
		require.Zero(t, pg.Switchovers)
	})
}

func TestSwitchOverIsRefusedBeforeTheFirstChange(t *testing.T) {
	testenv.Slow(t)
	for name, row := range map[string]struct {
		hosts []string
		setUp func(s *site)
		says  string
	}{
		"there is no replica":    {[]string{a}, func(*site) {}, "has no replica"},
		"each replica is tagged": {[]string{a, b, c}, func(s *site) { s.tag(b, c) }, "tag nofailover"},
		"the only replica without a tag is down": {[]string{a, b, c}, func(s *site) {
			s.tag(b)
			s.patroni(c).StopPatroni()
		}, "that on " + b + " has the tag nofailover; that on " + c + " is"},
		"the only candidate streams from another replica": {[]string{a, b, c}, func(s *site) {
			s.tag(b)
			s.patroni(c).Patroni.Upstream = b
		}, "does not stream from the primary"},
		"a repair has fenced a replica": {[]string{a, b, c}, func(s *site) {
			fence := view.Fence{By: "startMember", Tagged: true}
			s.patroni(b).Lay(view.FenceRecordPath(config.PatroniUnit), "root", "root", 0o644, string(fence.Record()))
		}, "a fence on " + b},
		"the cluster is paused": {[]string{a, b}, func(s *site) {
			s.put("/pg/pg1/config", `{"pause":true}`, 0)
			s.patroni(a).Patroni.Paused = true
		}, "its cluster is paused"},
		"the allowlist has only names of other hosts": {[]string{a, b}, func(s *site) {
			s.patroni(a).Lay(view.HostsFile, "root", "root", 0o644, b+" other\n")
			s.patroni(a).Replace(config.PatroniPath, "restapi:\n", "restapi:\n  allowlist: [other, 192.0.2.0/24]\n")
		}, "restapi.allowlist"},
		"a switchover is scheduled": {[]string{a, b}, func(s *site) {
			s.put("/pg/pg1/failover", `{"leader":"pg1-1","scheduled_at":"2099-01-01T00:00:00+00:00"}`, 0)
		}, "scheduled for 2099"},
	} {
		t.Run(name, func(t *testing.T) {
			onDatabase(t, row.hosts, func(s *site, pg *fake.Postgres) {
				row.setUp(s)
				s.mustRefuse(call{list: vacate}, "not-primary", row.says)
				require.Zero(t, pg.Switchovers)
			})
		})
	}
}

func TestSwitchOverWaitsForAReplicaThatLags(t *testing.T) {
	testenv.Slow(t)
	onDatabase(t, []string{a, b, c}, func(s *site, pg *fake.Postgres) {
		s.tag(c) // it has every row, and cannot be promoted
		s.patroni(b).Patroni.Lacks = 100
		o := s.mustFail(call{list: vacate})
		require.Contains(t, o.err.Error(), "lacks 100 bytes")
		require.Equal(t, a, pg.Leader)
		require.Equal(t, []string{"prepare beside etcd " + c}, s.takeLog())

		time.AfterFunc(time.Minute, func() {
			s.World.Mu.Lock()
			defer s.World.Mu.Unlock()
			require.Zero(t, pg.Switchovers)
			s.patroni(b).Patroni.Lacks = 0
		})
		s.mustRun(call{list: vacate})
		require.Equal(t, b, pg.Leader)
	})
}

func TestSwitchOverThatPatroniGivesUpIsNotRepeated(t *testing.T) {
	onDatabase(t, []string{a, b}, func(s *site, pg *fake.Postgres) {
		pg.Stuck = true
		o := s.mustFail(call{list: vacate})
		require.Contains(t, o.err.Error(), "Switchover failed")
		require.NotContains(t, strings.Join(s.log, " "), "reboot")
	})
}

func TestKilledSwitchOverWaitsForTheNewPrimary(t *testing.T) {
	testenv.Slow(t)
	onDatabase(t, []string{a, b}, func(s *site, pg *fake.Postgres) {
		book := call{list: func(r *runbook.Runbook) {
			r.SwitchOver(a)
			r.Local("look", func(context.Context) error { return s.did("primary on " + pg.Leader) })
		}}
		s.killAt(book, "switch-over", "sent")
		pg.Leader = "" // the replica is not promoted yet
		time.AfterFunc(2*time.Minute, func() {
			s.World.Mu.Lock()
			defer s.World.Mu.Unlock()
			pg.Leader = b
		})
		s.mustRun(book)
		require.Equal(t, []string{"primary on " + b}, s.log)
		require.Equal(t, 1, pg.Switchovers)
	})
}

func TestRebootIsRefusedIfThePrimaryHasComeBack(t *testing.T) {
	onDatabase(t, []string{a, b}, func(s *site, pg *fake.Postgres) {
		book := call{list: vacate}
		s.killAt(book, "stop", "began")
		pg.Leader = a
		o := s.run(book)
		require.ErrorContains(t, o.err, "is a primary")
		require.NotContains(t, strings.Join(s.log, " "), "reboot")
	})
}

func TestWaiverLeavesOnlyAPrimaryThatCannotMove(t *testing.T) {
	for leader, hosts := range map[string][]string{a: {a}, b: {a, b}} {
		onDatabase(t, hosts, func(s *site, pg *fake.Postgres) {
			s.mustRun(call{list: func(r *runbook.Runbook) { r.SwitchOver(a) }, waive: []string{"not-primary:" + a}})
			require.Equal(t, leader, pg.Leader)
		})
	}
}

// The former primary may rewind, for example when a run that was killed in its switchover starts over.
func TestRebootDoesNotInterruptARewind(t *testing.T) {
	onDatabase(t, []string{a, b}, func(s *site, pg *fake.Postgres) {
		pg.Leader = b
		s.patroni(a).Patroni.Processes = "worker rewind 9\nserver none 0"
		s.patroni(a).Patroni.Down = true
		require.ErrorContains(t, s.run(call{list: vacate}).err, "a cancelled pg_rewind")
		require.NotContains(t, strings.Join(s.log, " "), "reboot")
		require.Empty(t, s.stopped())
	})
}

func TestLaterSwitchOverWaitsForAReplicaThatComesBack(t *testing.T) {
	onDatabase(t, []string{a, b}, func(s *site, pg *fake.Postgres) {
		setDown := func(isDown bool) {
			s.World.Mu.Lock()
			defer s.World.Mu.Unlock()
			s.patroni(b).Patroni.Down = isDown
		}
		s.mustRun(call{list: func(r *runbook.Runbook) {
			r.Local("restart-replica", func(context.Context) error {
				setDown(true)
				time.AfterFunc(3*time.Minute, func() { setDown(false) })
				return nil
			})
			r.SwitchOver(a)
		}})
		require.Equal(t, b, pg.Leader)
	})
}

func TestWaiverDoesNotEndASwitchOverWhosePatroniFallsSilent(t *testing.T) {
	testenv.Slow(t)
	onDatabase(t, []string{a, b}, func(s *site, _ *fake.Postgres) {
		s.patroni(b).Patroni.Lacks = 100
		time.AfterFunc(time.Minute, func() {
			s.World.Mu.Lock()
			defer s.World.Mu.Unlock()
			s.patroni(a).Patroni.Silent = true
		})
		o := s.mustFail(call{list: vacate, waive: []string{"not-primary:" + a}})
		require.ErrorContains(t, o.err, "the switchover has not ended")
		require.NotContains(t, strings.Join(s.log, " "), "reboot")
	})
}

func TestSwitchOverInABlockIsAMistake(t *testing.T) {
	onSite(t, func(s *site) {
		o := s.run(call{list: func(r *runbook.Runbook) { r.WhileStopped(a, func() { r.SwitchOver(a) }) }})
		require.ErrorContains(t, o.err, "SwitchOver cannot be inside")
	})
}
