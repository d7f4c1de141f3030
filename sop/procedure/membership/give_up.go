package membership

import (
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// giveUpCommand returns the Plan.GiveUp of a procedure that adds members on the named hosts, after it has
// removed those on the dead ones. The command removes no voter that p has not added, and no entry that the
// user has put into the inventory.
func giveUpCommand(p plan.Procedure, v view.View, named, dead []string) advice.Command {
	first := v.Admin.UnfinishedRun.GiveUpCommand() // the cluster does not show which members that run has added
	if !procedure.IsResumed(p, v) || !first.IsCall() {
		first = commandBackToNow(p, v, named)
	}
	if !first.Calls(advice.TargetMigrate) {
		return first
	}
	others := textfmt.Without(voterHosts(v), named) // somebody may have added a voter by hand since
	hosts := textfmt.Without(slices.Concat(procedure.VotersAfter(first), others), dead)
	return procedure.MigrateTo(hosts).WithWaivers(procedure.GiveUpReason, first.WaiversOf...)
}

// commandBackToNow returns the command that leads back to the present voters and the present inventory.
func commandBackToNow(p plan.Procedure, v view.View, named []string) advice.Command {
	keepsEntries := slices.ContainsFunc(named, func(h string) bool { return isListedInAdvance(v, h) })
	_, onlyAdds := p.(AddMember)
	if !onlyAdds || len(named) > 1 {
		if keepsEntries {
			return procedure.MigrateTo(voterHosts(v)).WithWaivers(procedure.GiveUpReason, safeguard.InventoryAgrees)
		}
		return procedure.MigrateTo(voterHosts(v))
	}
	switch remove := advice.RemoveMember(named[0]); {
	case HasRunningVoter(v, named[0]):
		return advice.Command{}
	case keepsEntries:
		return remove.WithValue(advice.FlagInventory, "none")
	default:
		return remove
	}
}

// isListedInAdvance reports whether the user has put a new member's host into the inventory.
func isListedInAdvance(v view.View, h string) bool {
	if !procedure.InInventory(v, h) || HasRunningVoter(v, h) {
		return false
	}
	_, addedHere := v.Admin.Added[h]
	return !addedHere || !plan.IsMemberHost(v, h)
}

// givenUpRun returns the unfinished run that a migration gives up, if the user had listed some of that run's hosts
// in advance. The migration may itself be resumed.
func (p Migrate) givenUpRun(v view.View) (view.UnfinishedRun, bool) {
	run := v.Admin.UnfinishedRun
	if procedure.IsResumed(p, v) && run.Previous != nil {
		run = *run.Previous
	}
	back := run.GiveUpCommand()
	keepsItsVoters := len(textfmt.Without(procedure.VotersAfter(back), p.Hosts)) == 0
	return run, keepsItsVoters && slices.Contains(back.WaiversOf, safeguard.InventoryAgrees)
}

// undoOnly limits a relocation to what a run has done. It keeps the inventory entries that the run has not
// written, and does not clear the hosts on which the run has added no member.
func (r *Relocation) undoOnly(run view.UnfinishedRun) {
	written := slices.Concat(run.Listed, run.Removed)
	r.keptEntries = textfmt.Without(slices.Concat(r.Leaving, r.removedFirst(), r.leftovers), written)
	r.leftovers = slices.DeleteFunc(r.leftovers, func(h string) bool {
		return !slices.Contains(run.Added, h) && !slices.Contains(written, h)
	})
}

func voterHosts(v view.View) (hosts []string) {
	for _, m := range v.Voters() {
		hosts = append(hosts, v.HostOf(m))
	}
	return hosts
}
