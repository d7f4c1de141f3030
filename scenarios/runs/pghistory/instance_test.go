package pghistory

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/container/postgres"
)

const (
	pollInterval   = 250 * time.Millisecond
	requestTimeout = 3 * time.Second
	// stepTimeout limits a wait for something that takes seconds on an idle machine.
	stepTimeout = 90 * time.Second
)

// await polls check until it returns nil. After the timeout, it returns check's last error.
func await(ctx context.Context, timeout time.Duration, check func() error) error {
	deadline := time.After(timeout)
	for {
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(pollInterval):
		case <-deadline:
			return err
		case <-ctx.Done():
			return err
		}
	}
}

// An instance is Patroni and PostgreSQL on one host.
type instance struct {
	*container.Machine
	name string
	sql  *session

	impairment event  // empty while it receives rows
	stopped    bool   // the history has stopped its Patroni
	silent     bool   // its host is powered off
	damage     damage // empty unless the disaster has damaged it, and it has not returned
}

// runsPatroni reports whether the history has left Patroni running.
func (i *instance) runsPatroni() bool {
	return !i.silent && !i.stopped
}

func (i *instance) shell(ctx context.Context, script string) error {
	_, err := i.Run(ctx, "sh", "-ec", script)
	return err
}

// patroniState is Patroni's response to GET /patroni, which never waits for etcd.
type patroniState struct {
	Role     string
	Pause    bool
	LastSeen int64 `json:"dcs_last_seen"`
	Unlocked bool  `json:"cluster_unlocked"`
	Failsafe bool  `json:"failsafe_mode_is_active"`
	Tags     struct{ NoFailover bool }
}

func (i *instance) state(ctx context.Context) (s patroniState, err error) {
	_, body, err := i.request(ctx, requestTimeout, http.MethodGet, "/patroni", "")
	if err != nil {
		return s, err
	}
	return s, json.Unmarshal(body, &s) // the status is 503 while PostgreSQL is down
}

// change sends a request that changes something, and requires that Patroni accepts it.
func (i *instance) change(ctx context.Context, method, path, body string) error {
	status, reply, err := i.request(ctx, stepTimeout, method, path, body)
	if err == nil && status != http.StatusOK {
		return fmt.Errorf("%s %s on %s: status %d: %s", method, path, i.name, status, reply)
	}
	return err
}

func (i *instance) request(ctx context.Context, timeout time.Duration, method, path, body string) (int, []byte, error) {
	url := fmt.Sprintf("http://%s:%d%s", i.Host(), postgres.PatroniPort, path)
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	client := http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	reply, err := io.ReadAll(response.Body)
	return response.StatusCode, reply, err
}

// reachedEtcdAfter returns an error unless Patroni has read from etcd after a time.
func (i *instance) reachedEtcdAfter(ctx context.Context, at time.Time) error {
	s, err := i.state(ctx)
	if err == nil && s.LastSeen <= at.Unix() {
		return fmt.Errorf("%s has not reached etcd since %s", i.name, time.Unix(s.LastSeen, 0).Format(time.TimeOnly))
	}
	return err
}

func (i *instance) isPrimary(ctx context.Context) bool {
	return i.sql.expect(ctx, "SELECT NOT pg_is_in_recovery()") == nil
}

// A session is a superuser's connection to one address. It reconnects after an error.
type session struct {
	address, password string

	mu   sync.Mutex
	conn *pgconn.PgConn
}

// query returns the first column of a statement's result.
func (s *session) query(ctx context.Context, statement string) (column []string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if s.conn == nil {
		const target = "host=%s port=%d user=postgres password=%s dbname=postgres sslmode=disable"
		if s.conn, err = pgconn.Connect(ctx, fmt.Sprintf(target, s.address, postgres.Port, s.password)); err != nil {
			return nil, err
		}
	}
	result := s.conn.ExecParams(ctx, statement, nil, nil, nil, nil).Read()
	if result.Err != nil {
		_ = s.conn.Close(ctx) // it may be broken already
		s.conn = nil
		return nil, fmt.Errorf("%s on %s: %w", statement, s.address, result.Err)
	}
	for _, row := range result.Rows {
		column = append(column, string(row[0]))
	}
	return column, nil
}

// expect returns an error unless a statement's result is the single value true.
func (s *session) expect(ctx context.Context, statement string) error {
	column, err := s.query(ctx, statement)
	if err == nil && strings.Join(column, ",") != "t" {
		return fmt.Errorf("%s on %s is not true", statement, s.address)
	}
	return err
}

func (s *session) close(ctx context.Context) {
	if s.conn != nil {
		_ = s.conn.Close(ctx) // the lab is about to be removed
	}
}
