package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
)

// A Spec configures the load on a cluster. Zero fields take the default given in their
// comment.
type Spec struct {
	Profile               // what the clients do
	Timeout time.Duration // per request; default 250 ms
	// Stretch turns a timeout for an idle machine into one for this machine, as busy as it is now.
	// It applies to requests and to watchers. The default changes nothing.
	Stretch func(time.Duration) time.Duration
	Seed    int64
	Prefix  string // prefix of every key; must end in a slash
	// StartWithin is the timeout for the first acknowledged write of every client. The default
	// is one minute.
	StartWithin time.Duration
	// Endpoints returns the current client URLs. It is called whenever a client reconnects, by
	// one goroutine at a time.
	Endpoints func() []string
	// Refresh is the interval at which Endpoints is also polled, so that clients leave an
	// endpoint as soon as it is no longer listed, and not only when it fails. 0 disables
	// polling.
	Refresh time.Duration
	Dial    Dial
	// DialStale is the Dial for stale clients. The default is Dial.
	DialStale Dial
	// Clock provides the timestamps of the history. The default is time.Now.
	Clock func() time.Time
}

// withDefaults returns the spec with defaults applied, or an error if it is invalid.
func (s Spec) withDefaults() (Spec, error) {
	var err error
	if s.Profile, err = s.Profile.withDefaults(); err != nil {
		return s, err
	}
	if s.Timeout == 0 {
		s.Timeout = 250 * time.Millisecond
	}
	if s.Stretch == nil {
		s.Stretch = func(d time.Duration) time.Duration { return d }
	}
	if s.StartWithin == 0 {
		s.StartWithin = time.Minute
	}
	if s.Clock == nil {
		s.Clock = time.Now
	}
	if s.DialStale == nil {
		s.DialStale = s.Dial
	}
	switch {
	case s.Timeout < 0 || s.StartWithin < 0 || s.Refresh < 0:
		return s, errors.New("negative durations")
	case len(s.Prefix) < 2 || !strings.HasSuffix(s.Prefix, "/"):
		return s, fmt.Errorf("prefix %q does not end in a slash", s.Prefix)
	case s.Dial == nil:
		return s, errors.New("no dial function")
	case s.Endpoints == nil:
		return s, errors.New("no endpoints")
	}
	return s, nil
}

// A Load is a running load.
type Load struct {
	spec  Spec
	log   *Log
	base  time.Time
	acked atomic.Int64
	// newest is the highest revision of an acknowledged write.
	newest   atomic.Int64
	arrivals chan struct{} // requests of an open loop; nil in a closed loop

	earlyProgress bool // see Header.EarlyProgress

	mu      sync.Mutex
	chosen  []string // set by UseEndpoints; nil means spec.Endpoints
	last    []string // the last non-empty result of spec.Endpoints
	changes int      // number of endpoint list changes that clients must follow
	stale   []*client
	reborn  int // how often RestartStale was called

	stopping chan struct{} // closed to make clients exit after their current call
	stopOnce sync.Once
	running  sync.WaitGroup // the clients
	watching sync.WaitGroup // the watchers
	drain    chan struct{}  // closed when the clients have exited
	dry      chan struct{}  // closed when the watchers must exit
	flushed  chan struct{}  // closed when the flusher has exited
	unflush  chan struct{}  // closed to stop the flusher
	history  *History
	err      error
}

