package runbook_test

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/runbook"
)

const freezeKey = "/ops/freeze"

// mustStopAtCheck requires that a check ends a run, which may have made changes before.
func (s *site) mustStopAtCheck(cl call, name string) {
	s.T.Helper()
	o := s.run(cl)
	require.ErrorContains(s.T, o.err, "refused by safeguard "+name, o.op.Transcript())
}

func TestCheckPassesOverAnEmptyBlock(t *testing.T) {
	onSite(t, func(s *site) {
		s.put(freezeKey, "", 0)
		s.mustRefuse(call{list: func(r *runbook.Runbook) {
			r.Require(runbook.NoKeys(freezeKey))
			r.WhileStopped(b, func() {})
			r.Command("patch", b, "patch")
		}}, "no-keys", freezeKey)
	})
}

// The check holds when the run begins, and no longer when its turn comes.
func TestCheckPassesOverAStepWithNothingToDo(t *testing.T) {
	testenv.Slow(t)
	rows := map[string]func(r *runbook.Runbook){
		"the steps are planned together": func(*runbook.Runbook) {},
		"the step begins a later part": func(r *runbook.Runbook) {
			r.WhileStopped(a, func() { r.Put("/ops/stopped", "once") })
		},
	}
	for name, between := range rows {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(s *site) {
				book := call{list: func(r *runbook.Runbook) {
					r.Put(freezeKey, "")
					between(r)
					r.Require(runbook.NoKeys(freezeKey))
					r.Put("/ops/busy", "yes")
					r.Command("patch", b, "patch")
				}}
				s.put("/ops/busy", "yes", 0)
				s.mustStopAtCheck(book, "no-keys")
				s.mustRefuse(book, "no-keys", freezeKey) // a second run does not get past it either
				require.Empty(t, s.log)

				delete(s.Etcd().Keys, freezeKey)
				s.mustRun(book)
				require.Equal(t, []string{"patch beside etcd " + b}, s.log)
			})
		})
	}
}

func TestCheckPassesOverAProcedureWithNothingToDo(t *testing.T) {
	onSite(t, func(s *site) {
		book := call{list: func(r *runbook.Runbook) {
			r.Put(freezeKey, "")
			r.Require(runbook.NoKeys(freezeKey))
			r.Run("startMember", b)
			r.Command("patch", b, "patch")
		}}
		s.mustStopAtCheck(book, "no-keys")
		s.mustRefuse(book, "no-keys", freezeKey) // a second run does not get past it either
		require.Empty(t, s.log)
	})
}

func TestCheckEndsWithAProcedureThatActs(t *testing.T) {
	onSite(t, func(s *site) {
		s.StopEtcd(b)
		isStopped := func(context.Context, runbook.State) error {
			if len(s.stopped()) == 0 {
				return errors.New("every member runs")
			}
			return nil
		}
		s.mustRun(call{list: func(r *runbook.Runbook) {
			r.Require(runbook.Check{Name: "is-stopped", Holds: isStopped})
			r.Run("startMember", b)
			r.Command("patch", b, "patch")
		}})
		require.Len(t, s.log, 1)
	})
}

func TestCheckEndsWithTheStepThatMakesItFail(t *testing.T) {
	book := call{list: func(r *runbook.Runbook) {
		r.Require(runbook.NoKeys(freezeKey))
		r.Put(freezeKey, "by this run")
		r.Command("patch", b, "patch")
	}}
	rows := map[string]func(s *site){
		"in one run":                func(*site) {},
		"after a kill in that step": func(s *site) { s.killAt(book, "put", "sent") },
		"after a kill in the next":  func(s *site) { s.killAt(book, "patch", "began") },
	}
	for name, interrupt := range rows {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(s *site) {
				interrupt(s)
				s.mustRun(book)
				require.Len(t, s.log, 1)
			})
		})
	}
}

// The runbook's first step makes the check fail.
func TestCheckIsRepeatedBeforeHarmfulSteps(t *testing.T) {
	testenv.Slow(t)
	patch := func(host string) func(*runbook.Runbook) {
		return func(r *runbook.Runbook) {
			r.Put(freezeKey, "")
			r.WhileStopped(host, func() { r.Command("patch", host, "patch") })
		}
	}
	deleteKeys := func(prefix string) func(*runbook.Runbook) {
		return func(r *runbook.Runbook) {
			r.Put(freezeKey+"/now", "")
			r.DeletePrefix(prefix)
		}
	}
	rows := map[string]struct {
		steps      func(*runbook.Runbook)
		isRepeated bool
	}{
		"a stop on its host":     {patch(b), true},
		"a stop on another host": {patch(a), false},
		"a reboot of its host": {func(r *runbook.Runbook) {
			r.WhileStopped(b, func() {
				r.Put(freezeKey, "")
				r.Reboot(b)
			})
		}, true},
		"a deletion of its keys and others": {deleteKeys("/ops/"), true},
		"a deletion of some of its keys":    {deleteKeys(freezeKey + "/"), true},
		"a deletion of other keys":          {deleteKeys("/other/"), false},
	}
	for name, row := range rows {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(s *site) {
				s.put("/other/key", "", 0)
				book := call{list: func(r *runbook.Runbook) {
					check := runbook.NoKeys(freezeKey)
					check.Host = b
					r.Require(check)
					row.steps(r)
				}}
				if !row.isRepeated {
					s.mustRun(book)
					return
				}
				s.mustStopAtCheck(book, "no-keys")
				require.Empty(t, s.log)
				require.Empty(t, s.stopped())
			})
		})
	}
}
