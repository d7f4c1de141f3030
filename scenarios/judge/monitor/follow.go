package monitor

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A script can start a second cluster on any host. The recorder stays with the first while most of its voters
// run, and then goes over to the one that has a leader.

// longSilence is how long a voter must not have answered before a cluster on other hosts may take over.
const longSilence = 5 * time.Second

// A sighting is what the probes of one host have shown.
type sighting struct {
	last  probe
	heard time.Time // when the host last answered or refused
}

func (m *Recorder) noteSighting(p probe, now time.Time) {
	s := m.sightings[p.from]
	if s.last = p; p.answered || p.refused {
		s.heard = now
	}
	m.sightings[p.from] = s
}

// isPresent reports whether a host has answered its last probe as a member of the followed cluster. A
// member that rejects the login names no cluster.
func (m *Recorder) isPresent(name string) bool {
	p := m.sightings[name].last
	return p.answered && (p.cluster == m.cluster || p.cluster == 0 || m.cluster == 0)
}

// hasMajority reports whether most voters are present, or have been silent only since a time.
func (m *Recorder) hasMajority(since time.Time) bool {
	running := 0
	for _, name := range m.voters {
		s := m.sightings[name]
		isSilent := !s.last.answered && !s.last.refused
		if m.isPresent(name) || isSilent && (s.heard.After(since) || m.Began.After(since)) {
			running++
		}
	}
	return running >= view.Quorum(len(m.voters))
}

// follows reports whether a probe describes the followed cluster. It first goes over to the probe's
// cluster if that has replaced it.
func (m *Recorder) follows(p probe, now time.Time) bool {
	isVoter := slices.Contains(m.voters, p.from)
	isSame := p.cluster == m.cluster || m.cluster == 0
	switch {
	case p.cluster == 0 || slices.Contains(m.former, p.cluster):
		return false
	case isVoter && isSame:
		// A restore begins a new raft log, also if it keeps the cluster ID.
		if p.leader != 0 && p.raftIndex < m.raftIndex[p.from]/2 {
			m.goOverTo(p.cluster)
		}
	case isVoter && p.leader != 0 && !m.hasMajority(now):
		m.goOverTo(p.cluster)
	case isVoter:
		return false
	case p.cluster == m.cluster && slices.Contains(m.history.Hosts(true), p.from):
		return p.leader != 0 // a learner may be the first to report its promotion
	case p.leads && p.members != nil && !m.hasMajority(now.Add(-longSilence)):
		m.goOverTo(p.cluster)
	default:
		return false
	}
	return true
}

// goOverTo follows a cluster that has replaced the followed one.
func (m *Recorder) goOverTo(cluster uint64) {
	if cluster != m.cluster && m.cluster != 0 {
		m.former = append(m.former, m.cluster)
	}
	m.cluster, m.Restored = cluster, true
	m.history = clusterHistory{addresses: m.history.addresses}
	m.raftIndex = map[string]uint64{}
	m.markRebuilt()
}

// Sync returns when the recorder has asked every host again, except for those that are silent.
func (m *Recorder) Sync(ctx context.Context) {
	var asking sync.WaitGroup
	for _, name := range m.hosts {
		m.mu.Lock()
		isSilent := m.sightings[name].last.timedOut
		m.mu.Unlock()
		if isUnheard, _ := m.doubtsAbout(name); isUnheard && !isSilent {
			asking.Go(func() { m.askHost(ctx, name) })
		}
	}
	asking.Wait()
	began := time.Now()
	isAwaited := func(name string) bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		p := m.sightings[name].last
		return p.sent.Before(began) && (p.answered || p.refused)
	}
	for slices.ContainsFunc(m.hosts, isAwaited) && rig.Pause(ctx, probeEvery/5) == nil {
	}
}

// A Position says where the followed cluster is.
type Position struct {
	Voters    []string // those that are hosts of the lab
	Serves    bool     // most voters answer, and one has a leader
	Absent    []string // the hosts that do not answer as its members
	Outsiders []string // the hosts that it has never listed
}

// Position returns what the last probes have shown.
func (m *Recorder) Position() Position {
	m.mu.Lock()
	defer m.mu.Unlock()
	at := Position{Voters: m.votersInLab()}
	for _, name := range m.hosts {
		p, isVoter := m.sightings[name].last, slices.Contains(m.voters, name)
		if !m.isPresent(name) {
			at.Absent = append(at.Absent, name)
		} else if isVoter && (p.leader != 0 || p.cluster == 0) {
			at.Serves = m.hasMajority(time.Now())
		}
		if !isVoter && !m.history.knows(name) {
			at.Outsiders = append(at.Outsiders, name)
		}
	}
	return at
}

func (m *Recorder) votersInLab() []string {
	return slices.DeleteFunc(slices.Clone(m.voters), func(name string) bool { return !slices.Contains(m.hosts, name) })
}
