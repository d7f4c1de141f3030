package fake

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// spoilers make each of fact.AllCostly bad news.
var spoilers = map[string]func(v *view.View, h *view.HostView){
	"PeerLinks": func(v *view.View, h *view.HostView) {
		h.Facts.Dials = map[string]string{}
		for _, other := range v.Hosts {
			h.Facts.Dials[view.WithoutScheme(v.PeerURL(other.Name))] = "spoiled"
		}
	},
	"Handshakes": func(_ *view.View, h *view.HostView) {
		all := slices.Clone(h.Connections)
		for i := range all {
			all[i].Link, all[i].Reason = probe.LinkFails, "spoiled"
		}
		h.Connections = all
	},
	"VIPManagerProbes": func(v *view.View, h *view.HostView) {
		rejected := view.ClientProbe{Host: h.Name, Kind: clients.VIPManager, File: plan.VIPManagerClient(*h).Path}
		rejected.Outcome, rejected.Reason = probe.Rejected, "spoiled"
		view.SetClientProbes(v, append(slices.Clip(v.ClientProbes()), rejected))
	},
	"ProxyMembers": func(_ *view.View, h *view.HostView) {
		spoiled := view.Route{ClientProbe: view.ClientProbe{Endpoint: "spoiled"}, LeadsHere: true}
		h.Routes = []view.Route{spoiled}
	},
	"Trial": func(_ *view.View, h *view.HostView) {
		h.Facts.Trials = []host.Tried{{Status: 1, Said: "spoiled"}}
	},
	"Hashes": func(v *view.View, _ *view.HostView) {
		for i := range v.Looks {
			l := &v.Looks[i]
			l.Hashed, l.Unhashed, l.Hash, l.HashSince, l.HashTo = true, "", uint32(i+1), 1, 2
		}
	},
	"Dependents": func(v *view.View, _ *view.HostView) {
		for i := range v.Looks {
			v.Looks[i].Dependents = &view.Dependents{Keys: 1, Leased: []string{"spoiled"}, Watchers: 1}
		}
	},
	"DiskLatency": func(v *view.View, _ *view.HostView) {
		for i := range v.Looks {
			v.Looks[i].Fsync = time.Minute
		}
	},
	"StoredMembers": func(v *view.View, _ *view.HostView) {
		for i := range v.Looks {
			v.Looks[i].Stored = &view.Stored{Problem: "spoiled"}
		}
	},
	"InventoryWritable": func(v *view.View, _ *view.HostView) { v.Inventory.Unwrites = "spoiled" },
}

// UndeclaredReads describes each check in the steps of a plan that reads a costly fact which neither it
// nor its step has declared. A check reads a fact if its answer changes when that fact is spoiled.
func UndeclaredReads(pl plan.Plan, v view.View) (found []string) {
	for _, f := range fact.AllCostly() {
		if f.IsOfProcedure {
			continue
		}
		spoil, known := spoilers[f.Name]
		if !known {
			return []string{"fact." + f.Name + " has no entry in spoilers"}
		}
		spoiled := v
		spoiled.Hosts, spoiled.Looks = slices.Clone(v.Hosts), slices.Clone(v.Looks)
		for i := range spoiled.Hosts {
			spoil(&spoiled, &spoiled.Hosts[i])
		}
		check := func(name string, c plan.Condition, declared ...fact.Fact) {
			if !f.IsIn(fact.Scope(declared...)) && fmt.Sprint(c(v)) != fmt.Sprint(c(spoiled)) {
				found = append(found, name+" reads fact."+f.Name)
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
