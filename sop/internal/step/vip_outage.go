package step

import (
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// vip-manager 5.0 takes the VIP down when its member reports that it has no leader. It keeps the VIP while no
// member answers at all. Versions 2.3 to 4 keep it in both cases, and earlier ones in neither. From 5.1 on, it
// reads the leader key from the members in turn, and takes the VIP down if one read fails or takes a second.

// A ManagedVIP is a virtual IP, and a host whose vip-manager runs for it.
type ManagedVIP struct{ Cluster, Host, IP string }

// VIPsThatNeedQuorum returns the running vip-managers that drop the VIP, or whose version is unknown.
func VIPsThatNeedQuorum(v view.View) []ManagedVIP {
	return managedVIPs(v, func(release version.Version) bool { return release.Before(2, 3, 0) || !release.Before(5, 0, 0) })
}

// VIPsThatNeedEachRead returns the running vip-managers that drop the VIP if one member is slow.
func VIPsThatNeedEachRead(v view.View) []ManagedVIP {
	return managedVIPs(v, func(release version.Version) bool { return !release.Before(5, 1, 0) })
}

// VIPsSurviveSlowMember refuses if one of them runs.
func VIPsSurviveSlowMember() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.VIPStaysUp, func(v view.View) error {
		vips := VIPsThatNeedEachRead(v)
		if len(vips) == 0 {
			return nil
		}
		return &plan.Refusal{
			Found: "the VIP of " + joinClusters(vips) + " can go down for each member: a member answers no read while it is " +
				"defragmented, and vip-manager 5.1 and newer removes the VIP if one read takes a second",
			Needed: "a time at which the VIP may be down for some seconds",
			Hint:   advice.Say("clients that connect to the primary's own address are not affected"),
		}
	}))
}

func joinClusters(vips []ManagedVIP) string {
	var clusters []string
	for _, vip := range vips {
		clusters = textfmt.AppendNew(clusters, vip.Cluster)
	}
	return strings.Join(clusters, ", ")
}

// managedVIPs returns the running vip-managers of some releases. An unknown release is the zero one.
func managedVIPs(v view.View, isAffected func(version.Version) bool) (all []ManagedVIP) {
	for _, pg := range v.Wanted.Postgres {
		reported, _ := VIPManagerVersion(v, pg.Host)
		release, _ := version.Parse(reported)
		mayUseCluster := isVIPFileHidden(v, pg.Host) || hasOwnVIP(v, pg.Host)
		if vipManagerRuns(v, pg.Host) && mayUseCluster && isAffected(release) {
			all = append(all, ManagedVIP{Cluster: pg.Cluster, Host: pg.Host, IP: VIPOf(v, pg.Host)})
		}
	}
	return all
}

// VIPOutageWarnings says which VIPs a loss of the quorum can take down.
func VIPOutageWarnings(v view.View) []advice.Note {
	vips := VIPsThatNeedQuorum(v)
	if len(vips) == 0 {
		return nil
	}
	why := "vip-manager 5 and newer, and before 2.3, removes it when a member reports that it has no leader"
	if len(VIPsThatNeedEachRead(v)) > 0 {
		why = "vip-manager 5.1 and newer removes it as soon as it cannot read the leader key"
	}
	return advice.NewNotes("the VIP of " + joinClusters(vips) + " can go down until etcd serves again, even if the primary runs: " + why)
}

// VIPManagerVersion returns what the program reports, and its path.
func VIPManagerVersion(v view.View, name string) (reported, path string) {
	h := v.HostOrZero(name)
	for _, path := range plan.VIPManagerPaths(h) {
		if reported := h.Facts.Programs[path].Version; reported != "" {
			return reported, path
		}
	}
	return "", ""
}
