package monitor

import (
	"context"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/internal/result"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A refused connection does not prove that a member has stopped: it may listen elsewhere, and
// still vote. So the recorder asks the host of a member that keeps refusing.

// askHostEvery is longer than etcd needs to open its ports, and to exit after it has closed them.
const askHostEvery = time.Second

// A refusal is a period in which every connection to a member was refused.
type refusal struct {
	pid     int  // of etcd, when its host was last asked; 0 if it did not run
	running bool // that process has outlasted askHostEvery
}

// followProcess asks a host for its process while its member refuses connections.
func (m *Recorder) followProcess(ctx context.Context, name string, on host.Host) {
	question := host.Question{Units: []string{config.UnitName}}
	for rig.Pause(ctx, askHostEvery) == nil {
		if !m.isRefusing(name) {
			continue
		}
		if facts, err := on.Look(ctx, question); err == nil {
			m.noteProcess(name, facts.Units[config.UnitName])
		}
	}
}

// isRefusing reports whether a member that has answered before refuses connections.
func (m *Recorder) isRefusing(name string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.refusals[name] != nil && !m.answered[name].IsZero()
}

// noteProcess ends the stop of a member that runs. The stop has lasted until its process began.
func (m *Recorder) noteProcess(name string, unit host.Unit) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.refusals[name]
	if r == nil {
		return
	}
	if unit.Sub != "running" {
		*r = refusal{}
		return
	}
	*r = refusal{pid: unit.PID, running: unit.PID == r.pid}
	key := openStop{name, true}
	if i, isOpen := m.open[key]; isOpen && r.running {
		stop := &m.Stops[i]
		stop.To = result.Later(stop.From, unit.Since)
		delete(m.open, key)
	}
}

// noteRefusal records whether a host has refused a connection. It reports whether the member is
// known to run all the same.
func (m *Recorder) noteRefusal(p probe) (running bool) {
	if !p.refused {
		delete(m.refusals, p.from)
		return false
	}
	if m.refusals[p.from] == nil {
		m.refusals[p.from] = &refusal{}
	}
	return m.refusals[p.from].running
}
