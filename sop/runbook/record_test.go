package runbook_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/runbook"
	"github.com/etcdrill/etcdrill/sop/view"
)

// withArgument is copyAndSwitch after a step that uses an argument.
func withArgument(r *runbook.Runbook) {
	r.Command("announce", a, "announce", r.Arg("NAME", ""))
	copyAndSwitch(r)
}

func TestRecordThatDoesNotFitIsRefused(t *testing.T) {
	testenv.Slow(t)
	same := call{list: withArgument, args: []string{"x"}}
	recordPath := func(s *site) string { return s.Operator().Site.StateDir().RunbookPath("book") }
	rows := map[string]struct {
		change func(s *site) call
		says   string
	}{
		"other arguments": {func(*site) call {
			return call{list: withArgument, args: []string{"y"}}
		}, "other arguments is unfinished: book x. That run has left etcd stopped on " + b},
		"another command": {func(*site) call {
			return call{args: same.args, list: func(r *runbook.Runbook) {
				r.Command("announce", a, "shout", r.Arg("NAME", ""))
				copyAndSwitch(r)
			}}
		}, `step 1, "announce on ` + a + `", does something else (record_test.go:`},
		"one more step": {func(*site) call {
			return call{args: same.args, list: func(r *runbook.Runbook) {
				withArgument(r)
				r.Command("more", a, "more")
			}}
		}, "it had 5 steps, and now has 6"},
		"a day has passed": {func(*site) call {
			time.Sleep(25 * time.Hour)
			return same
		}, "-resume=continue"},
	}
	for name, row := range rows {
		for _, resume := range []string{"start-over", "abandon"} {
			t.Run(name+"/"+resume, func(t *testing.T) {
				onSite(t, func(s *site) {
					s.killAt(same, "switch", "began")
					next := row.change(s)
					s.mustRefuse(next, safeguard.RunbookRecord, row.says)
					s.takeLog()
					next.resume = resume
					s.mustRun(next)
					require.Empty(t, s.stopped())
					require.Equal(t, resume == "abandon", len(s.log) == 0, s.log)
					require.Equal(t, resume == "start-over", len(s.log) >= 3, s.log)
				})
			})
		}
	}
	for content, says := range map[string]string{"{": "cannot be read", `{"version":2}`: "it has version 2"} {
		onSite(t, func(s *site) {
			require.NoError(t, os.WriteFile(recordPath(s), []byte(content), 0o600))
			s.mustRefuse(same, safeguard.RunbookRecord, says)
			s.mustRun(call{list: withArgument, args: same.args, resume: "start-over"})
		})
	}
}

func (s *site) twoFunctions(r *runbook.Runbook) {
	r.Local("first", s.function("first"))
	r.Local("second", s.function("second"))
}

func TestOldRecordContinuesOnRequest(t *testing.T) {
	onSite(t, func(s *site) {
		s.mustRefuse(call{list: s.twoFunctions, resume: "continue"}, safeguard.RunbookRecord, "no record")
		s.killAt(call{list: s.twoFunctions}, "second", "began")
		time.Sleep(25 * time.Hour)
		s.mustRun(call{list: s.twoFunctions, resume: "continue"})
		require.Equal(t, []string{"first", "second"}, s.log)
	})
}

func TestRecordOfAnotherClusterIsRefused(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s *site) {
		s.killAt(call{list: s.twoFunctions}, "second", "began")
		s.Must(lifecycle.DestroyCluster{Stamp: fake.StampNow()})
		s.Must(s.Create())
		s.mustRefuse(call{list: s.twoFunctions}, safeguard.RunbookRecord, "was on cluster")
	})
}

func TestTwoAdminHosts(t *testing.T) {
	testenv.Slow(t)
	for _, resume := range []string{"start-over", "abandon"} {
		onSite(t, func(s *site) {
			other := s.otherAdmin()
			s.killAt(call{list: s.twoFunctions}, "second", "began")
			s.Settle() // the lock expires
			s.mustRefuse(call{list: s.twoFunctions, admin: other()}, safeguard.RunbookRecord, "vonng@admin began book")
			s.mustRun(call{list: s.twoFunctions, admin: other(), resume: resume})
			s.mustRefuse(call{list: s.twoFunctions}, safeguard.RunbookRecord, "the record here is outdated")
			s.mustRun(call{list: s.twoFunctions, resume: "abandon"})
		})
	}
}

func TestAbandonLeavesTheRunOfAnotherAdminHost(t *testing.T) {
	onSite(t, func(s *site) {
		other := s.otherAdmin()
		s.killAt(call{list: s.twoFunctions}, "second", "began")
		s.killAt(call{list: s.twoFunctions, admin: other(), resume: "start-over"}, "second", "began")
		s.mustRefuse(call{list: s.twoFunctions}, safeguard.RunbookRecord, "the record here is outdated")
		require.NoError(t, s.run(call{list: s.twoFunctions, resume: "abandon"}).err)
		s.takeLog()
		s.mustRun(call{list: s.twoFunctions, admin: other()})
		require.Equal(t, []string{"second"}, s.log)
	})
}

