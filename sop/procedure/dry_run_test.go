package procedure_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

func dryRun(g *fake.Rig, p plan.Procedure, hasRoot bool) (plan.Plan, view.View, error) {
	op := g.AsRoot() // of etcd
	op.Plain = !hasRoot
	return op.Runner.Explain(g.T.Context(), p)
}

// wholeStages has the placeholders that stand for several steps.
var wholeStages = map[plan.StepID][]plan.StepID{
	plan.StepCopyData: {"begin-rollout", "make-dir", "stop", "write-unit", "link-wal", "start", "set-aside-data",
		"finish-rollout"},
	plan.StepElectPrimary: {"write-leader-keys", "start-postgres", "resume-patroni"},
}

// assertShownWithoutRoot checks that a dry run without root has each change of one with root, or is refused.
func assertShownWithoutRoot(g *fake.Rig, p plan.Procedure) {
	g.T.Helper()
	withRoot, v, err := dryRun(g, p, true)
	require.NoError(g.T, err)
	without, seen, err := dryRun(g, p, false)
	if err != nil {
		require.ErrorIs(g.T, err, plan.ErrRefused)
		return
	}
	shown := without.PendingSteps(seen)
	for _, s := range withRoot.PendingSteps(v) {
		isSame := func(o plan.Step) bool {
			standsForIt := o.IsPlaceholder && slices.Contains(wholeStages[o.ID], s.ID)
			return (o.ID == s.ID || standsForIt) && (o.Host == s.Host || s.Host == "")
		}
		assert.True(g.T, s.Act == nil || slices.ContainsFunc(shown, isSame), "%s lacks %s on %s", p, s.ID, s.Host)
	}
}

func TestDryRunWithoutRootLeavesOutNoStep(t *testing.T) {
	testenv.Slow(t)
	for _, s := range fake.Sweeps() {
		t.Run(s.Name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, s.Hosts, func(g *fake.Rig) {
				s.Prepare(g)
				g.Waive = s.Waive
				assertShownWithoutRoot(g, s.Procedure(g)())
			})
		})
	}
}

func TestDryRunWithoutRootShowsTheClientsOfARotation(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		trust := rotation.RotateAuthority{Phase: view.Trust}
		assertShownWithoutRoot(g, trust)
		pl, v, err := dryRun(g, trust, false)
		require.NoError(g.T, err)
		summary := strings.Join(strings.Fields(pl.Summary(v)), " ")
		require.Regexp(g.T, "if needed: .*add the CA to the CA file that "+config.PatroniPath+" names", summary)
		require.Regexp(g.T, "may restart: vip-manager on", summary)
	})
}

func TestDryRunWithoutRootPromisesOnlyWhatTheRunDoes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		add := membership.AddMember{Host: fake.Hosts[3]}
		pl, v, err := dryRun(g, add, false)
		require.NoError(g.T, err)
		summary := strings.Join(strings.Fields(pl.Summary(v)), " ")
		require.Equal(g.T, 1, strings.Count(summary, " root"), summary)
		require.NotContains(g.T, summary, "restart vip-manager")
		require.Regexp(g.T, "restarts: none may restart: vip-manager on [^;]*, only if it runs with fewer", summary)
		require.Contains(g.T, summary, "the value for -expect")
		require.Empty(g.T, pl.Digest(v))

		pl, v, err = dryRun(g, add, true)
		require.NoError(g.T, err)
		require.NotContains(g.T, pl.Summary(v), "-expect")
		op := g.Operator()
		op.Runner.Expect = pl.Digest(v)
		g.MustAs(op, add)
		require.NotContains(g.T, op.Transcript(), "restart vip-manager")
	})
}

func TestDryRunWithoutRootShowsTheRepairOfAKey(t *testing.T) {
	t.Parallel()
	withWish(t, "", func(g *fake.Rig) {
		g.PutFile(fake.Hosts[1], config.ServerKeyPath, "damaged")
		assertShownWithoutRoot(g, membership.RepairMember{Hosts: fake.Hosts[1:2], Since: time.Now()})
	})
}

var shownSetting = regexp.MustCompile(`(?m)^ {9}([-+][a-z-]+: .*)$`)

// A rollout edits one file several times. Each diff starts from what the edit before it has written.
func TestPlannedSettingsAreThoseThatAreWritten(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		g.Ask("etcd_port: 12379\netcd_quota_backend_bytes: 8589934592")
		g.Settle()
		pl, v, err := dryRun(g, fake.RollOut(), true)
		require.NoError(g.T, err)
		var planned, written []string
		for _, match := range shownSetting.FindAllStringSubmatch(pl.Text(v), -1) {
			planned = append(planned, match[1])
		}
		inFile := func() settings.Values {
			values, _ := member.SettingsIn(config.YAML, []byte(g.FileOn(fake.Hosts[0], config.ConfPath)))
			return values
		}
		op, before := g.Operator(), inFile()
		op.On = func(r journal.Record) {
			after := inFile()
			for _, name := range settings.Values(view.MergeFacts(before, after)).Names() {
				if before[name] != after[name] {
					written = append(written, "-"+name+": "+before[name], "+"+name+": "+after[name])
				}
			}
			before = after
		}
		g.MustAs(op, fake.RollOut())
		isUnset := func(line string) bool { return strings.HasSuffix(line, ": ") }
		require.NotEmpty(g.T, planned)
		require.Equal(g.T, slices.DeleteFunc(written, isUnset), planned)
	})
}
