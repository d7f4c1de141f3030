package etcdclient

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Watchers implements sop.Etcd.
func (m *Conn) Watchers(ctx context.Context) (int, error) {
	return m.watchers(ctx, "etcd_debugging_mvcc_watcher_total")
}

// Behind implements sop.Etcd.
func (m *Conn) Behind(ctx context.Context) (int, error) {
	return m.watchers(ctx, "etcd_debugging_mvcc_slow_watcher_total")
}

func (m *Conn) watchers(ctx context.Context, metric string) (int, error) {
	watchers := -1
	err := m.metrics(ctx, samples{metric: func(_ string, value float64) { watchers = int(value) }})
	if err == nil && watchers < 0 {
		err = errors.New("read metrics: the number of watchers is missing")
	}
	return watchers, err
}

// Health is what a member's metrics say about its disk and its links.
type Health struct {
	Fsync  time.Duration // lower bound for the 99th percentile of its WAL fsyncs
	Stalls int           // WAL fsyncs since its start that took more than a second
	Peers  []uint64      // members that it is connected to now
	// PeersUnknown is set if it has no metric of its peers, as before etcd 3.4. Peers then says nothing.
	PeersUnknown bool
	// Commit and RoundTrips are lower bounds for the 99th percentiles of its database commits, and of
	// its round trips by peer. They are zero until there are enough samples.
	Commit     time.Duration
	RoundTrips map[uint64]time.Duration

	// These count what has happened since Started, which is zero if the member does not report it.
	Started                  time.Time
	Fsyncs                   int
	LeaderChanges            int
	FailedProposals          int
	Requests, FailedRequests int // without streams, which end in an error whenever a client goes away

	OpenFiles, MaxFiles int
}

// failureCodes are the gRPC status codes that etcd's alerting rules count as failures of the server.
const failureCodes = "Unknown FailedPrecondition ResourceExhausted Internal Unavailable DataLoss DeadlineExceeded"

// storeIn returns a function that keeps the value of a metric without labels.
func storeIn(n *int) func(string, float64) {
	return func(_ string, value float64) { *n = int(value) }
}

func (h *Health) countRequests(labels string, count float64) {
	if label(labels, "grpc_type") != "unary" {
		return
	}
	if h.Requests += int(count); slices.Contains(strings.Fields(failureCodes), label(labels, "grpc_code")) {
		h.FailedRequests += int(count)
	}
}

// Health scrapes the member's metrics once.
func (m *Conn) Health(ctx context.Context) (Health, error) {
	h := Health{PeersUnknown: true}
	var fsyncs, commits histogram
	roundTrips := map[string]*histogram{}
	err := m.metrics(ctx, samples{
		"etcd_disk_wal_fsync_duration_seconds_bucket":      fsyncs.add,
		"etcd_disk_backend_commit_duration_seconds_bucket": commits.add,
		"etcd_network_peer_round_trip_time_seconds_bucket": func(labels string, count float64) {
			to := label(labels, "To")
			if roundTrips[to] == nil {
				roundTrips[to] = &histogram{}
			}
			roundTrips[to].add(labels, count)
		},
		"process_start_time_seconds":                 func(_ string, at float64) { h.Started = time.Unix(int64(at), 0) },
		"process_open_fds":                           storeIn(&h.OpenFiles),
		"process_max_fds":                            storeIn(&h.MaxFiles),
		"etcd_disk_wal_fsync_duration_seconds_count": storeIn(&h.Fsyncs),
		"etcd_server_leader_changes_seen_total":      storeIn(&h.LeaderChanges),
		"etcd_server_proposals_failed_total":         storeIn(&h.FailedProposals),
		"grpc_server_handled_total":                  h.countRequests,
		"etcd_network_active_peers": func(labels string, active float64) {
			h.PeersUnknown = false
			if id, err := strconv.ParseUint(label(labels, "Remote"), 16, 64); err == nil && active > 0 {
				h.Peers = append(h.Peers, id)
			}
		},
	})
	h.Fsync, h.Stalls = fsyncs.quantile(0.99), fsyncs.above(1)
	h.Commit, h.RoundTrips = commits.percentile99(), map[uint64]time.Duration{}
	for to, times := range roundTrips {
		if id, err := strconv.ParseUint(to, 16, 64); err == nil {
			h.RoundTrips[id] = times.percentile99()
		}
	}
	return h, err
}

