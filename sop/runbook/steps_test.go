package runbook_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/runbook"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

func (s *site) offboard(r *runbook.Runbook) {
	r.Require(runbook.NoKeys("/service/pg1/members/"))
	r.Run("snapshot", filepath.Join(s.Dir, r.Stamp()+".db"))
	r.Local("announce", s.function("announce"))
	r.DeletePrefix("/service/pg1/")
	r.DeleteUser("pg1")
	r.DeleteRole("pg1")
}

func onboard(r *runbook.Runbook) {
	r.Require(runbook.NoKeys("/service/pg1/"))
	r.AddRole("pg1")
	r.GrantPrefix("pg1", "/service/pg1/", runbook.ReadWrite)
	r.AddUser("pg1", "secrets/pg1")
	r.GrantRole("pg1", "pg1")
	r.Put("/service/pg1/config", "{}")
	r.Put("/service/pg1/history", "[]")
}

func TestOnboardAndOffboard(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("/service/pg10/config", "{}", 0)
		s.killAt(call{list: onboard}, "put", "sent")
		s.mustRun(call{list: onboard})
		password, err := os.ReadFile(filepath.Join(s.Dir, "secrets/pg1"))
		require.NoError(t, err)
		require.Equal(t, &fake.User{Password: strings.TrimSpace(string(password)), Roles: []string{"pg1"}}, s.Etcd().Users["pg1"])
		require.Len(t, s.Etcd().Roles["pg1"], 1)
		require.Contains(t, s.mustRun(call{list: onboard}).text, "nothing to do")

		before := s.Fingerprint()
		pl, v := s.dryRun(call{list: s.offboard})
		require.Contains(t, pl.Summary(v), "all keys below /service/pg1/, which now has 2 keys")
		require.Equal(t, before, s.Fingerprint())
		require.Empty(t, s.log, "a dry run calls no function")

		declining := s.Operator()
		declining.Runner.Agree = nil
		s.mustRefuse(call{list: s.offboard, admin: declining}, safeguard.Consent, "")

		time.Sleep(time.Minute)
		reviewed := s.Operator()
		reviewed.Runner.Expect = pl.Digest(v)
		o := s.mustRun(call{list: s.offboard, admin: reviewed})
		require.Len(t, o.op.Consent, 1)
		require.NotContains(t, s.Etcd().Keys, "/service/pg1/config")
		require.Contains(t, s.Etcd().Keys, "/service/pg10/config")
		require.NotContains(t, s.Etcd().Users, "pg1")
		require.NotContains(t, s.Etcd().Roles, "pg1")
	})
}

func TestMistypedAccountIsRefusedBeforeTheFirstChange(t *testing.T) {
	for missing, grant := range map[string]func(*runbook.Runbook){
		"role reader": func(r *runbook.Runbook) { r.GrantRole("app", "reader") },
		"user ap":     func(r *runbook.Runbook) { r.GrantRole("ap", "app") },
		"role ap":     func(r *runbook.Runbook) { r.GrantPrefix("ap", "/app/", runbook.Read) },
		"role later": func(r *runbook.Runbook) {
			r.GrantRole("app", "later")
			r.AddRole("later")
		},
	} {
		onSite(t, func(s *site) {
			mistyped := call{list: func(r *runbook.Runbook) {
				r.AddRole("app")
				r.AddUser("app", "secrets/app")
				grant(r)
			}}
			pl, v := s.dryRun(mistyped)
			require.Len(t, pl.Objections(v), 1, missing)
			s.mustRefuse(mistyped, safeguard.KnownAccount, "etcd has no "+missing+",")
			require.Empty(t, s.Etcd().Roles)
		})
	}
}

