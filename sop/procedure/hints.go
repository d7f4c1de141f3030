package procedure

import (
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// RestartHint returns a hint if no member responds but a quorum of the members still have their
// data. The cluster then only has to be started, not restored or created again.
func RestartHint(v view.View) advice.Text {
	if v.Exists() || health.TooManyMoved(v) {
		return advice.Text{}
	}
	if health.ClassifyOutage(v).Cause == health.OutageStopped {
		return advice.Say("the cluster was stopped for a planned outage; to start it: %s", advice.Run(advice.TargetStartCluster))
	}
	hostsByCluster := map[uint64][]string{}
	voters := len(v.Wanted.Hosts)
	for _, h := range guard.ReachableHosts(v) {
		hv, _ := v.Host(h.Name)
		conf, err := view.InstallationOn(v, hv.Name).Configured()
		if err != nil || hv.Facts.Units[v.UnitName(h.Name)].Active == "active" {
			continue // it cannot be started, or may be serving but unreachable from here
		}
		if who, err := view.Identify(view.WALHead(hv.Facts, h)); err == nil {
			hostsByCluster[who.Cluster] = append(hostsByCluster[who.Cluster], h.Name)
			voters = max(voters, len(conf.Initial)) // the inventory may have lost hosts that still count
		}
	}
	for _, hosts := range hostsByCluster {
		if len(hosts) >= view.Quorum(voters) {
			unit := v.UnitName(view.AnyHost)
			return advice.Say("the members on "+strings.Join(hosts, ", ")+" have their data and form a quorum, ").
				Add("so starting them brings the cluster back: %s; if one does not start, see: %s",
					advice.RunOnHost(view.AnyHost, shell.Join("systemctl", "enable", "--now", "--no-block", unit)),
					advice.RunOnHost(view.AnyHost, shell.Join("journalctl", "-u", unit)))
		}
	}
	return advice.Text{}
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

// StatusHint points to status for a diagnosis.
func StatusHint() advice.Text { return advice.Say("to diagnose the cluster: %s", advice.Status()) }

// ListMembersHint points to status for the list of members.
func ListMembersHint() advice.Text { return advice.Say("to list the members: %s", advice.Status()) }

func statusOrCreateHint() advice.Text {
	return StatusHint().Add("; to create a new cluster: %s", advice.Run(advice.TargetCreateCluster))
}
