package sop

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Migrate moves the whole cluster to other hosts, some of which may be members already.
// All new members are added before an old one is removed, unless that would make too many
// voters. The endpoint lists are switched while both sets are running, and the leadership
// moves to a host that stays.
//
// It can be run again at any time, even with different hosts, because it derives the
// remaining work from the cluster's state.
type Migrate struct {
	Hosts []string // inventory names of all target hosts
	// Stamp is the timestamp in the names of data that is set aside:
	// time.Format("20060102T150405Z").
	Stamp string
	// Patient waits for clients that know only old members, instead of refusing at once.
	Patient bool
}

// String implements Procedure.
func (p Migrate) String() string { return "migrate " + strings.Join(p.Hosts, ",") }

func (p Migrate) traits() procedureTraits {
	return procedureTraits{changesVoters: inEveryView, newMembers: func(v View) []string {
		return slices.DeleteFunc(slices.Clone(p.Hosts), func(h string) bool { return !v.came(h) })
	}}
}

// Subjects implements MultiHost.
func (p Migrate) Subjects() []string {
	if targets(p.Hosts) != nil {
		return nil
	}
	return p.Hosts
}

// Asks implements ScopeWidener: it needs the members' hashes, because the new members copy
// their data.
func (p Migrate) Asks(s *Scope) { s.Hash = s.Hash || s.AllHosts }

// Refuses implements Prechecker. It refuses if the hosts already are the voters, unless
// this is a rerun: the migration was started from this admin host, another admin host
// added one of them within a day, or the inventory lists different hosts.
func (p Migrate) Refuses(v View) error {
	if targets(p.Hosts) != nil || !v.Exists() || v.begunBefore(p) {
		return nil
	}
	var now []string
	for _, m := range v.Members {
		if m.Learner {
			return nil // a learner must still be removed or promoted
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
		return refuse("new-hosts", "", "to update the endpoint lists: reloadConfig; to list the members: status", "the voters are on these %d hosts already", len(now))
	}
	return nil
}

// begunBefore reports whether a migration to these hosts was started from this admin host.
func (v View) begunBefore(p Migrate) bool {
	want := slices.Sorted(slices.Values(p.Hosts))
	return slices.ContainsFunc(v.Admin.Begun, func(procedure string) bool {
		list, ok := strings.CutPrefix(procedure, "migrate ")
		return ok && slices.Equal(want, slices.Sorted(slices.Values(strings.Split(list, ","))))
	})
}

// enough refuses fewer target hosts than a quorum of the original voters. Voters that an
// interrupted run is known to have added are not counted, up to the number that such a run can
// add. The count is also capped at the largest size that a cluster has between migrations.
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
		return refuse("enough-hosts", "", fmt.Sprintf("give at least %d hosts; to shrink the cluster, remove one member at a time: removeMember HOST", need()),
			"%s given for a cluster of %d members", counted(len(p.Hosts), "host"), len(old))
	}
	return nil
}

// Plan implements Procedure.
func (p Migrate) Plan(v View) (Plan, error) {
	if err := targets(p.Hosts); err != nil {
		return Plan{}, refuse("valid-hosts", "", "list every host that should have a member, separated by commas", "%v", err)
	}
	for _, h := range p.Hosts {
		if err := v.named(h); err != nil {
			return Plan{}, refuse("valid-hosts", h, "write the hosts exactly as in the inventory", "%v", err)
		}
	}
	if !v.Exists() {
		return Plan{}, v.nobody(cmp.Or(v.asItWas(), v.elsewhere(), "to diagnose the cluster: status; to create a new cluster: createCluster"))
	}
	r := v.relocate(p.Hosts, p.Stamp)
	for _, h := range slices.Concat(r.lost, r.leave, r.drop) {
		if _, in := v.Wanted.Host(h); !in { // such a host is not observed, so its state and its dependents are unknown
			hint := "add the host to " + v.Inventory.Path + " again; migrate removes it from the inventory after it has removed the member"
			if slices.Contains(r.drop, h) {
				hint = "remove the learner first: removeMember " + h
			}
			return Plan{}, refuse("inventory-agrees", h, hint,
				"the member on this host would be removed, but the host is not in the inventory")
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
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("an even number of voters (%d) tolerates no more failures than one voter fewer", n))
	}
	if is, was := (Votes{Voters: len(p.Hosts)}).Spare(), v.Votes().Spare(); is < was && len(r.come) > 0 && len(r.leave) > len(r.come) {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("a cluster of %s has a failure tolerance of %d; the current cluster has %d", counted(len(p.Hosts), "voter"), is, was))
	}
	return plan.ifOpen(v), nil
}
