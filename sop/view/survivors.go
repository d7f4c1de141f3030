package view

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// After a loss of quorum, the survivors are the members that still run and the data of those
// that are stopped. They are compared by their logs (datadir.Furthest).
//
// The most advanced survivor provides the snapshot (procedure/backup/snapshot_donor.go). If it is running and
// has applied its whole log, the snapshot is requested from it. Otherwise its log is first
// replayed to the end, on a copy of its data, by its own etcd binary forced to be the only
// member. Only that version of etcd can apply those entries. Entries that are not known to be
// committed are kept too; see datadir.Tail.

// A Survivor is a member that still has its data.
type Survivor struct {
	Host    string
	Log     RaftLog
	Written time.Time // time of its newest file; not evidence of their content
	Serves  bool      // it responds and is a voter
}

// Survivors returns the members whose logs could be read, with the running ones first.
func (v View) Survivors() []Survivor {
	id := LostClusterID(v)
	var all []Survivor
	for _, name := range LastKnownHosts(v) {
		hv, _ := v.Host(name)
		if hv.Log == nil || hv.Log.Cluster != id {
			continue
		}
		s := Survivor{Host: name, Log: *hv.Log, Serves: v.IsServingVoter(name)}
		for _, d := range DataDirs(v.Spec(name)) {
			if at := hv.Facts.Dirs[d].Changed; at.After(s.Written) {
				s.Written = at
			}
		}
		all = append(all, s)
	}
	slices.SortStableFunc(all, func(a, b Survivor) int {
		switch {
		case a.Serves == b.Serves:
			return 0
		case a.Serves:
			return -1
		}
		return 1
	})
	return all
}

// LostClusterID returns the ID of the cluster to recover, or zero if it cannot be determined.
func LostClusterID(v View) uint64 {
	if id := v.OwnClusterID(); id != 0 {
		return id
	}
	var id uint64
	for _, h := range v.Hosts {
		switch {
		case h.Log == nil || h.Log.Cluster == id:
		case id != 0:
			return 0
		default:
			id = h.Log.Cluster
		}
	}
	return id
}

// LastKnownHosts returns the hosts that may have data: those in the inventory, those in the member
// list of the responding members, and those in the configuration of any of these. A
// configuration names all members as of the last membership change.
func LastKnownHosts(v View) []string {
	var names []string
	add := func(name string) { names = textfmt.AppendNew(names, name) }
	for _, h := range v.Wanted.Hosts {
		add(h.Name)
	}
	for _, m := range v.Members {
		add(CurrentHost(v, v.HostOf(m)))
	}
	for _, u := range LastKnownPeerURLs(v) {
		name := v.HostOfStoredURL(u)
		if !isRecordedAsRemoved(v, name) {
			add(name)
		}
	}
	return names
}

// LastKnownPeerURLs returns the peer URLs in the members' configurations, sorted.
func LastKnownPeerURLs(v View) []string {
	var urls []string
	for _, h := range v.Hosts {
		if h.Log == nil {
			continue
		}
		conf, err := InstallationOn(v, h.Name).Configured()
		if err != nil {
			continue
		}
		for _, p := range conf.Initial {
			urls = append(urls, p.URL)
		}
	}
	slices.Sort(urls)
	return slices.Compact(urls)
}
