package etcdclient

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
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

// Fsync implements sop.Etcd.
func (m *Conn) Fsync(ctx context.Context) (time.Duration, error) {
	var h histogram
	err := m.metrics(ctx, samples{"etcd_disk_wal_fsync_duration_seconds_bucket": h.add})
	return h.quantile(0.99), err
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
	r, err := m.web.Do(req)
	if err != nil {
		return fmt.Errorf("read %s: %w", what, err)
	}
	defer r.Body.Close()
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
	le, _ := strings.CutPrefix(labels, `{le="`)
	le, _, _ = strings.Cut(le, `"`)
	if bound, err := strconv.ParseFloat(le, 64); err == nil {
		h.bounds, h.counts = append(h.bounds, bound), append(h.counts, count)
	}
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
