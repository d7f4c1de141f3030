package runbook_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/runbook"
	"github.com/etcdrill/etcdrill/sop/target"
)

func (s *site) putMany(prefix string, count int) {
	for i := range count {
		s.put(fmt.Sprintf("%s%05d", prefix, i), "value", 0)
	}
}

// twinData returns what a rehearsal would read from this site.
func (s *site) twinData(cl call) target.TwinData {
	s.T.Helper()
	op, p := s.prepare(cl)
	_, _, err := op.Runner.Explain(s.T.Context(), p)
	require.NoError(s.T, err)
	data, err := p.(target.RunningRunbook).ReadForTwin(s.T.Context())
	require.NoError(s.T, err)
	return data
}

func TestLeaseIsFoundOnAnyPage(t *testing.T) {
	onSite(t, func(s *site) {
		s.putMany("/big/", 600)
		s.put("/big/last", "value", 7)
		s.mustRefuse(call{list: func(r *runbook.Runbook) { r.DeletePrefix("/big/") }}, "keys-in-use", "keeps /big/last")
	})
}

func TestNoKeysCountsWhatItDoesNotRead(t *testing.T) {
	onSite(t, func(s *site) {
		s.putMany("/big/", 600)
		book := call{list: func(r *runbook.Runbook) {
			r.Require(runbook.NoKeys("/big/"))
			r.Put("/flag", "on")
		}}
		s.mustRefuse(book, "no-keys", "has 600 keys: /big/00000,")
		s.mustRefuse(book, "no-keys", "/big/00007 and 592 more")
	})
}

func TestDeleteTakesOneKeyWithoutALease(t *testing.T) {
	onSite(t, func(s *site) {
		book := call{list: func(r *runbook.Runbook) { r.Delete("/ops/flag") }}
		s.put("/ops/flag", "on", 7)
		s.put("/ops/flags", "on", 8)
		s.mustRefuse(book, "keys-in-use", "keeps /ops/flag")

		s.put("/ops/flag", "on", 0)
		s.mustRun(book)
		require.NotContains(t, s.Etcd().Keys, "/ops/flag")
		require.Contains(t, s.Etcd().Keys, "/ops/flags")
		revision := s.Etcd().Revision
		s.mustRun(book)
		require.Equal(t, revision, s.Etcd().Revision, "a second run has nothing to do")
	})
}

func TestHasValue(t *testing.T) {
	onSite(t, func(s *site) {
		book := func(value string) call {
			return call{list: func(r *runbook.Runbook) {
				r.Require(runbook.HasValue("/ops/window", value))
				r.Local("work", s.function("work"))
			}}
		}
		s.put("/ops/windows", "open", 0)
		s.mustRefuse(book("open"), "has-value", "does not exist")
		s.mustRefuse(book(""), "has-value", "does not exist")
		s.put("/ops/window", "secret", 0)
		s.mustRefuse(book("open"), "has-value", `has another value than "open"`)
		require.NotContains(t, s.run(book("open")).text, "secret")
		s.put("/ops/window", "open", 0)
		s.mustRun(book("open"))
	})
}

func TestTwinGetsWhatTheStepsNeed(t *testing.T) {
	onSite(t, func(s *site) {
		spare := fake.Hosts[3]
		s.put("/ops/same", "on", 0)
		s.put("/ops/other", "secret", 0)
		data := s.twinData(call{list: func(r *runbook.Runbook) {
			r.Put("/ops/same", "on")
			r.Put("/ops/other", "on")
			r.Run("replaceMember", a, spare)
			r.Run("compact", "-keep=10")
		}})
		require.Equal(t, []string{spare}, data.Hosts)
		require.Equal(t, [][]string{{"replaceMember", a, spare}, {"compact", "-keep=10"}}, data.Calls)
		require.Equal(t, map[string]target.TwinKey{"/ops/same": {Value: "on"}}, data.Keys)
	})
}

// In the container lab, the hosts have other addresses than the runbook's code says.
func TestTwinRenamesTheHostsInTheCode(t *testing.T) {
	onSite(t, func(s *site) {
		const inProduction = "192.0.2.1"
		op, p := s.prepare(call{list: func(r *runbook.Runbook) {
			r.Require(runbook.NoPrimaryOn(inProduction))
			r.WhileStopped(inProduction, func() { r.Command("patch", inProduction, "patch") })
			r.Run("moveLeader", "-to="+inProduction)
		}})
		p.(target.RunningRunbook).Rehearse(target.TwinAnswers{Renamed: map[string]string{inProduction: a}})
		_, err := op.Do(p)
		require.NoError(t, err)
		require.Equal(t, []string{"patch " + a}, s.log)
	})
}

func TestPutLeavesAKeyWithALeaseAlone(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("/pg/pg1/leader", "pg1-1", 7)
		s.mustRefuse(call{list: func(r *runbook.Runbook) { r.Put("/pg/pg1/leader", "pg1-2") }}, "keys-in-use", "keeps /pg/pg1/leader")
	})
}

func TestDryRunNamesALaterStepThatALeaseWouldRefuse(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("/pg/pg1/leader", "pg1-1", 7)
		text, _ := s.review(call{list: func(r *runbook.Runbook) {
			r.Command("stop", a, "stop")
			r.Delete("/pg/pg1/leader")
		}})
		require.Contains(t, text, "may be refused: delete the key /pg/pg1/leader, unless an earlier step changes this: keys-in-use")
	})
}
