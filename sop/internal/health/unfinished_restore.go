package health

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These queries say which clusters the hosts have, and how a recorded restore relates to them.

// RestoreMatchesHosts reports whether the hosts have only the clusters that this restore replaces or has
// created. The record of an abandoned restore does not apply to a cluster that was created
// later.
func RestoreMatchesHosts(r view.Restoring, v view.View) bool {
	isThirdCluster := func(id uint64) bool {
		return id != view.ExpectedClusterID(v, r.Token) && !slices.Contains(r.Former, id)
	}
	if slices.ContainsFunc(view.PresentClusters(v), isThirdCluster) {
		return false
	}
	if r.Done {
		return RestoredClusterServes(r, v)
	}
	return !lostDataAfterServing(r, v)
}

// lostDataAfterServing reports whether the new cluster has served clients, and a host has lost its
// member's data since. That data must not be restored again: a member that returns without the
// entries that it acknowledged and the votes that it cast corrupts the cluster.
func lostDataAfterServing(r view.Restoring, v view.View) bool {
	return MayHaveStarted(r, v) && slices.ContainsFunc(guard.ReachableHosts(v), func(h inventory.Host) bool {
		if hasFormerData(r, v, h) {
			return false // it was unreachable until now, and never got the new data
		}
		err := HasRestoredData(r, v, h)(v)
		return err != nil && !plan.IsHiddenError(err)
	})
}

// hasFormerData reports whether a host has the WAL of a cluster that a restore replaces.
func hasFormerData(r view.Restoring, v view.View, h inventory.Host) bool {
	return slices.Contains(r.Former, ownerOf(view.WALHead(v.HostOrZero(h.Name).Facts, h)).Cluster)
}

// MayHaveStarted reports whether a member of the cluster that this restore creates may have run.
func MayHaveStarted(r view.Restoring, v view.View) bool {
	isConfigured := func(name string) bool { // that is done only after all hosts have their data
		c, _ := view.InstallationOn(v, name).Configured() // one that cannot be read has no token
		return c.Token == r.Token
	}
	answers := v.ClusterID() == view.ExpectedClusterID(v, r.Token)
	return answers || slices.ContainsFunc(guard.ReachableHostNames(v), isConfigured)
}

// RestoredClusterServes reports whether the running cluster is the one that this restore creates, and has a
// quorum.
func RestoredClusterServes(r view.Restoring, v view.View) bool {
	return v.ClusterID() == view.ExpectedClusterID(v, r.Token) && v.Votes().HasQuorum()
}

// HasRestoredData holds when a host has the complete data of its member of the new cluster.
func HasRestoredData(r view.Restoring, v view.View, spec inventory.Host) plan.Condition {
	return plan.All(HasRestoredWAL(r, v, spec), func(v view.View) error {
		if hv, _ := v.Host(spec.Name); !slices.Contains(hv.Facts.Dirs[spec.DataDir].Entries, "member") {
			return fmt.Errorf("%s on %s has the member's WAL but not its database", spec.DataDir, spec.Name)
		}
		return nil
	})
}

// HasRestoredWAL holds when a host has the WAL of its member of the new cluster.
func HasRestoredWAL(r view.Restoring, v view.View, spec inventory.Host) plan.Condition {
	want := founderOn(v, spec.Name, r.Token)
	return guard.OnHost(spec.Name, func(_ view.View, facts host.Facts) error {
		if err := view.CheckReadableIn(spec.Name, facts, view.DataDirs(spec)...); err != nil {
			return err
		}
		if ownerOf(view.WALHead(facts, spec)) != want {
			return fmt.Errorf("%s on %s does not contain the data of member %s of cluster %s",
				spec.DataDir, spec.Name, view.ID(want.Member), view.ID(want.Cluster))
		}
		return nil
	})
}

// OldClusterServes reports whether a cluster that a restore was to replace has a quorum.
func OldClusterServes(r view.Restoring, v view.View) bool {
	return v.Linear && slices.Contains(r.Former, v.ClusterID())
}

// RestoreIsUnderWay reports whether a restore has got so far that the old cluster accepts no more writes.
// Until then, its record does not say what would be lost.
func RestoreIsUnderWay(r view.Restoring, v view.View) bool {
	hosts := guard.ReachableHosts(v)
	hasNewData := func(h inventory.Host) bool { return HasRestoredWAL(r, v, h)(v) == nil }
	mayRun := func(h inventory.Host) bool {
		s := view.MemberStateOn(v, h.Name)
		return s.Unit.Runs() || s.Unit.Enabled == "enabled" || s.Report.Answers()
	}
	switch {
	case MayHaveStarted(r, v), slices.ContainsFunc(hosts, hasNewData):
		return true
	case OldClusterServes(r, v):
		return false
	}
	return !slices.ContainsFunc(hosts, mayRun) || hasSetQuorumAside(r, v)
}

// hasSetQuorumAside reports whether a restore has set data aside, and too few hosts may still have theirs to
// form a quorum. A host that returns with old data then does not bring the old cluster back.
func hasSetQuorumAside(r view.Restoring, v view.View) bool {
	mayHaveOldData := 0
	for _, h := range v.Wanted.Hosts {
		if !v.HostOrZero(h.Name).Reachable() || hasFormerData(r, v, h) {
			mayHaveOldData++
		}
	}
	hasSetAside := func(h inventory.Host) bool {
		isOfThisRestore := func(a host.Aside) bool { return a.Path == host.AsidePath(h.DataDir, r.Stamp) && a.Bytes > 0 }
		return slices.ContainsFunc(v.HostOrZero(h.Name).Facts.Dirs[h.DataDir].Aside, isOfThisRestore)
	}
	return slices.ContainsFunc(v.Wanted.Hosts, hasSetAside) && mayHaveOldData < view.Quorum(len(v.Wanted.Hosts))
}
