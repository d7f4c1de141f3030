package runbook_test

import (
	"errors"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/runbook"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// silenced is copyAndSwitch with two steps of Finally, of which one depends on an argument.
func (s *site) silenced(name, resume string) call {
	return call{args: []string{name}, resume: resume, list: func(r *runbook.Runbook) {
		name := r.Arg("NAME", "")
		copyAndSwitch(r)
		r.Finally(func() {
			r.Local("unsilence", s.function("unsilence "+name))
			r.Command("undrain", b, "undrain")
		})
	}}
}

var wholeFinally = []string{"unsilence x", "undrain beside etcd " + b}

// killInBlock leaves the member on b stopped.
func (s *site) killInBlock() {
	s.killAt(s.silenced("x", ""), "switch", "began")
	s.Settle()
	s.takeLog()
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

func TestFinallyNeedsTheArgumentsOfItsRun(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s *site) {
		s.killInBlock()
		for _, resume := range []string{"", "abandon", "start-over"} {
			s.mustRefuse(s.silenced("y", resume), safeguard.RunbookRecord, "book x -resume=abandon")
		}
		s.mustRun(s.silenced("x", "abandon"))
		require.Equal(t, wholeFinally, s.takeLog())

		s.failing["switch "+b] = true
		s.mustFail(s.silenced("x", ""))
		s.takeLog()
		s.mustRun(s.silenced("y", "abandon"))
		require.Empty(t, s.log, "the failed run has taken its Finally")
	})
}

func TestFinallyWithoutAReadableRecord(t *testing.T) {
	testenv.Slow(t)
	rows := map[string]func(s *site) func() *fake.Operator{
		"damaged": func(s *site) func() *fake.Operator {
			s.killInBlock()
			require.NoError(t, os.WriteFile(s.Operator().Site.StateDir().RunbookPath("book"), []byte("{"), 0o600))
			return s.Operator
		},
		"on another admin host": func(s *site) func() *fake.Operator {
			other := s.otherAdmin()
			s.killInBlock()
			return other
		},
	}
	for name, loseRecord := range rows {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(s *site) {
				admin := loseRecord(s)
				wrong, right := s.silenced("y", "abandon"), s.silenced("x", "abandon")
				wrong.admin = admin()
				s.mustRefuse(wrong, safeguard.RunbookRecord, "book x -resume=abandon")
				right.admin = admin()
				o := s.mustRun(right)
				require.Equal(t, []string{"unsilence x", "undrain " + b}, s.log)
				require.Contains(t, o.text, "NOT safe to walk away", "the member is still stopped")
			})
		})
	}
}

// Another admin host has no record, and a command line without the switch lists no step of Finally.
func TestFinallyUnderASwitchIsNotSkipped(t *testing.T) {
	onSite(t, func(s *site) {
		list := func(r *runbook.Runbook) {
			silences := r.Switch("silence", "")
			copyAndSwitch(r)
			if silences {
				r.Finally(func() { r.Local("unsilence", s.function("unsilence")) })
			}
		}
		other := s.otherAdmin()
		s.killAt(call{list: list, switches: []string{"silence"}}, "switch", "began")
		s.Settle()
		s.mustRefuse(call{list: list, resume: "abandon", admin: other()}, safeguard.RunbookRecord, "book -silence=true -resume=abandon")
	})
}

func TestFinallyThatCannotBeTakenIsForgottenOnRequest(t *testing.T) {
	onSite(t, func(s *site) {
		s.killInBlock()
		withoutFinally := call{args: []string{"x"}, resume: "abandon", list: withArgument}
		s.mustRefuse(withoutFinally, safeguard.RunbookRecord, "book x -resume=forget")
		s.failing["unsilence x"] = true
		require.Contains(t, oneLine(s.mustFail(s.silenced("x", "abandon")).text), "book x -resume=forget")
		s.takeLog()
		o := s.mustRun(s.silenced("x", "forget"))
		require.Empty(t, s.log)
		require.Regexp(t, "Next: take the steps of Finally by hand.*unsilence.*undrain", oneLine(o.text))
	})
}

