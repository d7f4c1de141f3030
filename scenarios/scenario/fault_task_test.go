package scenario

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

func TestFaultStartsAtATask(t *testing.T) {
	for _, c := range []struct {
		named, task string
		matches     bool
	}{
		{"Restart etcd", "Restart etcd", true},
		{"restart-etcd", "etcd : Restart etcd", true},
		{"etcd : Restart etcd", "etcd : Restart etcd", true},
		{"stop-start", "Stop + start, #", true},
		{"重启", "重启", true},
		{"Restart", "Restart etcd", false},
		{"patroni : Restart", "etcd : Restart", false},
	} {
		strikes, err := ParseFaults("crash:target@task:"+c.named+"#2+3s", ScriptVerb)
		require.NoError(t, err)
		require.Equal(t, 2, strikes[0].At.Nth)
		require.NoError(t, Scenario{Name: "a", Procedure: "script true", Strikes: strikes}.Check())
		begun := moment.Moment{StepID: plan.StepID(moment.TaskStep(c.task)), Title: c.task, State: journal.Began}
		require.Equal(t, c.matches, moment.Matches(strikes[0].At, begun), "%+v", c)
	}
	for spec, procedure := range map[string]string{"crash@task:stop": "restart", "crash@task:": ScriptVerb} {
		_, err := ParseFaults(spec, procedure)
		require.ErrorContains(t, err, "has no step")
	}
	_, err := ParseFaults("crash@Restart etcd", ScriptVerb)
	require.ErrorContains(t, err, "task:NAME")
}
