package labs

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// TestRowsThatMustFail runs invocations on a real cluster that must not pass.
func TestRowsThatMustFail(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	red := func(t *testing.T, want result.Verdict, reason string, invocations ...execute.Invocation) *result.Summary {
		t.Helper()
		inventory, spares := rig.BuiltIn()
		sum, err := execute.Run(t.Context(), execute.RunSpec{Name: "red", Seed: 1, Out: t.TempDir(),
			Rig: rig.Spec{Root: t.TempDir(), Executable: labtest.Program(t), Inventory: inventory, Spares: spares, Seed: 1},
			Phases: func(context.Context, *execute.Executor) (execute.Phases, error) {
				return execute.Phases{SetUp: execute.Steps(execute.Invocation{Command: "createCluster"}), Test: execute.Steps(invocations...)}, nil
			}})
		require.NoError(t, err)
		require.Equal(t, want, sum.Verdict, "%v", sum.Reasons)
		require.Contains(t, strings.Join(sum.Reasons, "\n"), reason)
		again, err := judge.Check(t.Context(), sum.Dir)
		require.NoError(t, err)
		require.Equal(t, want, again.Verdict, "%v", again.Reasons)
		return &sum
	}
	t.Run("another exit status", func(t *testing.T) {
		t.Parallel()
		sum := red(t, result.Violation, "exit status 0, expected 3",
			execute.Invocation{Command: "createCluster", Status: 3}, execute.Invocation{Command: "status"})
		require.Equal(t, result.Skipped, sum.Procedures[2].Verdict, "what comes after is not played")
	})
	t.Run("a refusal that touches", func(t *testing.T) {
		t.Parallel()
		red(t, result.Violation, "it changed files that it must not change", execute.Invocation{Command: "removeMember 10.10.10.12 -waive=spare -reason=test", Untouched: true})
	})
	t.Run("a refusal that writes through etcd", func(t *testing.T) {
		t.Parallel()
		red(t, result.Violation, "it changed files that it must not change", execute.Invocation{Command: "clientEnv -check=true", Untouched: true})
	})
	t.Run("a refusal whose questions etcd writes down", func(t *testing.T) {
		t.Parallel()
		red(t, result.Unknown, "so the cause is unknown", execute.Invocation{Command: "enableAuth", Status: 3, Output: "root-password", Untouched: true})
	})
	t.Run("an operator that could not be killed", func(t *testing.T) {
		t.Parallel()
		red(t, result.Unknown, "before it could be killed", execute.Invocation{Command: "restart -plan=true", Kill: &rig.Kill{StepID: "no-such-step", State: journal.Done}})
	})
	// The verdict is also unknown if the membership was changed before.
	never := &rig.Kill{StepID: "no-such-step", State: journal.Done}
	t.Run("an operator that could not be killed and came to its goal", func(t *testing.T) {
		t.Parallel()
		red(t, result.Unknown, "before it could be killed", execute.Invocation{Command: "addMember 10.10.10.13", UnderLoad: true, Kill: never})
	})
	t.Run("a change of members that nobody completed", func(t *testing.T) {
		t.Parallel()
		red(t, result.Unknown, "before it could be killed",
			execute.Invocation{Command: "addMember 10.10.10.13", UnderLoad: true, Kill: &rig.Kill{StepID: plan.StepAddLearner, State: journal.Done}},
			execute.Invocation{Command: "restart -plan=true", UnderLoad: true, Kill: never})
	})
	t.Run("words that were not said", func(t *testing.T) {
		t.Parallel()
		red(t, result.Violation, "expected the output to contain", execute.Invocation{Command: "status", Output: "all is lost"})
	})
	t.Run("a member that nobody intended", func(t *testing.T) {
		t.Parallel()
		sum := red(t, result.Violation, "membership-agrees",
			execute.Invocation{Command: "addMember 10.10.10.13", UnderLoad: true, Check: func(_ context.Context, ex *execute.Executor, _ rig.Outcome) error {
				ex.Members = ex.Members[:3]
				return nil
			}})
		require.Contains(t, strings.Join(sum.Reasons, "\n"), "inventory-agrees")
	})
}
