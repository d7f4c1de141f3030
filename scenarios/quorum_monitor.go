package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/internal/quorum"
)

const (
	probeEvery  = 50 * time.Millisecond
	probeWithin = 500 * time.Millisecond
	// scriptReaction is the time that a script may need from a check to the change that it
	// guards. A script is not expected to see a fault that begins within it.
	scriptReaction = 2 * time.Second
)

// A memberMonitor records when members run and who votes, while a script is in control. Unlike
// a clusterWatcher, it never waits for a fault or for a silent host.
//
// A stop begins only with a refused connection, never with a timeout, which a busy machine also
// causes. It ends with the last probe before the member reports a leader again.
type memberMonitor struct {
	cancel       context.CancelFunc
	probing      sync.WaitGroup
	began, ended time.Time

	mu         sync.Mutex
	history    clusterHistory
	voters     []string
	cluster    uint64
	former     []uint64             // the IDs of clusters that a restore has replaced
	raftIndex  map[string]uint64    // by host
	answered   map[string]time.Time // when each host last answered
	open       map[openStop]int     // index in stops
	stops      []quorum.Stop
	changes    []voterChange
	leaderless []time.Time
	restored   bool
}

type openStop struct {
	host   string
	joined bool // false for a voter that has never started
}

// A probe is the result of asking one host.
type probe struct {
	memberReport
	sent               time.Time
	refused, answered  bool
	cluster, raftIndex uint64
}

// monitorMembers returns after each voter has been asked once. The caller must stop the monitor.
func (r *Rig) monitorMembers(ctx context.Context, voters []string) (*memberMonitor, error) {
	dial, err := r.Dial(embedded.Client)
	if err != nil {
		return nil, err
	}
	m := &memberMonitor{began: time.Now(), voters: slices.Sorted(slices.Values(voters)), raftIndex: map[string]uint64{}, answered: map[string]time.Time{}, open: map[openStop]int{}}
	m.history.addresses = r.layout.Addresses()
	ctx, m.cancel = context.WithCancel(ctx)
	var first sync.WaitGroup
	for _, host := range r.backend.Hosts() {
		endpoint, err := r.clientURL(host)
		if err != nil {
			m.stop()
			return nil, err
		}
		first.Add(1)
		asked := sync.OnceFunc(first.Done)
		m.probing.Go(func() {
			p := prober{rig: r, dial: dial, host: host, endpoint: endpoint}
			defer p.close()
			defer asked()
			for result := p.probe(ctx); ctx.Err() == nil; result = p.probe(ctx) {
				m.note(result, time.Now())
				asked()
				_ = pause(ctx, probeEvery) // the loop checks ctx
			}
		})
	}
	first.Wait()
	return m, nil
}

// stop ends the observation. It may be called again.
func (m *memberMonitor) stop() {
	m.cancel()
	m.probing.Wait()
	m.ended = cmp.Or(m.ended, time.Now())
}

// note records a probe that ended at a time.
func (m *memberMonitor) note(p probe, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	stopped := openStop{p.from, true}
	switch _, down := m.open[stopped]; {
	case p.refused:
		m.extend(stopped, now)
	case p.answered && (p.leader != 0 || p.cluster == 0):
		m.answered[p.from] = p.sent
		defer delete(m.open, stopped) // noteCluster needs it
	case down:
		m.extend(stopped, p.sent)
	}
	// A host that is no voter may run a cluster of its own.
	if p.cluster == 0 || !slices.Contains(m.voters, p.from) || slices.Contains(m.former, p.cluster) {
		return
	}
	if p.leader == 0 {
		m.leaderless = append(m.leaderless, now)
	} else {
		m.noteCluster(p)
	}
	if p.members != nil && (m.cluster == 0 || p.cluster == m.cluster) {
		m.history.add(p.memberReport)
	}
	m.noteVoters(now)
}

// extend begins a stop, or moves its end.
func (m *memberMonitor) extend(key openStop, to time.Time) {
	if _, begun := m.open[key]; !begun {
		stop := quorum.Stop{Span: quorum.Span{From: to}, Host: key.host, Checked: to.Add(-scriptReaction), Answered: m.answered[key.host]}
		if !key.joined {
			stop.Reason = quorum.NeverStarted
		}
		m.open[key], m.stops = len(m.stops), append(m.stops, stop)
	}
	// It lasts until the next probe, so that stops that were seen only once can overlap.
	m.stops[m.open[key]].To = to.Add(probeEvery)
}