func TestKeysThatComeIntoUseAreNotDeleted(t *testing.T) {
	testenv.Slow(t)
	rows := []struct {
		key       string
		lease     int64
		safeguard string
	}{
		{"/service/pg1/members/node1", 0, "no-keys"},
		{"/service/pg1/leader", 7, safeguard.KeysInUse},
	}
	for _, row := range rows {
		onSite(t, func(s *site) {
			s.put("/service/pg1/config", "{}", 0)
			op, p := s.prepare(call{list: s.offboard})
			op.Runner.Point = func(at engine.Point) {
				if at.StepID == "announce" {
					s.put(row.key, "", row.lease)
				}
			}
			_, err := op.Do(p)
			require.ErrorContains(t, err, "refused by safeguard "+row.safeguard)
			s.mustRefuse(call{list: s.offboard}, row.safeguard, row.key)
			require.Contains(t, s.Etcd().Keys, "/service/pg1/config")
			s.mustRun(call{list: s.offboard, waive: []string{row.safeguard}})
			require.NotContains(t, s.Etcd().Keys, "/service/pg1/config")
		})
	}
}

func TestLoginOfARunningPatroniIsNotDeleted(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		g.GiveClientsLogin("patroni")
		s := newSite(g)
		deleteUser := call{list: func(r *runbook.Runbook) { r.DeleteUser("patroni") }}
		pl, v := s.dryRun(deleteUser)
		require.Empty(t, pl.Objections(v), "without authentication, no client needs its user")

		g.MustAs(g.AsRoot(), auth.EnableAuth{})
		deleteUser.admin = g.AsRoot()
		s.mustRefuse(deleteUser, safeguard.LoginInUse, "logs in as patroni")
		deleteRole := call{list: func(r *runbook.Runbook) { r.DeleteRole("patroni") }, admin: g.AsRoot()}
		s.mustRefuse(deleteRole, safeguard.LoginInUse, "logs in as patroni")
		grantRead := call{list: func(r *runbook.Runbook) { r.GrantPrefix("patroni", "/pg/", runbook.Read) }, admin: g.AsRoot()}
		s.mustRefuse(grantRead, safeguard.LoginInUse, "logs in as patroni")

		for _, name := range fake.PgHosts {
			g.World.Machines[name].Reach = false
		}
		deleteUser.admin = g.AsRoot()
		s.mustRefuse(deleteUser, safeguard.LoginInUse, "cannot be reached")
	})
}

func TestConditionOfALaterStepSaysNothing(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("/app/mode", "on", 0)
		o := s.mustRun(call{list: func(r *runbook.Runbook) {
			r.DeletePrefix("/empty/")
			r.DeletePrefix("/app/")
			r.Put("/app/mode", "on")
			r.Put("/tmp/a", "")
			r.DeletePrefix("/tmp/")
		}})
		require.Contains(t, s.Etcd().Keys, "/app/mode")
		require.NotContains(t, s.Etcd().Keys, "/tmp/a")
		shown := strings.Join(o.op.Consent[0].Lines(), "\n")
		require.Contains(t, shown, "/tmp/, which now has 0 keys")
		require.NotContains(t, shown, "/empty/")
	})
}

func TestBuiltInProceduresRunInTurnUnderOneLock(t *testing.T) {
	onSite(t, func(s *site) {
		list := func(r *runbook.Runbook) {
			r.Run("snapshot", filepath.Join(s.Dir, "before.db"))
			r.Run("moveLeader", "-to="+a)
			r.Run("restart")
			r.Local("report", s.function("report"))
		}
		pl, v := s.dryRun(call{list: list})
		require.Contains(t, pl.Summary(v), "restarts: etcd on ")
		require.NotContains(t, pl.Summary(v), "not planned")

		s.killAt(call{list: list}, plan.StepRestart, "answered")
		s.Settle()
		op, p := s.prepare(call{list: list})
		leases := map[int64]bool{}
		op.Runner.Point = func(engine.Point) { leases[s.Etcd().Keys[view.LockKey].GetLease()] = true }
		_, err := op.Do(p)
		require.NoError(t, err, op.Transcript())
		require.Len(t, leases, 1)
		require.NotContains(t, leases, int64(0))
		require.Equal(t, 3, strings.Count(strings.Join(s.World.Sent, "\n"), "systemctl restart"), "each member restarts once")

		var runs []string
		for _, run := range op.Site.StateDir().History().OfCluster(0) {
			runs = append(runs, fmt.Sprint(run[0].Procedure, " ", journal.HasFinished(run)))
		}
		require.Equal(t, []string{"restart false", "book true", "restart true"}, runs[len(runs)-3:])
	})
}

