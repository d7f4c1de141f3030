package execute

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
)

func TestWhatMakesNoSense(t *testing.T) {
	good := scenario.Scenario{Name: "x", Suites: []string{"learner"}, Tier: scenario.PR, Start: scenario.Start{Spares: 1}, Procedure: "addMember " + fake.Host13}
	require.NoError(t, good.Check())
	for what, c := range map[string]struct {
		change func(*scenario.Scenario)
		says   string
	}{
		"step": {func(s *scenario.Scenario) {
			s.Strikes = []scenario.Strike{{At: moment.Before("promot"), Fault: fault.Kill(fault.Leader)}}
		}, `procedure addMember has no step "promot"; it has snapshot, add-learner`},
		"step of a purge": {func(s *scenario.Scenario) {
			s.Procedure, s.Strikes = "purgeHost "+fake.Host13, []scenario.Strike{{At: moment.Before("wipe"), Fault: fault.KillOperator()}}
		}, `procedure purgeHost has no step "wipe"; it has disable-unit, stop`},
		"step that changes nothing in etcd": {func(s *scenario.Scenario) {
			s.Strikes = []scenario.Strike{{At: moment.OnceApplied("start etcd"), Fault: fault.Kill(fault.Leader)}}
		}, `step "start etcd" has no state "applied"; these steps have it: add-learner, compact,`},
		"points to crash at": {func(s *scenario.Scenario) {
			s.Strikes = []scenario.Strike{{Fault: fault.CrashAt(fault.Leader, fault.BeforeSave)}}
		}, "failpoints need Start.Points"},
		"role":           {func(s *scenario.Scenario) { s.Strikes = []scenario.Strike{{Fault: fault.Kill("boss")}} }, `"boss" is neither an address nor one of leader`},
		"fault":          {func(s *scenario.Scenario) { s.Strikes = []scenario.Strike{{At: moment.Before("start etcd")}} }, "a Strike has no fault"},
		"tier":           {func(s *scenario.Scenario) { s.Tier = "weekly" }, `there is no tier "weekly"`},
		"name":           {func(s *scenario.Scenario) { s.Name = "Add a member" }, "a name may contain only"},
		"procedure":      {func(s *scenario.Scenario) { s.Procedure = "addMembr 10.10.10.13" }, "addMember"},
		"argument":       {func(s *scenario.Scenario) { s.Procedure = "addMember" }, "HOST"},
		"spelling":       {func(s *scenario.Scenario) { s.Procedure = "add-member --json h" }, "canonical form: addMember h -json"},
		"later command":  {func(s *scenario.Scenario) { s.Ending.Then = []string{"removeMember"} }, "HOST"},
		"waiver":         {func(s *scenario.Scenario) { s.Procedure = "restart -waive=all -reason=x" }, "cannot waive all"},
		"empty":          {func(s *scenario.Scenario) { s.Procedure = "" }, "the command is empty"},
		"command before": {func(s *scenario.Scenario) { s.Start.Before = []string{"lab:dwn"} }, "lab:dwn"},
	} {
		s := good
		c.change(&s)
		require.ErrorContains(t, s.Check(), c.says, what)
		// An invalid scenario is an error, never a pass.
		r := Play(t.Context(), s, PlaySpec{})
		require.Equal(t, result.Infra, r.Verdict, what)
	}
}
