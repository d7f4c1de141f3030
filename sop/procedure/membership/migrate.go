package membership

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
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

// Traits implements plan.HasTraits.
func (p Migrate) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		Subjects:      p.subjects(),
		Precheck:      p.precheck,
		ChangesVoters: procedure.InEveryView,
		NewMembers:    p.newMembers,
	}
}

func (p Migrate) newMembers(v view.View) []string {
	return slices.DeleteFunc(slices.Clone(p.Hosts), func(h string) bool { return !step.IsNewMember(v, h) })
}

func (p Migrate) subjects() []string {
	if validateTargets(p.Hosts) != nil {
		return nil
	}
	return p.Hosts
}

// Asks implements ScopeWidener: it needs the members' hashes, because the new members copy
// their data.
func (p Migrate) Asks(s *view.Scope) { s.Hash = s.Hash || s.AllHosts }

// precheck refuses if the hosts already are the voters, unless
// this is a rerun: the migration was started from this admin host, another admin host
// added one of them within a day, or the inventory lists different hosts. It also accepts the
// way back from an unfinished run.
func (p Migrate) precheck(v view.View) error {
	if validateTargets(p.Hosts) != nil || !v.Exists() || p.wasStartedHere(v) || p.leadsBack(v) {
		return nil
	}
	var voters []string
	for _, m := range v.Members {
		if m.Learner {
			return nil // a learner must still be removed or promoted
		}
		voters = append(voters, v.HostOf(m))
	}
	wanted := v.Wanted.HostNames()
	addedElsewhere := func(h string) bool { return addedByAnotherAdminHost(v, h) }
	isComplete := textfmt.SameItems(voters, p.Hosts) && textfmt.SameItems(voters, wanted)
	if !isComplete || slices.ContainsFunc(voters, addedElsewhere) {
		return nil
	}
	hint := advice.Say("to update the endpoint lists: %s; ", advice.ReloadConfig()).Join(procedure.ListMembersHint())
	return &plan.Refusal{
		Safeguard: safeguard.NewHosts,
		Found:     fmt.Sprintf("the voters are on these %d hosts already", len(voters)),
		Hint:      hint,
	}
}

// Plan implements Procedure. Its stages are those of a Relocation.
func (p Migrate) Plan(v view.View) (plan.Plan, error) {
	const hint = "list every host that should have a member, separated by commas"
	if err := checkHostList(v, p.Hosts, hint); err != nil {
		return plan.Plan{}, err
	}
	if !v.Exists() {
		return plan.Plan{}, procedure.RefuseNoClusterToJoin(v)
	}
	r := p.relocation(v)
	if err := p.checkOldHostsInInventory(v, r); err != nil {
		return plan.Plan{}, err
	}
	if err := p.checkEnoughHosts(v); err != nil {
		return plan.Plan{}, err
	}
	pl := r.plan(v)
	pl.Needs = append(r.safeguards(v, guard.ClusterSafeguards(r.hosts()...)), pl.Needs...)
	plan.Warn(&pl, v, p.sizeWarnings(v, r)...)
	pl.Subjects = p.subjects()
	pl.GiveUp = giveUpCommand(p, v, p.Hosts, r.dead)
	return step.UnlessDone(pl, v), nil
}

func (p Migrate) relocation(v view.View) Relocation {
	r := newRelocation(v, p.Hosts, p.Stamp)
	r.clientTimeout = plan.Looking
	if p.Patient {
		r.clientTimeout = plan.Following
	}
	if run, givesUp := p.givenUpRun(v); givesUp {
		r.undoOnly(run)
	}
	return r
}

