package procedure

import (
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// restartHint returns a hint if no member responds but a quorum of the members still have their
// data. The cluster then only has to be started, not restored or created again.
func restartHint(v view.View) string {
	if v.Exists() {
		return ""
	}
	hostsByCluster := map[uint64][]string{}
	voters := len(v.Wanted.Hosts)
	for _, h := range guard.ReachableHosts(v) {
		hv, _ := v.Host(h.Name)
		conf, err := view.InstallationOn(v, hv.Name).Configured()
		if err != nil || hv.Facts.Units[view.UnitName(v, h.Name)].Active == "active" {
			continue // it cannot be started, or may be serving but unreachable from here
		}
		if who, err := view.Identify(view.WALHead(hv.Facts, h)); err == nil {
			hostsByCluster[who.Cluster] = append(hostsByCluster[who.Cluster], h.Name)
			voters = max(voters, len(conf.Initial)) // the inventory may have lost hosts that still count
		}
	}
	for _, hosts := range hostsByCluster {
		if len(hosts) >= view.Quorum(voters) {
			unit := view.UnitName(v, view.AnyHost)
			return fmt.Sprintf("the members on %s have their data and form a quorum, "+
				"so starting them brings the cluster back: systemctl enable --now --no-block %s; "+
				"if one does not start, see: journalctl -u %s", strings.Join(hosts, ", "), unit, unit)
		}
	}
	return ""
}

// movedClusterHint returns a hint that the recorded cluster may be on other hosts, if none of the
// inventory's hosts has it.
func movedClusterHint(v view.View) string {
	if v.Admin.ClusterID == 0 || v.Exists() || len(guard.HostsWithEtcd(v)) > 0 {
		return ""
	}
	return "cluster " + view.ID(v.Admin.ClusterID) + " is recorded for this inventory but is not on these " +
		"hosts: " +
		"add the hosts of its current members to the inventory"
}

func statusHint() string { return advice.Hint("to diagnose the cluster: %s", advice.Status()) }

func listMembersHint() string { return advice.Hint("to list the members: %s", advice.Status()) }

func statusOrCreateHint() string {
	return statusHint() + advice.Hint("; to create a new cluster: %s", advice.Run(advice.TargetCreateCluster))
}