// noteCluster detects a restore. It begins a new raft log, usually with a new cluster ID.
func (m *memberMonitor) noteCluster(p probe) {
	if m.cluster != 0 && (p.cluster != m.cluster || p.raftIndex < m.raftIndex[p.from]/2) {
		if p.cluster != m.cluster {
			m.former = append(m.former, m.cluster)
		}
		m.restored, m.history = true, clusterHistory{addresses: m.history.addresses}
		m.raftIndex = make(map[string]uint64)
		for _, i := range m.open {
			m.stops[i].Reason = quorum.Rebuilt
		}
	}
	m.cluster, m.raftIndex[p.from] = p.cluster, p.raftIndex
}

// noteVoters records the voters that the members have reported.
func (m *memberMonitor) noteVoters(now time.Time) {
	var voters, unstarted []string
	ids := slices.Sorted(maps.Keys(m.history.members))
	for _, started := range []bool{true, false} { // of two members on one host, the started one has its name
		for _, id := range ids {
			member := m.history.members[id]
			if member.removed || member.learner || member.started != started {
				continue
			}
			name := member.host
			if slices.Contains(voters, name) {
				name = fmt.Sprintf("member %x", id)
			}
			if voters = append(voters, name); !started {
				unstarted = append(unstarted, name)
			}
		}
	}
	maps.DeleteFunc(m.open, func(key openStop, _ int) bool { return !key.joined && !slices.Contains(unstarted, key.host) })
	for _, name := range unstarted {
		m.extend(openStop{host: name}, now)
	}
	if slices.Sort(voters); len(voters) == 0 || slices.Equal(voters, m.voters) {
		return
	}
	at := now
	for _, host := range m.voters { // a removed member may exit before the others report its removal
		if i, down := m.open[openStop{host, true}]; down && !slices.Contains(voters, host) && now.Sub(m.stops[i].From) < scriptReaction {
			at = earlier(at, m.stops[i].From)
		}
	}
	m.voters, m.changes = voters, append(m.changes, voterChange{at, at.Add(-scriptReaction), votersBecome(voters)})
}

// A prober asks one host again and again.
type prober struct {
	rig            *Rig
	dial           workload.Dial
	host, endpoint string
	etcd           workload.Etcd
	answers        bool
}

func (p *prober) probe(ctx context.Context) (result probe) {
	result.from, result.sent = p.host, time.Now()
	ctx, stop := context.WithTimeout(ctx, probeWithin)
	defer stop()
	if p.answers {
		if p.answers = p.ask(ctx, &result); p.answers {
			return result
		}
	}
	// gRPC repeats an old error while it connects, so only a connection of our own is proof.
	if result.refused = p.refuses(ctx); !result.refused {
		p.answers = p.ask(ctx, &result)
	}
	return result
}

func (p *prober) refuses(ctx context.Context) bool {
	u, err := url.Parse(p.endpoint)
	if err != nil {
		return false
	}
	conn, err := p.rig.connect(embedded.Client)(ctx, u.Host)
	if err == nil {
		_ = conn.Close() // nothing was sent
		return false
	}
	return errors.Is(err, syscall.ECONNREFUSED) || strings.Contains(err.Error(), "onnection refused") // SSH forwards only the text
}

// ask reports whether the member answered, if only to deny access.
func (p *prober) ask(ctx context.Context, result *probe) bool {
	var err error
	if p.etcd == nil {
		if p.etcd, err = p.dial(ctx, p.endpoint); err != nil {
			return false
		}
	}
	status, err := p.etcd.Status(ctx, p.endpoint)
	if err != nil {
		result.answered = errors.Is(err, rpctypes.ErrUserEmpty) || errors.Is(err, rpctypes.ErrPermissionDenied)
		return result.answered
	}
	result.answered, result.cluster, result.raftIndex = true, status.Header.ClusterId, status.RaftIndex
	result.term, result.leader = status.RaftTerm, status.Leader
	if list, err := p.etcd.MemberList(ctx, clientv3.WithSerializable()); err == nil { // a learner has none
		result.members = list.Members
	}
	return true
}

func (p *prober) close() {
	if p.etcd != nil {
		_ = p.etcd.Close() // it has only read
	}
}
