package runbook_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/runbook"
)

// review returns the text of a dry run on one line, and its hash.
func (s *site) review(cl call) (text, hash string) {
	s.T.Helper()
	op, p := s.prepare(cl)
	op.Runner.Waive = cl.waive
	pl, v, err := op.Runner.Explain(s.T.Context(), p)
	require.NoError(s.T, err)
	text = pl.ListText(v, p.(engine.Sequence).Outlook(), false, cl.waive...)
	return strings.Join(strings.Fields(text), " "), engine.DigestOf(p, pl, v)
}

// commands is a runbook of built-in procedures.
func commands(lines ...string) call {
	return call{list: func(r *runbook.Runbook) {
		for _, line := range lines {
			words := strings.Fields(line)
			r.Run(words[0], words[1:]...)
		}
	}}
}

func (s *site) setInInventory(variables string) {
	s.T.Helper()
	dir := filepath.Join(s.Dir, "group_vars")
	require.NoError(s.T, os.MkdirAll(dir, 0o755))
	require.NoError(s.T, os.WriteFile(filepath.Join(dir, "etcd.yml"), []byte(variables), 0o644))
}

func TestWrongCommandLineIsRefusedBeforeTheFirstStep(t *testing.T) {
	testenv.Slow(t)
	rows := map[string]string{
		"upgrade banana":               safeguard.ValidVersion,
		"upgrade 9.9.9":                safeguard.KnownVersion,
		"moveLeader -to=nowhere":       safeguard.KnownHost,
		"stopMember nowhere":           safeguard.KnownHost,
		"startMember " + a + "," + a:   safeguard.ValidHosts,
		"repairMember nowhere":         safeguard.KnownHost,
		"removeMember nowhere":         safeguard.KnownHost,
		"replaceMember " + a + " " + a: safeguard.ValidHost,
		"addMember a;b":                safeguard.InventoryWritable,
		"migrate " + a + "," + a:       safeguard.ValidHosts,
		"reloadConfig -only=nowhere":   safeguard.KnownReference,
		"restore /nowhere/backup.db":   safeguard.SnapshotSound,
		"snapshot /nowhere/backup.db":  "snapshot",
	}
	onSite(t, func(s *site) {
		for line, refusedBy := range rows {
			for _, first := range []string{"restart", "stopMember " + b} {
				s.mustRefuse(commands(first, line), refusedBy, `step "`+strings.Fields(line)[0])
			}
			text, _ := s.review(commands("restart", line))
			require.Contains(t, text, "a run would be REFUSED now")
		}
		s.mustRefuse(call{list: func(r *runbook.Runbook) {
			r.Put("/a", "b")
			r.Finally(func() { r.Run("upgrade", "banana") })
		}}, safeguard.ValidVersion, "is not an etcd release")
		s.mustRefuse(commands("restart", "upgrade 3.5.30"), safeguard.NotOlder, "is older than")
	})
}

func TestStepThatAnEarlierOneMakesPossibleIsNamedAndRuns(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s *site) {
		added := fake.Hosts[3]
		book := commands("addMember "+added, "moveLeader -to="+added, "restart")
		text, _ := s.review(book)
		require.Contains(t, text, "not planned: restart (it depends on addMember "+added+")")
		require.Contains(t, text, "restarts: unknown")
		require.NotContains(t, text, "no safeguard refuses it")
		s.mustRun(book)
	})
}

func TestSummaryHasTheRestartsOfALaterStep(t *testing.T) {
	onSite(t, func(s *site) {
		text, _ := s.review(commands("moveLeader", "restart"))
		require.Regexp(t, `restarts: etcd on \S+, \S+, \S+ PostgreSQL:`, text)
		require.Contains(t, text, "result: no safeguard refuses it now")
		text, _ = s.review(call{list: patchHosts})
		require.Contains(t, text, "result: no safeguard refuses it now")
	})
}

