package labs

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/internal/suite"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
	"github.com/etcdrill/etcdrill/sop/host"
)

func named(t *testing.T, name string) scenario.Scenario {
	t.Helper()
	all, err := suite.All("", 0)
	require.NoError(t, err)
	i := slices.IndexFunc(all, func(s scenario.Scenario) bool { return s.Name == name })
	require.GreaterOrEqual(t, i, 0, "there is no scenario %s", name)
	return all[i]
}

// A scenario passes, leaves no lab behind, and reports what it did. With a mutant, the same
// scenario fails.
func TestPlay(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	spec := labtest.PlaySpec(t)
	sc := named(t, "remove-reply-lost")
	r := execute.Play(t.Context(), sc, spec)
	require.Equal(t, result.Pass, r.Verdict, "%v", r.Reasons)
	require.Len(t, r.Strikes, 1)
	require.Equal(t, result.Pass, r.Strikes[0].Verdict)
	require.Equal(t, "remove-member", r.Strikes[0].Step)
	require.Equal(t, fault.Operator, r.Strikes[0].Band)
	require.Contains(t, r.Strikes[0].Detail, "injected at ")
	require.NotZero(t, r.Summary.AckedWrites)
	require.Equal(t, spec.Seed, r.Summary.Seed, "who has the directory alone plays it again with this")
	states := map[string]bool{}
	for _, m := range r.Points {
		states[string(m.State)] = true
	}
	for _, s := range []string{"began", "recorded", "applied", "sent", "answered", "done"} {
		require.True(t, states[s], "no moment %s", s)
	}
	left, err := os.ReadDir(spec.Root)
	require.NoError(t, err)
	for _, e := range left {
		require.True(t, strings.HasPrefix(e.Name(), "."), "lab %s is left", e.Name())
	}

	sc.Mutant = "timeout-is-failure"
	r = execute.Play(t.Context(), sc, spec)
	require.Equal(t, result.Violation, r.Verdict, "%v", r.Reasons)
	require.Contains(t, strings.Join(r.Reasons, "\n"), "exit status 1")
}

// A meddler is a fault that writes a file on a host unrelated to the procedure. It does not
// declare the change, so etcdrill appears to have made it.
type meddler struct{ fault.Fault }

func (meddler) Plan(_ context.Context, g *fault.Ground) (fault.Harm, error) {
	return fault.Harm{Passing: true, Do: func(ctx context.Context) error {
		return g.Lab.Host(fake.Host13).Do(ctx, host.WriteFile{Path: "/etc/motd", Owner: "root", Group: "root", Mode: 0o644})
	}}, nil
}

// A change on a host that is unrelated to the procedure is detected.
func TestPlayTouchedElsewhere(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	sc := scenario.Scenario{Name: "x", Suites: []string{"removal"}, Tier: scenario.PR, Start: scenario.Start{Spares: 1}, Procedure: "removeMember " + fake.Host12 + " -waive=spare -reason=scenario",
		Strikes: []scenario.Strike{{At: moment.Before("remove member"), Fault: meddler{fault.InterruptOperator()}}}}
	r := execute.Play(t.Context(), sc, labtest.PlaySpec(t))
	require.Equal(t, result.Violation, r.Verdict, "%v", r.Reasons)
	require.Contains(t, strings.Join(r.Reasons, "\n"), "recorded no action on that host, but /etc/motd on "+fake.Host13+" is new")
}

// A fault at a step that is never reached proves nothing, so the scenario does not pass.
func TestPlayNeverStruck(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	spec := labtest.PlaySpec(t)
	sc := scenario.Scenario{Name: "x", Suites: []string{"reload"}, Tier: scenario.PR, Quiet: true, Procedure: "reloadConfig",
		Strikes: []scenario.Strike{{At: moment.Before("restart etcd"), Fault: fault.Kill(fault.Leader)}}}
	r := execute.Play(t.Context(), sc, spec)
	require.Equal(t, result.Unknown, r.Verdict, "%v", r.Reasons)
	require.Contains(t, strings.Join(r.Reasons, "\n"), "never triggered")
	require.Equal(t, result.Skipped, r.Strikes[0].Verdict)

	// If the lab does not support a fault, the scenario is reported as skipped.
	sc.Strikes = []scenario.Strike{{Fault: fault.DiskFull(fault.Leader)}}
	r = execute.Play(t.Context(), sc, spec)
	require.Equal(t, result.Skipped, r.Verdict)
	require.Contains(t, r.Reasons[0], "disk faults need root")
	require.Equal(t, result.Skipped, r.Summary.Verdict, "what is kept says so too")
	res := runner.SuiteResult{Results: []execute.Result{r}}
	runner.Finish(&res, r.Summary.Began)
	require.Equal(t, result.Unknown, res.Verdict)
	_, err := os.Stat(filepath.Join(r.Dir, "summary.json"))
	require.NoError(t, err)
}
