package observe

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// readDefaultClusters reads the files of each view.DefaultCluster on the hosts that were just inspected.
func (s *Observer) readDefaultClusters(ctx context.Context, v *view.View) {
	for i := range v.Hosts {
		h := &v.Hosts[i]
		if !v.Exists() || h.DefaultCluster.ReadFor.Equal(h.Taken) {
			continue
		}
		dir := dirWithDefaultIdentity(*v, h)
		if dir == "" {
			continue
		}
		c := view.DefaultCluster{ReadFor: h.Taken, Stopped: !h.Facts.Units[v.UnitName(h.Name)].Runs()}
		switch use, isDefault, err := s.useOfCluster(ctx, *v, h.Name, dir); {
		case err != nil:
			c.Dir, c.Use = dir, "its files cannot be read: "+textfmt.FirstLine(err.Error())
		case isDefault:
			c.Dir, c.Use, c.Written = dir, use, use != ""
		}
		h.DefaultCluster = c
	}
}

// dirWithDefaultIdentity returns the data directory of the etcd on a host without a member, if it has
// the default IDs. A directory does not count if the unit runs with another one, or is configured for one.
func dirWithDefaultIdentity(v view.View, h *view.HostView) string {
	found := h.FoundInstallation
	if m, _ := v.At(h.Name); found == nil || m.Started() || view.ReportOn(v, h.Name).Answers() {
		return ""
	}
	unit := h.Facts.Units[v.UnitName(h.Name)]
	for _, dir := range slices.Sorted(maps.Keys(h.Facts.Dirs)) {
		d := h.Facts.Dirs[dir]
		if who, _ := view.Identify(d.WALHead); who != view.DefaultIdentity() || !slices.Contains(d.Entries, "member") {
			continue
		}
		usesDir := func(p host.Process) bool {
			return p.PID == unit.PID && slices.Contains(p.Open, view.BackendPath(cmp.Or(d.Real, dir)))
		}
		isStopped := !unit.Runs() && cmp.Or(found.DataDir, dir) == dir
		if isStopped || slices.ContainsFunc(h.Facts.Processes[member.Program], usesDir) {
			return dir
		}
	}
	return ""
}

// useOfCluster says why the cluster in a directory may have data, or returns "". It is no default cluster
// if it has got another peer URL or other members since. Our own cluster may have begun like that.
func (s *Observer) useOfCluster(ctx context.Context, v view.View, name, dir string) (use string, isDefault bool, err error) {
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Inspecting])
	defer stop()
	h, err := s.HostConn(v.Spec(name))
	if err != nil {
		return "", false, err
	}
	db, err := datadir.FetchBackend(ctx, h.Fetch, view.BackendPath(dir), view.LockKey)
	if err != nil {
		return "", false, err
	}
	if slices.ContainsFunc(db.PeerURLs, func(url string) bool { return view.HostOfURL(url) != "localhost" }) {
		return "", false, nil
	}
	if db.Revision > 0 {
		return "clients have written to it, and it has " + textfmt.Pluralize(db.Keys, "key"), true, nil
	}
	pattern := path.Join(dir, "member/wal/*.wal")
	facts, err := h.Look(ctx, host.Question{Globs: []string{pattern}})
	if err != nil {
		return "", false, err
	}
	if len(facts.Globs[pattern]) != 1 {
		return "its WAL is not that of a new cluster", true, nil
	}
	log, err := datadir.ReadLog(ctx, h.Fetch, facts.Globs[pattern])
	if err != nil {
		return "", false, err
	}
	if !datadir.NeverWritten(log) {
		return "its WAL may have writes of clients", true, nil
	}
	return "", true, nil
}
