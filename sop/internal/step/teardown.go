package step

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// TeardownPlan returns a plan that takes the whole cluster down, without its stages. If
// authentication is enabled, the backup needs credentials, which auth checks.
func TeardownPlan(v view.View, auth plan.Safeguard) plan.Plan {
	pl := plan.Plan{
		NoCluster: true,
		Reached:   []plan.Safeguard{guard.AllHostsReachable()},
		Needs: []plan.Safeguard{
			guard.InventoryValid(),
			guard.NotManagedByKubeadm(),
			auth,
			guard.AllHostsReachable(),
			guard.SingleClusterID(),
			guard.ClusterIDAsRecorded(),
			guard.ClusterResponds(),
			guard.NoForeignMembers(),
			guard.NoAbsentPeers(),
		},
	}
	plan.Warn(&pl, v, view.LayoutWarnings(v)...)
	plan.Warn(&pl, v, guard.UnrelatedDirWarnings(v, guard.ReachableHostNames(v)...)...)
	return pl
}

// ForgetCluster deletes the recorded cluster ID, so that another cluster can replace this one
// in the inventory.
func ForgetCluster(title string) plan.Stage {
	return plan.Stage{
		Title: title,
		Steps: []plan.Step{{
			ID:    plan.StepForgetClusterID,
			Title: "delete the recorded cluster ID",
			Act:   plan.Remember{Forget: true},
			Until: ClusterIDRecorded(0),
		}},
	}
}

// CheckMayReplace applies etcd_safeguard and etcd_clean for createCluster and destroyCluster.
func CheckMayReplace(v view.View, clean, protected *bool) error {
	mayClean, guarded := v.Wanted.Clean, v.Wanted.Safeguard
	if clean != nil {
		mayClean = *clean
	}
	if protected != nil {
		guarded = *protected
	}
	at := guard.HostsWithEtcd(v)
	exists := "exists"
	if slices.ContainsFunc(at, func(h string) bool { return !v.HostOrZero(h).Reachable() }) {
		exists = "may exist"
	}
	switch {
	case guarded:
		return &plan.Refusal{
			Safeguard: safeguard.EtcdSafeguard, Host: at[0],
			Found: fmt.Sprintf("etcd_safeguard is true, and etcd %s on %s",
				exists, strings.Join(at, ", ")),
			Hint: advice.Say("the variable protects this cluster; " +
				"to override it for one run: -safeguard=false"),
			Show: show.UnitAndData().On(v, at[0]),
		}
	case !mayClean:
		return &plan.Refusal{
			Safeguard: safeguard.EtcdClean, Host: at[0],
			Found: fmt.Sprintf("etcd_clean is false, and etcd %s on %s",
				exists, strings.Join(at, ", ")),
			Hint: advice.Say("to override it for one run: -clean=true"),
			Show: show.UnitAndData().On(v, at[0]),
		}
	}
	return nil
}

// SnapshotBeforeTeardown takes a snapshot of a cluster before it is taken down, if it can provide one. A
// snapshot from before since does not count.
func SnapshotBeforeTeardown(v view.View, since time.Time) []plan.Stage {
	if steps := LastSnapshot(v, since); len(steps) > 0 {
		return []plan.Stage{{Title: "back up the old cluster", Steps: steps}}
	}
	return nil
}

// LastSnapshot returns the step of SnapshotBeforeTeardown, if there is one.
func LastSnapshot(v view.View, since time.Time) []plan.Step {
	if !v.Votes().HasQuorum() { // a quorum is enough even during an election, because a follower provides the snapshot
		return nil
	}
	none := func(v view.View) error {
		if !v.Exists() {
			return nil
		}
		return fmt.Errorf("the cluster still exists")
	}
	recent := func(v view.View) error {
		if s := v.Admin.Snapshot; s != nil && s.Taken.Before(since) {
			return errors.New("the newest snapshot was taken before this run")
		}
		return nil
	}
	save := SnapshotBefore(none, v)
	save.Until = plan.AnyOf(none, plan.All(recent, save.Until))
	return []plan.Step{save}
}

// StopAll stops every member, and keeps it from starting at boot.
func StopAll(v view.View) []plan.Stage {
	var steps []plan.Step
	for _, h := range guard.ReachableHostNames(v) {
		steps = append(steps, DisableUnit(v, h), StopUnit(v, h))
	}
	return StopStages(v, steps)
}

// StopStages orders the steps that stop all members, the leader last. A leader that stops with the others
// spends seven seconds trying to transfer leadership to a member that is also stopping. But one that
// outlives them reports that it has no leader, so all stop together if that would take a VIP down.
func StopStages(v view.View, steps []plan.Step) []plan.Stage {
	leader, led := v.Leader()
	stopsLeaderLast := led && len(VIPsThatNeedQuorum(v)) == 0
	var stop, last []plan.Step
	for _, s := range steps {
		if stopsLeaderLast && v.HostOf(leader) == s.Host {
			last = append(last, s)
		} else {
			stop = append(stop, s)
		}
	}
	if len(last) > 0 {
		return []plan.Stage{{
			Title: "stop every member except the leader",
			Steps: InParallel(stop),
		}, {
			Title: "stop the leader",
			Steps: last,
		}}
	}
	return []plan.Stage{{Title: "stop every member", Steps: InParallel(stop)}}
}

// RemoveOldConf returns the steps after which a stopped member cannot start.
func RemoveOldConf(v view.View, h string) []plan.Step {
	block := blockStart(v, h)
	steps := slices.Concat(block, BackUpConf(v, h), []plan.Step{RemoveFile(plan.StepRemoveConfig, h, v.LayoutOn(h).Conf, "remove the old "+v.ConfName(h))})
	if len(block) > 0 {
		steps = append(steps, DaemonReload(h))
	}
	return steps
}

// TearDown takes a backup if possible, stops every member, then sets all data aside.
func TearDown(v view.View, stamp string) []plan.Stage {
	var aside []plan.Step
	for _, spec := range guard.ReachableHosts(v) {
		h := spec.Name
		// The old configuration must not bootstrap another cluster, because the same token
		// gives the same cluster ID. It is removed first, because a rerun detects unfinished
		// work on a host by its data.
		aside = slices.Concat(aside, RemoveOldConf(v, h), AbandonRollout(v, h, stamp))
		for _, d := range guard.EtcdDirs(v, h) {
			aside = append(aside, SetAside(h, d, stamp))
		}
	}
	stages := slices.Concat(SnapshotBeforeTeardown(v, time.Time{}), RecordAuth(AuthToBeLost(v)), StopAll(v))
	stages = append(stages, plan.Stage{Title: "set the data aside", Steps: InParallel(aside)})
	return append(stages, ForgetCluster("delete the record of the old cluster"))
}

// ClusterIDRecorded holds when the admin host has recorded id. For id 0, no unfinished restore may be
// recorded either.
func ClusterIDRecorded(id uint64) plan.Condition {
	return func(v view.View) error {
		if v.Admin.ClusterID != id {
			return fmt.Errorf("cluster ID %s is not recorded yet", view.ID(id))
		}
		if r := v.Admin.Restoring; id == 0 && r != nil && !r.Done {
			return errors.New("an unfinished restore is still recorded")
		}
		return nil
	}
}