func TestStepsDuringAPlannedOutage(t *testing.T) {
	onSite(t, func(s *site) {
		list := func(r *runbook.Runbook) {
			r.Run("stopCluster")
			r.Command("rewire", a, "rewire")
			r.Run("startCluster")
			r.Put("/outage", "over")
		}
		s.killAt(call{list: list}, "rewire", "began")
		s.mustRun(call{list: list})
		require.Equal(t, []string{"rewire " + a}, s.log)
		require.Contains(t, s.Etcd().Keys, "/outage")
	})
}

func TestRebootDuringAPlannedOutage(t *testing.T) {
	onSite(t, func(s *site) {
		o := s.run(call{list: func(r *runbook.Runbook) {
			r.Run("stopCluster")
			r.Reboot(a)
			r.Run("startCluster")
		}})
		require.NoError(t, o.err, o.op.Transcript())
		require.Equal(t, []string{"reboot " + a}, s.log)
		require.Empty(t, s.stopped())
	})
}

func TestRefusedProcedureLeavesNoRecord(t *testing.T) {
	onSite(t, func(s *site) {
		file := filepath.Join(s.Dir, "taken.db")
		require.NoError(t, os.WriteFile(file, nil, 0o600))
		s.mustRefuse(call{list: func(r *runbook.Runbook) {
			r.Run("snapshot", file)
			r.Put("/a", "b")
			r.Finally(func() { r.Local("report", s.function("report")) })
		}}, safeguard.NoOverwriting, "already exists")
		require.Empty(t, s.Operator().Site.StateDir().RunbookNames())
	})
}

func TestFinally(t *testing.T) {
	onSite(t, func(s *site) {
		work := func(context.Context, *clientv3.Client) error { panic("a bug") }
		list := func(r *runbook.Runbook) {
			r.Local("silence", s.function("silence")).EveryRun()
			r.Local("announce", s.function("announce"))
			r.Etcd("work", work)
			r.Finally(func() {
				r.Local("unsilence", s.function("unsilence"))
				r.Local("report", s.function("report"))
			})
		}
		require.ErrorContains(t, s.mustFail(call{list: list}).err, "panicked at steps_test.go")
		require.Equal(t, []string{"silence", "announce", "unsilence", "report"}, s.takeLog())

		work = func(context.Context, *clientv3.Client) error { return s.did("work") }
		s.failing["unsilence"] = true
		s.mustFail(call{list: list})
		require.Equal(t, []string{"silence", "work", "unsilence", "report"}, s.takeLog())

		clear(s.failing)
		s.mustRun(call{list: list})
		require.Equal(t, []string{"unsilence", "report"}, s.takeLog(), "only Finally was left")

		s.killAt(call{list: list}, "work", "began")
		s.mustRun(call{list: list, resume: "abandon"})
		require.Equal(t, []string{"silence", "announce", "unsilence", "report"}, s.takeLog())

		work = func(context.Context, *clientv3.Client) error {
			s.StopEtcd(a, b)
			return errors.New("the quorum is lost")
		}
		s.mustFail(call{list: list})
		require.Equal(t, []string{"silence", "announce", "unsilence", "report"}, s.takeLog())
	})
}

