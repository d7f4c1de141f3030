package health

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A member that has never started has no data either, but it has lost none.

// HasNotJoined reports whether a founding member lacks its data only because it has never started.
func HasNotJoined(v view.View, s view.MemberState) bool {
	lacksData := s.Data == view.DataMissing || s.Data == view.DataForeign
	if !lacksData || !neverStarted(v, s) {
		return false
	}
	return v.Linear || NoMemberHasStarted(v) // a member list without a quorum may be outdated
}

// NoMemberHasStarted reports whether no host and no record shows that the cluster has ever served.
func NoMemberHasStarted(v view.View) bool {
	_, mayRun := RunningHiddenPeers(v)
	mayServe := v.Linear || mayRun > 0
	if mayServe || hasRecordOfCluster(v) {
		return false
	}
	mayHaveStarted := func(s view.MemberState) bool { return !neverStarted(v, s) }
	hasServed := func(m view.Member) bool { return len(m.ClientURLs) > 0 }
	return !slices.ContainsFunc(v.MemberStates(), mayHaveStarted) && !slices.ContainsFunc(v.Members, hasServed)
}

// hasRecordOfCluster reports whether an earlier run has left a cluster ID, a snapshot or data that it set aside.
func hasRecordOfCluster(v view.View) bool {
	hasID := v.Admin.ClusterID != 0 || v.Admin.LastSeenCopy.Cluster != 0
	return hasID || len(view.BackupCopies(v)) > 0
}

// neverStarted is census.NeverStarted, unless the host has data in a directory that is not in use.
func neverStarted(v view.View, s view.MemberState) bool {
	dir := v.HostOrZero(s.Host).Facts.Dirs[v.Spec(s.Host).DataDir]
	hasRenamedData := len(member.RenamedData(dir)) > 0
	return census.NeverStarted(v, s) && !hasRenamedData && MisplacedData(v, s) == ""
}

// firstStartFails reports whether members were started, and cannot found a cluster as they are.
func (o Outage) firstStartFails(v view.View) bool {
	wasTried := slices.ContainsFunc(v.MemberStates(), func(s view.MemberState) bool {
		return s.Crash.Line+s.FormerCrash.Line != "" || s.Data != view.DataMissing
	})
	if !wasTried || len(o.Unlocated) > 0 {
		return false
	}
	canFound := o.quorumCanStart(v) && len(view.PresentClusters(v)) == 1
	return !canFound && NoMemberHasStarted(v)
}