// checkHostList refuses hosts that are invalid or misspelled. The hint says which hosts to list.
func checkHostList(v view.View, hosts []string, hint string) error {
	if err := validateTargets(hosts); err != nil {
		return &plan.Refusal{Safeguard: safeguard.ValidHosts, Found: err.Error(), Hint: advice.Say(hint)}
	}
	for _, h := range hosts {
		if err := view.CheckHostSpelling(v, h); err != nil {
			return &plan.Refusal{
				Safeguard: safeguard.ValidHosts, Host: h,
				Found: err.Error(),
				Hint:  advice.Say("write the hosts exactly as in the inventory"),
			}
		}
	}
	return nil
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

// checkOldHostsInInventory refuses to remove a member whose host is not in the inventory. Such a host is
// not observed, so its state and its dependents are unknown. The exception is the way back from a run that
// has added a learner, and has got no further.
func (p Migrate) checkOldHostsInInventory(v view.View, r Relocation) error {
	for _, h := range slices.Concat(r.dead, r.Leaving, r.unwantedLearners) {
		m, _ := v.At(h)
		isOwnLearner := m.Learner && !m.Started() && (p.leadsBack(v) || procedure.IsResumed(p, v))
		if procedure.InInventory(v, h) || isOwnLearner {
			continue
		}
		hint := advice.Say("add the host to " + v.Inventory.Path + " again; " +
			"migrate removes it from the inventory after it has removed the member")
		if slices.Contains(r.unwantedLearners, h) {
			hint = advice.Say("remove the learner first: %s", advice.RemoveMember(h))
		}
		return &plan.Refusal{
			Safeguard: safeguard.InventoryAgrees, Host: h,
			Found: "the member on this host would be removed, but the host is not in the inventory",
			Hint:  hint,
		}
	}
	return nil
}

// checkEnoughHosts refuses fewer target hosts than a quorum of the original voters. Their number is
// capped at the largest size that a cluster has between migrations.
func (p Migrate) checkEnoughHosts(v view.View) error {
	voters := p.originalVoters(v)
	need := view.Quorum(min(voters, MaxVoters-2))
	if len(p.Hosts) >= need || p.leadsBack(v) || procedure.IsResumed(p, v) {
		return nil
	}
	hint := advice.Say(fmt.Sprintf("give at least %d hosts; ", need)).
		Add("to shrink the cluster, remove one member at a time: %s", advice.RemoveMember("HOST"))
	found := fmt.Sprintf("%s given for a cluster of %d voters", textfmt.Pluralize(len(p.Hosts), "host"), len(v.Voters()))
	if voters < len(v.Voters()) {
		found += fmt.Sprintf(", which had %d before its latest additions", voters)
	}
	return &plan.Refusal{
		Safeguard: safeguard.EnoughHosts,
		Found:     found,
		Hint:      hint,
	}
}

// originalVoters counts the voters without those that an interrupted run is known to have added, up to
// the number that such a run can add.
func (p Migrate) originalVoters(v view.View) int {
	isRerun := p.wasStartedHere(v)
	added := 0
	for _, m := range v.Voters() {
		h := v.HostOf(m)
		isOwnTarget := isRerun && slices.Contains(p.Hosts, h)
		if isOwnTarget || guard.WasAddedWithin(v, h, 24*time.Hour) {
			added++
		}
	}
	return len(v.Voters()) - min(added, len(p.Hosts))
}

func (p Migrate) sizeWarnings(v view.View, r Relocation) (all []advice.Note) {
	size := len(p.Hosts)
	if size%2 == 0 {
		all = append(all, evenVotersWarning(size))
	}
	before, after := v.Votes().Spare(), r.targetTolerance()
	if after < before && len(r.Joining) > 0 && len(r.Leaving) > len(r.Joining) {
		all = append(all, advice.Notef("a cluster of %s has a failure tolerance of %d; the current cluster has %d",
			textfmt.Pluralize(size, "voter"), after, before))
	}
	return all
}

// wasStartedHere reports whether a migration to these hosts was started from this admin host.
func (p Migrate) wasStartedHere(v view.View) bool {
	return slices.ContainsFunc(v.Admin.Begun, func(procedure string) bool {
		list, isMigration := strings.CutPrefix(procedure, "migrate ")
		return isMigration && textfmt.SameItems(p.Hosts, strings.Split(list, ","))
	})
}

// leadsBack reports whether these are the hosts that an unfinished run began with.
func (p Migrate) leadsBack(v view.View) bool {
	back := v.Admin.UnfinishedRun.GiveUpCommand()
	return back.Calls(advice.TargetMigrate) && textfmt.SameItems(p.Hosts, procedure.VotersAfter(back))
}

// addedByAnotherAdminHost reports whether a host has a new member that was not added from this admin host.
func addedByAnotherAdminHost(v view.View, name string) bool {
	_, addedHere := v.Admin.Added[name]
	return !addedHere && step.IsNewMember(v, name)
}
