package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"github.com/etcdrill/etcdrill/internal/wait"
)

const (
	// progressEvery is how often a watcher requests a progress notification. The notification
	// guarantees that all events up to its revision were delivered.
	progressEvery = 250 * time.Millisecond
	// silence is how long a watch may go without any response, including progress
	// notifications, before it is resumed at another endpoint.
	silence = 4 * progressEvery
	// A watcher disconnects after a time between cutOffMin and cutOffMax, to test that it can
	// resume.
	cutOffMin = 1 * time.Second
	cutOffMax = 4 * time.Second
	// drainWithin is how long watchers have to receive the event of the last write. A healthy
	// cluster sends it immediately. On a busy machine the watch may have to be reopened
	// several times.
	drainWithin = 10 * time.Second
)

// A watcher watches all keys of the load from the start of the load.
type watcher struct {
	load   *Load
	id     int
	random *rand.Rand
	connection
	watches int           // number of watches opened so far
	next    int64         // first revision not yet received
	started chan struct{} // closed on the first response
	lastErr error
}

func newWatcher(l *Load, id int, from int64) *watcher {
	// For the choice of endpoint and seed, watchers are numbered after the clients.
	place := l.spec.Clients + l.spec.LeaseClients + id
	return &watcher{load: l, id: id, random: l.random(place), connection: connect(l, place), next: from, started: make(chan struct{})}
}

// run watches until the load has ended and the last acknowledged write has been received.
func (w *watcher) run(ctx context.Context) {
	defer w.close()
	for ctx.Err() == nil && !w.drained() {
		w.renew()
		w.follow()
		told, err := w.watch(ctx)
		if err == nil {
			continue // the watcher closed the watch itself
		}
		w.lastErr = err
		w.failOver(told)
		wait.SleepUnless(ctx, w.load.dry, connectBackoff+time.Duration(w.random.Int64N(int64(connectBackoffMax))))
	}
}

// drained reports whether the load has ended and the watcher has received all events or
// exceeded drainWithin.
func (w *watcher) drained() bool {
	select {
	case <-w.load.dry:
		return true
	default:
	}
	select {
	case <-w.load.drain:
		return w.next > w.load.newest.Load()
	default:
		return false
	}
}

func (w *watcher) note(n Notice) {
	n.Watcher, n.At, n.Endpoint = w.id, w.load.Now(), w.endpoint
	w.load.log.notice(n)
}

// watch runs one watch on one endpoint until the watch ends. The result told reports whether
// it received any response.
func (w *watcher) watch(ctx context.Context) (told bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	dialing, dialed := context.WithTimeout(ctx, w.load.timeout())
	etcd, err := w.dial(dialing)
	dialed()
	if err != nil {
		return false, err
	}
	// Give each watch its own stream. clientv3 selects the stream by the context's metadata.
	// On a shared stream, etcd can answer the previous watch's progress request on the new
	// watch. That notification would claim events that the new watch has not received.
	w.watches++
	ctx = metadata.AppendToOutgoingContext(ctx, "etcdrill-watch", fmt.Sprintf("%d-%d", w.id, w.watches))
	w.note(Notice{Kind: Opened, From: w.next})
	end := func(n Notice, err error) (bool, error) {
		n.Kind = Ended
		if err != nil {
			n.Error = err.Error()
		}
		w.note(n)
		return told, err
	}
	// WithRequireLeader makes a member without a leader cancel the watch instead of keeping it
	// open. If the member is unreachable, Watch itself blocks until the context ends.
	opening := time.AfterFunc(w.load.spec.Stretch(silence), cancel)
	responses := etcd.Watch(clientv3.WithRequireLeader(ctx), w.load.spec.Prefix, clientv3.WithPrefix(),
		clientv3.WithRev(w.next), clientv3.WithCreatedNotify())
	if !opening.Stop() {
		return end(Notice{}, errSilent)
	}
	asking := time.NewTicker(progressEvery)
	defer asking.Stop()
	quiet := time.NewTimer(w.load.spec.Stretch(silence))
	defer quiet.Stop()
	cutOff := time.NewTimer(cutOffMin + time.Duration(w.random.Int64N(int64(cutOffMax-cutOffMin))))
	defer cutOff.Stop()
	drain := w.load.drain
	for {
		select {
		case <-ctx.Done():
			return end(Notice{}, ctx.Err())
		case <-w.load.dry:
			return end(Notice{}, nil)
		case <-drain:
			drain = nil
			if w.drained() {
				return end(Notice{}, nil)
			}
			w.ask(ctx, etcd)
		case <-quiet.C:
			return end(Notice{}, errSilent)
		case <-cutOff.C:
			if !w.load.over(ctx) {
				return end(Notice{}, nil)
			}
		case <-asking.C:
			w.ask(ctx, etcd)
		case r, ok := <-responses:
			if !ok {
				return end(Notice{}, errClosed)
			}
			if err := r.Err(); err != nil {
				if r.CompactRevision >= w.next {
					w.next = r.CompactRevision
				}
				return end(Notice{Revision: r.Header.GetRevision(), Compacted: r.CompactRevision}, err)
			}
			told = true
			quiet.Reset(w.load.spec.Stretch(silence))
			w.take(r)
			if w.drained() {
				return end(Notice{}, nil)
			}
		}
	}
}

// ask requests a progress notification. It ignores errors, because the silence timeout detects
// the missing response.
func (w *watcher) ask(ctx context.Context, etcd Etcd) {
	ctx, cancel := context.WithTimeout(ctx, w.load.spec.Stretch(progressEvery))
	defer cancel()
	_ = etcd.RequestProgress(clientv3.WithRequireLeader(ctx))
}

// take records one response.
func (w *watcher) take(r clientv3.WatchResponse) {
	select {
	case <-w.started:
	default:
		close(w.started)
	}
	switch {
	case r.IsProgressNotify() && !w.load.earlyProgress:
		w.note(Notice{Kind: Progress, Revision: r.Header.Revision})
		w.next = max(w.next, r.Header.Revision+1)
	case len(r.Events) > 0:
		events := make([]Event, len(r.Events))
		for i, e := range r.Events {
			events[i] = Event{Key: string(e.Kv.Key), Deleted: e.Type == clientv3.EventTypeDelete, Value: string(e.Kv.Value),
				ModRevision: e.Kv.ModRevision, Lease: e.Kv.Lease}
			w.next = max(w.next, e.Kv.ModRevision+1)
		}
		w.note(Notice{Kind: Events, Revision: r.Header.Revision, Events: events})
	}
}
