package procedure

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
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

func (p Migrate) traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{ChangesVoters: inEveryView, NewMembers: func(v view.View) []string {
		return slices.DeleteFunc(slices.Clone(p.Hosts), func(h string) bool { return !step.IsNewMember(v, h) })
	}}
}

// Subjects implements MultiHost.
func (p Migrate) Subjects() []string {
	if validateTargets(p.Hosts) != nil {
		return nil
	}
	return p.Hosts
}

// Asks implements ScopeWidener: it needs the members' hashes, because the new members copy
// their data.
func (p Migrate) Asks(s *view.Scope) { s.Hash = s.Hash || s.AllHosts }

// Refuses implements Prechecker. It refuses if the hosts already are the voters, unless
// this is a rerun: the migration was started from this admin host, another admin host
// added one of them within a day, or the inventory lists different hosts.
func (p Migrate) Refuses(v view.View) error {
	if validateTargets(p.Hosts) != nil || !v.Exists() || migrationStartedHere(v, p) {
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
	if slices.Equal(now, slices.Sorted(slices.Values(p.Hosts))) && slices.Equal(now, inFile) && !slices.ContainsFunc(now, func(name string) bool { return addedByAnotherAdminHost(v, name) }) {
		return plan.Refuse("new-hosts", "", "to update the endpoint lists: reloadConfig; to list the members: status", "the voters are on these %d hosts already", len(now))
	}
	return nil
}

// migrationStartedHere reports whether a migration to these hosts was started from this admin host.
func migrationStartedHere(v view.View, p Migrate) bool {
	want := slices.Sorted(slices.Values(p.Hosts))
	return slices.ContainsFunc(v.Admin.Begun, func(procedure string) bool {
		list, ok := strings.CutPrefix(procedure, "migrate ")
		return ok && slices.Equal(want, slices.Sorted(slices.Values(strings.Split(list, ","))))
	})
}

// checkEnoughHosts refuses fewer target hosts than a quorum of the original voters. Voters that an
// interrupted run is known to have added are not counted, up to the number that such a run can
// add. The count is also capped at the largest size that a cluster has between migrations.
func (p Migrate) checkEnoughHosts(v view.View) error {
	old := v.Voters()
	need := func() int { return view.Quorum(min(len(old), MaxVoters-2)) }
	if len(p.Hosts) < need() {
		begun, came := migrationStartedHere(v, p), len(p.Hosts)
		old = slices.DeleteFunc(old, func(m view.Member) bool {
			h := v.HostOf(m)
			if came == 0 || (!begun || !slices.Contains(p.Hosts, h)) && !guard.WasAddedWithin(v, h, 24*time.Hour) {
				return false
			}
			came--
			return true
		})
	}
	if len(p.Hosts) < need() {
		return plan.Refuse("enough-hosts", "", fmt.Sprintf("give at least %d hosts; to shrink the cluster, remove one member at a time: removeMember HOST", need()),
			"%s given for a cluster of %d members", view.Pluralize(len(p.Hosts), "host"), len(old))
	}
	return nil
}

// Plan implements Procedure.
func (p Migrate) Plan(v view.View) (plan.Plan, error) {
	if err := validateTargets(p.Hosts); err != nil {
		return plan.Plan{}, plan.Refuse("valid-hosts", "", "list every host that should have a member, separated by commas", "%v", err)
	}
	for _, h := range p.Hosts {
		if err := view.CheckHostSpelling(v, h); err != nil {
			return plan.Plan{}, plan.Refuse("valid-hosts", h, "write the hosts exactly as in the inventory", "%v", err)
		}
	}
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, cmp.Or(restartHint(v), movedClusterHint(v), "to diagnose the cluster: status; to create a new cluster: createCluster"))
	}
	r := newRelocation(v, p.Hosts, p.Stamp)
	for _, h := range slices.Concat(r.dead, r.Leaving, r.unwantedLearners) {
		if _, in := v.Wanted.Host(h); !in { // such a host is not observed, so its state and its dependents are unknown
			hint := "add the host to " + v.Inventory.Path + " again; migrate removes it from the inventory after it has removed the member"
			if slices.Contains(r.unwantedLearners, h) {
				hint = "remove the learner first: removeMember " + h
			}
			return plan.Plan{}, plan.Refuse("inventory-agrees", h, hint,
				"the member on this host would be removed, but the host is not in the inventory")
		}
	}
	if err := p.checkEnoughHosts(v); err != nil {
		return plan.Plan{}, err
	}
	r.clientTimeout = plan.Looking
	if p.Patient {
		r.clientTimeout = plan.Following
	}
	plan := r.plan(v)
	plan.Needs = append(r.safeguards(v, guard.ClusterSafeguards(r.hosts()...)), plan.Needs...)
	plan.Subjects, plan.GiveUp = p.Subjects(), r.rollbackCommand(v)
	if n := len(p.Hosts); n%2 == 0 {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("an even number of voters (%d) tolerates no more failures than one voter fewer", n))
	}
	if is, was := (view.Votes{Voters: len(p.Hosts)}).Spare(), v.Votes().Spare(); is < was && len(r.Joining) > 0 && len(r.Leaving) > len(r.Joining) {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("a cluster of %s has a failure tolerance of %d; the current cluster has %d", view.Pluralize(len(p.Hosts), "voter"), is, was))
	}
	return step.UnlessDone(plan, v), nil
}
