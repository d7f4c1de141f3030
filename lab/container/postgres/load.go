package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// A LoadSpec specifies the load on a cluster. A zero field takes the default given in its
// comment.
type LoadSpec struct {
	Clients int           // default 4
	Timeout time.Duration // for each insert and each connection; default 500 ms
	// Pause is the time between a response and the client's next insert. The default is 10 ms,
	// because the load measures the longest write gap and not PostgreSQL's throughput.
	Pause time.Duration
	// StartWithin is the timeout for every client's first acknowledged insert. The default is
	// one minute.
	StartWithin time.Duration
}

// A Write is one insert, as observed by its client.
type Write struct {
	ID       int64
	Client   int
	Call     time.Time // when it was sent
	Return   time.Time // when the client got a response or gave up
	Outcome  workload.Outcome
	Instance string // the instance that acknowledged it
	Problem  string // why it was not acknowledged
}

// idsPerClient is the size of each client's range of row IDs.
const idsPerClient = 1_000_000_000

// A Load is a running load.
type Load struct {
	spec     LoadSpec
	cluster  *Cluster
	stopping chan struct{}
	stopOnce sync.Once
	running  sync.WaitGroup
	clients  []*loader
}

// A loader is one closed-loop client. Only its own goroutine accesses it until that goroutine
// exits.
type loader struct {
	load    *Load
	id      int
	conn    *pgconn.PgConn
	tried   int           // failed connections
	started chan struct{} // closed by the first acknowledged insert
	writes  []Write
}

// Load empties the load's table and starts clients that insert rows through the VIP, each one
// row at a time. It returns once every client has an acknowledged row. If that takes longer
// than StartWithin, or ctx ends, it returns an error with the reason. The load runs until Stop
// is called or ctx ends. Stop must be called in either case.
func (c *Cluster) Load(ctx context.Context, spec LoadSpec) (*Load, error) {
	spec.Clients = cmp.Or(spec.Clients, 4)
	spec.Timeout = cmp.Or(spec.Timeout, 500*time.Millisecond)
	spec.Pause = cmp.Or(spec.Pause, 10*time.Millisecond)
	spec.StartWithin = cmp.Or(spec.StartWithin, time.Minute)
	if err := c.empty(ctx); err != nil {
		return nil, fmt.Errorf("start load on PostgreSQL: %w", err)
	}
	l := &Load{spec: spec, cluster: c, stopping: make(chan struct{})}
	for i := range spec.Clients {
		client := &loader{load: l, id: i, started: make(chan struct{})}
		l.clients = append(l.clients, client)
		l.running.Go(func() { client.run(ctx) })
	}
	starting, cancel := context.WithTimeout(ctx, spec.StartWithin)
	defer cancel()
	for _, client := range l.clients {
		select {
		case <-client.started:
		case <-starting.Done():
			l.Stop()
			return nil, fmt.Errorf("start load on PostgreSQL: %w", client.notStarted())
		}
	}
	return l, nil
}

// Stop waits for the inserts in flight and returns all inserts, sorted by return time. It is
// idempotent.
func (l *Load) Stop() []Write {
	l.stopOnce.Do(func() { close(l.stopping) })
	l.running.Wait()
	var all []Write
	for _, client := range l.clients {
		all = append(all, client.writes...)
	}
	slices.SortStableFunc(all, func(a, b Write) int { return a.Return.Compare(b.Return) })
	return all
}

func (l *Load) over(ctx context.Context) bool {
	select {
	case <-l.stopping:
		return true
	default:
		return ctx.Err() != nil
	}
}

// pauseAfter returns how long a client waits after an insert that ended with err. Each failure
// costs a new connection, which would overload the host of a demoted primary that keeps the VIP.
func (l *Load) pauseAfter(err error) time.Duration {
	const readOnly = "25006"
	if said, ok := errors.AsType[*pgconn.PgError](err); ok && said.Code == readOnly {
		return max(l.spec.Pause, 500*time.Millisecond)
	}
	if errors.Is(err, errNotSent) && !l.cluster.spec.hasVIP() { // it may have tried a replica
		return max(l.spec.Pause, 100*time.Millisecond)
	}
	return l.spec.Pause
}

