package statedir_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Package compat describes how the releases wrote these files.
func recordsOf(release string) string { return "../../../cmd/internal/compat/testdata/" + release }

// requireOpensWhole parses a stored record, and requires that none of it is lost.
func requireOpensWhole[R view.Seed | view.Pause | member.Rollout](t *testing.T, release, name string) (record R) {
	stored, err := os.ReadFile(filepath.Join(recordsOf(release), name))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(stored, &record))
	again, err := json.Marshal(record)
	require.NoError(t, err)
	require.JSONEq(t, string(stored), string(again))
	return record
}

func TestSeedAndPauseRecordsOpen(t *testing.T) {
	for _, release := range []string{"94ee255", "ea62eff", "9dc2760"} {
		seed := requireOpensWhole[view.Seed](t, release, "seed.etcd.json")
		require.Equal(t, &seed, statedir.Dir{Group: "etcd", Path: recordsOf(release)}.ReadSeed())
		require.NotEmpty(t, seed.Edits)

		pause := requireOpensWhole[view.Pause](t, release, "paused.json")
		require.Equal(t, []view.Pause{pause}, seed.Pauses)
		require.Len(t, pause.Hosts, 2)
	}
	pause := requireOpensWhole[view.Pause](t, "ea62eff", "paused-after-failover.json")
	require.Equal(t, "shop-2", pause.Leader.Name)
	require.Len(t, pause.Failovers, 1)
	require.NotEmpty(t, requireOpensWhole[view.Pause](t, "9dc2760", "paused.json").Diverged)
}

func TestRolloutRecordOpens(t *testing.T) {
	for release, formerName := range map[string]string{"94ee255": "etcd-2", "ea62eff": "etcd-1"} {
		rollout := requireOpensWhole[member.Rollout](t, release, "etcd.conf.etcdrill-rollout")
		require.Equal(t, []string{formerName}, rollout.Names)
		require.ElementsMatch(t, []int{2379, 2179}, rollout.ClientPorts)
		require.Len(t, rollout.Moves, 2)
		require.NotEmpty(t, rollout.Copied)
	}
}

func TestRecordsOfPlannedStopOpen(t *testing.T) {
	require.True(t, requireOpensWhole[view.Pause](t, "c020071", "paused.json").Planned)

	stored, err := os.ReadFile(view.StopRecordBeside(filepath.Join(recordsOf("c020071"), "etcd.service")))
	require.NoError(t, err)
	require.Equal(t, string(stored), string(view.StopRecord(0x62943107bb10b005)), "a record is recognized by its bytes")
}

func TestRecordsOfStoppedPatroniOpen(t *testing.T) {
	const unit = "patroni.service"
	stored := func(pathOnHost string) []byte {
		content, err := os.ReadFile(filepath.Join(recordsOf("64db33e"), filepath.Base(pathOnHost)))
		require.NoError(t, err)
		return content
	}
	const record = "/etc/systemd/system/patroni.etcdrill-stopped"
	var h view.HostView
	h.Facts.Files = map[string]host.File{record: {Content: stored(record)}}
	require.Equal(t, view.Fence{By: "startMember", Stopped: true, Units: []string{unit, "pgbouncer.service"}}, view.FenceOf(h, unit))

	const dropIn = "/etc/systemd/system/patroni.service.d/etcdrill-stopped.conf"
	require.Equal(t, dropIn, view.StartBlockPath(unit))
	require.Equal(t, string(stored(dropIn)), string(view.StartBlock(unit)))
}