func TestEndingARunAcceptsNoOtherCluster(t *testing.T) {
	testenv.Slow(t)
	const other = 0x1111
	for _, resume := range []string{"", "abandon", "forget", "start-over"} {
		onSite(t, func(s *site) {
			s.killInBlock()
			dir := s.Operator().Site.StateDir()
			require.NoError(t, dir.RecordClusterID(other))
			s.run(s.silenced("x", resume))
			require.EqualValues(t, other, dir.RecordedClusterID(), resume)
		})
	}
	onSite(t, func(s *site) {
		s.killInBlock()
		dir := s.Operator().Site.StateDir()
		record, err := dir.ReadRunbook("book")
		require.NoError(t, err)
		record.Cluster = view.ID(other)
		require.NoError(t, errors.Join(dir.WriteRunbook("book", *record), dir.RecordClusterID(other)))
		require.Equal(t, []string{"abandon"}, offeredBy(s.run(s.silenced("x", "")).text))
		o := s.mustRun(s.silenced("x", "abandon"))
		require.Equal(t, []string{"unsilence x"}, s.log)
		require.Contains(t, oneLine(o.text), `"undrain on `+b+`" is not taken, because this is another cluster`)
		require.EqualValues(t, other, dir.RecordedClusterID())
	})
}

// offeredBy returns the value of -resume in each command for the runbook that a text has.
func offeredBy(text string) (values []string) {
	for _, match := range regexp.MustCompile(`book x(?: -resume=([a-z-]+)|[.;]? [Tt]o )`).FindAllStringSubmatch(strings.ReplaceAll(oneLine(text), "`", ""), -1) {
		values = append(values, match[1])
	}
	return values
}

func TestAdviceWorksAfterTheSiteHasChanged(t *testing.T) {
	testenv.Slow(t)
	rows := map[string]struct {
		change func(s *site)
		offers []string
	}{
		"the member is removed": {func(s *site) { s.Must(membership.RemoveMember{Host: b, Stamp: fake.StampNow()}) }, []string{"abandon"}},
		"the cluster is rebuilt": {func(s *site) {
			s.Must(maintenance.StartMember{Hosts: []string{b}})
			s.Must(lifecycle.DestroyCluster{Stamp: fake.StampNow()})
			s.Must(s.Create())
		}, []string{"abandon"}},
		"a day has passed": {func(*site) { time.Sleep(25 * time.Hour) }, []string{"continue", "abandon"}},
	}
	for name, row := range rows {
		for _, resume := range row.offers {
			t.Run(name+"/"+resume, func(t *testing.T) {
				onSite(t, func(s *site) {
					s.killInBlock()
					row.change(s)
					_, status := s.Status(s.Operator())
					require.Equal(t, row.offers, offeredBy(status), status)
					s.mustRefuse(s.silenced("x", ""), safeguard.RunbookRecord, "book x -resume=abandon")
					s.mustRun(s.silenced("x", resume))
					require.Contains(t, s.log, "unsilence x")
				})
			})
		}
	}
	onSite(t, func(s *site) {
		s.killInBlock()
		s.Must(membership.RemoveMember{Host: b, Stamp: fake.StampNow()})
		for _, resume := range []string{"", "start-over"} {
			s.mustRefuse(s.silenced("x", resume), safeguard.RunbookRecord, "the site has changed")
			require.Equal(t, []string{"abandon"}, offeredBy(s.run(s.silenced("x", resume)).text))
		}
		require.Contains(t, oneLine(s.mustRun(s.silenced("x", "abandon")).text), "the inventory no longer has that host")
	})
}

