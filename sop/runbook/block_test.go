package runbook_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/runbook"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

func TestMembersAreInASafeOrder(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s *site) {
		s.Lead(a)
		s.StopEtcd(c)
		s.mustRun(call{list: patchHosts})
		require.Equal(t, patched(c, b, a), s.log)
		require.Empty(t, s.stopped())
	})
}

func TestEveryKillIsResumedAfterAnElection(t *testing.T) {
	testenv.Slow(t)
	for n, wasKilled := 1, true; wasKilled; n++ {
		onSite(t, func(s *site) {
			op, p := s.prepare(call{list: patchHosts})
			var at engine.Point
			var err error
			wasKilled, at, err = op.DieAt(n, p)
			require.NoError(t, err)
			if !wasKilled {
				return
			}
			time.Sleep(5 * time.Second)
			hasRecord := len(op.Site.StateDir().RunbookNames()) > 0
			if down := s.stopped(); hasRecord && slices.Contains(down, b) {
				s.Lead(a)
			} else if hasRecord {
				s.Lead(b)
			}
			s.mustRun(call{list: patchHosts})
			require.Equal(t, patched(a, b, c), slices.Compact(s.log), "killed at %+v", at)
			require.Empty(t, s.stopped())
		})
	}
}

func copyAndSwitch(r *runbook.Runbook) {
	r.WhileStopped(b, func() {
		r.Command("copy", b, "copy")
		r.Command("switch", b, "switch")
	})
}

func TestBlockBeginsAgainIfItsMemberHasRun(t *testing.T) {
	testenv.Slow(t)
	whole := []string{"copy " + b, "switch " + b}
	rows := map[string]struct {
		interrupt func(s *site)
		repeated  []string
	}{
		"a step has failed": {func(s *site) {
			s.failing["switch "+b] = true
			s.mustFail(call{list: copyAndSwitch})
			require.Empty(t, s.stopped(), "a failure starts the member")
			s.StopEtcd(b)
		}, whole},
		"a kill has left it stopped": {func(s *site) {
			s.killAt(call{list: copyAndSwitch}, "switch", "began")
		}, whole[1:]},
		"somebody has started it after a kill": {func(s *site) {
			s.killAt(call{list: copyAndSwitch}, "switch", "began")
			s.Must(maintenance.StartMember{Hosts: []string{b}})
		}, whole},
		"a step fails hours after a kill": {func(s *site) {
			s.killAt(call{list: copyAndSwitch}, "switch", "began")
			time.Sleep(2 * time.Hour)
			s.failing["switch "+b] = true
			s.mustFail(call{list: copyAndSwitch})
			require.Empty(t, s.stopped(), "a failure starts the member")
		}, whole},
	}
	for name, row := range rows {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(s *site) {
				row.interrupt(s)
				s.takeLog()
				clear(s.failing)
				s.mustRun(call{list: copyAndSwitch})
				require.Equal(t, row.repeated, s.log)
				require.Empty(t, s.stopped())
			})
		})
	}
}

func TestStepsAfterARebootFindTheMemberStopped(t *testing.T) {
	onSite(t, func(s *site) {
		s.mustRun(call{list: func(r *runbook.Runbook) {
			r.WhileStopped(b, func() {
				r.Reboot(b)
				r.Command("fsck", b, "fsck")
			})
			r.Reboot(c)
			r.Command("look", c, "look")
		}})
		require.Equal(t, []string{"reboot " + b, "fsck " + b, "reboot " + c, "look beside etcd " + c}, s.log)
	})
}

func TestStepIsRefusedIfSomethingStartsTheMember(t *testing.T) {
	onSite(t, func(s *site) {
		op, p := s.prepare(call{list: copyAndSwitch})
		op.Runner.Point = func(at engine.Point) {
			if at.StepID == "copy" && at.State == journal.Sent {
				s.World.Machines[b].PowerOn()
			}
		}
		_, err := op.Do(p)
		require.ErrorContains(t, err, safeguard.StaysStopped)
		require.Equal(t, []string{"copy " + b}, s.log)
	})
}

func TestBlockKeepsTheQuorum(t *testing.T) {
	onSite(t, func(s *site) {
		s.StopEtcd(a)
		s.mustRefuse(call{list: func(r *runbook.Runbook) {
			r.Local("silence", s.function("silence"))
			copyAndSwitch(r)
		}}, safeguard.Votes, "")
	})
}

