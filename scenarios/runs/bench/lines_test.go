package bench

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
)

// Benchmarks keep their names and metrics, because their results are compared with older ones.
func TestBenchmarksKeepTheirNames(t *testing.T) {
	var names []string
	for _, m := range benchmarks() {
		names = append(names, m.names...)
	}
	require.Subset(t, names, []string{"LabUp", "CreateCluster", "AddMember", "RemoveLeader", "RollingRestart", "Drill"})
	invocations, err := memberInvocations(t.Context(), nil)
	require.NoError(t, err)
	for _, name := range []string{"CreateCluster", "AddMember", "RemoveLeader", "RollingRestart"} {
		require.True(t, slices.ContainsFunc(invocations, func(r execute.Invocation) bool { return r.Name == name }), name)
	}

	var out bytes.Buffer
	b := &session{out: &out, seen: map[string][]measurement{}}
	p := result.Procedure{Seconds: 7, UnderLoad: true, MaxWriteGapMS: 30, QuietGapMS: 10, Spent: result.Spent{Etcd: 2, Own: 1, Health: 4}}
	b.line("AddMember", measured(p))
	b.line("Drill", drilled(result.Summary{Seconds: 9, Procedures: []result.Procedure{p}, Time: p.Spent}))
	require.Regexp(t, `(?m)^BenchmarkAddMember-\d+\t1\t3000000000 ns/op\t20\.000 gap-ms\t2\.000 etcd-wait-s\t1\.000 own-s\t`, out.String())
	require.Regexp(t, `(?m)^BenchmarkDrill-\d+\t1\t9000000000 ns/op\t20\.000 gap-ms\t2\.000 etcd-wait-s\t1\.000 own-s\t`, out.String())
}

func TestTheDrillIsMeasuredAtTheRateThatWasAskedFor(t *testing.T) {
	require.EqualValues(t, 50, (&session{spec: BenchSpec{Rate: 50}}).drill().Rate)
}
