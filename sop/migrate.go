package sop

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Migrate moves the whole cluster to other hosts, of which some may be members
// already. Every newcomer is brought in before an old member goes, unless that
// would make too many voters; the references are switched while both sets live;
// the leadership goes to a host that stays.
//
// It may be run again at any time, with other hosts too: what is left to do is
// read off the cluster.
type Migrate struct {
	Hosts []string // inventory names of all hosts that are to have the voters
	// Stamp names what is set aside: time.Format("20060102T150405Z").
	Stamp string
	// Patient has it wait for clients that know old members alone, instead of
	// refusing at once.
	Patient bool
}

// String implements Procedure.
func (p Migrate) String() string { return "migrate " + strings.Join(p.Hosts, ",") }

// Subjects are the hosts that may be in neither inventory nor member list.
func (p Migrate) Subjects() []string {
	if targets(p.Hosts) != nil {
		return nil
	}
	return p.Hosts
}

// Asks for what the members' data hashes to: all others are made from it.
func (p Migrate) Asks(s *Scope) { s.Hash = s.Hash || s.AllHosts }

// Refuses hosts that are the voters' already, unless this migration was begun from
// here, another admin host has added one of them within a day, or the inventory has
// others: then this is a rerun.
func (p Migrate) Refuses(v View) error {
	if targets(p.Hosts) != nil || !v.Exists() || v.begunBefore(p) {
		return nil
	}
	var now []string
	for _, m := range v.Members {
		if m.Learner {
			return nil // one is to be given up, or to be finished
		}
		now = append(now, v.HostOf(m))
	}
	slices.Sort(now)
	var inFile []string
	for _, h := range v.Wanted.Hosts {
		inFile = append(inFile, h.Name)
	}
	slices.Sort(inFile)
	if slices.Equal(now, slices.Sorted(slices.Values(p.Hosts))) && slices.Equal(now, inFile) && !slices.ContainsFunc(now, v.cameFromElsewhere) {
		return refuse("new-hosts", "", "to refresh the endpoints: reloadConfig; to see the members: status", "the voters are on these %d hosts already", len(now))
	}
	return nil
}

// begunBefore reports whether a migration to these hosts was begun from here.
func (v View) begunBefore(p Migrate) bool {
	want := slices.Sorted(slices.Values(p.Hosts))
	return slices.ContainsFunc(v.Admin.Begun, func(procedure string) bool {
		list, ok := strings.CutPrefix(procedure, "migrate ")
		return ok && slices.Equal(want, slices.Sorted(slices.Values(strings.Split(list, ","))))
	})
}

// enough refuses fewer hosts than a quorum of the members that were there before. Those
// that came in a run that was cut off are not counted, as far as that is known and as many
// as such a run brings, nor is more than a cluster has between two migrations.
func (p Migrate) enough(v View) error {
	old := v.Voters()
	need := func() int { return Quorum(min(len(old), mostVoters-2)) }
	if len(p.Hosts) < need() {
		begun, came := v.begunBefore(p), len(p.Hosts)
		old = slices.DeleteFunc(old, func(m Member) bool {
			h := v.HostOf(m)
			if came == 0 || (!begun || !slices.Contains(p.Hosts, h)) && !v.addedWithin(h, 24*time.Hour) {
				return false
			}
			came--
			return true
		})
	}
	if len(p.Hosts) < need() {
		return refuse("enough-hosts", "", fmt.Sprintf("name %d hosts or more; to make a cluster smaller, one by one: removeMember", need()),
			"%s for a cluster of %d", counted(len(p.Hosts), "host"), len(old))
	}
	return nil
}

// Plan implements Procedure.
func (p Migrate) Plan(v View) (Plan, error) {
	if err := targets(p.Hosts); err != nil {
		return Plan{}, refuse("valid-hosts", "", "name every host that is to have a member, comma separated", "%v", err)
	}
	for _, h := range p.Hosts {
		if err := v.named(h); err != nil {
			return Plan{}, refuse("valid-hosts", h, "name the hosts as in the inventory", "%v", err)
		}
	}
	if !v.Exists() {
		return Plan{}, v.nobody(cmp.Or(v.asItWas(), v.elsewhere(), "look at it with: status; a cluster that is not there is made by createCluster"))
	}
	r := v.relocate(p.Hosts, p.Stamp)
	for _, h := range slices.Concat(r.lost, r.leave, r.drop) {
		if _, in := v.Wanted.Host(h); !in { // nobody looks there, whether it lives or who needs it
			hint := "write it into " + v.Inventory.Path + " again: migrate takes it out when it is gone"
			if slices.Contains(r.drop, h) {
				hint = "give the learner up first: removeMember " + h
			}
			return Plan{}, refuse("inventory-agrees", h, hint,
				"its member is to go, and the inventory does not have it")
		}
	}
	if err := p.enough(v); err != nil {
		return Plan{}, err
	}
	r.clients = Looking
	if p.Patient {
		r.clients = Following
	}
	plan := r.plan(v)
	plan.Needs = append(r.needs(v, clusterNeeds(r.about()...)), plan.Needs...)
	plan.Subjects, plan.GiveUp = p.Subjects(), r.back(v)
	if n := len(p.Hosts); n%2 == 0 {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("an even number of voters (%d) bears no more failures than one less", n))
	}
	if is, was := (Votes{Voters: len(p.Hosts)}).Spare(), v.Votes().Spare(); is < was && len(r.come) > 0 && len(r.leave) > len(r.come) {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("of %d voters %d may fail, now it is %d", len(p.Hosts), is, was))
	}
	return plan.ifOpen(v), nil
}
