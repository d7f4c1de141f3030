package step

import (
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// From version 5 on, vip-manager takes the VIP down when its member reports that it has no leader. It
// keeps the VIP while no member answers at all. Versions 2.3 to 4 keep it in both cases, and
// earlier ones in neither.

// A ManagedVIP is a virtual IP, and a host whose vip-manager runs for it.
type ManagedVIP struct{ Cluster, Host, IP string }

// VIPsThatNeedQuorum returns the running vip-managers that drop the VIP, or whose version is unknown.
func VIPsThatNeedQuorum(v view.View) (all []ManagedVIP) {
	for _, pg := range v.Wanted.Postgres {
		reported, _ := vipManagerVersion(v, pg.Host)
		release, isKnown := version.Parse(reported)
		keepsVIP := isKnown && !release.Before(2, 3, 0) && release.Before(5, 0, 0)
		mayUseCluster := isVIPFileHidden(v, pg.Host) || hasOwnVIP(v, pg.Host)
		if vipManagerRuns(v, pg.Host) && mayUseCluster && !keepsVIP {
			all = append(all, ManagedVIP{Cluster: pg.Cluster, Host: pg.Host, IP: VIPOf(v, pg.Host)})
		}
	}
	return all
}

// VIPOutageWarnings says which VIPs a loss of the quorum can take down.
func VIPOutageWarnings(v view.View) []advice.Note {
	var clusters []string
	for _, vip := range VIPsThatNeedQuorum(v) {
		clusters = textfmt.AppendNew(clusters, vip.Cluster)
	}
	if len(clusters) == 0 {
		return nil
	}
	return advice.NewNotes("the VIP of " + strings.Join(clusters, ", ") + " can go down until etcd serves again, even if " +
		"the primary runs: vip-manager 5 and newer, and before 2.3, removes it when a member reports that it has no leader")
}

// vipManagerVersion returns what the program reports, and its path.
func vipManagerVersion(v view.View, name string) (reported, path string) {
	h := v.HostOrZero(name)
	for _, path := range plan.VIPManagerPaths(h) {
		if reported := h.Facts.Programs[path].Version; reported != "" {
			return reported, path
		}
	}
	return "", ""
}
