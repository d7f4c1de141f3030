package rules

import (
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// withAPIServerWarning says that a change of members leaves kube-apiserver's endpoint list as it is.
func withAPIServerWarning(p plan.Procedure, pl plan.Plan, v view.View) plan.Plan {
	if len(v.Wanted.APIServers) > 0 && !pl.Empty() && plan.TraitsOf(p).ChangesVoters(v) {
		plan.WarnOfFollowUp(&pl, v, advice.NewNote("etcdrill does not update kube-apiserver").
			Advise(": afterwards, put the new members' endpoints into --etcd-servers on "+
				strings.Join(v.Wanted.APIServers, ", ")+", and into any other client of etcd there"))
	}
	return pl
}
