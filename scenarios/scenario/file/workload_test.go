package file_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/scenario/file"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
)

func TestAWorkloadNeedsNoCommand(t *testing.T) {
	const text = "workload: {command: ./app, leader: leads, lease: 3s, key: /k, sees: 'is (.*)'}\nfaults: [pause:instance-2@5s+2s, cut=connected:acting]\n"
	require.NoError(t, validate(t, []byte(text)))
	fake.ChdirToFiles(t, "a.yml", text)
	sc := validFiles(t, runner.SuiteSpec{Pattern: "a.yml"})[0]
	require.NoError(t, sc.Check())
	require.Equal(t, scenario.WorkloadOptions{Leader: "leads", Lease: 3 * time.Second, Key: "/k", Sees: "is (.*)"}, sc.WorkloadOptions)
	require.Equal(t, []string{"instance-1", "instance-2"}, sc.InstanceHosts())
	require.Subset(t, scenario.CheckNames(sc), []string{judge.WorkloadCheck, judge.OneLeaderCheck, judge.LeaderReturnsCheck, judge.SeesLatestCheck})
}

func TestMistakesInAWorkload(t *testing.T) {
	for text, want := range map[string]string{
		"workload: {instances: 2}":                            "has no command",
		"workload: {command: x, leader: '('}":                 "leader is not a regular expression",
		"workload: {command: x, leader: a, instances: 1}":     "one instance cannot show a split brain",
		"workload: {command: x, follower: a}":                 "follower needs leader",
		"workload: {command: x, key: /k}":                     "key and sees belong together",
		"workload: {command: x, key: /k, sees: a}":            "sees needs a group",
		"workload: {command: x, key: k, sees: (a), value: b}": "value must contain NUMBER",
		"workload: {command: x, on-exit: ignore}":             "on-exit is fail or restart",
		"workload: x\nfaults: [pause:instance-2]":             "names an instance that the workload lacks",
		"workload: x\nfaults: [crash:acting]":                 "crash acts on a member",
		"workload: x\nfaults: [crash@promote]":                "has no steps",
		"workload: x\nexpect: {rerun: true}":                  "has only a workload",
		"workload: x\nafter: [AGAIN]":                         "has only a workload",
		"run: restart\nfaults: [reset:leader]":                "needs a workload",
		"run: restart\nchecks: ['! grep \"old']":              "cannot parse the shell command",
	} {
		fake.ChdirToFiles(t, "a.yml", text)
		_, err := runner.SuiteSpec{Pattern: "a.yml"}.Select(t.Context())
		require.ErrorContains(t, err, want, text)
	}
}

func TestClientFaultsCanBeCopied(t *testing.T) {
	spec := runner.SuiteSpec{Pattern: "client-faults", Workload: "app", WorkloadOptions: scenario.WorkloadOptions{Leader: "leads"}}
	builtIn, err := spec.Select(t.Context())
	require.NoError(t, err)
	text, err := file.Text(builtIn)
	require.NoError(t, err)
	fake.ChdirToFiles(t, "a.yml", text)
	copied := validFiles(t, runner.SuiteSpec{Pattern: "a.yml"})
	require.Len(t, copied, len(builtIn))
	for i, sc := range copied {
		require.NotEmpty(t, sc.Advice)
		require.Equal(t, scenario.Sentence(builtIn[i]), scenario.Sentence(sc))
		require.Equal(t, scenario.WorkloadOptions{Leader: "leads", OnExit: scenario.FailOnExit}, sc.WorkloadOptions)
	}
}
