package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
)

// The key "failover" has what an operator has asked for. Without a leader key, its candidate is promoted at once,
// whatever its lag and whenever it is scheduled for. So a pause moves that key into its record, and the resume
// puts a scheduled switchover back.

// operatorsRequest returns the key "failover", unless it is empty, or a recovery has written it.
func (s Scope) operatorsRequest() string {
	request, _ := s.keys.Failover() // one that cannot be decoded is recorded too, to be reported
	if !mayHavePendingFailover(s.keys) || request.Leader == placeholder {
		return ""
	}
	return s.keys["failover"]
}

// DescribeRequest says what a pause does to the key "failover". It is empty if there is no request.
func (s Scope) DescribeRequest() string {
	if s.operatorsRequest() == "" {
		return ""
	}
	request, _ := s.keys.Failover()
	if _, isScheduled := request.Schedule(); isScheduled {
		return describeRequest(s.Name(), request) + " is taken out of etcd during the pause, and put back at the resume"
	}
	return describeRequest(s.Name(), request) + " is canceled"
}

func describeRequest(scope string, request dcs.Failover) string {
	if request.ScheduledAt == "" {
		return "the pending switchover of " + scope
	}
	return fmt.Sprintf("the switchover of %s to %s at %s", scope, cmp.Or(request.Candidate, "any replica"), request.ScheduledAt)
}

// ResumedRequest returns the change of the key "failover" at the resume, and says what becomes of a recorded request.
func (p Paused) ResumedRequest(now time.Time) (edit datadir.KeyEdit, outcome string) {
	edit = datadir.KeyEdit{Key: p.Prefix + "failover", Delete: true}
	if p.pause.Request == "" {
		return edit, ""
	}
	request, _ := dcs.Keys{"failover": p.pause.Request}.Failover() // one that cannot be decoded has no schedule
	subject := describeRequest(p.Name(), request)
	isCandidate := func(d Doubt) bool { return d.isNamed(request.Candidate) && !d.isMissing() }
	switch at, _ := request.Schedule(); {
	case !at.After(now):
		return edit, subject + " is canceled, because it was due during the outage"
	case request.Leader != p.Leader():
		return edit, subject + " is canceled, because " + request.Leader + " no longer leads"
	case slices.ContainsFunc(p.Doubts, isCandidate):
		return edit, subject + " is canceled, because that instance was given up"
	}
	return datadir.KeyEdit{Key: edit.Key, Value: p.pause.Request}, subject + " is scheduled again"
}
