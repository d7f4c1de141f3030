package rules

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func logEntry(second int, level, message, fields string) string {
	return fmt.Sprintf(`{"level":%q,"ts":"2026-01-01T10:00:%02d.000000Z","msg":%q,%s}`+"\n", level, second, message, fields)
}

func logStart(second int, hasData bool, state string) string {
	const fields = `"member-initialized":%t,"data-dir":"/data/etcd","initial-cluster":"a=x","initial-cluster-state":%q`
	return logEntry(second, "info", "starting an etcd server", fmt.Sprintf(fields, hasData, state))
}

func logExit(second int, why string) string {
	return logEntry(second, "fatal", "discovery failed", fmt.Sprintf(`"error":%q`, why))
}

func logRejection(address, why string) string {
	return logEntry(21, "warn", "rejected connection on peer endpoint", fmt.Sprintf(`"remote-addr":"%s:4000","error":%q`, address, why))
}

func TestWhyAHostDoesNotServe(t *testing.T) {
	const noPeers, unequal = "cannot fetch cluster info", "error validating peerURLs {ClusterID:1}: member count is unequal"
	since := time.Date(2026, 1, 1, 10, 0, 10, 0, time.UTC)
	joining := logStart(20, false, "existing")
	for name, c := range map[string]struct {
		entry         ListEntry
		log, peer     string
		cause, undone string
	}{
		"state new":                 {entry: AddedEntry, log: logStart(20, false, "new"), cause: "initial-cluster-state: new"},
		"state new, after restarts": {entry: AddedEntry, log: logStart(20, false, "new") + logStart(25, true, "new"), cause: "initial-cluster-state: new"},
		"data from before":          {entry: AddedEntry, log: logStart(1, false, "new") + logStart(20, true, "new"), cause: "old data directory, /data/etcd"},
		"data of a first start":     {entry: AddedEntry, log: logStart(15, false, "new") + logStart(20, true, "existing"), cause: "old data directory"},
		"certificate": {
			entry: AddedEntry, log: logStart(15, true, "new") + joining + logExit(22, noPeers),
			peer:  logRejection("10.0.0.2", "x509: certificate is valid for 10.0.0.1, not 10.0.0.2"),
			cause: "its certificate is not valid for its address; 10.0.0.1 logs: "},
		"another CA": {
			entry: AddedEntry, log: joining + logExit(22, noPeers), peer: logRejection("10.0.0.2", "unknown authority"),
			cause: noPeers + "; 10.0.0.1 logs: rejected connection on peer endpoint: unknown authority"},
		"complaints about others": {
			entry: AddedEntry, log: joining, undone: "was started, but has not joined",
			peer: logRejection("10.0.0.20", "unknown authority") + logRejection("10.0.0.2", "connection refused")},
		"added with http": {
			entry: LearnerEntry, cause: "rejects its peers, which use http://",
			log: joining + logRejection("10.0.0.1", "tls: first record does not look like a TLS handshake")},
		"other initial-cluster": {entry: AddedEntry, log: joining + logExit(22, unequal), cause: "initial-cluster is not the member list: a=x"},
		"not added":             {entry: NoEntry, log: joining + logExit(22, unequal), cause: "it is not in the member list"},
		"restored on a new host": {
			entry: NoEntry, log: logStart(20, true, "new") + logExit(22, "permission denied"), cause: "exits: discovery failed: permission denied"},
		"exit before the script": {entry: NoEntry, log: logExit(2, noPeers)},
		"retired":                {entry: RemovedEntry, log: joining + logExit(22, unequal)},
		"not started":            {entry: AddedEntry, undone: "never started"},
		"stopped":                {entry: VoterEntry, undone: "not started, but still a member"},
		"not promoted":           {entry: LearnerEntry, log: joining, undone: "not promoted"},
	} {
		t.Run(name, func(t *testing.T) {
			h := HostEnd{Name: "10.0.0.2", Entry: c.entry, Log: c.log, IsStopped: c.log == ""}
			cause := startFailure(h, []HostEnd{{Name: "10.0.0.1", Log: c.peer}, h}, since).Text
			require.Contains(t, cause, c.cause)
			require.Equal(t, c.cause == "", cause == "", cause)
			if cause == "" {
				require.Contains(t, h.leftUndone(since), c.undone)
				require.Equal(t, c.undone == "", h.leftUndone(since) == "")
			}
		})
	}
}
