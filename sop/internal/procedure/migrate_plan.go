package procedure

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A Relocation is the work that remains until the voters are on the target hosts. It is
// computed from a View and never stored, so a run that was interrupted, or is given different
// hosts, continues from the current state.
//
// The order is: add the new members, update the endpoint lists, transfer the leadership,
// remove the old members. In this order the cluster never tolerates fewer failures than at the
// start, each file is edited once while both sets of voters are running, and the leadership
// moves once.
//
// Two kinds of member are removed first. One is a voter that is dead or whose data is proven
// to be corrupt, because it is of no use to the cluster. The other is a learner that is no
// longer wanted, because it blocks the next learner.
type Relocation struct {
	Targets          []string // target hosts of the voters
	Joining          []string // target hosts without a voter, a pending one first
	Leaving          []string // live voters to remove: followers first, the leader last
	dead             []string // voters to remove before any member is added
	unwantedLearners []string // learners that are no longer wanted
	leftovers        []string // former members' hosts that still have files or an inventory entry
	withOldData      []string // hosts in come that still have a former member's data
	stamp            string   // timestamp in the names of data that is set aside
	// clientTimeout is the timeout for clients that are connected only to a member that will be
	// removed. Brief means that clients are not checked.
	clientTimeout plan.Patience
	// obsoleteAlarms lists the alarms of members that are already removed or are in lost. They are
	// disarmed before any member is added.
	obsoleteAlarms []view.Alarm
}

// MaxVoters is the maximum number of voters, even during a relocation. Every write waits for
// a majority of them.
const MaxVoters = 7

// newRelocation compares the member list with the target hosts. Voters on the hosts in wrong count
// as lost although they respond.
func newRelocation(v view.View, to []string, stamp string, wrong ...string) Relocation {
	r := Relocation{Targets: to, stamp: stamp}
	for _, m := range rollingOrder(v) {
		h := v.HostOf(m)
		wanted := slices.Contains(to, h)
		switch {
		case m.Learner && !wanted:
			r.unwantedLearners = append(r.unwantedLearners, h)
		case m.Learner:
			r.Joining = append(r.Joining, h)
		case wanted:
		case !v.Alive(m) || slices.Contains(wrong, h):
			r.dead = append(r.dead, h)
		default:
			r.Leaving = append(r.Leaving, h)
		}
	}
	for _, h := range to {
		if _, listed := v.At(h); !listed {
			r.Joining = append(r.Joining, h)
			if hasClusterData(v, h) {
				r.withOldData = append(r.withOldData, h)
			}
		}
	}
	for _, h := range v.Wanted.Hosts {
		if _, listed := v.At(h.Name); !listed && !slices.Contains(to, h.Name) && hadMember(v, h.Name) {
			r.leftovers = append(r.leftovers, h.Name)
		}
	}
	return r
}

// hadMember reports whether a host without a member had one, or was about to get one, according
// to this admin host's journals or to the data on the host.
func hadMember(v view.View, name string) bool {
	_, removed := v.Admin.Removed[name]
	_, added := v.Admin.Added[name]
	if removed || added {
		return true
	}
	h, _ := v.Host(name)
	return hasClusterData(v, name) || len(h.Facts.Dirs[v.Spec(name).DataDir].Aside) > 0
}

// hasClusterData reports whether a host has data of this cluster.
func hasClusterData(v view.View, name string) bool {
	h, _ := v.Host(name)
	who, err := view.Identify(view.WALHead(h.Facts, v.Spec(name)))
	return err == nil && who.Cluster == view.OwnClusterID(v)
}

// addedByAnotherAdminHost is like came, but only for members that were not added from this admin
// host.
func addedByAnotherAdminHost(v view.View, name string) bool {
	_, ours := v.Admin.Added[name]
	return !ours && step.IsNewMember(v, name)
}

// hosts returns all hosts that the relocation involves.
func (r Relocation) hosts() []string {
	all := slices.Concat(r.Targets, r.Leaving, r.dead, r.unwantedLearners, r.leftovers)
	slices.Sort(all)
	return slices.Compact(all)
}

// A batch is a batch of new members, and the old members that they replace.
type batch struct{ Joining, Leaving []string }

// Batches splits a relocation into batches, so that there are never too many voters. Between two
// turns, the number of voters stays at or above the target number and the original number, the
// latter capped at MaxVoters-2.
func (r Relocation) Batches(voters int) []batch {
	come, leave, n := r.Joining, r.Leaving, voters-len(r.dead)
	least := max(len(r.Targets), min(n, MaxVoters-2))
	var all []batch
	for len(come) > 0 || len(leave) > 0 {
		room := MaxVoters - n
		if room < 1 && n-1 < least || len(leave) == 0 {
			room = max(room, 1) // temporarily exceed MaxVoters
		}
		c := max(0, min(len(come), room))
		n += c
		l := len(leave)
		if c < len(come) { // more members are added in a later turn
			l = max(0, min(l, n-least))
		}
		n -= l
		all = append(all, batch{Joining: come[:c], Leaving: leave[:l]})
		come, leave = come[c:], leave[l:]
	}
	return all
}

