package monitor

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/internal/quorum"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
)

const (
	probeEvery  = 50 * time.Millisecond
	probeWithin = 500 * time.Millisecond
	// scriptReaction is the time that a script may need from a check to the change that it
	// guards. A script is not expected to see a fault that begins within it.
	scriptReaction = 2 * time.Second
)

// A Recorder records when members run and who votes, while a script is in control. Unlike
// a Watcher, it never waits for a fault or for a silent host.
//
// A stop begins only with a refused connection, never with a timeout, which a busy machine also
// causes. It ends with the last probe before the member reports a leader again.
type Recorder struct {
	cancel       context.CancelFunc
	probing      sync.WaitGroup
	Began, Ended time.Time

	mu         sync.Mutex
	history    clusterHistory
	voters     []string
	cluster    uint64
	former     []uint64             // the IDs of clusters that a restore has replaced
	raftIndex  map[string]uint64    // by host
	answered   map[string]time.Time // when each host last answered
	open       map[openStop]int     // index in stops
	Stops      []quorum.Stop
	Changes    []VoterChange
	Leaderless []time.Time
	Restored   bool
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

// StartRecorder returns after each voter has been asked once. The caller must stop the monitor.
func StartRecorder(ctx context.Context, r *rig.Rig, voters []string) (*Recorder, error) {
	dial, err := r.Dial(embedded.Client)
	if err != nil {
		return nil, err
	}
	m := &Recorder{Began: time.Now(), voters: slices.Sorted(slices.Values(voters)), raftIndex: map[string]uint64{}, answered: map[string]time.Time{}, open: map[openStop]int{}}
	m.history.addresses = r.Layout.Addresses()
	ctx, m.cancel = context.WithCancel(ctx)
	var first sync.WaitGroup
	for _, host := range r.Backend.Hosts() {
		endpoint, err := r.ClientURL(host)
		if err != nil {
			m.Stop()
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
				_ = rig.Pause(ctx, probeEvery) // the loop checks ctx
			}
		})
	}
	first.Wait()
	return m, nil
}

// Stop ends the observation. It may be called again.
func (m *Recorder) Stop() {
	m.cancel()
	m.probing.Wait()
	m.Ended = cmp.Or(m.Ended, time.Now())
}

// note records a probe that ended at a time.
func (m *Recorder) note(p probe, now time.Time) {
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
		m.Leaderless = append(m.Leaderless, now)
	} else {
		m.noteCluster(p)
	}
	if p.members != nil && (m.cluster == 0 || p.cluster == m.cluster) {
		m.history.add(p.memberReport)
	}
	m.noteVoters(now)
}

// extend begins a stop, or moves its end.
func (m *Recorder) extend(key openStop, to time.Time) {
	if _, begun := m.open[key]; !begun {
		stop := quorum.Stop{Span: quorum.Span{From: to}, Host: key.host, Checked: to.Add(-scriptReaction), Answered: m.answered[key.host]}
		if !key.joined {
			stop.Reason = quorum.NeverStarted
		}
		m.open[key], m.Stops = len(m.Stops), append(m.Stops, stop)
	}
	// It lasts until the next probe, so that stops that were seen only once can overlap.
	m.Stops[m.open[key]].To = to.Add(probeEvery)
}

// noteCluster detects a restore. It begins a new raft log, usually with a new cluster ID.
func (m *Recorder) noteCluster(p probe) {
	if m.cluster != 0 && (p.cluster != m.cluster || p.raftIndex < m.raftIndex[p.from]/2) {
		if p.cluster != m.cluster {
			m.former = append(m.former, m.cluster)
		}
		m.Restored, m.history = true, clusterHistory{addresses: m.history.addresses}
		m.raftIndex = make(map[string]uint64)
		for _, i := range m.open {
			m.Stops[i].Reason = quorum.Rebuilt
		}
	}
	m.cluster, m.raftIndex[p.from] = p.cluster, p.raftIndex
}

// noteVoters records the voters that the members have reported.
func (m *Recorder) noteVoters(now time.Time) {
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
		if i, down := m.open[openStop{host, true}]; down && !slices.Contains(voters, host) && now.Sub(m.Stops[i].From) < scriptReaction {
			at = result.Earlier(at, m.Stops[i].From)
		}
	}
	m.voters, m.Changes = voters, append(m.Changes, VoterChange{at, at.Add(-scriptReaction), VotersBecome(voters)})
}

// A VoterChange turns the list of voters into the next one.
type VoterChange struct {
	At, Checked time.Time
	Apply       func(voters []string) []string
}

// VotersBecome returns the Apply of a VoterChange that replaces all voters.
func VotersBecome(voters []string) func([]string) []string {
	return func([]string) []string { return voters }
}
