package monitor

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/judge/quorum"
	"github.com/etcdrill/etcdrill/scenarios/judge/starvation"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

const (
	probeEvery  = 50 * time.Millisecond
	probeWithin = 500 * time.Millisecond
)

// A Recorder records when members run and who votes, while a script is in control. Unlike
// a Watcher, it never waits for a fault or for a silent host.
//
// A stop begins only with a refused connection, never with a timeout, which a busy machine also
// causes. It ends with the last probe before the member reports a leader again, or when its host
// shows that it runs. It is kept only if the host confirms it.
type Recorder struct {
	rig          *rig.Rig
	hosts        []string
	cancel       context.CancelFunc
	probing      sync.WaitGroup
	Began, Ended time.Time

	mu          sync.Mutex
	history     clusterHistory
	events      int // how many the history has shown
	voters      []string
	cluster     uint64
	former      []uint64                // the IDs of clusters that a restore has replaced
	raftIndex   map[string]uint64       // by host
	answered    map[string]time.Time    // when each host last answered
	open        map[openStop]int        // index in stops
	processes   map[string]*hostProcess // by host
	disproved   []int                   // the stops during which the process kept running, as indexes of Stops
	sightings   map[string]sighting     // by host
	Stops       []quorum.Stop
	Memberships []quorum.Membership // the first is the one at the start
	Leaderless  []time.Time
	Restored    bool
	Unread      []string // the hosts that have refused connections, and never reported their process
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
	timedOut           bool
	leads              bool
	cluster, raftIndex uint64
}

func newRecorder(r *rig.Rig, hosts, voters []string, began time.Time) *Recorder {
	voters = slices.Sorted(slices.Values(voters))
	return &Recorder{
		rig: r, hosts: hosts, Began: began, voters: voters, Memberships: []quorum.Membership{{At: began, Voters: voters}},
		raftIndex: map[string]uint64{}, answered: map[string]time.Time{}, open: map[openStop]int{},
		processes: map[string]*hostProcess{}, sightings: map[string]sighting{},
	}
}

// StartRecorder returns after each voter has been asked once. The caller must stop the monitor.
func StartRecorder(ctx context.Context, r *rig.Rig, meter *starvation.Meter, voters []string) (*Recorder, error) {
	dial, err := r.Dial(embedded.Client)
	if err != nil {
		return nil, err
	}
	m := newRecorder(r, r.Backend.Hosts(), voters, time.Now())
	m.history.addresses = r.Layout.Addresses()
	ctx, m.cancel = context.WithCancel(ctx)
	var first sync.WaitGroup
	for _, name := range voters {
		first.Go(func() { m.askHost(ctx, name) })
	}
	first.Wait()
	var lastList atomic.Pointer[memberList]
	for _, host := range m.hosts {
		endpoint, err := r.ClientURL(host)
		if err != nil {
			m.Stop()
			return nil, err
		}
		m.probing.Go(func() { m.followProcess(ctx, host) })
		first.Add(1)
		asked := sync.OnceFunc(first.Done)
		m.probing.Go(func() {
			p := prober{rig: r, meter: meter, dial: dial, host: host, endpoint: endpoint, lastList: &lastList}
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
	ended := time.Now()
	m.probing.Wait()
	m.keepConfirmedStops()
	m.Ended = cmp.Or(m.Ended, ended)
}

// Events returns how many events the recorder has seen. A nil Recorder has seen none.
func (m *Recorder) Events() int {
	if m == nil {
		return 0
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.events
}

// note records a probe that ended at a time.
func (m *Recorder) note(p probe, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.noteSighting(p, now)
	stopped := openStop{p.from, true}
	process := m.processOf(p.from)
	process.runsUnheard = process.runsUnheard && p.refused
	switch _, down := m.open[stopped]; {
	case process.runsUnheard:
	case p.refused:
		m.extend(stopped, now, p.sent)
	case p.answered && (p.leader != 0 || p.cluster == 0):
		m.answered[p.from] = p.sent
		defer delete(m.open, stopped) // markRebuilt needs it
	case down:
		m.extend(stopped, p.sent, p.sent)
	}
	if p.cluster != 0 && p.leader == 0 && slices.Contains(m.voters, p.from) && !slices.Contains(m.former, p.cluster) {
		m.Leaderless = append(m.Leaderless, now)
	}
	if !m.follows(p, now) {
		return
	}
	if p.leader != 0 {
		m.cluster, m.raftIndex[p.from] = p.cluster, p.raftIndex
	}
	if p.members != nil {
		m.events += len(m.history.add(p.memberReport))
	}
	m.noteVoters(now)
}

// extend begins a stop, or moves its end. Both times err on the side of a shorter stop, because a
// busy machine delays a probe between its sending and its result.
func (m *Recorder) extend(key openStop, from, to time.Time) {
	if _, begun := m.open[key]; !begun {
		stop := quorum.Stop{From: from, Host: key.host, Answered: m.answered[key.host]}
		if !key.joined {
			stop.Reason = quorum.NeverStarted // the member list says so
		} else {
			process := m.processOf(key.host)
			process.suspected = append(process.suspected, len(m.Stops))
		}
		m.open[key], m.Stops = len(m.Stops), append(m.Stops, stop)
	}
	// It lasts until the next probe, so that stops that were seen only once can overlap.
	stop := &m.Stops[m.open[key]]
	stop.To = result.Later(stop.From, to).Add(probeEvery)
}

// markRebuilt attributes the present stops to a restore.
func (m *Recorder) markRebuilt() {
	for _, i := range m.open {
		m.Stops[i].Reason = quorum.Rebuilt
	}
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
		m.extend(openStop{host: name}, now, now)
	}
	if slices.Sort(voters); len(voters) == 0 || slices.Equal(voters, m.voters) {
		return
	}
	m.voters = voters
	m.Memberships = append(m.Memberships, quorum.Membership{At: now, Voters: voters, MovedTo: maps.Clone(m.history.movedTo)})
	m.rig.FollowVoters(m.votersInLab())
}