func TestWaitFor(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s *site) {
		s.put("/jobs/1", "", 0)
		list := func(r *runbook.Runbook) {
			r.Local("drain", s.function("drain"))
			r.WaitFor(runbook.NoKeys("/jobs/")).Timeout(time.Minute)
			r.Put("/jobs/2", "")
		}
		began := time.Now()
		require.ErrorContains(t, s.mustFail(call{list: list}).err, "/jobs/ has 1 key")
		require.InDelta(t, 60, time.Since(began).Seconds(), 5)
		require.NotContains(t, s.Etcd().Keys, "/jobs/2")

		time.AfterFunc(30*time.Second, func() {
			s.World.Mu.Lock()
			defer s.World.Mu.Unlock()
			delete(s.World.Clusters[s.OnlyID()].Keys, "/jobs/1")
		})
		s.mustRun(call{list: list})
		require.Contains(t, s.Etcd().Keys, "/jobs/2")
		require.Equal(t, []string{"drain"}, s.log)
	})
}

func TestOwnCheckReadsKeysAndUsers(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("/freeze", "audit", 0)
		s.Etcd().Users["auditor"] = &fake.User{}
		list := func(r *runbook.Runbook) {
			r.Require(runbook.Check{Name: "no-freeze", Prefix: "/freeze", Holds: func(_ context.Context, state runbook.State) error {
				return fmt.Errorf("frozen for an %s, with %d user", state.Keys["/freeze"], len(state.Users()))
			}})
			r.Run("restart")
		}
		s.mustRefuse(call{list: list, waive: []string{"no-freeze"}}, "no-freeze", "frozen for an audit, with 1 user")
	})
}

func TestValuesStayText(t *testing.T) {
	onSite(t, func(s *site) {
		s.mustRun(call{args: []string{"$(reboot)"}, list: func(r *runbook.Runbook) {
			r.Shell("greet", a, `echo "$1"`, r.Arg("NAME", ""))
			r.WriteFile(a, "/etc/motd", r.Arg("NAME", ""), "root:root", 0o644)
		}})
		require.Equal(t, []string{`sh -c 'echo "$1"' sh '$(reboot)' beside etcd ` + a}, s.log)
		require.Equal(t, "$(reboot)", s.FileOn(a, "/etc/motd"))
	})
}

func TestMistakesComeBeforeTheFirstChange(t *testing.T) {
	rows := map[string]func(r *runbook.Runbook){
		"has the ID first too":             func(r *runbook.Runbook) { r.Command("first", b, "true") },
		`step ID "Patch it" is invalid`:    func(r *runbook.Runbook) { r.Command("Patch it", a, "true") },
		`no host "10.10.10.111"`:           func(r *runbook.Runbook) { r.Reboot("10.10.10.111") },
		`no host "db1"`:                    func(r *runbook.Runbook) { r.Require(runbook.NoPrimaryOn("db1")) },
		`no PostgreSQL cluster "pg9"`:      func(r *runbook.Runbook) { r.DatabaseHosts("pg9") },
		"must end with a slash":            func(r *runbook.Runbook) { r.DeletePrefix("/service/pg1") },
		"etcdrill's own keys":              func(r *runbook.Runbook) { r.DeletePrefix("/") },
		"is root":                          func(r *runbook.Runbook) { r.DeleteUser("root") },
		"defrg":                            func(r *runbook.Runbook) { r.Run("defrg") },
		"status is not a procedure":        func(r *runbook.Runbook) { r.Run("status") },
		"-plan applies to the whole run":   func(r *runbook.Runbook) { r.Run("defrag", "-plan") },
		"Run cannot be inside":             func(r *runbook.Runbook) { r.WhileStopped(a, func() { r.Run("defrag") }) },
		"WhileStopped cannot be inside":    func(r *runbook.Runbook) { r.WhileStopped(a, func() { r.WhileStopped(b, nil) }) },
		"cannot be rebooted while":         func(r *runbook.Runbook) { r.WhileStopped(a, func() { r.Reboot(b) }) },
		"Once is for":                      func(r *runbook.Runbook) { r.Put("/a", "").Once() },
		"that is not in Finally":           func(r *runbook.Runbook) { r.Finally(func() { r.Command("undo", a, "undo").Once() }) },
		`the key "" is empty`:              func(r *runbook.Runbook) { r.Delete("") },
		"has no function Holds":            func(r *runbook.Runbook) { r.Require(runbook.Check{Name: "empty"}) },
		"panicked: runtime error: index":   func(r *runbook.Runbook) { r.Reboot(r.Members()[5]) },
		"write user:group":                 func(r *runbook.Runbook) { r.WriteFile(a, "/etc/motd", "", "root", 0o644) },
		"is declared under a condition":    func(r *runbook.Runbook) { _ = r.Members()[0] == a && r.Switch("force", "") },
		"write an absolute one, without .": func(r *runbook.Runbook) { r.WriteFile(a, "/etc/a/../passwd", "", "root:root", 0o644) },
	}
	onSite(t, func(s *site) {
		for says, mistake := range rows {
			o := s.run(call{list: func(r *runbook.Runbook) {
				r.Command("first", a, "first")
				mistake(r)
			}})
			require.Equal(t, output.ExitUsage, o.status, says)
			require.NotContains(t, o.text, "Go on:", "the same command has the same mistake")
			require.ErrorContains(t, o.err, says)
			require.Regexp(t, `^steps_test\.go:\d+: mistake in runbook book: `, o.err.Error())
		}
		o := s.run(call{list: func(r *runbook.Runbook) { r.Reject("%q is no name", "x y") }})
		require.Equal(t, output.ExitUsage, o.status)
		require.EqualError(t, o.err, `book: "x y" is no name`)
		require.Empty(t, s.log)
	})
}

