package rules

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/quorum"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Disaster is the state in which a script finds a cluster that does not work.
type Disaster struct {
	Found   time.Time // just before the script
	Voters  []string
	AnyRuns bool // some member's process was running

	Survivor  string   // the host with the newest data; empty if none has any
	Surviving int64    // the revision of that data
	Destroyed []string // the hosts whose data is gone
	// KeepsLoad is set if the load ran before it, and a majority has its data. The checkers of the load
	// then apply to the whole run. Otherwise a new load starts when the cluster works again.
	KeepsLoad bool

	// Served is when clients were served again. It is zero if they never were.
	Served time.Time
	// UntilFirstWrite counts from the start of the script. It is 0 if no write was acknowledged.
	UntilFirstWrite time.Duration
}

// A Remnant is what a disaster has left on the host of a voter.
type Remnant struct {
	Host string
	Runs bool // etcd has a process
	// IsOutOfReach is set if the admin host cannot reach the host. The script cannot use its data, which may be intact.
	IsOutOfReach bool
	// Revision is that of its data. It is 0 if there is none, if it is damaged, or if the lab cannot read it.
	Revision int64
}

// emptyRevision is the revision of a member that has started afresh.
const emptyRevision = 1

// DisasterOf finds out what has survived on the voters' hosts.
func DisasterOf(remnants []Remnant, found time.Time, hadLoad bool) Disaster {
	d := Disaster{Found: found}
	for _, r := range remnants {
		d.Voters = append(d.Voters, r.Host)
		d.AnyRuns = d.AnyRuns || r.Runs
		switch {
		case r.IsOutOfReach:
		case r.Revision <= emptyRevision:
			d.Destroyed = append(d.Destroyed, r.Host)
		case r.Revision > d.Surviving:
			d.Survivor = r.Host
			d.Surviving = r.Revision
		}
	}
	majorityHasData := len(d.Voters)-len(d.Destroyed) >= view.Quorum(len(d.Voters))
	d.KeepsLoad = hadLoad && majorityHasData
	return d
}

// WithFirstWrite returns the disaster with the time at which it ended, according to the clients' history. It also
// returns when the first write after the start of the script was acknowledged, or zero.
func (d Disaster) WithFirstWrite(h *workload.History, began time.Time) (_ Disaster, written time.Time) {
	first := slices.IndexFunc(h.Ops, func(o workload.Op) bool { return o.Acked() && o.Call > h.Offset(began) })
	if first < 0 {
		return d, written
	}
	written = h.Base.Add(h.Ops[first].Return)
	d.UntilFirstWrite = written.Sub(began)
	d.Served = written
	if !d.KeepsLoad {
		d.Served = h.Base // the new load started once a write had succeeded
	}
	return d, written
}

// excuse excuses the outage that the script found, and those that it cannot avoid while it lets a single
// member grow into a cluster again.
func (d Disaster) excuse(o quorum.Outage, memberships []quorum.Membership) quorum.Outage {
	precedesRecovery := d.Served.IsZero() || o.From.Before(d.Served)
	switch {
	case precedesRecovery:
		o.Excuse = quorum.Disaster
		wasFound := o.From.Before(d.Found) && o.To.After(d.Found)
		if wasFound && !d.KeepsLoad { // no history says when it began
			o.From = d.Found
		}
	case votersAt(o.From, memberships) < quorum.LeastWithASpareVote && !d.hasGrownBy(o.From, memberships):
		o.Excuse = quorum.FewVoters
	}
	return o
}

// hasGrownBy reports whether the recovered cluster has got a spare vote before a time.
func (d Disaster) hasGrownBy(t time.Time, memberships []quorum.Membership) bool {
	return slices.ContainsFunc(memberships, func(m quorum.Membership) bool {
		return m.At.After(d.Served) && m.At.Before(t) && len(m.Voters) >= quorum.LeastWithASpareVote
	})
}

func votersAt(t time.Time, memberships []quorum.Membership) (voters int) {
	for _, m := range memberships {
		if !m.At.After(t) {
			voters = len(m.Voters)
		}
	}
	return voters
}
