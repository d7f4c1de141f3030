package observe

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// FindMisplacedData searches the hosts whose member seems to have lost its data for other directories
// with a WAL, and adds those to the view. A mistyped data-dir leaves the data where it was. It also
// finds the data that serving members have left behind.
func (s *Observer) FindMisplacedData(ctx context.Context, v view.View) view.View {
	v = s.findAbandonedData(ctx, v)
	otherCluster := v.Exists() && v.Admin.ClusterID != 0 && v.ClusterID() != v.Admin.ClusterID
	allSuspect := otherCluster || v.LostHistoryEvidence() != ""
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Inspecting])
	defer stop()
	hosts := slices.Clone(v.Hosts)
	var wg sync.WaitGroup
	for i, hv := range hosts {
		spec, wanted := v.Wanted.Host(hv.Name)
		if !wanted || !hv.Reachable() || !allSuspect && !view.MemberStateOn(v, hv.Name).HasLostData() {
			continue
		}
		wg.Go(func() {
			if h, err := s.HostConn(spec); err == nil {
				hosts[i].Facts.Dirs = view.MergeFacts(dirsWithWAL(ctx, h, likelyDataDirs(v, hv.Name), nil), hv.Facts.Dirs)
			}
		})
	}
	wg.Wait()
	v.Hosts = hosts
	return v
}

// likelyDataDirs returns patterns for the usual places, the other members' directories, and the
// neighbors of the directory that a host's configuration names.
func likelyDataDirs(v view.View, name string) []string {
	all := []string{config.DefaultDataDir, view.KubeadmDataDir, view.KubeadmDataDir + "/*"}
	all = append(all, "/data*/etcd*", "/srv/etcd*", "/var/lib/etcd*")
	for _, dir := range view.DataDirs(v.Spec(name)) {
		if parent := path.Dir(dir); parent != "/" {
			all = append(all, parent+"/*")
		}
	}
	for _, h := range v.Wanted.Hosts {
		all = append(all, view.DataDirs(h)...)
	}
	return slices.Compact(slices.Sorted(slices.Values(all)))
}

// dirsWithWAL describes the directories that match some patterns and have a WAL, except the known
// ones. It returns nothing if the host does not answer in time.
func dirsWithWAL(ctx context.Context, h host.Host, patterns, known []string) map[string]host.Dir {
	var search, describe host.Question
	for _, p := range patterns {
		search.Globs = append(search.Globs, p+"/member/wal", p+"/wal", p+"/*.wal")
	}
	found, err := h.Look(ctx, search)
	if err != nil {
		return nil
	}
	for _, pattern := range search.Globs {
		for _, wal := range found.Globs[pattern] {
			dir := strings.TrimSuffix(path.Dir(wal), "/member")
			isListed := slices.Contains(known, dir) || slices.Contains(describe.Dirs, dir)
			if !strings.Contains(dir, host.AsidePrefix) && !isListed {
				describe.Dirs = append(describe.Dirs, dir)
			}
		}
	}
	if len(describe.Dirs) == 0 {
		return nil
	}
	found, _ = h.Look(ctx, describe) // the result is only evidence
	return found.Dirs
}