func TestDeclarationComesFromTheList(t *testing.T) {
	target := runbook.New("book", "is a test", func(r *runbook.Runbook) {
		cluster := r.Arg("CLUSTER", "its name")
		if !strings.HasPrefix(cluster, "pg-") {
			r.Reject("no cluster")
		}
		r.Option("ticket", "none", "the ticket")
		if r.Switch("backup", "save one") {
			r.Run("snapshot", "s.db")
		}
		for _, host := range r.DatabaseHosts(cluster) {
			if r.RunsPrimary(host) {
				r.Command("switch-over", host, "true")
			} else {
				r.Require(runbook.NoPrimaryOn(host))
				r.Reboot(host)
			}
		}
	})
	require.Equal(t, []string{"CLUSTER"}, target.Args)
	require.Equal(t, []sop.TargetOption{{Name: "ticket", Help: "the ticket (none)"}, {Name: "backup", Help: "save one", IsSwitch: true}}, target.Options)
	require.Equal(t, []plan.StepID{"transfer-leader", "stop", "reboot", "start", "switch-over"}, target.Steps)
	require.Equal(t, "not-primary", target.Safeguards[0].Name)
	require.Equal(t, []string{"snapshot"}, target.Runbook.Calls)
}

func TestRehearsalLeavesProductionAlone(t *testing.T) {
	onSite(t, func(s *site) {
		production := t.TempDir()
		s.put("/service/pg1/leader", "secret", 7)
		s.put("/other/key", "secret", 0)
		s.put("/unread/key", "secret", 0)
		s.Etcd().Users["pg1"] = &fake.User{Password: "secret", Roles: []string{"app"}}
		op, p := s.prepare(call{list: func(r *runbook.Runbook) {
			r.Keys("/service/")
			r.Run("snapshot", filepath.Join(production, "backup.db"))
			r.AddUser("pg2", filepath.Join(production, "password"))
			r.Local("page", s.function("page"))
			r.Local("log", s.function("log")).InRehearsals().Reads("/other/")
		}})
		book := p.(target.RunningRunbook)
		book.Rehearse(target.TwinAnswers{})
		_, err := op.Runner.Preflight(s.T.Context(), p)
		require.NoError(t, err)
		data, err := book.ReadForTwin(s.T.Context())
		require.NoError(t, err)
		require.Equal(t, map[string]target.TwinKey{"/service/pg1/leader": {HasLease: true}, "/other/key": {}}, data.Keys)
		require.Equal(t, map[string][]string{"pg1": {"app"}}, data.Users)
		require.NotContains(t, fmt.Sprint(data), "secret")

		_, err = op.Do(p)
		require.NoError(t, err)
		require.Equal(t, []string{"log"}, s.log)
		written, err := os.ReadDir(production)
		require.NoError(t, err)
		require.Empty(t, written)
	})
}