func TestRefusedContinuationStartsTheMember(t *testing.T) {
	testenv.Slow(t)
	rows := map[string]func(s *site, pg *fake.Postgres){
		"a second member is down": func(s *site, _ *fake.Postgres) { s.StopEtcd(c) },
		"the primary has moved to the host": func(s *site, pg *fake.Postgres) {
			s.World.Machines[b].Lead(s.Etcd())
			s.Settle()
		},
	}
	list := func(r *runbook.Runbook) {
		r.Require(runbook.NoPrimaryOn(b))
		r.WhileStopped(b, func() {
			r.Command("patch", b, "patch")
			r.Reboot(b)
		})
	}
	for name, change := range rows {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				pg := g.WithPostgresOnMembers()
				s := newSite(g)
				s.killAt(call{list: list}, "patch", "began")
				change(s, pg)
				s.mustFail(call{list: list})
				require.NotContains(t, s.stopped(), b)
				require.Empty(t, s.log)
			})
		})
	}
}

// The step after Require has nothing to do in the second run, so the check has to guard a later one.
func TestContinuedRunKeepsTheCheckOfASkippedStep(t *testing.T) {
	testenv.Slow(t)
	list := func(r *runbook.Runbook) {
		r.Require(runbook.NoKeys("/ops/freeze"))
		r.Put("/ops/busy", "yes").EveryRun()
		for _, host := range []string{b, c} {
			r.WhileStopped(host, func() { r.Command("patch", host, "patch") })
		}
	}
	for _, state := range []string{"began", "answered"} {
		for _, busy := range []string{"yes", "no"} {
			t.Run(state+", busy is "+busy, func(t *testing.T) {
				onSite(t, func(s *site) {
					s.killAt(call{list: list}, "patch", state)
					s.Settle()
					s.takeLog()
					s.put("/ops/busy", busy, 0)
					s.put("/ops/freeze", "", 0)
					o := s.run(call{list: list})
					refusal, isRefusal := errors.AsType[*plan.Refusal](o.err)
					require.True(t, isRefusal, "%v", o.err)
					require.Equal(t, "no-keys", refusal.Safeguard)
					require.Empty(t, s.log)
					require.Empty(t, s.stopped())
				})
			})
		}
	}
}

func TestFailedCommandInABlockIsNoRefusal(t *testing.T) {
	onSite(t, func(s *site) {
		o := s.mustFail(call{list: func(r *runbook.Runbook) {
			r.WhileStopped(b, func() { r.Local("boom", func(context.Context) error { return errors.New("no luck") }) })
		}})
		require.NotErrorIs(t, o.err, plan.ErrRefused)
		require.ErrorContains(t, o.err, "no luck")
		require.Empty(t, s.stopped())
	})
}

func TestPrimarysHostIsRefusedBeforeTheFirstChange(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := g.WithPostgresOnMembers()
		g.Lead(pg.Leader) // so it comes last
		s := newSite(g)
		s.mustRefuse(call{list: patchHosts}, "not-primary", "pg-test on "+pg.Leader+" is a primary")
		s.mustRefuse(call{list: patchHosts, waive: []string{"not-primary:" + b}}, "not-primary", "-waive=not-primary:"+pg.Leader)
		pl, v := s.dryRun(call{list: patchHosts, waive: []string{"not-primary:" + pg.Leader}})
		require.Empty(t, pl.Objections(v, "not-primary:"+pg.Leader))
	})
}

func TestRebootOfADatabaseHost(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := g.WithClients(3)
		s := newSite(g)
		var hosts []string
		s.mustRun(call{list: func(r *runbook.Runbook) {
			hosts = r.DatabaseHosts(r.DatabaseClusters()[0])
			for _, host := range hosts {
				if host != r.Primary("pg-test") && !r.RunsPrimary(host) {
					r.Reboot(host)
					r.WaitFor(runbook.PostgresServesOn(host))
				}
			}
		}})
		require.ElementsMatch(t, fake.PgHosts, hosts)
		require.Equal(t, pg.Leader, hosts[1])
		require.Equal(t, []string{"reboot " + hosts[0]}, s.log)
	})
}

func TestInterruptInABlockNamesTheMemberAndRunsFinally(t *testing.T) {
	onSite(t, func(s *site) {
		op, p := s.prepare(call{list: func(r *runbook.Runbook) {
			copyAndSwitch(r)
			r.Finally(func() { r.Local("unsilence", s.function("unsilence")) })
		}})
		ctx, interrupt := context.WithCancel(s.T.Context())
		defer interrupt()
		op.Runner.Point = func(at engine.Point) {
			if at.StepID == "copy" && at.State == journal.Answered {
				interrupt()
			}
		}
		res, err := op.DoCtx(ctx, p)
		require.Equal(t, output.ExitInterrupted, output.ExitStatus(err, res.Changed))
		require.Equal(t, []string{"copy " + b, "unsilence"}, s.log)
		require.ErrorContains(t, err, "etcd on "+b+" stays stopped")
		require.Contains(t, op.Printed(p, res, err), "NOT safe to walk away")
	})
}

