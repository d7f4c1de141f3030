package scenarios

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// The events that a cluster shows. Faults of a script are bound to them.
const (
	memberAdded    = "member-added" // as a learner or as a voter
	learnerAdded   = "learner-added"
	memberStarted  = "member-started" // a new member has joined for the first time
	learnerStarted = "learner-started"
	promoted       = "promoted"
	memberRemoved  = "member-removed"
	leaderChanged  = "leader-changed"
)

func clusterEventNames() []string {
	return []string{memberAdded, learnerAdded, memberStarted, learnerStarted, promoted, memberRemoved, leaderChanged}
}

// A clusterEvent is something that happened to the member on a host.
type clusterEvent struct{ name, host string }

// A memberReport is one member's own view of the cluster. It may be out of date.
type memberReport struct {
	from         string // the member's host
	term, leader uint64
	members      []*pb.Member
}

// A clusterHistory turns reports into events. A member only moves forward, from added to
// removed, so that a report that is out of date repeats no event.
type clusterHistory struct {
	members      map[uint64]*memberHistory
	term, leader uint64
	addresses    map[string]string // of the host names in peer URLs
}

type memberHistory struct {
	host                      string
	learner, started, removed bool
	listedBy                  map[string]bool
}

// add returns the events that a report shows for the first time.
func (h *clusterHistory) add(r memberReport) (events []clusterEvent) {
	if h.members == nil {
		h.members = map[uint64]*memberHistory{}
	}
	note := func(happened bool, name string, m *memberHistory) {
		if happened {
			events = append(events, clusterEvent{name, m.host})
		}
	}
	for _, id := range slices.Sorted(maps.Keys(h.members)) {
		listed := slices.ContainsFunc(r.members, func(m *pb.Member) bool { return m.ID == id })
		if m := h.members[id]; !listed && !m.removed && m.listedBy[r.from] {
			m.removed = true
			note(true, memberRemoved, m)
		}
	}
	for _, now := range r.members {
		m := h.members[now.ID]
		if m == nil {
			m = &memberHistory{host: cmp.Or(h.addresses[peerHost(now)], peerHost(now)), learner: now.IsLearner, listedBy: map[string]bool{}}
			h.members[now.ID] = m
			note(true, memberAdded, m)
			note(m.learner, learnerAdded, m)
		}
		m.listedBy[r.from] = true
		starts := !m.started && now.Name != "" // a member publishes its name when it has joined
		note(starts, memberStarted, m)
		note(starts && m.learner, learnerStarted, m)
		note(m.learner && !now.IsLearner, promoted, m)
		m.started, m.learner = m.started || starts, m.learner && now.IsLearner
	}
	if leader := h.members[r.leader]; leader != nil && r.term > h.term {
		note(h.leader != 0 && h.leader != r.leader, leaderChanged, leader)
		h.term, h.leader = r.term, r.leader
	}
	return events
}

func peerHost(m *pb.Member) string {
	for _, raw := range m.PeerURLs {
		if u, err := url.Parse(raw); err == nil {
			return u.Hostname()
		}
	}
	return ""
}

// hosts returns the sorted hosts of the learners, or of the voters.
func (h *clusterHistory) hosts(learners bool) (hosts []string) {
	for _, m := range h.members {
		if !m.removed && m.learner == learners {
			hosts = append(hosts, m.host)
		}
	}
	slices.Sort(hosts)
	return hosts
}

// A clusterWatcher asks every host of a lab what its member knows. It needs no quorum.
type clusterWatcher struct {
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

// watchCluster returns a watcher that knows the present members. The caller must close it.
func (r *Rig) watchCluster(ctx context.Context) (*clusterWatcher, error) {
	dial, err := r.Dial(embedded.Client)
	if err != nil {
		return nil, err
	}
	hosts := r.backend.Hosts()
	w := &clusterWatcher{dial: dial, peers: map[string]*watchedHost{}, answers: make(chan hostAnswer, len(hosts))}
	w.addresses = r.layout.Addresses()
	for _, h := range hosts {
		w.peers[h] = &watchedHost{}
		if w.peers[h].url, err = r.clientURL(h); err != nil {
			return nil, err
		}
	}
	w.poll(ctx)
	return w, nil
}

// poll asks the hosts once, and returns the new events. It does not wait for a host that
// was silent before, as a paused member is: a later call takes its answer.
func (w *clusterWatcher) poll(ctx context.Context) (events []clusterEvent) {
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

func (w *clusterWatcher) ask(ctx context.Context, name string, h *watchedHost) (a hostAnswer) {
	ctx, stop := context.WithTimeout(ctx, 2*time.Second)
	defer stop()
	a.from = name
	if h.etcd == nil {
		if h.etcd, a.err = w.dial(ctx, h.url); a.err != nil {
			return a
		}
	}
	list, err := h.etcd.MemberList(ctx, clientv3.WithSerializable())
	if a.err = err; err != nil {
		return a
	}
	a.members = list.Members
	status, err := h.etcd.Status(ctx, h.url)
	if a.err = err; err == nil {
		a.term, a.leader = status.RaftTerm, status.Leader
	}
	return a
}

// voters returns the hosts of the lab that have a voting member.
func (w *clusterWatcher) voters() []string {
	return slices.DeleteFunc(w.hosts(false), func(h string) bool { return w.peers[h] == nil })
}

func (w *clusterWatcher) close() {
	w.asking.Wait()
	for _, h := range w.peers {
		if h.etcd != nil {
			_ = h.etcd.Close() // it has only read
		}
	}
}
