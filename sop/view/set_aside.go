package view

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
)

// A host that has lost its member is no longer asked for its data directory, and any host can become
// unreachable. So what was set aside is carried from one observation to the next.

// RememberSetAside gives v what it shows as set aside, and what the last View knew of other directories.
func RememberSetAside(v *View, last View) {
	all := last.setAside
	for _, h := range v.Hosts {
		for path, dir := range h.Facts.Dirs {
			if key := h.Name + ":" + path; dir.Problem == "" && !slices.Equal(all[key], dir.Aside) {
				all = MergeFacts(all, map[string][]host.Aside{key: dir.Aside})
			}
		}
	}
	v.setAside = all
}

// SetAsideIn returns what was set aside in a directory of a host, when that was last read.
func (v View) SetAsideIn(name, dir string) []host.Aside { return v.setAside[name+":"+dir] }