// Start starts a load and returns once every client has had one write acknowledged and
// every watcher has had a response. If that takes longer than StartWithin, or ctx ends, it
// stops the load and reports which client failed, and why. A nil log keeps the history in
// memory only. The load takes ownership of the log.
//
// The load runs until Stop, or until ctx ends, which cancels the calls in flight. Stop
// must be called in either case.
func Start(ctx context.Context, spec Spec, log *Log) (*Load, error) {
	if log == nil {
		log = NewLog()
	}
	spec, err := spec.withDefaults()
	if err != nil {
		_, closing := log.close(false)
		return nil, errors.Join(fmt.Errorf("start load: %w", err), closing)
	}
	l := &Load{
		spec:     spec,
		log:      log,
		base:     spec.Clock(),
		stopping: make(chan struct{}),
		drain:    make(chan struct{}),
		dry:      make(chan struct{}),
		flushed:  make(chan struct{}),
		unflush:  make(chan struct{}),
	}
	if len(l.list()) == 0 {
		_, closing := log.close(false)
		return nil, errors.Join(errors.New("start load: no endpoints"), closing)
	}
	starting, cancel := context.WithTimeout(ctx, spec.StartWithin)
	defer cancel()
	h, err := l.survey(starting)
	if err != nil {
		_, closing := log.close(false)
		return nil, errors.Join(fmt.Errorf("start load: %w", err), closing)
	}
	log.header(h)
	l.earlyProgress = h.EarlyProgress()
	go func() {
		defer close(l.flushed)
		log.flushUntil(l.unflush)
	}()

	if spec.Rate > 0 {
		l.arrivals = make(chan struct{}, spec.Backlog)
		l.running.Go(func() { l.arrive(ctx) })
	}
	if spec.Refresh > 0 {
		l.running.Go(func() {
			for wait.SleepUnless(ctx, l.stopping, spec.Refresh) {
				l.list()
			}
		})
	}
	var all []starter
	for i := range spec.Clients + spec.LeaseClients {
		c := newClient(l, i)
		all = append(all, c)
		if i < spec.Clients {
			l.running.Go(func() { c.run(ctx) })
		} else {
			l.running.Go(func() { c.runLeases(ctx) })
		}
	}
	for i := range h.Stale {
		c := newStale(l, spec.Clients+spec.LeaseClients+i)
		call := c.work
		if i >= spec.Stale {
			call = c.hold()
		}
		all, l.stale = append(all, c), append(l.stale, c)
		l.running.Go(func() { c.runStale(ctx, call) })
	}
	for i := range h.Watchers {
		w := newWatcher(l, i, h.StartRevision+1)
		if i >= spec.Watchers {
			w.settle()
		}
		all = append(all, w)
		l.watching.Go(func() { w.run(ctx) })
	}
	for _, s := range all {
		select {
		case <-s.begun():
		case <-starting.Done():
			_, closing := l.Stop()
			return nil, errors.Join(fmt.Errorf("start load: %w", notStarted(all)), closing)
		}
	}
	return l, nil
}

// A starter is a client or watcher that Start waits for.
type starter interface {
	begun() <-chan struct{}
	// excuse returns the reason why it did not start. It must be called only after the client
	// or watcher has exited.
	excuse() error
}

func (c *client) begun() <-chan struct{}  { return c.started }
func (w *watcher) begun() <-chan struct{} { return w.started }

func (c *client) excuse() error {
	return fmt.Errorf("client %d got no write acknowledged at %s: %w", c.id, c.endpoint, cmp.Or(c.lastErr, errNone))
}

func (w *watcher) excuse() error {
	return fmt.Errorf("watcher %d received no events at %s: %w", w.id, w.endpoint, cmp.Or(w.lastErr, errNone))
}

var (
	// errNone is the reason for a client or watcher that has seen no error.
	errNone   = errors.New("its first call was still in flight")
	errSilent = errors.New("no response was received")
	errClosed = errors.New("the watch was closed")
)

func notStarted(all []starter) error {
	var missing []error
	for _, s := range all {
		select {
		case <-s.begun():
		default:
			missing = append(missing, s.excuse())
		}
	}
	if missing == nil { // the last one started just after the timeout
		return context.DeadlineExceeded
	}
	return errors.Join(missing...)
}