func TestRefusalOfALaterStep(t *testing.T) {
	onSite(t, func(s *site) {
		s.StopEtcd(a)
		s.Settle()
		text, _ := s.review(call{list: func(r *runbook.Runbook) {
			r.Command("repair", a, "repair")
			r.Run("restart")
		}})
		require.Contains(t, text, "may be refused: restart, unless an earlier step changes this")
		require.NotContains(t, text, "no safeguard refuses it")

		text, _ = s.review(commands("startMember "+b, "restart"))
		require.Contains(t, text, "a run would be REFUSED now", "the first step has nothing to do")
	})
}

func TestHashCoversTheSettingsOfALaterStep(t *testing.T) {
	testenv.Slow(t)
	for _, first := range []string{"moveLeader", "addMember " + fake.Hosts[3]} {
		onSite(t, func(s *site) {
			hashWith := func(variables string) string {
				s.setInInventory(variables)
				_, hash := s.review(commands(first, "reloadConfig -settings"))
				require.NotEmpty(t, hash)
				return hash
			}
			require.Equal(t, hashWith("etcd_election_timeout: 2000"), hashWith("etcd_election_timeout: 2000"))
			require.NotEqual(t, hashWith("etcd_election_timeout: 2000"), hashWith("etcd_election_timeout: 3000"))
		})
	}
}

func TestKilledRunContinuesWithItsHash(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s *site) {
		book := commands("addMember "+fake.Hosts[3], "reloadConfig -settings -restart")
		s.setInInventory("etcd_election_timeout: 2000")
		_, reviewed := s.review(book)
		runReviewed := func() error {
			op, p := s.prepare(book)
			op.Runner.Expect = reviewed
			_, err := op.Do(p)
			return err
		}
		s.killAt(book, plan.StepRestart, "answered")
		s.Settle()
		_, hash := s.review(book)
		require.Equal(t, reviewed, hash)

		s.setInInventory("etcd_election_timeout: 3000")
		require.ErrorIs(t, runReviewed(), engine.ErrPlanChanged)
		s.setInInventory("etcd_election_timeout: 2000")
		require.NoError(t, runReviewed())
	})
}

func TestRebootNamesWhatGoesDown(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		s := newSite(g)
		restarts := func(name string) string {
			text, _ := s.review(call{waive: []string{safeguard.SharedHost}, list: func(r *runbook.Runbook) {
				r.Put("/a", "b")
				r.Reboot(name)
			}})
			require.Contains(t, text, "reboots: "+name)
			_, text, _ = strings.Cut(text, "restarts: ")
			text, _, _ = strings.Cut(text, " PostgreSQL: ")
			return text
		}
		replica := fake.PgHosts[1]
		require.Contains(t, restarts(replica), "(a replica) on "+replica)
		require.Contains(t, restarts(fake.PgHosts[0]), "(a primary) on "+fake.PgHosts[0])
		require.NotContains(t, restarts(replica), "etcd")
		require.Equal(t, "etcd on "+b, restarts(b))
		for _, name := range []string{replica, b} {
			s.World.Machines[name].OtherEtcdUnit = fake.OtherUnit
			require.Contains(t, restarts(name), "the etcd of another cluster in "+fake.OtherUnit+" on "+name)
			s.mustRefuse(call{list: func(r *runbook.Runbook) { r.Reboot(name) }}, safeguard.SharedHost, fake.OtherUnit)
		}
	})
}

func TestSwapOfAHostShowsNothingThatIsNotTrue(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s *site) {
		book := call{list: func(r *runbook.Runbook) {
			r.Command("tag", c, "tag")
			r.Run("addMember", fake.Hosts[3])
			r.Run("removeMember", c)
		}}
		text, _ := s.review(book)
		require.NotContains(t, text, "etcd_seq: 0")
		_, ending, _ := strings.Cut(s.mustRun(book).text, "book: done")
		require.Contains(t, ending, "Safe to walk away")
		require.NotContains(t, ending, "add another member")
	})
}
