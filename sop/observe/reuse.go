package observe

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file decides which facts an observation takes from the last one. The table in
// docs/development/reuse.md says when each fact is reused, what invalidates it, and where that is tested.

// reuseMembers takes the members' last answers if the scope allows that, and reports whether it has.
func (o *observation) reuseMembers() bool {
	if !o.scope.KeepsMembers || o.last.Taken.IsZero() {
		return false
	}
	o.v.Looks = o.last.Looks
	o.v.Members, o.v.Linear = o.last.Members, o.last.Linear
	o.v.Before, o.v.Lags = o.last.Before, o.last.Lags
	o.v.MembersQueriedAt = o.last.MembersQueriedAt
	o.v.ObservedAuth = o.last.ObservedAuth
	o.v.FirstView = o.last.FirstView
	return true
}

// reuseStoredMembers keeps the member list of each backend, which costs a copy of the database.
func (o *observation) reuseStoredMembers() {
	for i := range o.v.Looks {
		l := &o.v.Looks[i]
		for _, earlier := range o.last.Looks {
			if earlier.MemberID == l.MemberID {
				l.Stored = cmp.Or(l.Stored, earlier.Stored)
			}
		}
	}
}

// reuseHosts gives the View each host as it was last seen.
func (o *observation) reuseHosts(hosts []inventory.Host) {
	index := make(map[string]int, len(hosts))
	o.v.Hosts = make([]view.HostView, len(hosts))
	for i, h := range hosts {
		known, wasSeen := o.last.Host(h.Name)
		if !wasSeen {
			known = view.HostView{Name: h.Name, Problem: "not inspected"}
		}
		o.v.Hosts[i] = known
		index[h.Name] = i
	}
	o.v.HostIndex = index
}

// readPart reads only the part of the host that the scope names, if it names one and that is enough.
func (in *inspection) readPart(ctx context.Context) (h view.HostView, isEnough bool) {
	part := in.scope.PartOfOthers
	if in.spec.Name == in.scope.Host {
		part = in.scope.HostPart
	}
	if part == nil || askedWrongPaths(in.v, in.known) {
		return view.HostView{}, false
	}
	return in.observePartly(ctx, in.v, in.spec, *part)
}

// mayReuseAnswer reports whether the host's whole last answer stands for the answer to q.
func (in *inspection) mayReuseAnswer(q host.Question) bool {
	if !in.scope.OnlyMissing || askedWrongPaths(in.v, in.known) {
		return false
	}
	rest := in.known // without the connections that would not be tried again
	rest.Facts.Dials = withoutKeys(rest.Facts.Dials, slices.Collect(maps.Keys(in.knownDials(in.spec.Name, q.Dial))))
	return view.IsFullyObserved(rest) && ask.SameQuestion(q, in.known.LastQuestion)
}

// keepHostIdentity reuses the addresses and the system of a client's host if q did not ask for them.
func keepHostIdentity(facts *host.Facts, known host.Facts, q host.Question) {
	if !q.Addrs {
		facts.Addrs = known.Addrs
	}
	if !q.System {
		facts.System = known.System
	}
}

// reuseUnaskedFacts reuses the other facts that q did not ask for.
func (in *inspection) reuseUnaskedFacts(q host.Question, askedPrograms bool) {
	in.result.Listen = in.known.Listen
	in.result.Log, in.result.LogProblem = in.known.Log, in.known.LogProblem
	in.result.Connections = in.known.Connections

	facts, known := &in.result.Facts, in.known.Facts
	if len(q.Callers) == 0 {
		facts.Callers = known.Callers
	}
	if !in.scope.PeerPorts {
		facts.Dials = view.MergeFacts(known.Dials, facts.Dials)
	}
	facts.HTTP = view.MergeFacts(known.HTTP, facts.HTTP)
	if !askedPrograms {
		facts.Programs = view.MergeFacts(known.Programs, facts.Programs)
	}
	if !q.EtcdPackage {
		facts.EtcdPackage = known.EtcdPackage
	}
	if q.Package == "" {
		facts.Offers = known.Offers
	}
}
