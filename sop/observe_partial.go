package sop

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A Glimpse is a partial observation of a host. A full observation starts two dozen
// programs there, so after an action that changes one file, only that file is checked. A
// step with safeguards observes the whole host again.
type Glimpse struct {
	Files []string // files to read
	Sums  []string // secret files, of which only the checksum is read
	Dirs  []string
	Globs []string
	Unit  bool // also query systemd for the state of etcd's unit
}

// glimpse is the part of its host that a step has to observe to see that it is done; nil for
// the whole host.
func (s Step) glimpse(v View) *Glimpse { return cmp.Or(s.Sees, glimpseOf(s.Act, v.layout(s.Host))) }

// glimpseOf returns what to observe after an action that changes only a known part of a host.
// It returns nil for all other actions.
func glimpseOf(a Act, l config.Layout) *Glimpse {
	g := traitsOf(a).changed
	if g == nil {
		return nil
	}
	for _, f := range g.Files { // systemd reports whether a unit's files have changed since it read them
		g.Unit = g.Unit || path.Base(f) == l.Unit || path.Dir(f) == l.JoinDropInDir()
	}
	return g
}

// glimpseAt observes a part of a host that was observed before. It returns false if a full
// observation is needed: the host has not been observed yet or was unreachable, g includes
// something that was not queried before, the host has rebooted, or a changed file names others.
func (s *Site) glimpseAt(ctx context.Context, v View, spec inventory.Host, g Glimpse) (HostView, bool) {
	known, ok := s.last().Host(spec.Name)
	if !ok || !known.Reachable() || known.Taken.IsZero() || !knows(known.Facts, g) {
		return HostView{}, false
	}
	h, err := s.host(spec)
	if err != nil {
		return HostView{}, false
	}
	q := host.Question{Files: g.Files, Sums: g.Sums, Dirs: g.Dirs, Globs: g.Globs}
	if g.Unit {
		q.Units = []string{v.layout(spec.Name).Unit}
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[Looking])
	defer stop()
	hv := known
	hv.Glimpsed = s.Now()
	facts, err := h.Look(ctx, q)
	if err != nil || facts.BootID != known.Facts.BootID {
		return HostView{}, false
	}
	hv.Facts.Files = kept(known.Facts.Files, facts.Files)
	hv.Facts.Dirs = kept(known.Facts.Dirs, facts.Dirs)
	hv.Facts.Units = kept(known.Facts.Units, facts.Units)
	// Missing files are absent from the response, so drop their old entries.
	hv.Facts.Sums = kept(without(known.Facts.Sums, g.Sums), facts.Sums)
	hv.Facts.Globs = kept(without(known.Facts.Globs, g.Globs), facts.Globs)
	if known.found == nil {
		return hv, true
	}
	if unit := v.unit(spec.Name); hv.Facts.Units[unit].PID != known.Facts.Units[unit].PID {
		hv.Facts.Processes = without(known.Facts.Processes, []string{member.Program})
	}
	hv.found = discover(v, spec, hv.Facts, known.found)
	asked := known.asked
	return hv, member.AsksNothing(member.Extend(&asked, hv.found.paths))
}

// knows reports whether everything in a Glimpse was queried before. It does not check sums and
// globs, because a response omits them for missing files.
func knows(f host.Facts, g Glimpse) bool {
	return !slices.ContainsFunc(g.Files, func(p string) bool { _, ok := f.Files[p]; return !ok }) &&
		!slices.ContainsFunc(g.Dirs, func(p string) bool { _, ok := f.Dirs[p]; return !ok }) &&
		(!g.Unit || len(f.Units) > 0)
}

// kept merges the result of a partial observation into the known facts.
func kept[T any](known, asked map[string]T) map[string]T {
	if len(asked) == 0 {
		return known
	}
	all := maps.Clone(known)
	if all == nil {
		all = map[string]T{}
	}
	maps.Copy(all, asked)
	return all
}

// without returns a copy of known without the keys in asked.
func without[T any](known map[string]T, asked []string) map[string]T {
	rest := maps.Clone(known)
	for _, k := range asked {
		delete(rest, k)
	}
	return rest
}
