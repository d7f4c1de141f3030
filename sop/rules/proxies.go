package rules

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// withProxyWarnings says that a change of members leaves the list of each proxy as it is.
func withProxyWarnings(p plan.Procedure, pl plan.Plan, v view.View) plan.Plan {
	if pl.Empty() || !plan.TraitsOf(p).ChangesVoters(v) {
		return pl
	}
	for _, proxy := range view.Proxies(v) {
		plan.WarnOfFollowUp(&pl, v, advice.NewNote("etcdrill does not update "+step.DescribeProxy(proxy)).
			Advise(": its list of members must become "+strings.Join(finalClientAddresses(pl, v), ",")))
	}
	return pl
}

// finalClientAddresses returns those of the voters after a plan. If it neither promotes nor removes a
// member, it leads to the members of the inventory.
func finalClientAddresses(pl plan.Plan, v view.View) (addresses []string) {
	hosts := v.Wanted.HostNames()
	changesVotes := func(e plan.ChangesMember) bool { return e.Change == plan.BecomesVoter || e.Change == plan.Leaves }
	if slices.ContainsFunc(plan.EffectsIn[plan.ChangesMember](pl.Steps(), v), changesVotes) {
		hosts = pl.FinalState(v).Voters
	}
	slices.Sort(hosts)
	for _, name := range hosts {
		addresses = append(addresses, view.WithoutScheme(v.ClientURL(name)))
	}
	return addresses
}
