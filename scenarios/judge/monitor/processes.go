package monitor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/judge/quorum"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A refused connection does not prove that a member has stopped: it may listen elsewhere, and still vote. So
// probes only give a stop its times. It counts once the lab's supervisor or systemd confirms it.

// lasting is longer than etcd needs to open its ports, and to exit after it has closed them.
const lasting = time.Second

// A hostProcess is what a host has reported about etcd.
type hostProcess struct {
	last       rig.Process
	lastDown   time.Time // when it last reported that etcd was not ready
	readySince time.Time // when that process was first reported as ready
	suspected  []int     // the stops that no report has decided, as indexes of Stops
	// runsUnheard is set while the member runs, although its port refuses connections.
	runsUnheard bool
}

func (m *Recorder) processOf(name string) *hostProcess {
	if m.processes[name] == nil {
		m.processes[name] = &hostProcess{}
	}
	return m.processes[name]
}

// followProcess asks a host for its process whenever the probes leave a doubt.
func (m *Recorder) followProcess(ctx context.Context, name string) {
	every := 250 * time.Millisecond
	if m.rig.Lab == nil { // a question to a container costs several processes
		every = time.Second
	}
	for rig.Pause(ctx, every) == nil {
		if isUnheard, isSuspected := m.doubtsAbout(name); isUnheard || isSuspected {
			m.askHost(ctx, name)
		}
	}
	if _, isSuspected := m.doubtsAbout(name); isSuspected {
		m.askHost(context.WithoutCancel(ctx), name)
	}
}

// doubtsAbout reports whether a host that may have a member has failed its last probe, and whether it has a
// stop that no report has decided.
func (m *Recorder) doubtsAbout(name string) (isUnheard, isSuspected bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	last := m.sightings[name].last
	if last.refused && !m.mayHaveMember(name) {
		return false, false
	}
	return !last.answered, len(m.processOf(name).suspected) > 0
}

// mayHaveMember is also true of every host if the cluster is gone, because it may come back anywhere.
func (m *Recorder) mayHaveMember(name string) bool {
	isListed := slices.Contains(m.voters, name) || m.history.knows(name)
	return isListed || !m.answered[name].IsZero() || !m.hasMajority(time.Now())
}

// askHost also makes the lab's connections follow the settings of a new process.
func (m *Recorder) askHost(ctx context.Context, name string) {
	asked := time.Now()
	p, err := m.rig.ReadMember(ctx, name)
	switch {
	case err == nil:
		m.noteProcess(name, p, asked)
	case errors.Is(err, host.ErrUnreachable) && !errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil:
		m.noteHostDown(name)
	}
}

// noteHostDown confirms the stops of a host that has closed etcd's port, and then its own.
func (m *Recorder) noteHostDown(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	h := m.processOf(name)
	h.suspected, h.runsUnheard = nil, false
}

// noteProcess decides the stops of a host with a report that was requested at a time.
func (m *Recorder) noteProcess(name string, p rig.Process, asked time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	h := m.processOf(name)
	if h.last.Boot != "" && p.Boot != h.last.Boot {
		m.noteReboot(name)
	}
	if keptRunning := p.IsReady && h.last.IsReady && p.ID == h.last.ID; !keptRunning {
		h.suspected, h.runsUnheard, h.readySince = nil, false, asked
	}
	h.last = p
	if p.IsReady {
		m.endStopOfRunning(name, h, asked)
	} else {
		h.lastDown = asked
	}
	open, isOpen := m.open[openStop{name, true}]
	h.suspected = slices.DeleteFunc(h.suspected, func(i int) bool {
		isDisproved := (!isOpen || i != open) && asked.After(m.Stops[i].From)
		if isDisproved {
			m.disproved = append(m.disproved, i)
		}
		return isDisproved
	})
}

// endStopOfRunning ends the stop of a member that runs, although the probes have not reached it. The stop has
// lasted for as long as the host has confirmed it.
func (m *Recorder) endStopOfRunning(name string, h *hostProcess, asked time.Time) {
	key, probe := openStop{name, true}, m.sightings[name].last
	i, isOpen := m.open[key]
	if !isOpen || probe.answered {
		return
	}
	stop := &m.Stops[i]
	hasLasted := asked.Sub(result.Later(h.readySince, stop.From)) >= lasting
	isTurnedAway := !probe.refused && !probe.timedOut
	if hasLasted || isTurnedAway || h.last.HasMoved {
		stop.To = result.Later(stop.From, result.Later(h.last.Unit.Since, h.lastDown))
		h.runsUnheard = true
		delete(m.open, key)
	}
}

// noteReboot marks the last stop of a host.
func (m *Recorder) noteReboot(name string) {
	for i, stop := range slices.Backward(m.Stops) {
		if stop.Host == name && stop.Reason == quorum.Stopped {
			m.Stops[i].IsReboot = true
			return
		}
	}
}

// keepConfirmedStops ends the recording of stops.
func (m *Recorder) keepConfirmedStops() {
	m.mu.Lock()
	defer m.mu.Unlock()
	var confirmed []quorum.Stop
	for i, stop := range m.Stops {
		h := m.processOf(stop.Host)
		switch {
		case slices.Contains(m.disproved, i):
		case !slices.Contains(h.suspected, i):
			confirmed = append(confirmed, stop)
		case h.last.ID == "" && !stop.Answered.IsZero():
			m.Unread = append(m.Unread, stop.Host)
		}
	}
	m.Stops, m.disproved = confirmed, nil
	clear(m.processes)
	clear(m.open)
}
