package compat

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The files of 730d342 are the directories of two admin hosts.
//
// rollback/ is from the embedded lab. reloadConfig -settings -restart was killed after it had
// changed max-txn-ops on 10.10.10.10 and restarted that member. No public name reads
// its record, so TestRollbackRecordOpens is in sop/observe.
//
// restore/ was written by the release's engine on the fakes, whose clock starts in 2000. The
// snapshot s.db names pg-test-1 as Patroni's leader, and pg-test-2 became the primary later.
// The restore was killed before it sent the snapshot to the second host.

func TestUnfinishedRestoreOpens(t *testing.T) {
	dir := filepath.Join(stored(t, "730d342"), "restore")
	now := time.Date(2000, 1, 1, 0, 5, 0, 0, time.UTC)
	site := offlineSite(dir, now)
	v, err := site.Observe(t.Context(), view.Scope{})
	require.NoError(t, err)
	restoring := v.Admin.Restoring
	require.NotNil(t, restoring)
	require.False(t, restoring.Done)

	var record map[string]json.RawMessage
	require.NoError(t, json.Unmarshal(read(t, filepath.Join(site.State, "restore.etcd")), &record))
	// The leaders that were chosen in advance could lose rows, so they are not used. Data that has
	// them is made again: see TestRestoreBeginsAgainWithoutItsSeed in sop/procedure.
	delete(record, "patroni")
	public, err := json.Marshal(record)
	require.NoError(t, err)
	requireWhole(t, public, restoring)

	saved, err := snapshotfile.ReadSnapshot(filepath.Join(dir, "s.db"))
	require.NoError(t, err)
	require.Equal(t, saved.SHA256, restoring.SHA256)

	var first journal.Record
	journal := read(t, find(t, dir, ".etcdrill/runs/*-restore/journal.jsonl")[0])
	require.NoError(t, json.NewDecoder(bytes.NewReader(journal)).Decode(&first))
	_, interrupted := site.Observer().StateDir().History().InterruptedAt(first.Procedure, now)
	require.True(t, interrupted, "the killed restore is resumed")
}