func (w *loader) notStarted() error {
	select {
	case <-w.started:
		return context.DeadlineExceeded // it started just after the deadline
	default:
	}
	problem := "its first insert was still under way"
	if n := len(w.writes); n > 0 {
		problem = w.writes[n-1].Problem
	}
	return fmt.Errorf("client %d has had no row acknowledged: %s", w.id, problem)
}

func (w *loader) run(ctx context.Context) {
	defer w.hangUp()
	clock := w.load.cluster.spec.Clock
	begun := false
	for n := int64(1); !w.load.over(ctx); n++ {
		x := Write{ID: int64(w.id)*idsPerClient + n, Client: w.id, Call: clock()}
		var err error
		x.Instance, err = w.insert(ctx, x.ID)
		x.Return, x.Outcome = clock(), outcome(err)
		if err != nil {
			x.Problem = err.Error()
			w.hangUp()
		}
		w.writes = append(w.writes, x)
		if err == nil && !begun {
			begun = true
			close(w.started)
		}
		wait.SleepUnless(ctx, w.load.stopping, w.load.pauseAfter(err))
	}
}

func (w *loader) hangUp() {
	if w.conn == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), w.load.spec.Timeout)
	defer cancel()
	_ = w.conn.Close(ctx) // the connection is discarded anyway
	w.conn = nil
}

// errNotSent indicates that an insert was not sent because there was no connection.
var errNotSent = errors.New("not connected")

// insert inserts one row and returns the instance that accepted it.
func (w *loader) insert(ctx context.Context, id int64) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, w.load.spec.Timeout)
	defer cancel()
	if w.conn == nil {
		var err error
		if w.conn, err = w.load.cluster.connect(ctx, w.tried); err != nil {
			w.tried++
			return "", fmt.Errorf("%w: %w", errNotSent, err)
		}
	}
	const sql = "INSERT INTO public." + loadTable + " (id) VALUES ($1) RETURNING current_setting('etcdrill.machine', true)"
	r := w.conn.ExecParams(ctx, sql, [][]byte{strconv.AppendInt(nil, id, 10)}, nil, nil, nil).Read()
	switch {
	case r.Err != nil:
		return "", r.Err
	case len(r.Rows) != 1 || len(r.Rows[0]) != 1:
		return "", fmt.Errorf("an insert came back with %d rows", len(r.Rows))
	}
	return string(r.Rows[0][0]), nil
}

// connect opens a connection to the VIP. Without one, each try goes to the next instance, which must
// accept writes. It sets the parameters explicitly, so that this process's environment cannot override them.
func (c *Cluster) connect(ctx context.Context, try int) (*pgconn.PgConn, error) {
	address, session := c.spec.VIP.Addr().String(), "any"
	if !c.spec.hasVIP() {
		address = c.instances[try%len(c.instances)].Machine.Host()
		session = "read-write"
	}
	config, err := pgconn.ParseConfig(fmt.Sprintf("host=%s port=%d user=%s password=%s database=%s sslmode=disable application_name=etcdrill target_session_attrs=%s",
		address, Port, loadUser, c.password, loadDatabase, session))
	if err != nil {
		return nil, errors.New("the load's own connection string is wrong") // err would reveal the password
	}
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		return c.spec.Dial(ctx, network, address)
	}
	return pgconn.ConnectConfig(ctx, config)
}

// outcome classifies the error of an insert. An insert has failed only if it was never sent,
// or if the server rejected it before it could commit.
func outcome(err error) workload.Outcome {
	if err == nil {
		return workload.OK
	}
	if errors.Is(err, errNotSent) || pgconn.SafeToRetry(err) {
		return workload.Fail
	}
	if said, ok := errors.AsType[*pgconn.PgError](err); ok {
		switch said.Code[:min(len(said.Code), 2)] {
		case "22", "23", "25", "28", "42", "53": // data, constraint, transaction state (read-only), authorization, syntax, resources
			return workload.Fail
		}
	}
	return workload.Unknown
}
