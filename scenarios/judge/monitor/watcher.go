package monitor

import (
	"context"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// A Watcher asks every host of a lab what its member knows. It needs no quorum.
type Watcher struct {
	clusterHistory
	dial    workload.Dial
	peers   map[string]*watchedHost
	answers chan hostAnswer
	asking  sync.WaitGroup
}

type watchedHost struct {
	url    string
	etcd   workload.Etcd // belongs to the request while the host is busy
	busy   bool
	silent bool // its last request failed
}

type hostAnswer struct {
	memberReport
	err error
}

// NewWatcher returns a watcher that knows the present members. The caller must close it.
func NewWatcher(ctx context.Context, r *rig.Rig) (*Watcher, error) {
	dial, err := r.Dial(embedded.Client)
	if err != nil {
		return nil, err
	}
	hosts := r.Backend.Hosts()
	w := &Watcher{dial: dial, peers: map[string]*watchedHost{}, answers: make(chan hostAnswer, len(hosts))}
	w.addresses = r.Layout.Addresses()
	for _, h := range hosts {
		w.peers[h] = &watchedHost{}
		if w.peers[h].url, err = r.ClientURL(h); err != nil {
			return nil, err
		}
	}
	w.Poll(ctx)
	return w, nil
}

// Poll asks the hosts once, and returns the new events. It does not wait for a host that
// was silent before, as a paused member is: a later call takes its answer.
func (w *Watcher) Poll(ctx context.Context) (events []Event) {
	awaited := map[string]bool{}
	for name, h := range w.peers {
		if h.busy {
			continue
		}
		if h.busy = true; !h.silent {
			awaited[name] = true
		}
		w.asking.Go(func() { w.answers <- w.ask(ctx, name, h) })
	}
	for len(awaited) > 0 || len(w.answers) > 0 {
		a := <-w.answers
		delete(awaited, a.from)
		h := w.peers[a.from]
		if h.busy, h.silent = false, a.err != nil; !h.silent {
			events = append(events, w.add(a.memberReport)...)
		}
	}
	return events
}

func (w *Watcher) ask(ctx context.Context, name string, h *watchedHost) (a hostAnswer) {
	ctx, stop := context.WithTimeout(ctx, 2*time.Second)
	defer stop()
	a.from = name
	if h.etcd == nil {
		if h.etcd, a.err = w.dial(ctx, h.url); a.err != nil {
			return a
		}
	}
	list, err := h.etcd.MemberList(ctx, clientv3.WithSerializable())
	// gRPC would reconnect fifty times a second, and the next connection may have another login.
	if status.Code(err) == codes.Unavailable || workload.IsLoginRejected(err) {
		_ = h.etcd.Close() // it has only read
		h.etcd = nil
	}
	if a.err = err; err != nil {
		return a
	}
	a.members = list.Members
	state, err := h.etcd.Status(ctx, h.url)
	if a.err = err; err == nil {
		a.term, a.leader = state.RaftTerm, state.Leader
	}
	return a
}

// Voters returns the hosts of the lab that have a voting member.
func (w *Watcher) Voters() []string {
	hosts := slices.Compact(w.Hosts(false)) // two clusters may list one host
	return slices.DeleteFunc(hosts, func(h string) bool { return w.peers[h] == nil })
}

// Close waits for the open requests, and closes the connections.
func (w *Watcher) Close() {
	w.asking.Wait()
	for _, h := range w.peers {
		if h.etcd != nil {
			_ = h.etcd.Close() // it has only read
		}
	}
}
