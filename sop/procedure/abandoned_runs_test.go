package procedure_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A restore over a healthy cluster is interrupted at each point up to the first loss. The old cluster
// goes on, and loses its quorum later.
func TestAbandonedRestoreDoesNotHideLaterWrites(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for point, hasWayBack := 1, true; hasWayBack; point++ {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.Must(g.Snapshot())
			start, op := g.Baseline(), g.Operator()
			op.Runner.Waive = []string{safeguard.LivingQuorum}
			ending := op.InterruptAt(point, g.Restore(time.Now()))
			if hasWayBack = !strings.Contains(ending, "No way back"); !hasWayBack {
				require.Greater(g.T, point, 6, ending)
				return
			}
			g.GiveUp(ending, start)
			require.Empty(g.T, dueIDs(g), ending)
			require.Nil(g.T, g.Examine().Admin.Restoring, ending)

			g.Revisions(100)
			g.StopEtcd(fake.Hosts[:2]...)
			g.Settle()
			require.Equal(g.T, "quorum-lost", dueIDs(g)[0], ending)
			pl, _, err := g.Operator().Runner.Explain(g.T.Context(), g.Restore(time.Now()))
			require.NoError(g.T, err)
			require.Regexp(g.T, `^the writes of \d+ revisions`, pl.WarningTexts()[0], ending)
		})
	}
}

func TestHostThatReturnsDoesNotEndARestore(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Must(g.Snapshot())
		away := g.World.Machines[fake.Hosts[2]]
		away.Kill()
		away.Reach = false
		g.StopEtcd(fake.Hosts[:2]...)
		g.Settle()
		g.Waive = []string{safeguard.Unreachable}
		g.KillAt(g.Restore(time.Now()), "restore the data")
		away.Reach = true
		require.Equal(g.T, "procedure-interrupted", dueIDs(g)[0])
	})
}

// The run is interrupted while the member that it has restarted does not answer yet.
func TestInterruptedTrustPhaseCanBeGivenUp(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		ctx, interrupt := context.WithCancel(g.T.Context())
		defer interrupt()
		g.World.Starts = func(m *fake.Machine) bool {
			m.Partitioned = true
			interrupt()
			return true
		}
		op, trust := g.Operator(), rotation.RotateAuthority{Phase: view.Trust, Stamp: fake.StampNow()}
		op.Runner.Journal = op.Journal(trust)
		res, failed := op.Runner.Do(ctx, trust)
		require.NoError(g.T, op.Site.Close())
		res.View = g.LookAtHosts()
		ending := output.Ending{Procedure: trust, Err: failed, Result: res, Prefix: "x "}.Text()
		require.Contains(g.T, ending, "2 of 3 voters answer")
		require.True(g.T, fake.GiveUpCommand(ending).Calls(advice.TargetRotateCerts), ending)
	})
}

func TestStatusNamesAnInterruptedMigration(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 5, func(g *fake.Rig) {
		g.Write(fake.InventoryText(3, "", ""))
		g.Must(g.Create())
		migrate := membership.Migrate{Hosts: fake.Hosts[2:5], Stamp: fake.StampNow()}
		g.KillAtNth(migrate, "add to the inventory", 2)
		g.Settle()
		require.Contains(g.T, statusMessages(g), migrate.String()+" was interrupted")
		require.Contains(g.T, report.ReportOf(g.Examine()).Diagnoses[0].Manual, "To give it up, run migrate ")
	})
}

func TestMemberThatIsAddedAgainGetsTheInventorysWAL(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.Write(fake.InventoryText(3, "", ""))
		g.Must(g.Create())
		g.Ask("etcd_wal_dir: " + newWALDir)
		g.KillAt(membership.Migrate{Hosts: fake.Hosts[1:4], Stamp: fake.StampNow()}, "disable the unit")
		g.Settle()
		g.Must(membership.Migrate{Hosts: fake.Hosts[:3], Stamp: fake.StampNow()})
		require.Equal(g.T, newWALDir+"/wal", walLink(g, fake.Hosts[0], config.DefaultDataDir))
	})
}
