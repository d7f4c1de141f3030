package observe

import (
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// findAbandonedData adds to the survey the members' data in directories that they no longer use, if it has
// writes that the serving cluster lacks. Members that all start in empty directories form a cluster with
// the same IDs as before, so only that data shows the loss. An older copy of the present data does not count.
func (s *Observer) findAbandonedData(ctx context.Context, v view.View) view.View {
	serving, serves := view.ServingCopy(v)
	if !serves {
		return v
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Inspecting])
	defer stop()
	states := v.MemberStatesWhere(func(m view.MemberState) bool { return m.Alive && m.Reachable })
	byHost, problems := make([][]copies.Copy, len(states)), make([]error, len(states))
	read := func(i int) { byHost[i], problems[i] = s.readUnusedData(ctx, v, states[i]) }
	s.ForEachHost(ctx, len(states), read, read)
	unused := slices.Concat(byHost...)

	var position view.CopySurvey
	if len(unused) > 0 {
		var ends []uint64
		for _, c := range unused {
			ends = append(ends, c.Commit)
		}
		s.refreshClusterPosition(ctx, v, &position)
		h, segments, err := s.walSegments(ctx, v, serving.Host)
		if err == nil {
			position.Serving.Log, err = datadir.ReadAround(ctx, h.Fetch, segments, ends)
		}
		problems = append(problems, err)
	}
	return s.AmendSurvey(v, func(found *view.CopySurvey) {
		found.Abandoned = slices.DeleteFunc(unused, func(c copies.Copy) bool {
			return !copies.Compare(c, position.Serving).Unique
		})
		for _, err := range problems {
			if err != nil {
				text := "data in an unused directory was not compared: " + textfmt.FirstLine(err.Error())
				found.Unchecked = append(slices.Clip(found.Unchecked), advice.NewNote(text))
			}
		}
	})
}

// readUnusedData reads the end of each WAL of a member that is not the one in use.
func (s *Observer) readUnusedData(ctx context.Context, v view.View, m view.MemberState) (all []copies.Copy, err error) {
	spec := v.Spec(m.Host)
	h, err := s.HostConn(spec)
	if err != nil {
		return nil, err
	}
	found := dirsWithWAL(ctx, h, likelyDataDirs(v, m.Host), view.DataDirs(spec))
	for _, dir := range health.UnusedDataDirs(v, m, found) {
		patterns := walPatternsIn(dir)
		facts, err := h.Look(ctx, host.Question{Globs: patterns})
		var log datadir.RaftLog
		if at := slices.IndexFunc(patterns, func(p string) bool { return len(facts.Globs[p]) > 0 }); at >= 0 {
			log, err = datadir.ReadLog(ctx, h.Fetch, facts.Globs[patterns[at]])
		}
		if err != nil {
			return all, fmt.Errorf("%s on %s: %w", dir, m.Host, err)
		}
		who, _ := view.Identify(found[dir].WALHead) // UnusedDataDirs has checked it
		c := copies.Copy{
			Kind: copies.SetAside, Host: m.Host, Path: dir, Cluster: who.Cluster, Member: who.Member,
			Term: log.Last.Term, Last: log.Last.Index, Commit: log.Commit, Empty: datadir.Unused(log),
			Log: []datadir.Entries{datadir.Committed(log)},
		}
		if slices.Contains(found[dir].Entries, "member") {
			c.Path = view.BackendPath(dir)
		}
		if c.Cluster == v.ClusterID() {
			all = append(all, c)
		}
	}
	return all, nil
}

func walPatternsIn(dir string) []string {
	return []string{path.Join(dir, "member/wal/*.wal"), path.Join(dir, "wal/*.wal"), path.Join(dir, "*.wal")}
}
