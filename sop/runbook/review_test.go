package runbook_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/runbook"
)

// expecting runs a runbook with -expect.
func (s *site) expecting(hash string, cl call) error {
	op, p := s.prepare(cl)
	op.Runner.Expect = hash
	_, err := op.Do(p)
	return err
}

func TestHashCoversTheCodeUntilTheRunHasEnded(t *testing.T) {
	testenv.Slow(t)
	type list = func(r *runbook.Runbook)
	remove := func(key string) list { return func(r *runbook.Runbook) { r.Delete(key) } }
	finally := func(steps list) list { return func(r *runbook.Runbook) { r.Finally(func() { steps(r) }) } }
	restart := func(checks ...runbook.Check) list {
		return func(r *runbook.Runbook) {
			for _, check := range checks {
				r.Require(check)
			}
			r.Run("restart")
		}
	}
	rows := map[string]struct{ reviewed, changed list }{
		"Finally deletes another key": {finally(remove("/a")), finally(remove("/b"))},
		"a step is moved to Finally":  {remove("/a"), finally(remove("/a"))},
		"a check is left out":         {restart(runbook.NoKeys("/freeze")), restart()},
		"a check reads other keys":    {restart(runbook.NoKeys("/freeze")), restart(runbook.NoKeys("/frieze"))},
	}
	for name, row := range rows {
		t.Run(name, func(t *testing.T) {
			onSite(t, func(s *site) {
				endingWith := func(end list) call {
					return call{list: func(r *runbook.Runbook) {
						s.twoFunctions(r)
						r.WhileStopped(b, func() { r.Command("work", b, "work") })
						end(r)
					}}
				}
				reviewed, changed := endingWith(row.reviewed), endingWith(row.changed)
				_, hash := s.review(reviewed)
				require.ErrorIs(t, s.expecting(hash, changed), engine.ErrPlanChanged)
				s.killAt(reviewed, "second", "began")
				s.takeLog()
				require.Error(t, s.expecting(hash, changed))
				require.Empty(t, s.log)
				require.NoError(t, s.expecting(hash, reviewed))
			})
		})
	}
}

func TestHashOfAKilledRunCoversTheSettingsOfEachHost(t *testing.T) {
	onSite(t, func(s *site) {
		dir := filepath.Join(s.Dir, "host_vars")
		require.NoError(t, os.MkdirAll(dir, 0o755))
		setOn := func(name string) {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name+".yml"), []byte("etcd_election_timeout: 2000"), 0o644))
		}
		book := call{list: func(r *runbook.Runbook) {
			s.twoFunctions(r)
			r.Run("reloadConfig", "-settings")
		}}
		setOn(a)
		_, hash := s.review(book)
		s.killAt(book, "second", "began")
		setOn(b)
		require.ErrorIs(t, s.expecting(hash, book), engine.ErrPlanChanged)
	})
}

func TestOutdatedHashIsNotSafeWhileTheKilledRunHasAMemberStopped(t *testing.T) {
	onSite(t, func(s *site) {
		work := call{list: func(r *runbook.Runbook) {
			r.WhileStopped(b, func() { r.Command("work", b, "work") })
		}}
		s.killAt(work, "work", "began")
		op, p := s.prepare(work)
		op.Runner.Expect = "0123456789ab"
		res, err := op.Do(p)
		require.ErrorIs(t, err, engine.ErrPlanChanged)
		ending := strings.Join(strings.Fields(op.Printed(p, res, err)), " ")
		require.Contains(t, ending, "NOT safe to walk away: nothing was changed, but the unfinished run has stopped etcd on "+b)
	})
}