// survey reads the cluster's revision and etcd versions before the first write.
func (l *Load) survey(ctx context.Context) (Header, error) {
	h := Header{
		Schema:  Schema,
		Base:    l.base,
		Seed:    l.spec.Seed,
		Clients: l.spec.Clients,
		Prefix:  l.spec.Prefix,
		Profile: &l.spec.Profile,

		LeaseClients: l.spec.LeaseClients,
		Stale:        l.spec.Stale,
		Watchers:     l.spec.Watchers,
		Etcd:         map[string]string{},
	}
	if l.spec.StaleHold {
		h.Stale, h.Watchers = 2*l.spec.Stale, l.spec.Watchers+l.spec.Stale
	}
	var last error
	for h.StartRevision == 0 {
		for _, endpoint := range l.list() {
			version, revision, err := l.ask(ctx, endpoint)
			if version != "" {
				h.Etcd[endpoint] = version
			}
			if err != nil {
				if last == nil || ctx.Err() == nil { // prefer an earlier error to the timeout
					last = fmt.Errorf("%s: %w", endpoint, err)
				}
				continue
			}
			h.StartRevision = max(h.StartRevision, revision)
		}
		if h.StartRevision > 0 {
			break
		}
		if !wait.SleepUnless(ctx, l.stopping, connectBackoffMax) {
			return h, fmt.Errorf("no endpoint answers a linearizable get: %w", last)
		}
	}
	return h, nil
}

func (l *Load) ask(ctx context.Context, endpoint string) (version string, revision int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, l.timeout())
	defer cancel()
	etcd, err := l.spec.Dial(ctx, endpoint)
	if err != nil {
		return "", 0, err
	}
	defer etcd.Close()
	if s, err := etcd.Status(ctx, endpoint); err == nil {
		version = s.Version
	}
	r, err := etcd.Get(ctx, l.spec.Prefix)
	if err != nil {
		return version, 0, err
	}
	return version, r.Header.Revision, nil
}

// timeout returns the time for one request.
func (l *Load) timeout() time.Duration { return l.spec.Stretch(l.spec.Timeout) }

// Now returns the current time as an offset in the history.
func (l *Load) Now() time.Duration { return l.spec.Clock().Sub(l.base) }

// Acked returns the number of acknowledged writes so far.
func (l *Load) Acked() int { return int(l.acked.Load()) }

// acknowledge counts an acknowledged write.
func (l *Load) acknowledge(revision int64) {
	l.acked.Add(1)
	for {
		newest := l.newest.Load()
		if revision <= newest || l.newest.CompareAndSwap(newest, revision) {
			return
		}
	}
}

// TurnedAway is how many requests of an open loop were dropped, because no client was free
// and the backlog was full.
func (l *Load) TurnedAway() int64 { return l.log.turnedAway() }

// Mark adds a mark at the current time to the history.
func (l *Load) Mark(name string) { l.log.mark(Mark{l.Now(), name}) }

// UseEndpoints spreads the clients evenly over these endpoints, each after its call in
// flight. Spec.Endpoints is no longer used. An empty list is ignored.
func (l *Load) UseEndpoints(list []string) {
	if len(list) == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.chosen = append([]string(nil), list...)
	l.changes++
}

// list returns the current endpoints. The result is never empty: while an endpoint file is
// being rewritten, list returns the previous endpoints.
func (l *Load) list() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.chosen != nil {
		return l.chosen
	}
	if now := l.spec.Endpoints(); len(now) > 0 {
		if l.spec.Refresh > 0 && !slices.Equal(now, l.last) {
			l.changes++
		}
		l.last = now
	}
	return l.last
}

// generation returns the number of changes to the endpoint list. If evenly is true, clients
// must be redistributed even if their endpoint is still listed.
func (l *Load) generation() (n int, evenly bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.changes, l.chosen != nil
}

// Stop ends the load. Clients finish their calls in flight, watchers get up to ten seconds
// to receive the last write, and the file is synced. The returned history is complete even
// if the error reports that the file is not. Stop may be called again.
func (l *Load) Stop() (*History, error) {
	l.stopOnce.Do(func() {
		close(l.stopping)
		l.running.Wait()
		close(l.drain)
		dry := time.AfterFunc(l.spec.Stretch(drainWithin), func() { close(l.dry) })
		l.watching.Wait()
		dry.Stop()
		close(l.unflush)
		<-l.flushed
		l.history, l.err = l.log.close(true)
	})
	return l.history, l.err
}

func (l *Load) over(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return true
	case <-l.stopping:
		return true
	default:
		return false
	}
}

// random returns a client's own random source, so that its choices do not depend on goroutine
// scheduling.
func (l *Load) random(client int) *rand.Rand {
	return rand.New(rand.NewPCG(uint64(l.spec.Seed), uint64(client)))
}
