package plan

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The members must trust the same CA, but a host may keep it at a path of its own. Settings are
// compared and carried with the usual path.

// hasOwnCAPath reports whether a host is meant to have the CA elsewhere than the others.
func hasOwnCAPath(v view.View, name string) bool {
	own := v.Spec(name).CAFile
	return v.IsSharedHost(name) || (own != "" && own != v.Wanted.CAFile)
}

func usualCAPath(v view.View) string {
	var paths []string
	for _, h := range v.Wanted.Hosts {
		if !hasOwnCAPath(v, h.Name) {
			paths = append(paths, v.LayoutOn(h.Name).CA)
		}
	}
	if usual := v.LayoutOn(view.AnyHost).CA; len(paths) == 0 || slices.Contains(paths, usual) {
		return usual
	}
	return paths[0]
}

// caPathOn returns where a host has the file that the others have at the usual path.
func caPathOn(v view.View, name string) string {
	if hasOwnCAPath(v, name) {
		return v.LayoutOn(name).CA
	}
	return usualCAPath(v)
}

// setOwnCAPath replaces the usual path of the CA in the settings for a host.
func setOwnCAPath(v view.View, name string, values settings.Values) {
	for _, key := range []string{ClientCASetting, PeerCASetting} {
		if values[key] == usualCAPath(v) {
			values[key] = caPathOn(v, name)
		}
	}
}
