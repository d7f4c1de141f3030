package backup

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/view"
)

// OwnClusterIDs returns the IDs that this inventory's cluster is known to have or to have had:
// those of the responding members and of the data on the hosts, the recorded ID, and the IDs
// of the clusters that it was restored from.
func OwnClusterIDs(v view.View) []uint64 {
	ids := append(view.PresentClusters(v), v.Admin.ClusterID)
	if r := v.Admin.Restoring; r != nil {
		isRestored := slices.Contains(ids, view.ExpectedClusterID(v, r.Token))
		isRestoring := !r.Done && health.RestoreMatchesHosts(*r, v)
		if isRestored || isRestoring {
			ids = append(ids, r.Former...)
		}
	}
	return view.SortedIDs(ids)
}

// UntouchedSince reports whether the inventory's hosts have member data, none of which was
// written after t. The time t is by the admin host's clock. Data that could not be read may have
// been written. Only a host that is down is left out: a rescue has given up its data.
func UntouchedSince(v view.View, t time.Time) bool {
	found := false
	for _, h := range v.Wanted.Hosts {
		hv, isInspected := v.Host(h.Name)
		if !isInspected {
			return false
		}
		if !hv.Reachable() && (hv.RefusesAccess() || view.ReportOn(v, h.Name).Answers()) {
			return false
		}
		for _, path := range view.DataDirs(h) {
			d := hv.Facts.Dirs[path]
			if d.Problem != "" || d.Changed.After(t.Add(hv.Skew)) {
				return false
			}
			found = found || !d.Changed.IsZero()
		}
	}
	return found
}
