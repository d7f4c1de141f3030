package compat

import (
	"encoding/json"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The files of cdc751e are from a lab in which a cluster was created with authentication.
// 10.10.10.12 was removed, and host/ and removed/ were copied. Then the cluster was replaced by
// one without authentication. run/ is a run of every-key.yml; the other scenario files are
// from scenario:init. The path of the module cache was removed from the members' logs.

func TestRecordsOfAuthenticationOpen(t *testing.T) {
	dir := stored(t, "cdc751e")
	site := offlineSite(filepath.Join(dir, "admin"), time.Date(2026, 12, 27, 8, 40, 0, 0, time.UTC))
	v, err := site.Observe(t.Context(), view.Scope{})
	require.NoError(t, err)
	require.Equal(t, "a67eea90c31d6818", view.ID(v.Admin.ClusterID))
	require.Empty(t, v.Admin.CAProblem)
	requireWhole(t, read(t, filepath.Join(site.State, "clients.etcd.json")), v.Admin.Clients)

	// The lost users are printed only while a cluster runs.
	require.NotNil(t, v.Admin.RecordedLostAuth)
	require.Equal(t, "root", v.Admin.RecordedLostAuth.Users[0])

	env, err := config.ParseClientEnv(read(t, filepath.Join(dir, "host/etc/profile.d/etcdctl.sh")))
	require.NoError(t, err)
	require.Len(t, env.Endpoints, 2)
}

func TestBackupsOpen(t *testing.T) {
	dir := stored(t, "cdc751e")
	for _, file := range append(find(t, dir, "admin/.etcdrill/snapshots/*.db"), filepath.Join(dir, "scenarios/backup.db")) {
		var record view.Saved
		require.NoError(t, json.Unmarshal(read(t, file+".json"), &record))
		requireWhole(t, read(t, file+".json"), record)
		saved, err := snapshotfile.ReadSnapshot(file)
		require.NoError(t, err)
		require.Equal(t, record.ClusterID, saved.ClusterID)
	}
	member, err := config.ParseMember(read(t, config.KeptPath(filepath.Join(dir, "removed/etc/etcd/etcd.conf"))))
	require.NoError(t, err)
	require.Equal(t, "etcd-3", member.Name)
}

func TestScenarioFilesOpen(t *testing.T) {
	t.Chdir(filepath.Join(stored(t, "cdc751e"), "scenarios"))
	all, err := runner.SuiteSpec{Pattern: "./etcd-scenarios"}.Select(t.Context())
	require.NoError(t, err)
	byName := map[string]scenario.Scenario{}
	for _, sc := range all {
		byName[sc.Name] = sc
	}
	require.Len(t, byName, 5)
	sc := byName["every-key"]
	require.Contains(t, sc.Procedure, "etcdctl member list")
	require.Equal(t, []string{"10.10.10.13"}, sc.Start.SpareHosts)
	require.Equal(t, time.Second, sc.Strikes[0].For)
	require.Equal(t, []string{"moveLeader"}, sc.Ending.Then)
}
