package observe

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PartOfStep is the part of its host that a step has to observe to see that it is done; nil for
// the whole host.
func PartOfStep(s plan.Step, v view.View) *view.HostPart {
	return cmp.Or(fact.Scope(plan.StepReads(s)).HostPart, PartOfAction(s.Act, v.LayoutOn(s.Host)))
}

// PartOfAction returns what to observe after an action that changes only a known part of a host.
// It returns nil for all other actions.
func PartOfAction(a plan.Act, l config.Layout) *view.HostPart {
	g := plan.TraitsOfAction(a).Reobserve
	if g == nil {
		return nil
	}
	for _, f := range g.Files { // systemd reports whether a unit's files have changed since it read them
		g.Unit = g.Unit || path.Base(f) == l.Unit || path.Dir(f) == l.JoinDropInDir()
	}
	return g
}

// observePartly observes a part of a host that was observed before. It returns false if a full
// observation is needed: the host has not been observed yet or was unreachable, g includes
// something that was not queried before, the host has rebooted, or a changed file names others.
func (s *Observer) observePartly(ctx context.Context, v view.View, spec inventory.Host, g view.HostPart) (view.HostView, bool) {
	known, ok := s.LastObservation().Host(spec.Name)
	if !ok || !known.Reachable() || known.Taken.IsZero() || !wasQueried(known.Facts, g) {
		return view.HostView{}, false
	}
	h, err := s.HostConn(spec)
	if err != nil {
		return view.HostView{}, false
	}
	q := host.Question{Files: g.Files, Sums: g.Sums, Dirs: g.Dirs, Globs: g.Globs}
	if g.Unit {
		q.Units = []string{v.LayoutOn(spec.Name).Unit}
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
	defer stop()
	hv := known
	hv.PartTaken = s.Now()
	facts, err := h.Look(ctx, q)
	if err != nil || facts.BootID != known.Facts.BootID {
		return view.HostView{}, false
	}
	hv.Facts.Files = view.MergeFacts(known.Facts.Files, facts.Files)
	hv.Facts.Dirs = view.MergeFacts(known.Facts.Dirs, facts.Dirs)
	hv.Facts.Units = view.MergeFacts(known.Facts.Units, facts.Units)
	// Missing files are absent from the response, so drop their old entries.
	hv.Facts.Sums = view.MergeFacts(withoutKeys(known.Facts.Sums, g.Sums), facts.Sums)
	hv.Facts.Globs = view.MergeFacts(withoutKeys(known.Facts.Globs, g.Globs), facts.Globs)
	if known.FoundInstallation == nil {
		return hv, true
	}
	if unit := v.UnitName(spec.Name); hv.Facts.Units[unit].PID != known.Facts.Units[unit].PID {
		hv.Facts.Processes = withoutKeys(known.Facts.Processes, []string{member.Program})
	}
	hv.FoundInstallation = ask.DiscoverInstallation(v, spec, hv.Facts, known.FoundInstallation)
	asked := known.LastQuestion
	return hv, covers(asked, hv.FoundInstallation.NeededPaths)
}

// wasQueried reports whether everything in a HostPart was queried before. It does not check sums and
// globs, because a response omits them for missing files.
func wasQueried(f host.Facts, g view.HostPart) bool {
	return !slices.ContainsFunc(g.Files, func(p string) bool { _, ok := f.Files[p]; return !ok }) &&
		!slices.ContainsFunc(g.Dirs, func(p string) bool { _, ok := f.Dirs[p]; return !ok }) &&
		(!g.Unit || len(f.Units) > 0)
}

// withoutKeys returns a copy of known without the keys in asked.
func withoutKeys[T any](known map[string]T, asked []string) map[string]T {
	rest := maps.Clone(known)
	for _, k := range asked {
		delete(rest, k)
	}
	return rest
}
