package membership

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These parts of RepairMember apply to a host that has a new address.

// updatesPeerURLLater reports whether the member on a host has to start before its peer URL can be updated.
func updatesPeerURLLater(v view.View, h string) bool {
	return !v.Linear && v.HasLeftPeerAddress(h)
}

// latePeerURLUpdates returns those updates.
func (p RepairMember) latePeerURLUpdates(v view.View) []plan.Stage {
	var steps []plan.Step
	for _, h := range p.Hosts {
		if updatesPeerURLLater(v, h) && procedure.WillHaveQuorum(v, p.Hosts) {
			a := plan.UpdatePeerURL{ID: view.MemberStateOn(v, h).Owner.Member, Host: h, URL: v.PeerURL(h)}
			steps = append(steps, procedure.WaitForQuorum(p.Hosts), procedure.UpdatePeerURL(a, procedure.PeerURLMayChange(h)))
		}
	}
	return procedure.StageIfAny("update the member list", steps...)
}

// addClientUpdates gives the clients the new addresses. Their safeguards are checked at each step, so that
// no client keeps the member from being repaired.
func (p RepairMember) addClientUpdates(pl *plan.Plan, v view.View) {
	changes := v.AddressChangesOn(p.Hosts...)
	if len(changes) == 0 {
		return
	}
	procedure.WarnOfOutdatedFiles(pl, v)
	if !v.Linear { // the lists cannot be planned without a confirmed member list
		pl.Finishes = maintenance.StartMember{Hosts: p.Hosts}
		plan.WarnOfFollowUp(pl, v, advice.NewNote("once the cluster serves").
			Advise(", update the endpoint lists: %s", advice.ReloadConfig()))
		return
	}
	endpoints := step.UpdateEndpoints(view.WithNewAddresses(v), plan.EndpointChange{})
	plan.Warn(pl, v, endpoints.Warnings()...)
	procedure.AddStages(pl, procedure.Stage("update the endpoint lists", endpoints.Steps()...))
	if changes[0].InPeerURL && len(step.PatroniHosts(v)) > 0 {
		addPatroniDiscovery(pl, view.WithNewAddresses(v), changes[0].Host)
	}
}

// addPatroniDiscovery makes sure that each Patroni knows a new address before the last old one is gone. A Patroni
// reloads the member list when its member stops and another one that it knows runs; see step.ForcePatroniDiscovery.
// So the last two members at old addresses are restarted: either of them may be the last to move.
func addPatroniDiscovery(pl *plan.Plan, v view.View, moved string) {
	var unmoved []string
	for _, m := range procedure.RollingOrder(v) {
		if h := v.HostOf(m); !m.Learner && !step.MovedRecently(v, h) {
			unmoved = append(unmoved, h)
		}
	}
	if len(unmoved) != 2 {
		return
	}
	if slices.ContainsFunc(unmoved, func(h string) bool { return !restartIsHarmless(v, h) }) {
		// The restarts may become harmless during the run. Its final check must not ask for them then.
		pl.Finishes = maintenance.StartMember{Hosts: []string{moved}}
		plan.WarnOfFollowUp(pl, v, advice.Notef("wait %d minutes before you change the address of another member, so "+
			"that Patroni learns this one", int(step.PatroniDiscoveryTime(v).Minutes())+1))
		return
	}
	for _, h := range unmoved {
		restart := procedure.RestartStage(v, h, startedAfterMember(h, moved), 0)
		restart.Title += ", so that Patroni reloads the member list"
		procedure.AddStages(pl, restart)
	}
}

// restartIsHarmless reports whether a restart of a working member stops nothing else, and loads no edit.
func restartIsHarmless(v view.View, h string) bool {
	hasDependents := len(guard.DependenciesOn(v, h)) > 0
	return v.IsServingVoter(h) && guard.SettingsLoaded(h)(v) == nil && !hasDependents
}

// startedAfterMember holds when etcd on a host has started since a moved member began to serve at its new address.
func startedAfterMember(h, moved string) plan.Condition {
	return func(v view.View) error {
		m, _ := v.At(moved)
		uptime, runs := plan.EtcdUptime(v, h)
		uptimeOfMoved, _ := plan.EtcdUptime(v, moved)
		if !runs || !slices.Contains(view.ReachableClientURLs(v, m), v.ClientURL(moved)) || uptime >= uptimeOfMoved {
			return fmt.Errorf("etcd on %s has not been restarted since %s got its new address", h, moved)
		}
		return nil
	}
}