func TestFullDiskOnTheAdminHostLeavesNoMemberStopped(t *testing.T) {
	testenv.Slow(t)
	for _, id := range []plan.StepID{plan.StepStop, "copy", "switch"} {
		onSite(t, func(s *site) {
			op, p := s.prepare(s.silenced("x", ""))
			working, isFull := op.Journal(p), false
			op.Runner.Journal = journal.JournalFunc(func(rec journal.Record) error {
				if isFull {
					return &fs.PathError{Op: "write", Path: "journal", Err: syscall.ENOSPC}
				}
				return working.Append(rec)
			})
			record := op.Site.StateDir().RunbookPath("book")
			op.Runner.Point = func(at engine.Point) {
				if at.StepID == id && at.State == journal.Answered {
					isFull = true
					require.NoError(t, errors.Join(os.Remove(record), os.Mkdir(record, 0o700))) // no write can replace it
				}
			}
			_, err := op.Runner.Do(s.T.Context(), p)
			require.NoError(t, op.Site.Close())
			require.ErrorIs(t, err, syscall.ENOSPC)
			require.ErrorContains(t, err, "etcd was started again on "+b)
			require.NotContains(t, err.Error(), "Finally has failed")
			require.Empty(t, s.stopped())
			require.Equal(t, wholeFinally, s.log[len(s.log)-2:])
		})
	}
}

func TestProceduresWaitForTheCommandOfAKilledRun(t *testing.T) {
	testenv.Slow(t)
	for after, p := range map[string]plan.Procedure{
		"systemctl start": maintenance.StartMember{Hosts: []string{b}},
		"set aside":       membership.RemoveMember{Host: b, Stamp: "20270101T000000Z"},
	} {
		onSite(t, func(s *site) {
			other := s.otherAdmin()
			s.killInBlock()
			s.PutFile(b, host.CommandLog, "")
			s.World.Sent = nil
			s.MustAs(other(), p)
			sent := strings.Join(s.World.Sent, "\n")
			require.Regexp(t, "(?s)wait until no command runs on "+b+".*"+after, sent)
		})
	}
}

func TestStartWaitsForTheCommandOnAHostThatMissesAQuestion(t *testing.T) {
	onSite(t, func(s *site) {
		other := s.otherAdmin()
		s.killInBlock()
		s.PutFile(b, host.CommandLog, "")
		s.World.Machines[b].FailsGlob = host.CommandLog
		s.World.Sent = nil
		s.MustAs(other(), maintenance.StartMember{Hosts: []string{b}})
		require.Regexp(t, "(?s)wait until no command runs on "+b+".*systemctl start", strings.Join(s.World.Sent, "\n"))
	})
}

func TestFinallyThatDoesSomethingElseDoesNotEndTheRun(t *testing.T) {
	onSite(t, func(s *site) {
		book := func(id, key, resume string) call {
			return call{resume: resume, list: func(r *runbook.Runbook) {
				s.twoFunctions(r)
				r.Finally(func() { r.Command(id, b, "undrain", key) })
			}}
		}
		s.killAt(book("undrain", "x", ""), "second", "began")
		for _, resume := range []string{"abandon", "start-over"} {
			s.mustRefuse(book("undrain", "y", resume), safeguard.RunbookRecord, "no longer in the list")
			s.mustRefuse(book("other", "x", resume), safeguard.RunbookRecord, "no longer in the list")
		}
	})
}

func TestRunThatIsGivenUpHasNotReachedItsGoal(t *testing.T) {
	for _, resume := range []string{"abandon", "forget"} {
		onSite(t, func(s *site) {
			s.killAt(call{list: s.twoFunctions}, "second", "began")
			giveUp := call{list: s.twoFunctions, resume: resume}
			require.Contains(t, s.mustRun(giveUp).text, "Safe to walk away: the unfinished run is given up.\n")
			require.Contains(t, s.mustRun(giveUp).text, "Safe to walk away: there was no unfinished run.\n")
			require.Contains(t, s.mustRun(call{list: s.twoFunctions}).text, "Safe to walk away: the goal is reached.\n")
		})
	}
}
