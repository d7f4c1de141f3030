package fake

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/clients"
	"github.com/etcdrill/etcdrill/sop/internal/fact"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/probe"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// costlyFacts are the facts that an observation has only on request, each with a way to make it bad news.
var costlyFacts = []struct {
	name  string
	isIn  func(view.Scope) bool
	spoil func(v *view.View, h *view.HostView)
}{
	{"Ports", func(s view.Scope) bool { return s.Ports }, func(v *view.View, h *view.HostView) {
		spec := v.Spec(h.Name)
		h.Facts.Ports = map[int]string{spec.ClientPort: "spoiled", spec.PeerPort: "spoiled"}
	}},
	{"PeerLinks", func(s view.Scope) bool { return s.Reach }, func(v *view.View, h *view.HostView) {
		h.Facts.Dials = map[string]string{}
		for _, other := range v.Hosts {
			h.Facts.Dials[view.WithoutScheme(v.PeerURL(other.Name))] = "spoiled"
		}
	}},
	{"Handshakes", func(s view.Scope) bool { return s.Shake }, func(_ *view.View, h *view.HostView) {
		all := slices.Clone(view.Connections(*h))
		for i := range all {
			all[i].Link, all[i].Reason = probe.LinkFails, "spoiled"
		}
		view.SetConnections(h, all)
	}},
	{"VIPManagerProbes", view.ProbesClients, func(v *view.View, h *view.HostView) {
		rejected := view.ClientProbe{Host: h.Name, Kind: clients.VIPManager, File: plan.VIPManagerClient(*h).Path}
		rejected.Outcome, rejected.Reason = probe.Rejected, "spoiled"
		view.SetClientProbes(v, append(slices.Clip(view.ClientProbes(*v)), rejected))
	}},
	{"Trial", func(s view.Scope) bool { return s.Try }, func(_ *view.View, h *view.HostView) {
		h.Facts.Trials = []host.Tried{{Status: 1, Said: "spoiled"}}
	}},
	{"Hashes", func(s view.Scope) bool { return s.Hash }, func(v *view.View, _ *view.HostView) {
		v.Looks = slices.Clone(v.Looks)
		for i := range v.Looks {
			l := &v.Looks[i]
			l.Hashed, l.Unhashed, l.Hash, l.HashSince, l.HashTo = true, "", uint32(i+1), 1, 2
		}
	}},
}

// UndeclaredReads describes each check in the steps of a plan that reads a costly fact which neither it
// nor its step has declared. A check reads a fact if its answer changes when that fact is spoiled.
func UndeclaredReads(pl plan.Plan, v view.View) (found []string) {
	for _, f := range costlyFacts {
		spoiled := v
		spoiled.Hosts = slices.Clone(v.Hosts)
		for i := range spoiled.Hosts {
			f.spoil(&spoiled, &spoiled.Hosts[i])
		}
		check := func(name string, c plan.Condition, declared ...fact.Fact) {
			if !f.isIn(fact.Scope(declared...)) && fmt.Sprint(c(v)) != fmt.Sprint(c(spoiled)) {
				found = append(found, name+" reads fact."+f.name)
			}
		}
		for _, s := range pl.Steps() {
			check("step "+string(s.ID), s.Until, plan.StepReads(s))
			for _, n := range s.Needs {
				check("safeguard "+n.Name, n.Holds, plan.StepReads(s), plan.SafeguardsRead(n), plan.SafeguardsRecall(n))
			}
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}
