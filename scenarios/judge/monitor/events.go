package monitor

import (
	"cmp"
	"maps"
	"net/url"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/scenarios/moment"
)

// A Event is something that happened to the member on a host.
type Event struct{ Name, Host string }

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
	movedTo      map[string]string // the new host of each member that has moved, by its old one
	addresses    map[string]string // of the host names in peer URLs
}

type memberHistory struct {
	host                      string
	learner, started, removed bool
	listedBy                  map[string]string // the host that each reporter has last listed for it
}

// add returns the events that a report shows for the first time.
func (h *clusterHistory) add(r memberReport) (events []Event) {
	if h.members == nil {
		h.members, h.movedTo = map[uint64]*memberHistory{}, map[string]string{}
	}
	note := func(happened bool, name string, m *memberHistory) {
		if happened {
			events = append(events, Event{name, m.host})
		}
	}
	for _, id := range slices.Sorted(maps.Keys(h.members)) {
		listed := slices.ContainsFunc(r.members, func(m *pb.Member) bool { return m.ID == id })
		if m := h.members[id]; !listed && !m.removed && m.listedBy[r.from] != "" {
			m.removed = true
			note(true, moment.MemberRemoved, m)
		}
	}
	for _, now := range r.members {
		m, host := h.members[now.ID], cmp.Or(h.addresses[PeerHost(now)], PeerHost(now))
		if m == nil {
			m = &memberHistory{host: host, learner: now.IsLearner, listedBy: map[string]string{}}
			h.members[now.ID] = m
			note(true, moment.MemberAdded, m)
			note(m.learner, moment.LearnerAdded, m)
		}
		if m.listedBy[r.from] == m.host && host != m.host { // the reporter was up to date, so a new peer URL is a move
			h.movedTo[m.host] = host
			m.host = host
		}
		m.listedBy[r.from] = host
		starts := !m.started && now.Name != "" // a member publishes its name when it has joined
		note(starts, moment.MemberStarted, m)
		note(starts && m.learner, moment.LearnerStarted, m)
		note(m.learner && !now.IsLearner, moment.Promoted, m)
		m.started, m.learner = m.started || starts, m.learner && now.IsLearner
	}
	if leader := h.members[r.leader]; leader != nil && r.term > h.term {
		note(h.leader != 0 && h.leader != r.leader, moment.LeaderChanged, leader)
		h.term, h.leader = r.term, r.leader
	}
	return events
}

// knows reports whether a host has, or had, a member.
func (h *clusterHistory) knows(host string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(h.members)), func(m *memberHistory) bool { return m.host == host })
}

// PeerHost returns the host in a member's peer URL.
func PeerHost(m *pb.Member) string {
	for _, raw := range m.PeerURLs {
		if u, err := url.Parse(raw); err == nil {
			return u.Hostname()
		}
	}
	return ""
}

// Hosts returns the sorted hosts of the learners, or of the voters.
func (h *clusterHistory) Hosts(learners bool) (hosts []string) {
	for _, m := range h.members {
		if !m.removed && m.learner == learners {
			hosts = append(hosts, m.host)
		}
	}
	slices.Sort(hosts)
	return hosts
}