// plan returns the steps of the relocation.
func (r Relocation) plan(v view.View) plan.Plan {
	var p plan.Plan
	stage := func(title, h string, steps ...plan.Step) {
		if len(steps) > 0 {
			if h != "" {
				title += ": " + h
			}
			p.Stages = append(p.Stages, plan.Stage{Title: title, Steps: steps})
		}
	}
	refresh := func(title, h string, c plan.EndpointChange) {
		refs := step.UpdateEndpoints(v, c)
		p.Needs, p.Warnings = append(p.Needs, refs.Needs...), append(p.Warnings, refs.Warnings()...)
		stage(title, h, refs.Steps()...)
	}
	saved := false
	save := func(made plan.Condition) []plan.Step { // one snapshot, before the first remaining membership change
		if saved {
			return nil
		}
		saved = true
		return []plan.Step{step.SnapshotBefore(made, v, r.dead...)}
	}
	out := func(h string) {
		if hv, ok := v.Host(h); ok && hv.Reachable() {
			stage("stop etcd and set its data aside", h, step.RetireHost(v, h, r.stamp)...)
		} else {
			plan.WarnOfFollowUp(&p, fmt.Sprintf("%s cannot be reached, so its etcd is not stopped and its data is left in "+
				"place; run purgeHost %s when the host is back", h, h))
		}
		if _, in := v.Wanted.Host(h); in {
			stage("remove from the inventory", h, removeFromInventory(h))
		}
	}
	quiet := func(of view.Member) { // right after the removal: a CORRUPT alarm blocks all writes
		for _, a := range r.obsoleteAlarms {
			if a.Member == of.ID {
				stage("disarm the alarm", "member "+view.ID(a.Member), disarmStep(v, a))
			}
		}
	}
	for _, a := range r.obsoleteAlarms {
		if _, listed := v.ByID(a.Member); !listed {
			quiet(view.Member{ID: a.Member})
		}
	}
	// Members that were added from another admin host are added to the inventory before any
	// host is removed from it. This copy of the inventory may list only the old hosts, and the
	// last host of a group cannot be removed.
	for _, h := range r.Targets {
		if _, in := v.Wanted.Host(h); !in && !slices.Contains(r.Joining, h) {
			stage("add to the inventory", h, addToInventory(h))
		}
	}
	for _, h := range r.withOldData { // the host gets a new member, with new data
		stage("stop etcd and set its data aside", h, step.RetireHost(v, h, r.stamp)...)
	}
	for _, h := range r.leftovers {
		if step.HasLeftovers(v, h) {
			stage("stop etcd and set its data aside", h, step.RetireHost(v, h, r.stamp)...)
		}
		stage("remove from the inventory", h, removeFromInventory(h))
	}
	for _, h := range r.unwantedLearners {
		m, _ := v.At(h)
		p.Warnings = append(p.Warnings, fmt.Sprintf("the learner on %s is removed because its host is not one of the given hosts", h))
		stage("remove the learner", h, removeLearner(v, m))
		out(h)
	}
	var install []plan.Step
	for _, h := range r.Joining {
		install = append(install, step.InstallEtcd(v, h)...)
	}
	stage("install etcd", "", step.InParallel(install)...)
	for _, h := range r.dead {
		m, _ := v.At(h)
		var more []plan.Safeguard
		if !v.Alive(m) {
			more = append(more, r.stillDead(m.ID), unreachableForPeers(h))
		}
		// Allow a learner on a target host: it cannot be promoted until this member is
		// removed.
		steps := replaceStepSafeguards(removeVoter(v, m, r.Targets, more...), noAlarmExcept(r.obsoleteAlarms), guard.EveryVoterAnswers(r.dead...), guard.NothingPending(slices.Concat(r.Joining, []string{h})...))
		if v.Alive(m) && len(r.obsoleteAlarms) == 0 { // its data is corrupt; under an alarm no client is served anyway
			refresh("remove from the endpoint lists", h, plan.EndpointChange{Without: slices.Concat(r.dead, r.unwantedLearners)})
		}
		stage("remove the member", h, slices.Concat(save(guard.MemberGone(m.ID)), steps)...)
		quiet(m)
		out(h)
	}
	gone, here := slices.Concat(r.dead, r.unwantedLearners), []string(nil)
	final, asked := "", false // the old member that is removed last
	if n := len(r.Leaving); n > 0 {
		final = r.Leaving[n-1]
	}
	for _, h := range r.Leaving { // refuse now: its clients could not be listed later either
		if hv, ok := v.Host(h); ok && !hv.Reachable() && r.clientTimeout != plan.Brief {
			m, _ := v.At(h)
			unseen := r.noClientLeftBehind(m, h, h == final)
			unseen.Passing = plan.Brief
			p.Needs = append(p.Needs, unseen)
		}
	}
	for _, t := range r.Batches(len(v.Voters())) {
		for _, h := range t.Joining {
			stage("add as learner", h, append(save(guard.IsVoter(h)), addLearner(h))...)
			stage("add to the inventory", h, addToInventory(h))
			p.Warnings = append(p.Warnings, step.UncreatedFileWarnings(v, h)...)
			stage("start the new member", h, startLearner(v, h)...)
			stage("promote to voter", h, promoteWhenInSync(v, h)...)
		}
		here = append(here, t.Joining...)
		gone = append(gone, t.Leaving...)
		refresh("switch the endpoint lists", "", plan.EndpointChange{Without: slices.Clone(gone), With: slices.Clone(here), Departing: t.Leaving})
		// A Patroni that knows only the old members must reload the member list while two of
		// them are still running.
		last, _ := v.Host(final) // if it is unreachable, wait for Patroni's periodic reload
		asks := !asked && len(t.Leaving) > 0 && t.Leaving[0] != final && last.Reachable() && len(step.PatroniHosts(v)) > 0 && r.patroniMayKnowNoTarget(v, here)
		leader, led := v.Leader()
		if from := v.HostOf(leader); led && (slices.Contains(t.Leaving, from) || asks && from == final) {
			stage("transfer the leadership", "", plan.Step{ID: plan.StepTransferLeader, Title: "transfer the leadership", Act: plan.MoveLeader{From: from, To: r.Targets}, Until: leaderIsOn(r.Targets...),
				Patience: plan.Electing, Etcd: true, Needs: guard.MembershipSafeguards("", hasTransferee(from, r.Targets...))})
		}
		if asks {
			stage("make Patroni reload the member list", final, step.ForcePatroniDiscovery(v, final, r.Leaving)...)
			asked = true
		}
		for _, h := range t.Leaving {
			m, _ := v.At(h)
			steps := removeVoter(v, m, r.Targets, r.keepsTolerance(m.ID))
			if r.clientTimeout != plan.Brief {
				for i := range steps {
					steps[i] = step.WithSafeguards(steps[i], r.noClientLeftBehind(m, h, h == final))
				}
			}
			stage("remove the member", h, slices.Concat(save(guard.MemberGone(m.ID)), steps)...)
			out(h)
		}
	}
	if len(r.Joining) == 0 && len(r.Leaving) == 0 {
		refresh("update the endpoint lists", "", plan.EndpointChange{Without: slices.Concat(r.dead, r.unwantedLearners)})
	}
	for _, h := range r.Targets { // finish what an interrupted run left undone
		if slices.Contains(r.Joining, h) {
			continue
		}
		if hv, ok := v.Host(h); ok && hv.Reachable() {
			stage("finish", h, append(removeJoinDropIn(v, h), addToInventory(h))...)
		}
	}
	p.Expected = r.estimate(v)
	return p
}

