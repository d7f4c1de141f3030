package etcdclient

import (
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// The fsync latency is parsed from a member's metrics, in the format of etcd 3.7.
func TestFsyncFromMetrics(t *testing.T) {
	const page = `# HELP etcd_disk_wal_fsync_duration_seconds The latency distributions of fsync called by WAL.
# TYPE etcd_disk_wal_fsync_duration_seconds histogram
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.001"} 10
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.002"} 900
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.016"} 985
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.032"} 995
etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 1000
etcd_disk_wal_fsync_duration_seconds_sum 2.5
etcd_disk_wal_fsync_duration_seconds_count 1000
etcd_debugging_mvcc_watcher_total 7
`
	body, status := page, http.StatusOK
	web := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = w.Write([]byte(body))
	}))
	defer web.Close()
	m := &Conn{endpoint: web.URL, keptWeb: &http.Client{Transport: &http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}} //nolint:gosec // a test's own server

	h, err := m.Health(t.Context())
	require.NoError(t, err)
	require.Equal(t, 16*time.Millisecond, h.Fsync, "the lower bound of the bucket of the 990th")
	n, err := m.Watchers(t.Context())
	require.NoError(t, err)
	require.Equal(t, 7, n)

	body = "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"+Inf\"} 0\n"
	h, err = m.Health(t.Context())
	require.NoError(t, err)
	require.Zero(t, h.Fsync, "no sync yet")
	_, err = m.Watchers(t.Context())
	require.ErrorContains(t, err, "number of watchers")

	body = `etcd_disk_wal_fsync_duration_seconds_bucket{le="1.024"} 997
etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 1000
etcd_network_active_peers{Local="a1",Remote="b2"} 1
etcd_network_active_peers{Local="a1",Remote="c3"} 0
etcd_disk_backend_commit_duration_seconds_bucket{le="0.256"} 90
etcd_disk_backend_commit_duration_seconds_bucket{le="+Inf"} 100
etcd_network_peer_round_trip_time_seconds_bucket{To="b2",le="0.5"} 90
etcd_network_peer_round_trip_time_seconds_bucket{To="b2",le="+Inf"} 100
etcd_network_peer_round_trip_time_seconds_bucket{To="c3",le="0.5"} 9
etcd_network_peer_round_trip_time_seconds_bucket{To="c3",le="+Inf"} 10
`
	health, err := m.Health(t.Context())
	require.NoError(t, err)
	require.Equal(t, Health{Stalls: 3, Peers: []uint64{0xb2}, Commit: 256 * time.Millisecond,
		RoundTrips: map[uint64]time.Duration{0xb2: 500 * time.Millisecond, 0xc3: 0}}, health)

	body = `process_start_time_seconds 1.7e+09
process_open_fds 30
process_max_fds 1024
etcd_server_leader_changes_seen_total 2
etcd_server_proposals_failed_total 3
grpc_server_handled_total{grpc_code="OK",grpc_method="Put",grpc_type="unary"} 90
grpc_server_handled_total{grpc_code="NotFound",grpc_method="LeaseRevoke",grpc_type="unary"} 6
grpc_server_handled_total{grpc_code="Unavailable",grpc_method="Put",grpc_type="unary"} 4
grpc_server_handled_total{grpc_code="Unavailable",grpc_method="Watch",grpc_type="bidi_stream"} 50
`
	health, err = m.Health(t.Context())
	require.NoError(t, err)
	require.Equal(t, Health{Started: time.Unix(1.7e9, 0), OpenFiles: 30, MaxFiles: 1024, LeaderChanges: 2, FailedProposals: 3,
		Requests: 100, FailedRequests: 4, PeersUnknown: true, RoundTrips: map[uint64]time.Duration{}}, health)

	body = "etcd_debugging_mvcc_watcher_total many\n"
	_, err = m.Watchers(t.Context())
	require.ErrorContains(t, err, "read metrics")
	status = http.StatusForbidden
	_, err = m.Health(t.Context())
	require.ErrorContains(t, err, "403")
}

// In maintenance calls, etcd 3.5 returns authentication errors with the server's internal
// text. authError maps them to rpctypes errors.
func TestAuthError(t *testing.T) {
	for text, want := range map[string]error{"auth: permission denied": rpctypes.ErrPermissionDenied, "auth: invalid auth token": rpctypes.ErrInvalidAuthToken,
		"auth: user not found": rpctypes.ErrUserNotFound, "etcdserver: user name is empty": rpctypes.ErrUserEmpty} {
		require.ErrorIs(t, authError(status.Error(codes.Unknown, text)), want)
	}
	require.NoError(t, authError(nil))
}

func TestExplain(t *testing.T) {
	for _, m := range meanings {
		words, meaning := m.words, m.meaning
		got := Explain(errors.New("etcdserver: " + words))
		require.True(t, strings.HasPrefix(got, "etcdserver: "+words+" ("), got)
		require.Contains(t, got, meaning)
	}
}