func TestSkippedCommandIsAwaitedBeforeTheStart(t *testing.T) {
	onSite(t, func(s *site) {
		s.killAt(call{list: copyAndSwitch}, "switch", "sent")
		s.World.Sent = nil
		s.mustRun(call{list: copyAndSwitch, resume: "skip-step"})
		require.Regexp(t, "(?s)wait until no command runs on "+b+".*systemctl start", strings.Join(s.World.Sent, "\n"))
		require.Empty(t, s.stopped())
	})
}

func TestRunWhoseHostIsLostCanBeAbandoned(t *testing.T) {
	onSite(t, func(s *site) {
		s.killAt(call{list: copyAndSwitch}, "switch", "began")
		s.World.Machines[b].PowerOff()
		s.mustRun(call{list: copyAndSwitch, resume: "abandon"})
	})
}

func TestCommandWithoutAnAnswerIsUndecided(t *testing.T) {
	onSite(t, func(s *site) {
		list := func(r *runbook.Runbook) { r.Command("slow", a, "slow").Timeout(time.Minute) }
		answering := s.World.Hazards
		s.World.Hazards = func(_, what string) fake.Fault { return fake.Fault{Lost: what == "run slow"} }
		began := time.Now()
		require.Equal(t, output.ExitUndecided, s.run(call{list: list}).status)
		require.InDelta(t, 70, time.Since(began).Seconds(), 10)
		s.World.Hazards = answering
		s.mustRun(call{list: list})
		require.Len(t, s.log, 1)
	})
}

func TestRebootOfASharedHostIsRefused(t *testing.T) {
	testenv.Slow(t)
	rows := map[string]func(r *runbook.Runbook){
		"alone": func(r *runbook.Runbook) { r.Reboot(b) },
		"after a command": func(r *runbook.Runbook) {
			r.WhileStopped(b, func() {
				r.Command("patch", b, "patch")
				r.Reboot(b)
			})
		},
		"after another host": func(r *runbook.Runbook) {
			r.Reboot(a)
			r.Reboot(b)
		},
	}
	for name, list := range rows {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(s *site) {
				s.World.Machines[b].AddOtherMember("/opt/other/etcd")
				s.mustRefuse(call{list: list}, safeguard.SharedHost, "a reboot also stops the member")
				require.Empty(t, s.stopped())
				s.mustRun(call{list: list, waive: []string{safeguard.OnHost(safeguard.SharedHost, b)}})
				require.Contains(t, s.log, "reboot "+b)
			})
		})
	}
}

func TestRebootOfADatabaseHostWithAnotherEtcdIsRefused(t *testing.T) {
	testenv.Slow(t)
	host := fake.PgHosts[0]
	rows := map[string]func(r *runbook.Runbook){
		"alone": func(r *runbook.Runbook) { r.Reboot(host) },
		"after another host": func(r *runbook.Runbook) {
			r.Reboot(a)
			r.Reboot(host)
		},
	}
	for name, list := range rows {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3)
				s := newSite(g)
				s.World.Machines[host].OtherEtcdUnit = fake.OtherUnit
				s.mustRefuse(call{list: list}, safeguard.SharedHost, "another cluster in "+fake.OtherUnit)
				s.mustRun(call{list: func(r *runbook.Runbook) { r.Command("patch", host, "patch") }})
				s.mustRun(call{list: list, waive: []string{safeguard.OnHost(safeguard.SharedHost, host)}})
				require.Contains(t, s.log, "reboot "+host)
			})
		})
	}
}

// The journal fails before the first part of the second run has had its turn.
func TestFullJournalBeforeTheStartOfAMember(t *testing.T) {
	onSite(t, func(s *site) {
		book := call{list: func(r *runbook.Runbook) {
			copyAndSwitch(r)
			r.Command("announce", a, "announce")
		}}
		s.killAt(book, plan.StepStart, "began")
		op, p := s.prepare(book)
		full := errors.New("no space left on device")
		working := op.Journal(p)
		op.Runner.Journal = journal.JournalFunc(func(rec journal.Record) error {
			if strings.Contains(rec.Detail, "part 1 of 2") {
				return full
			}
			return working.Append(rec)
		})
		_, err := op.Runner.Do(s.T.Context(), p)
		require.NoError(t, op.Site.Close())
		require.ErrorIs(t, err, full)
		require.Empty(t, s.stopped())
	})
}
