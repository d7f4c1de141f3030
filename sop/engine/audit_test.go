package engine_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// A run writes one audit line on each host that it changes, and none on other hosts.
func TestNotes(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		for _, m := range g.World.Machines {
			m.Notes = nil
		}
		op := g.Operator()
		op.Runner.Reason = "CHG-7, the new rack"
		res, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(t, err)
		for i, h := range fake.Hosts {
			if i > 3 {
				require.Empty(g.T, g.World.Machines[h].Notes, h)
				continue
			}
			require.Equal(g.T, []string{"addMember 10.10.10.14 by vonng on admin, run " + op.Runner.Run + ", plan " + engine.PlanDigest(op.Runner) + ", reason: CHG-7, the new rack"}, g.World.Machines[h].Notes, h)
		}
		require.NotEmpty(g.T, engine.PlanDigest(op.Runner))
		require.Contains(g.T, op.Transcript(), "plan "+engine.PlanDigest(op.Runner)+", reason: CHG-7, the new rack")
		require.Len(g.T, engine.PlanDigest(op.Runner), 12)
		require.False(g.T, res.Plan.Empty())

		// A refused run writes no line.
		g.World.Machines[fake.Hosts[4]].Listeners[2379] = "consul"
		g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[4]}, "blank-host")
		require.Empty(g.T, g.World.Machines[fake.Hosts[4]].Notes)
		// A run with an empty plan writes no line.
		before := len(g.World.Machines[fake.Hosts[0]].Notes)
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Len(g.T, g.World.Machines[fake.Hosts[0]].Notes, before)
	})
}

// If the audit line cannot be written, the run warns and continues.
func TestNoteThatCannotBeWritten(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Hazards = func(where, what string) fake.Fault {
			if strings.Contains(what, "journal") {
				return fake.Fault{Err: errors.New("logger: socket /dev/log: Connection refused")}
			}
			return fake.Fault{}
		}
		op := g.Operator()
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(t, err)
		told := 0
		for _, r := range op.Records {
			if r.State == journal.Warned && strings.Contains(r.Detail, "the audit line could not be written to the host's journal: logger:") {
				told++
			}
		}
		require.Equal(g.T, 4, told)
	})
}

// The journal records a waiver with its reason.
func TestWaiverKeepsItsReason(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Machines[fake.Hosts[1]].Skew = 3 * time.Second
		op := g.Operator()
		op.Runner.Waive, op.Runner.Reason = []string{"clocks"}, "CHG-8"
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err)
		require.Regexp(g.T, `waived clocks: .*by 3s.*, reason: CHG-8`, op.Transcript())
		names, err := filepath.Glob(filepath.Join(op.Site.StateDir().RunsDir(), op.Runner.Run+"-*", "journal.jsonl"))
		require.NoError(g.T, err)
		require.Len(g.T, names, 1)
		kept, err := os.ReadFile(names[0])
		require.NoError(g.T, err)
		require.Contains(g.T, string(kept), "reason: CHG-8")
	})
}

// No change starts after the NotAfter deadline, whenever in the run it falls. The run waits
// for changes that were already sent, and the same command continues later.
func TestNotAfter(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		whole := g.Clone(filepath.Join(fake.TempDir(g.T), "whole"))
		began := time.Now()
		whole.Must(membership.AddMember{Host: fake.Hosts[3]})
		took := time.Since(began)
		require.Greater(g.T, took, 16*time.Millisecond)
		refusals := 0
		for after := time.Duration(0); after < took; after += took / 16 {
			cut := g.Clone(filepath.Join(fake.TempDir(g.T), after.String()))
			op := cut.Operator()
			op.Runner.NotAfter = time.Now().Add(after)
			sent := map[int]time.Time{}
			op.On = func(r journal.Record) {
				switch r.State {
				case journal.Recorded:
					require.True(g.T, r.Time.Before(op.Runner.NotAfter), "%s %s began too late", r.Title, r.Host)
					sent[r.Step] = r.Time
				case journal.Answered:
					delete(sent, r.Step)
				}
			}
			res, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
			require.Empty(g.T, sent, "something was sent and not waited for")
			if err == nil {
				continue
			}
			refusals++
			var r *plan.Refusal
			require.ErrorAs(g.T, err, &r, op.Transcript())
			require.Equal(g.T, "not-after", r.Safeguard)
			require.Equal(g.T, res.Changed, r.Changed)
			end := output.Ending{Procedure: membership.AddMember{Host: fake.Hosts[3]}, Err: err, Result: res, Command: "x addMember " + fake.Hosts[3], Prefix: "x ", Now: time.Now()}.Text()
			require.Contains(g.T, end, "Go on:   x addMember "+fake.Hosts[3])
			if res.Changed {
				require.Contains(g.T, end, "Give up: x removeMember "+fake.Hosts[3])
			}
			cut.Must(membership.AddMember{Host: fake.Hosts[3]})
			require.Equal(g.T, fake.VotersText(1, 2, 3, 4), cut.Roles())
		}
		require.Greater(g.T, refusals, 8)
	})
}

func TestParseMoment(t *testing.T) {
	zone := time.FixedZone("somewhere", 2*60*60)
	now := time.Date(2026, 3, 4, 16, 0, 0, 0, zone)
	got, err := plan.ParseMoment("17:30", now)
	require.NoError(t, err)
	require.Equal(t, time.Date(2026, 3, 4, 17, 30, 0, 0, zone), got)
	got, err = plan.ParseMoment("2026-03-04T18:00:00+01:00", now)
	require.NoError(t, err)
	require.True(t, got.Equal(time.Date(2026, 3, 4, 17, 0, 0, 0, time.UTC)))
	for _, bad := range []string{"", "17", "24:00", "5pm", "2026-03-04", "17:30:10"} {
		_, err := plan.ParseMoment(bad, now)
		require.ErrorContains(t, err, "give a time as HH:MM", bad)
	}
}
