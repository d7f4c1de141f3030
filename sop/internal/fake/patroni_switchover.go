package fake

import (
	"encoding/json"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
)

// SwitchoverTime is how long a cluster has no primary in a switchover.
const SwitchoverTime = 3 * time.Second

// replicas returns the hosts of the replicas that run.
func (pg *Postgres) replicas() (all []*Machine) {
	for _, m := range pg.Machines {
		if m.Name != pg.Leader && m.offersPatroni() && m.Patroni.Pg == pg && !m.Patroni.Down {
			all = append(all, m)
		}
	}
	return all
}

// senders leaves out a replica that streams from another replica.
func (pg *Postgres) senders() (all []dcs.Sender) {
	for _, m := range pg.replicas() {
		if m.Patroni.Upstream == "" || m.Patroni.Upstream == pg.Leader {
			all = append(all, dcs.Sender{Name: m.Patroni.name, Address: m.Name, State: dcs.StateStreaming})
		}
	}
	return all
}

// switchOver answers POST /switchover. Like Patroni, it accepts a replica that lacks a little WAL.
func (m *Machine) switchOver(body string) host.Reply {
	pg := m.Patroni.Pg
	var request struct{ Leader, Candidate string }
	if json.Unmarshal([]byte(body), &request) != nil || m.Patroni.Paused {
		return host.Reply{Status: 400}
	}
	var best *Machine
	for _, replica := range pg.replicas() {
		if request.Candidate != "" && request.Candidate != replica.Patroni.name {
			continue
		}
		if p := replica.Patroni; !p.HasNoFailover() && (best == nil || p.Lacks < best.Patroni.Lacks) {
			best = replica
		}
	}
	switch {
	case pg.Leader != m.Name || request.Leader != m.Patroni.name:
		return host.Reply{Status: 412, Body: []byte("leader name does not match")}
	case best == nil:
		return host.Reply{Status: 412, Body: []byte("switchover is not possible: no good candidates have been found")}
	case pg.Stuck:
		return host.Reply{Status: 503, Body: []byte("Switchover failed")}
	}
	pg.Leader = ""
	pg.Switchovers++
	time.AfterFunc(SwitchoverTime, func() {
		m.W.Mu.Lock()
		defer m.W.Mu.Unlock()
		pg.Leader = best.Name
		pg.Timeline++
	})
	return host.Reply{Status: 503, Body: []byte("Switchover status unknown after 20 seconds")}
}
