package guard

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// GroupHasOneCluster refuses a group that has the hosts of several clusters. A procedure would take the members
// of the others for hosts to clear.
func GroupHasOneCluster() plan.Safeguard {
	return plan.Check(safeguard.OneCluster, func(v view.View) error {
		others := view.SeparateClusters(v)
		if len(others) == 0 {
			return nil
		}
		own := view.SeparateCluster{ID: v.ClusterID(), Hosts: view.HostsOfMembers(v, v.Members)}
		all := append(others, own)
		slices.SortFunc(all, func(a, b view.SeparateCluster) int { return slices.Compare(a.Hosts, b.Hosts) })
		var found, groups []string
		for i, c := range all {
			hosts := strings.Join(c.Hosts, ", ")
			found = append(found, view.ID(c.ID)+" on "+hosts)
			groups = append(groups, fmt.Sprintf("etcd_%d with %s", i+1, hosts))
		}
		return &plan.Refusal{
			Found:  fmt.Sprintf("the group %s has the hosts of %d separate clusters: %s", v.Wanted.Name, len(found), strings.Join(found, "; ")),
			Needed: "a group that has one cluster",
			Hint: advice.Say("give each cluster its own group in " + v.Inventory.Path + ": " + strings.Join(groups, "; ") +
				". The hosts can stay in their other groups too. Then select one cluster for each command, as with CLUSTER=etcd_1"),
			Permanent: true,
		}
	})
}