// patroniMayKnowNoTarget reports whether, once the hosts in here are added, the target hosts have voters
// and Patroni may know none of them.
func (r Relocation) patroniMayKnowNoTarget(v view.View, here []string) bool {
	staying := len(here) > 0
	for _, h := range r.Targets {
		m, listed := v.At(h)
		if !listed || m.Learner {
			continue
		}
		staying = true
		if !step.AddedRecently(v, h) {
			return false
		}
	}
	return staying
}

// rollbackCommand returns the command that rolls a relocation back. It returns "" if no rollback is
// possible, because old members that it would need are gone.
func (r Relocation) rollbackCommand(v view.View) string {
	var old []string
	for _, m := range v.Voters() {
		h := v.HostOf(m)
		if !slices.Contains(r.Targets, h) || !step.IsNewMember(v, h) {
			old = append(old, h)
		}
	}
	old = slices.DeleteFunc(old, func(h string) bool { return slices.Contains(r.dead, h) })
	if len(r.Leaving) == 0 || len(old) < len(r.Targets) || len(old)%2 == 0 {
		return ""
	}
	slices.Sort(old)
	return "migrate " + strings.Join(old, ",")
}

// estimate describes the estimated duration, based on the size of the database.
func (r Relocation) estimate(v view.View) string {
	size, copying := guard.EstimateCopy(v)
	gone := len(r.Leaving) + len(r.dead) + len(r.unwantedLearners)
	each := max(copying, plan.HealthInterval+plan.SettledMargin) + guard.TimePerNewMember
	total := copying + time.Duration(len(r.Joining))*each + time.Duration(gone)*guard.TimePerRemoval
	return fmt.Sprintf("about %v: a snapshot of %s at %s per second, %s at %v each, %s at %v each",
		total.Round(time.Second), view.Bytes(size), view.Bytes(guard.CopyBytesPerSecond), view.Pluralize(len(r.Joining), "new member"), each.Round(time.Second), view.Pluralize(gone, "removal"), guard.TimePerRemoval)
}

// validateTargets validates a list of target hosts.
func validateTargets(hosts []string) error {
	var seen []string
	if len(hosts) == 1 && hosts[0] == "" {
		hosts = nil
	}
	for _, h := range hosts {
		switch err := view.CheckHostName(h); {
		case h == "":
			return errors.New("the list of hosts contains an empty name")
		case err != nil:
			return err
		case slices.Contains(seen, h):
			return fmt.Errorf("%s is given twice", h)
		}
		seen = append(seen, h)
	}
	if len(seen) == 0 {
		return errors.New("no host is given")
	}
	return nil
}
