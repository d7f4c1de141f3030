package statedir_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/statedir"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// Package compat describes how the release wrote these files.
const recordsOf94ee255 = "../../../cmd/internal/compat/testdata/94ee255"

// requireOpensWhole parses a stored record, and requires that none of it is lost.
func requireOpensWhole[R view.Seed | view.Pause | member.Rollout](t *testing.T, name string) (record R) {
	stored, err := os.ReadFile(filepath.Join(recordsOf94ee255, name))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(stored, &record))
	again, err := json.Marshal(record)
	require.NoError(t, err)
	require.JSONEq(t, string(stored), string(again))
	return record
}

func TestSeedAndPauseRecordsOpen(t *testing.T) {
	seed := requireOpensWhole[view.Seed](t, "seed.etcd.json")
	require.Equal(t, &seed, statedir.Dir{Group: "etcd", Path: recordsOf94ee255}.ReadSeed())
	require.NotEmpty(t, seed.Edits)

	pause := requireOpensWhole[view.Pause](t, "paused.json")
	require.Equal(t, []view.Pause{pause}, seed.Pauses)
	require.Len(t, pause.Hosts, 2)
}

func TestRolloutRecordOpens(t *testing.T) {
	rollout := requireOpensWhole[member.Rollout](t, "etcd.conf.etcdrill-rollout")
	require.Equal(t, []string{"etcd-2"}, rollout.Names)
	require.ElementsMatch(t, []int{2379, 2179}, rollout.ClientPorts)
	require.Len(t, rollout.Moves, 2)
	require.NotEmpty(t, rollout.Copied)
}
