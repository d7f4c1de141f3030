package health

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// HiddenPeersHint says how to bring the running members that are out of reach under control.
func HiddenPeersHint(v view.View) string {
	running := slices.DeleteFunc(StrayHosts(v), func(h string) bool {
		return !view.ReportOn(v, h).Answers() && (view.ExtrasOf(&v).Survey == nil || !slices.ContainsFunc(view.ExtrasOf(&v).Survey.HiddenPeers, func(p view.HiddenPeer) bool { return p.Host == h && p.ReachableFrom != "" }))
	})
	if len(running) > 0 {
		return "add " + strings.Join(running, ", ") + " to the inventory"
	}
	return "repair the network between the admin host and those hosts"
}
