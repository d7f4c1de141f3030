package predict

import (
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/view"
)

// recovery checks a procedure that saves or rebuilds a cluster, as far as a View of status allows.
// It returns nil for any other procedure.
func (c checker) recovery(p plan.Procedure) *plan.Refusal {
	v := c.view
	var needs []plan.Safeguard
	var canBePlanned bool
	switch typed := p.(type) {
	case membership.ForgetHost:
		needs = []plan.Safeguard{guard.InventoryValid(), guard.CredentialsValid(), rules.NoSecondCluster()}
	case backup.Snapshot:
		if canBePlanned = !readsWAL(v, typed); !canBePlanned {
			needs = []plan.Safeguard{guard.NotManagedByKubeadm()}
		}
	case backup.Restore:
		typed.Snapshot = expectedSnapshot(v, typed.File)
		p, needs = typed, rebuildSafeguards(v)
		canBePlanned = v.Admin.Restoring == nil || v.Admin.Restoring.Done
	case lifecycle.CreateCluster:
		needs = append(rebuildSafeguards(v), lifecycle.NotMovedAway(false))
		canBePlanned = typed.Clean != nil // otherwise it may resume a run
	}
	if r := c.safeguards(needs...); r != nil || !canBePlanned {
		return r
	}
	c.view.WaivedSafeguards = c.waived // as in the View of its run: these plans depend on them
	return c.procedure(p)
}

// rebuildSafeguards are those of a restore and of a new cluster that need no plan.
func rebuildSafeguards(v view.View) []plan.Safeguard {
	return []plan.Safeguard{
		guard.InventoryValid(), guard.NotManagedByKubeadm(), guard.ClocksAgree(), guard.NotElsewhere(),
		rules.NoSecondCluster(), backup.AllStoppable(), hostsConnected(guard.ReachableHostNames(v)...),
	}
}

// readsWAL reports whether the plan of a snapshot depends on WALs, which status has not read.
func readsWAL(v view.View, p backup.Snapshot) bool {
	name, file := backup.SnapshotSource(p)
	if name == "" || file != "" {
		return p.Survivors
	}
	source := view.ReportOn(v, name)
	return p.Survivors || !source.Answers() || source.Learner
}

// expectedSnapshot describes a snapshot that exists, or that an earlier call will save.
func expectedSnapshot(v view.View, file string) view.Saved {
	if s := v.Admin.Snapshot; s != nil && s.Path == file {
		return *s
	}
	s := view.Saved{Path: file, Taken: v.Taken, Revision: v.Revision(), SHA256: strings.Repeat("0", 64)}
	for _, h := range guard.ReachableHostNames(v) {
		s.PeerURLs = append(s.PeerURLs, v.PeerURL(h))
	}
	for _, l := range v.Looks {
		if l.Answers() && (s.Bytes == 0 || l.DBSize < s.Bytes) { // any of them may be the source
			s.Bytes = l.DBSize
		}
	}
	return s
}