func TestTwinTakesProductionsAnswerAboutValues(t *testing.T) {
	hasValue := func(name, key, value string) runbook.Check {
		return runbook.Check{Name: name, Prefix: key, Holds: func(_ context.Context, s runbook.State) error {
			if s.Keys[key] != value {
				return errors.New("it has another value")
			}
			return nil
		}}
	}
	for _, c := range []struct {
		name, onProduction, wanted string
		isRefused                  bool
	}{
		{"it holds only with the value", "open", "open", false},
		{"it fails only with the value", "frozen", "", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			onSite(t, func(s *site) {
				book := call{list: func(r *runbook.Runbook) {
					r.Require(hasValue("state", "/flag/state", c.wanted))
					r.Command("switch", a, "switch")
					r.WaitFor(hasValue("acked", "/flag/ack", "yes"))
				}}
				s.put("/flag/state", c.onProduction, 0)
				op, p := s.prepare(book)
				_, _, err := op.Runner.Explain(s.T.Context(), p)
				require.NoError(t, err)
				data, err := p.(target.RunningRunbook).ReadForTwin(s.T.Context())
				require.NoError(t, err)
				require.Len(t, data.Limits, 2, "the report names the check and the wait")

				s.put("/flag/state", "", 0) // as in a twin
				op, p = s.prepare(book)
				p.(target.RunningRunbook).Rehearse(data.Answers)
				_, err = op.Do(p)
				require.Equal(t, c.isRefused, errors.Is(err, plan.ErrRefused), "%v", err)
				require.Equal(t, c.isRefused, err != nil, "%v", err)
			})
		})
	}
}

// Both checks have the same name and prefix, and only one of them depends on a value.
func TestTwinIsRefusedIfOneCheckOfALoopFails(t *testing.T) {
	for _, hosts := range [][]string{{a, b}, {b, a}} {
		onSite(t, func(s *site) {
			book := call{list: func(r *runbook.Runbook) {
				for _, host := range hosts {
					isDrained := func(_ context.Context, s runbook.State) error {
						if s.Keys["/drained/"+host] != "yes" {
							return errors.New("it is not drained")
						}
						return nil
					}
					r.Require(runbook.Check{Name: "drained", Prefix: "/drained/", Host: host, Holds: isDrained})
					r.Command("patch", host, "patch")
				}
			}}
			s.put("/drained/"+a, "yes", 0)
			op, p := s.prepare(book)
			_, _, err := op.Runner.Explain(s.T.Context(), p)
			require.NoError(t, err)
			data, err := p.(target.RunningRunbook).ReadForTwin(s.T.Context())
			require.NoError(t, err)

			s.put("/drained/"+a, "", 0) // as in a twin
			op, p = s.prepare(book)
			p.(target.RunningRunbook).Rehearse(data.Answers)
			_, err = op.Do(p)
			require.ErrorIs(t, err, plan.ErrRefused)
		})
	}
}

func TestReviewCoversLaterSteps(t *testing.T) {
	onSite(t, func(s *site) {
		digest := func(keep, content string) string {
			pl, v := s.dryRun(call{list: func(r *runbook.Runbook) {
				r.WriteFile(a, "/etc/motd", content, "root:root", 0o644)
				r.Run("compact", "-keep="+keep)
			}})
			return pl.Digest(v)
		}
		require.Equal(t, digest("1000", "hello"), digest("1000", "hello"))
		require.NotEqual(t, digest("1000", "hello"), digest("1", "hello"))
		require.NotEqual(t, digest("1000", "hello"), digest("1000", "bye"))
	})
}
