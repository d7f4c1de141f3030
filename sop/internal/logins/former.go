package logins

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A source is a copy from which the users and roles can be taken.
type source struct {
	view.StoredAuth
	// isCurrent is set for a member's database, unless the cluster is known to have gone on without it.
	isCurrent bool
}

func (s source) exists() bool { return s.Kind != "" }

func snapshotSource(saved view.Saved) source {
	if saved.SHA256 == "" {
		return source{}
	}
	stored := view.StoredAuth{Kind: copies.Snapshot, Path: saved.Path, Cluster: saved.ClusterID}
	stored.AuthCopy = datadir.AuthCopy{Auth: view.SnapshotAuth(saved), Members: saved.Members}
	stored.On = saved.Auth
	return source{StoredAuth: stored}
}

// former is what the copies say about the cluster that is replaced.
type former struct {
	newest source // zero if there is no copy
	// isCertain is set if a member's database shows the state just before the disaster.
	isCertain bool
	// isOnInRival is set if a copy that ties with the newest, or cannot be compared with it, has authentication on.
	isOnInRival bool
	// isOnInUnrelated is set if it is on in a copy that may be of another cluster, or in the record of an unreadable one.
	isOnInUnrelated bool
	unread          []view.StoredAuth // the members' databases that could not be read
	highestRevision uint64
}

func readFormer(v view.View, r Request) (f former) {
	stored := formerCopies(v, r)
	id := formerID(v, r, stored)
	var own []source
	for _, c := range stored {
		f.highestRevision = max(f.highestRevision, c.Revision)
		isOwn := belongsTo(c, id, r)
		switch {
		case c.Problem != "" && c.Kind == copies.Directory:
			f.unread = append(f.unread, c)
		case isOwn && c.Problem == "":
			own = append(own, source{c, isCurrent(v, r, c)})
		case isOwn, c.Kind == copies.Directory:
			f.isOnInUnrelated = f.isOnInUnrelated || c.On
		}
	}
	if live, isOff := liveSourceWithoutAuth(v); isOff && !slices.ContainsFunc(own, isOnHost) {
		own = append(own, live)
	}

	restored := snapshotSource(r.Snapshot)
	f.highestRevision = max(f.highestRevision, restored.Revision)
	if restored.exists() && sharesHistory(restored, id, own) {
		own = append(own, restored)
	}
	if wasUsed(v, own) { // members that have lost their data can form an empty cluster with the same ID
		own = slices.DeleteFunc(own, source.IsUnused)
	}
	if len(own) == 0 {
		f.newest = restored
		return f
	}
	f.choose(own, hasOneHistory(v, own))
	f.isCertain = f.newest.isCurrent
	if f.newest.IsUnused() && !restored.IsUnused() { // as in a cluster that was created only to be restored
		f.newest = restored
	}
	return f
}

func isOnHost(s source) bool { return s.Kind != copies.Snapshot }

// formerCopies leaves out the data that an interrupted run has made.
func formerCopies(v view.View, r Request) []view.StoredAuth {
	if v.Survey == nil {
		return nil
	}
	newID := view.ExpectedClusterID(v, r.Token)
	isUnfinished := v.Admin.ClusterID == 0 && health.CreateUnfinished(v)
	return slices.DeleteFunc(slices.Clone(v.Survey.Auth), func(c view.StoredAuth) bool {
		isOfUnfinishedCreate := isUnfinished && c.Kind == copies.Directory && c.IsUnused()
		return isOfUnfinishedCreate || (r.Token != "" && c.Cluster == newID)
	})
}

// formerID returns the ID of the cluster that is replaced, or zero if that is unknown.
func formerID(v view.View, r Request, stored []view.StoredAuth) uint64 {
	if v.Linear && !health.CreateUnfinished(v) {
		return v.ClusterID()
	}
	if v.Admin.ClusterID != 0 {
		return v.Admin.ClusterID
	}
	var present []uint64
	var setAside view.StoredAuth
	for _, c := range stored {
		if c.Kind == copies.Directory && c.Cluster != 0 {
			present = append(present, c.Cluster)
		}
		mayBeOurs := r.WasTornDown || slices.Contains(r.Record.Former, c.Cluster)
		if c.Kind == copies.SetAside && mayBeOurs && stampOf(c) > stampOf(setAside) {
			setAside = c
		}
	}
	switch present = view.SortedIDs(present); len(present) {
	case 0:
		return setAside.Cluster
	case 1:
		return present[0]
	}
	return 0
}