// label returns the value of one of a sample's labels.
func label(labels, name string) string {
	_, value, _ := strings.Cut(labels, name+`="`)
	value, _, _ = strings.Cut(value, `"`)
	return value
}

// Ping checks that the member's HTTP server responds. It requests a path that does not exist,
// because even /version waits for the disk.
func (m *Conn) Ping(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, m.endpoint+"/", nil)
	if err != nil {
		return err
	}
	r, err := m.web.Do(req)
	if err != nil {
		return err
	}
	return r.Body.Close()
}

// PrepareHealth opens the connection that Health uses, which takes three round trips.
func (m *Conn) PrepareHealth(ctx context.Context) {
	_ = m.get(ctx, "/", func(io.Reader) error { return nil }) // no such page exists
}

// samples maps a metric's name to a function that is called with the labels and value of each
// of its samples.
type samples map[string]func(labels string, value float64)

// metrics scrapes the member's metrics once, and passes the samples to the functions in of.
func (m *Conn) metrics(ctx context.Context, of samples) error {
	return m.get(ctx, "/metrics", func(body io.Reader) error {
		lines := bufio.NewScanner(body)
		for lines.Scan() {
			end := max(strings.IndexAny(lines.Text(), " {"), 0)
			name, rest := lines.Text()[:end], lines.Text()[end:]
			f, ok := of[name]
			if !ok {
				continue
			}
			labels, value, _ := strings.Cut(rest, " ")
			n, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			f(labels, n)
		}
		return lines.Err()
	})
}

// get sends an HTTP GET request to the member and passes the response body to read.
func (m *Conn) get(ctx context.Context, path string, read func(body io.Reader) error) error {
	what := strings.TrimPrefix(path, "/")
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, m.endpoint+path, nil)
	if err != nil {
		return err
	}
	r, err := m.keptWeb.Do(req)
	if err != nil {
		return fmt.Errorf("read %s: %w", what, err)
	}
	defer func() {
		_, _ = io.CopyN(io.Discard, r.Body, 1024) // otherwise the connection is not reused
		_ = r.Body.Close()
	}()
	if r.StatusCode != http.StatusOK {
		return fmt.Errorf("read %s: %s", what, r.Status)
	}
	if err := read(r.Body); err != nil {
		return fmt.Errorf("read %s: %w", what, err)
	}
	return nil
}

// A histogram is a Prometheus histogram: counts[i] observations took at most bounds[i]
// seconds.
type histogram struct {
	bounds []float64 // seconds, ascending; the last is +Inf
	counts []float64
}

func (h *histogram) add(labels string, count float64) {
	if bound, err := strconv.ParseFloat(label(labels, "le"), 64); err == nil {
		h.bounds, h.counts = append(h.bounds, bound), append(h.counts, count)
	}
}

// above returns how many observations certainly took longer than some seconds.
func (h histogram) above(seconds float64) int {
	for i, bound := range h.bounds {
		if bound >= seconds {
			return int(h.counts[len(h.counts)-1] - h.counts[i])
		}
	}
	return 0
}

// percentile99 is zero while a single slow observation would decide it.
func (h histogram) percentile99() time.Duration {
	const enough = 100
	if len(h.counts) == 0 || h.counts[len(h.counts)-1] < enough {
		return 0
	}
	return h.quantile(0.99)
}

// quantile returns the lower bound of the bucket that contains the quantile q. The true value
// is at least that, so coarse buckets cause no false alarm.
func (h histogram) quantile(q float64) time.Duration {
	if len(h.counts) == 0 || h.counts[len(h.counts)-1] == 0 {
		return 0
	}
	for i, n := range h.counts {
		if n >= q*h.counts[len(h.counts)-1] {
			if i == 0 {
				return 0
			}
			return time.Duration(h.bounds[i-1] * float64(time.Second))
		}
	}
	return 0
}
