package scenarios_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios"
	"github.com/etcdrill/etcdrill/sop"
)

// RestartOne restarts the member on one host, with the safeguards of a rolling restart.
type RestartOne struct {
	Host  string
	Since time.Time // the goal is a process that started after this
}

func (p RestartOne) String() string { return "restartOne " + p.Host }

func (p RestartOne) Plan(v sop.View) (sop.Plan, error) {
	if _, listed := v.At(p.Host); !listed {
		return sop.Plan{}, &sop.Refusal{Safeguard: "known-host", Found: p.Host + " has no member", Hint: "to list the members: status"}
	}
	plan, err := sop.Restart{Since: p.Since}.Plan(v)
	plan.Stages = slices.DeleteFunc(plan.Stages, func(stage sop.Stage) bool {
		return !slices.ContainsFunc(stage.Steps, func(s sop.Step) bool { return s.Host == p.Host && s.Until(v) != nil })
	})
	return plan, err
}

func TestProcedureOfTheManual(t *testing.T) {
	source, err := os.ReadFile("own_procedure_test.go")
	require.NoError(t, err)
	page, err := os.ReadFile("../docs/go-procedures.md")
	require.NoError(t, err)
	_, example, _ := strings.Cut(string(page), "```go\n")
	example, _, _ = strings.Cut(example, "```")
	require.Contains(t, string(source), "\n\n"+example+"\nfunc Test")

	scenarios.SkipIfShort(t)
	g := on(buildSpec(t, scenarios.RigSpec{Inventory: []byte(three)}))
	formed(t, g)
	other, own := unitOf(t, g.Rig, h10).PID, unitOf(t, g.Rig, h11).PID
	p := RestartOne{Host: h11, Since: time.Now()}
	done(t, g.Rig, p)
	require.Equal(t, other, unitOf(t, g.Rig, h10).PID)
	require.NotEqual(t, own, unitOf(t, g.Rig, h11).PID)
	again, err := run(t, g.Rig, p)
	require.NoError(t, err)
	require.True(t, again.Plan.Empty())
	_, err = run(t, g.Rig, RestartOne{Host: "10.10.10.99"})
	require.ErrorContains(t, err, "has no member")
}
