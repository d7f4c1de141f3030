package rehearsals

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/runs/rehearse"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

func TestRehearseUnderFaults(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const inventory = "etcd:\n  hosts: { 10.20.0.1: { etcd_seq: 1 }, 10.20.0.2: { etcd_seq: 2 }, 10.20.0.3: { etcd_seq: 3 } }\n  vars: { etcd_port: 12379 }\n"
	spec := rehearse.RehearseSpec{
		Inventory: []byte(inventory), Args: []string{"addMember", "10.20.0.4", "-rehearse", "-fault=x"},
		LabSpec: rehearse.LabSpec{Executable: labtest.Program(t), Root: t.TempDir(), Out: labtest.OutputDir(t), Seed: 7, Rate: labtest.Rate},
	}
	var err error
	spec.Faults, err = scenario.ParseFaults("pause:10.20.0.9", "addMember")
	require.NoError(t, err)
	_, err = rehearse.Rehearse(t.Context(), spec)
	require.ErrorIs(t, err, scenario.ErrScenario)
	require.ErrorContains(t, err, "the twin has no host 10.20.0.9")

	spec.Faults, err = scenario.ParseFaults("kill-operator@promote", "addMember")
	require.NoError(t, err)
	sum, err := rehearse.Rehearse(t.Context(), spec)
	require.NoError(t, err)
	require.Equal(t, result.Pass, sum.Verdict, sum.Reasons)
	require.Len(t, sum.Faults, 1)
	require.Len(t, sum.Procedures, 3)
	require.True(t, sum.Procedures[1].Killed)
	require.Equal(t, "again: addMember 10.20.0.4", sum.Procedures[2].Name)
	require.NotEmpty(t, sum.Procedures[2].Steps)
}

// A learner that dies at its promotion stops a cluster of one, and the summary says so.
func TestRehearseNamesTheLostQuorum(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	faults, err := scenario.ParseFaults("crash:learner@promote", "addMember")
	require.NoError(t, err)
	sum, err := rehearse.Rehearse(t.Context(), rehearse.RehearseSpec{
		Inventory: []byte("etcd:\n  hosts: { 10.20.0.1: { etcd_seq: 1 } }\n"), Args: []string{"addMember", "10.20.0.2"}, Faults: faults,
		LabSpec: rehearse.LabSpec{Executable: labtest.Program(t), Root: t.TempDir(), Out: labtest.OutputDir(t), Seed: 7, Rate: labtest.Rate},
	})
	require.NoError(t, err)
	require.Len(t, sum.Outages, 1)
	require.Contains(t, sum.Text(), "no quorum for ")
}
