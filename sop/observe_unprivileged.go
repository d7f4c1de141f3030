package sop

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
)

// status and -plan work without root, but some facts that conditions need are visible only to
// root. Such a fact is treated as neither true nor false. It is reported as unknown, and a run
// checks it before it changes anything.

// Hidden is the error for a fact that could not be observed without root privileges.
// It has the Host, and the Path that could not be read.
type Hidden = member.Hidden

func isHidden(err error) bool {
	var h *Hidden
	return errors.As(err, &h)
}

// lacksRights reports whether the problem that a host reported for a file or directory is a
// permission error.
func lacksRights(problem string) bool { return member.Denied(problem) }

// hiddenIn returns a Hidden error for the first path that could not be read without root. It
// returns nil if all paths were read, or were not queried.
func hiddenIn(name string, facts host.Facts, paths ...string) error {
	for _, p := range paths {
		sum, summed := facts.Sums[p]
		f := facts.Files[p]
		if lacksRights(f.Problem) || lacksRights(facts.Dirs[p].Problem) || summed && sum == "" && f.Problem == "" {
			return &Hidden{Host: name, Path: p}
		}
	}
	return nil
}

// hidden lists the paths on a host that could not be read without root.
func (h HostView) hidden() []string {
	var all []string
	for p, f := range h.Facts.Files {
		if lacksRights(f.Problem) && !strings.HasSuffix(p, config.KeptPath("")) { // a copy matters only to the step that makes it
			all = append(all, p)
		}
	}
	for p, d := range h.Facts.Dirs {
		if lacksRights(d.Problem) && d.Problem != guessedDir {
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

// unknown describes what a View lacks because of missing privileges, one line for each host.
func (v View) unknown() []string {
	var all []string
	for _, h := range v.Hosts {
		if paths := h.hidden(); len(paths) > 0 {
			all = append(all, fmt.Sprintf("not known without root on %s: %s", h.Name, strings.Join(paths, ", ")))
		}
	}
	return all
}
