package engine

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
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
	var hosts []string
	for _, m := range v.Voters() {
		hosts = append(hosts, v.HostOf(m))
	}
	changesMembers := false
	for _, s := range pl.Steps() {
		switch a := s.Act.(type) {
		case plan.Promote:
			hosts = textfmt.AppendNew(hosts, a.Host)
			changesMembers = true
		case plan.Expel:
			hosts = slices.DeleteFunc(hosts, func(name string) bool { return name == a.Host })
			changesMembers = true
		}
	}
	if !changesMembers {
		hosts = v.Wanted.HostNames()
	}
	slices.Sort(hosts)
	for _, name := range hosts {
		addresses = append(addresses, view.WithoutScheme(v.ClientURL(name)))
	}
	return addresses
}
