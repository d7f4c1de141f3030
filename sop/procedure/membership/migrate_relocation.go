package membership

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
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
	withOldData      []string // hosts in Joining that still have a former member's data
	keptEntries      []string // hosts that stay in the inventory without a member; see undoOnly
	stamp            string   // timestamp in the names of data that is set aside
	// clientTimeout is the timeout for clients that are connected only to a member that will be
	// removed. With Brief, the engine's own check of the clients applies.
	clientTimeout plan.Patience
	// obsoleteAlarms lists the alarms of members that are already removed or are in dead. They are
	// disarmed before any member is added.
	obsoleteAlarms []view.Alarm
}

// MaxVoters is the maximum number of voters, even during a relocation. Every write waits for
// a majority of them.
const MaxVoters = 7

// newRelocation compares the member list with the target hosts. Voters on the corrupt hosts count
// as dead although they respond.
func newRelocation(v view.View, targets []string, stamp string, corrupt ...string) Relocation {
	r := Relocation{Targets: targets, stamp: stamp}
	for _, m := range procedure.RollingOrder(v) {
		h := v.HostOf(m)
		wanted := slices.Contains(targets, h)
		switch {
		case m.Learner && !wanted:
			r.unwantedLearners = append(r.unwantedLearners, h)
		case m.Learner:
			r.Joining = append(r.Joining, h)
		case wanted:
		case !v.Alive(m) || slices.Contains(corrupt, h):
			r.dead = append(r.dead, h)
		default:
			r.Leaving = append(r.Leaving, h)
		}
	}
	for _, h := range targets {
		if plan.IsMemberHost(v, h) {
			continue
		}
		r.Joining = append(r.Joining, h)
		if procedure.HasClusterData(v, h) {
			r.withOldData = append(r.withOldData, h)
		}
	}
	for _, h := range v.Wanted.Hosts {
		if !plan.IsMemberHost(v, h.Name) && !slices.Contains(targets, h.Name) && procedure.HadMember(v, h.Name) {
			r.leftovers = append(r.leftovers, h.Name)
		}
	}
	return r
}

// hosts returns all hosts that the relocation involves.
func (r Relocation) hosts() []string {
	all := slices.Concat(r.Targets, r.Leaving, r.dead, r.unwantedLearners, r.leftovers)
	slices.Sort(all)
	return slices.Compact(all)
}

// removedFirst returns the hosts whose members are removed before any member is added.
func (r Relocation) removedFirst() []string { return slices.Concat(r.dead, r.unwantedLearners) }

// removedLast returns the host of the live voter that is removed last, or "" if there is none.
func (r Relocation) removedLast() string {
	if len(r.Leaving) == 0 {
		return ""
	}
	return r.Leaving[len(r.Leaving)-1]
}

func (r Relocation) replacesLiveVoter() bool { return len(r.Joining) > 0 && len(r.Leaving) > 0 }

func (r Relocation) checksClients() bool { return r.clientTimeout != plan.Brief }

// targetTolerance returns how many failures the target cluster tolerates.
func (r Relocation) targetTolerance() int { return view.Votes{Voters: len(r.Targets)}.Spare() }

// A batch is a group of new members, and the old members that they replace.
type batch struct{ Joining, Leaving []string }

// Batches splits a relocation into batches, so that there are never too many voters. Between two
// batches, the number of voters stays at or above the target number and the original number, the
// latter capped at MaxVoters-2.
func (r Relocation) Batches(voters int) []batch {
	joining, leaving := r.Joining, r.Leaving
	voters -= len(r.dead)
	minVoters := max(len(r.Targets), min(voters, MaxVoters-2))
	var all []batch
	for len(joining) > 0 || len(leaving) > 0 {
		room := MaxVoters - voters
		isStuck := room < 1 && voters-1 < minVoters
		if isStuck || len(leaving) == 0 {
			room = max(room, 1) // temporarily exceed MaxVoters
		}
		added := max(0, min(len(joining), room))
		voters += added
		removed := len(leaving)
		if added < len(joining) { // more members are added in a later batch
			removed = max(0, min(removed, voters-minVoters))
		}
		voters -= removed
		all = append(all, batch{Joining: joining[:added], Leaving: leaving[:removed]})
		joining, leaving = joining[added:], leaving[removed:]
	}
	return all
}

// estimate describes the estimated duration, based on the size of the database.
func (r Relocation) estimate(v view.View) string {
	size, copyTime := guard.EstimateCopy(v)
	additions, removals := len(r.Joining), len(r.Leaving)+len(r.removedFirst())
	perAddition := max(copyTime, plan.HealthInterval+plan.SettledMargin) + guard.TimePerNewMember
	total := copyTime + time.Duration(additions)*perAddition + time.Duration(removals)*guard.TimePerRemoval
	return fmt.Sprintf("about %v: a snapshot of %s at %s per second, %s at %v each, %s at %v each",
		total.Round(time.Second),
		textfmt.Bytes(size), textfmt.Bytes(guard.CopyBytesPerSecond),
		textfmt.Pluralize(additions, "new member"), perAddition.Round(time.Second),
		textfmt.Pluralize(removals, "removal"), guard.TimePerRemoval)
}