func TestRunThatEndsDuringTheQuestionIsNotRepeated(t *testing.T) {
	onSite(t, func(s *site) {
		list := func(r *runbook.Runbook) {
			s.twoFunctions(r)
			r.DeletePrefix("/old/")
		}
		s.killAt(call{list: list}, "second", "began")
		op, p := s.prepare(call{list: list})
		op.Runner.Agree = func(plan.Consent) error {
			s.mustRun(call{list: list})
			return nil
		}
		_, err := op.Do(p)
		require.ErrorIs(t, err, engine.ErrPlanChanged)
		require.Equal(t, []string{"first", "second"}, s.log)
	})
}

// The other run fails, so it leaves the key that names the unfinished run. Only the record shows its steps.
func TestRunThatFailsDuringTheQuestionIsNotRepeated(t *testing.T) {
	onSite(t, func(s *site) {
		list := func(r *runbook.Runbook) {
			s.twoFunctions(r)
			r.Local("third", s.function("third"))
			r.DeletePrefix("/old/")
		}
		s.killAt(call{list: list}, "second", "began")
		s.failing["third"] = true
		op, p := s.prepare(call{list: list})
		op.Runner.Agree = func(plan.Consent) error {
			s.mustFail(call{list: list})
			return nil
		}
		_, err := op.Do(p)
		require.ErrorIs(t, err, engine.ErrPlanChanged)
		require.Equal(t, []string{"first", "second", "third"}, s.log)
	})
}

func TestFailedOnceIsNotRepeatedAfterItsMemberHasRun(t *testing.T) {
	onSite(t, func(s *site) {
		convert := call{list: func(r *runbook.Runbook) {
			r.WhileStopped(b, func() { r.Command("convert", b, "convert").Once() })
		}}
		s.failing["convert "+b] = true
		s.mustFail(convert)
		require.Empty(t, s.stopped())
		s.mustRefuse(convert, safeguard.RunbookRecord, "must not run twice")
	})
}

func TestOnce(t *testing.T) {
	for resume, want := range map[string][]string{"repeat-step": {"bill", "after"}, "skip-step": {"after"}} {
		onSite(t, func(s *site) {
			list := func(r *runbook.Runbook) {
				r.Local("bill", s.function("bill")).Once()
				r.Local("after", s.function("after"))
			}
			s.failing["bill"] = true
			s.mustFail(call{list: list})
			s.takeLog()
			clear(s.failing)
			s.mustRefuse(call{list: list}, safeguard.RunbookRecord, "must not run twice")
			s.mustRefuse(call{list: list, resume: "continue"}, safeguard.RunbookRecord, "must not run twice")
			s.mustRun(call{list: list, resume: resume})
			require.Equal(t, want, s.takeLog())

			s.killAt(call{list: list}, "bill", "sent")
			s.mustRun(call{list: list})
			require.Equal(t, []string{"bill", "after"}, s.log, "it is recorded as soon as it has returned")
		})
	}
}

func TestOnceIsNotRepeatedWithItsBlock(t *testing.T) {
	onSite(t, func(s *site) {
		list := func(r *runbook.Runbook) {
			r.WhileStopped(b, func() {
				r.Command("format", b, "format").Once()
				r.Command("mount", b, "mount")
			})
		}
		s.failing["mount "+b] = true
		s.mustFail(call{list: list})
		clear(s.failing)
		s.mustRefuse(call{list: list}, safeguard.RunbookRecord, "has run since a step with Once")
		s.mustRun(call{list: list, resume: "continue"})
		require.Equal(t, []string{"format " + b, "mount " + b, "mount " + b}, s.log)
	})
}

// The files were written by the first release with runbooks, on a cluster with the ID 62943107bb10b005. They must
// stay as they are.
func TestRecordOfVersion1Continues(t *testing.T) {
	onSite(t, func(s *site) {
		read := func(name string) string {
			content, err := os.ReadFile(filepath.Join("testdata", name))
			require.NoError(t, err)
			return strings.ReplaceAll(string(content), "62943107bb10b005", view.ID(s.OnlyID()))
		}
		dir := s.Operator().Site.StateDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir.Path, "runbook.book.etcd"), []byte(read("record-v1.json")), 0o600))
		s.put("/etcdrill/runbooks/book", read("marker-v1.json"), 0)
		s.StopEtcd(a)
		s.mustRun(call{list: patchHosts})
		require.Equal(t, patched(a, c), s.log, "the record has %s as done", b)
	})
}
