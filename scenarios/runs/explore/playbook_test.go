package explore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/scenario/search"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

func TestMomentsOfAPlaybookAreItsTasks(t *testing.T) {
	r := execute.Result{Scenario: scenario.Scenario{Procedure: "script ansible-playbook a.yml"}, VotersAtStart: 3}
	reach := func(step, title, host string) {
		n := len(r.Points) + 1
		r.Points = append(r.Points, moment.Moment{N: n, Step: n, StepID: plan.StepID(step), Title: title, Host: host, State: journal.Began})
	}
	for _, host := range []string{"a", "b"} {
		for _, name := range []string{"Copy, then check #1", "etcd : Restart"} {
			reach(moment.TaskStep(name), name, host)
			reach("ssh", moment.CallOfTask, host)
		}
	}
	moments := momentsOf(r)
	var names []string
	for _, m := range moments {
		names = append(names, m.String())
	}
	require.Equal(t, []string{"", "task:copy-then-check-1", "task:restart", "task:copy-then-check-1#2", "task:restart#2"}, names)

	moments[2].StopsMember = true
	markPlaybook(moments)
	require.True(t, moments[1].Changes, "a health check could still see a fault at this task")
	trials := search.Plan(moments, search.Kinds(), 1)
	require.Regexp(t, `^\w+:bystander\+20s$`, trials[0].String())
	for _, trial := range trials {
		_, err := scenario.ParseFaults(trial.String(), r.Scenario.Procedure)
		require.NoError(t, err)
	}
}