// stampOf returns when a database was set aside, in a form that sorts by time.
func stampOf(c view.StoredAuth) string {
	_, rest, _ := strings.Cut(c.Path, "/"+host.AsidePrefix)
	stamp, _, _ := strings.Cut(rest, "/")
	return stamp
}

// belongsTo reports whether a copy is of the cluster with an ID. A member's database counts if either ID is unknown.
func belongsTo(c view.StoredAuth, id uint64, r Request) bool {
	switch {
	case id != 0 && c.Cluster == id:
		return true
	case c.Kind == copies.Directory:
		return id == 0 || c.Cluster == 0
	case c.Kind == copies.SetAside && c.Cluster == 0: // its WAL was in another directory
		return r.WasTornDown || stampOf(c) == r.Record.Stamp
	}
	return false
}

func isCurrent(v view.View, r Request, c view.StoredAuth) bool {
	seen := v.Admin.LastSeenCopy
	isBehind := c.KeyRevision != 0 && seen.Cluster == c.Cluster && c.KeyRevision < seen.Revision
	switch c.Kind {
	case copies.Directory:
		return !isBehind || view.ReportOn(v, c.Host).Leader != 0
	case copies.SetAside: // otherwise it may be from a member that was replaced long ago
		return !isBehind && (r.WasTornDown || stampOf(c) == r.Record.Stamp)
	}
	return false
}

// liveSourceWithoutAuth stands for the databases of a cluster that says itself that authentication is off.
func liveSourceWithoutAuth(v view.View) (_ source, isOff bool) {
	isOn, isKnown := v.AuthEnabled()
	live := source{StoredAuth: view.StoredAuth{Kind: copies.Running, Cluster: v.ClusterID()}, isCurrent: true}
	return live, isKnown && !isOn && !health.CreateUnfinished(v)
}

// sharesHistory reports whether a snapshot's revision can be compared with those of the cluster's copies.
func sharesHistory(snapshot source, id uint64, own []source) bool {
	if snapshot.Cluster != 0 { // otherwise it has no record
		return snapshot.Cluster == id
	}
	isInSnapshot := func(member uint64) bool { return slices.Contains(snapshot.Members, member) }
	return slices.ContainsFunc(own, func(s source) bool { return slices.ContainsFunc(s.Members, isInSnapshot) })
}

// wasUsed reports whether the cluster is known to have had users.
func wasUsed(v view.View, own []source) bool {
	isUsed := func(s source) bool { return !s.IsUnused() }
	return v.Admin.LastSeenAuth || slices.ContainsFunc(own, isUsed)
}

func hasOneHistory(v view.View, own []source) bool {
	isOfOtherCluster := func(s source) bool { return s.Cluster != 0 && own[0].Cluster != 0 && s.Cluster != own[0].Cluster }
	return len(view.RivalCopies(v)) == 0 && v.LostHistoryEvidence() == "" && !slices.ContainsFunc(own, isOfOtherCluster)
}

// choose picks the newest of some copies. Revisions compare only within one history. Between several, a copy
// with authentication wins, and one that was forced to be a new cluster of one loses.
func (f *former) choose(own []source, isOneHistory bool) {
	isForced := func(s source) bool { return len(s.Members) == 1 }
	f.newest = slices.MaxFunc(own, func(a, b source) int {
		byHistory := 0
		if !isOneHistory {
			byHistory = cmp.Or(view.CompareBools(!isForced(a), !isForced(b)), view.CompareBools(a.On, b.On))
		}
		return cmp.Or(byHistory, cmp.Compare(a.Revision, b.Revision), view.CompareBools(a.isCurrent, b.isCurrent))
	})
	f.isOnInRival = slices.ContainsFunc(own, func(s source) bool {
		return s.On && (!isOneHistory || s.Revision == f.newest.Revision)
	})
}
