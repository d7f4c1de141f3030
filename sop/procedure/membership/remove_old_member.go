package membership

import (
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// removeOldMember is RemoveMember for a host that has come back with its member of a replaced cluster.
// It stops that member for good, and sets its data aside. While such members serve, Patroni can have two
// primaries, so it needs nothing of the new cluster or of the clients.
type removeOldMember struct{ host, stamp string }

// String implements Procedure.
func (p removeOldMember) String() string { return RemoveMember{Host: p.host}.String() }

// Plan implements Procedure.
func (p removeOldMember) Plan(v view.View) (plan.Plan, error) {
	h := p.host
	pl := plan.Plan{
		NoCluster: true,
		Needs:     []plan.Safeguard{guard.HostsReachable(h), guard.DataBelongsToCluster(h)},
		Subjects:  []string{h},
		Finishes:  p,
		Stages:    []plan.Stage{procedure.Stage("stop the old member and set its data aside", step.RetireHost(v, h, p.stamp)...)},
	}
	if old, exists := view.OldMemberOn(v, h); exists {
		plan.Warn(&pl, v, guard.DataDirWarnings(v, h)...)
		plan.Warn(&pl, v, step.KeptCredentials(v, h)...)
		cluster := "cluster " + view.ID(old.Cluster)
		if old.Cluster == 0 {
			cluster = "a cluster whose ID cannot be read"
		}
		plan.Warn(&pl, v, advice.NoteOn(h, "the member on %s belongs to %s; "+
			"what clients have written to that cluster is not copied to this one", h, cluster))
		warnOfDivergedInstances(&pl, v, h)
	}
	return step.UnlessDone(pl, v), nil
}

// warnOfDivergedInstances is needed because two primaries that were promoted from one timeline get the
// same next number. Patroni then sees no reason to rewind.
func warnOfDivergedInstances(pl *plan.Plan, v view.View, h string) {
	for _, i := range v.HostOrZero(h).PatroniInstances() {
		reinit := show.Patroni{Host: h, Config: i}.Ctl("reinit", i.Name, "--force")
		risk := advice.NoteOn(h, "if the old cluster has had a PostgreSQL primary since its hosts came back, "+
			"Patroni may take %s for a healthy replica although it has diverged. This command replaces its data "+
			"with the primary's, and so deletes the rows that only it has; "+
			"copy %s first if you need them", i.Name, i.DataDir)
		plan.WarnOfFollowUp(pl, v, risk.Advise(", and run it once all old members are stopped: %s", reinit))
	}
}

// hasMemberOfOldCluster reports whether a host's member has another cluster ID than the inventory's cluster.
func hasMemberOfOldCluster(v view.View, name string) bool {
	old, exists := view.OldMemberOn(v, name)
	return exists && old.Cluster != v.OwnClusterID()
}
