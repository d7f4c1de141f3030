package facts

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/view"
)

// unreadablePaths lists the paths on a host that could not be read without root.
func unreadablePaths(h view.HostView) []string {
	var all []string
	for p, f := range h.Facts.Files {
		if view.IsPermissionProblem(f.Problem) && !strings.HasSuffix(p, config.KeptPath("")) { // a copy matters only to the step that makes it
			all = append(all, p)
		}
	}
	for p, d := range h.Facts.Dirs {
		if view.IsPermissionProblem(d.Problem) && d.Problem != view.GuessedDirProblem {
			all = append(all, p)
		}
	}
	for p, sum := range h.Facts.Sums {
		if sum == "" {
			all = append(all, p)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// MissingWithoutRoot describes what a View lacks because of missing privileges, one line for each host.
func MissingWithoutRoot(v view.View) (all []advice.Note) {
	for _, h := range v.Hosts {
		if paths := unreadablePaths(h); len(paths) > 0 {
			all = append(all, advice.NoteOn(h.Name, "not known without root on %s: %s", h.Name, strings.Join(paths, ", ")))
		}
	}
	return all
}
