package lifecycle

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// safeguards returns the safeguards that do not depend on whether an existing etcd is replaced.
func (p CreateCluster) safeguards(v view.View) []plan.Safeguard {
	isResumed := len(p.interrupted) > 0
	needs := []plan.Safeguard{
		guard.InventoryValid(),
		guard.NotManagedByKubeadm(),
		guard.CredentialsValid(),
		guard.AllHostsReachable(),
		guard.SingleClusterID(),
		guard.NoForeignMembers(),
		guard.NoAbsentPeers(),
		NotMovedAway(isResumed),
		guard.ClocksAgree(),
		procedure.CaForCreate(),
	}
	for _, h := range guard.ReachableHostNames(v) {
		needs = append(needs, step.EtcdInstallable(h), procedure.PortsFree(h), guard.NoProxy(h))
	}
	return slices.Concat(needs, procedure.NewCertSafeguards(v), []plan.Safeguard{step.InventorySettingsValid()})
}

// founderSafeguards returns the safeguards for the unit and the data directories of each new member.
func founderSafeguards(v view.View, token string, rebuild bool) (needs []plan.Safeguard) {
	for _, h := range guard.ReachableHosts(v) {
		conf := plan.Install{Host: h.Name, State: config.StateNew, Token: token}
		needs = slices.Concat(needs, step.UnitHasOwnIdentity(v, conf), guard.CanListen(v, conf))
		for _, d := range view.DataDirs(h) {
			needs = append(needs, guard.DirBelongsToEtcd(h.Name, d))
		}
		if rebuild || len(view.WALHead(v.HostOrZero(h.Name).Facts, h)) == 0 {
			needs = append(needs, roomForWAL(h.Name))
		}
	}
	return needs
}

// seedSafeguards returns the safeguards for data that is made before the members start.
func seedSafeguards(v view.View, data procedure.MemberData, canPause plan.Safeguard) (needs []plan.Safeguard) {
	if data.IsYetToBeSeeded(v) {
		needs = append(needs, canPause, step.CanResumePatroni(view.Saved{}))
	}
	if data.IsSeeded {
		for _, h := range guard.ReachableHostNames(v) {
			needs = append(needs, data.Restorable(h))
		}
	}
	return needs
}

// NotMovedAway is guard.NotElsewhere, and also refuses to create a cluster on hosts without etcd while
// another cluster is recorded. That cluster may run on other hosts: the inventory may be an old copy,
// or may already list the next hosts.
//
// The exception is a cluster whose teardown ended before its record was deleted. Its hosts
// have set-aside data and no etcd.conf, as those of removed members do, but they keep their
// unit file. A package's unit stays in both cases, and then only a resumed run is exempt.
// So it is if the data was lost: nothing is set aside then, and only etcd.conf or its backup remains.
func NotMovedAway(resumed bool) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.MovedAway,
		Show: show.Shell(shell.Comment("etcdctl member list", "on the hosts of other copies of the inventory")),
		Holds: func(v view.View) error {
			if err := guard.NotElsewhere().Holds(v); err != nil {
				return err
			}
			if v.Admin.ClusterID == 0 || len(guard.HostsWithEtcd(v)) > 0 {
				return nil
			}
			if wasTornDown(v, resumed) || (resumed && wasConfigured(v)) {
				return nil
			}
			return &plan.Refusal{
				Found: "none of these hosts has etcd, but cluster " + view.ID(v.Admin.ClusterID) +
					" is recorded for this inventory and may be running on other hosts",
				Needed: "no other cluster recorded for this inventory",
				Hint: advice.Say("check that "+v.Inventory.Path+" lists that cluster's members. "+
					"If the record belongs to another inventory in the same directory, "+
					"give each inventory its own directory. ").
					Add("If that cluster no longer exists, delete the record: %s",
						advice.Run(advice.TargetDestroyCluster)),
			}
		},
	})
}

func wasTornDown(v view.View, resumed bool) bool {
	return !health.AnyMemberHasJoined(v) && slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool {
		facts := v.HostOrZero(h.Name).Facts
		isMasked := facts.Units[v.UnitName(h.Name)].Load == "masked"
		hasOwnUnit := facts.Files[v.LayoutOn(h.Name).UnitPath()].Exists && !isMasked
		return len(facts.Dirs[h.DataDir].Aside) > 0 && (hasOwnUnit || resumed)
	})
}

func wasConfigured(v view.View) bool {
	return slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool {
		files, conf := v.HostOrZero(h.Name).Facts.Files, v.LayoutOn(h.Name).Conf
		return files[conf].Exists || files[config.KeptPath(conf)].Exists
	})
}

// roomForWAL requires disk space for a new member's WAL. Data that is set aside first stays on
// the same disk, so it frees nothing.
func roomForWAL(name string) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.Disk, func(v view.View) error {
		spec := v.Spec(name)
		need := map[string]int64{guard.WALParentDir(spec): guard.WALPreallocation}
		return guard.CheckFreeSpace(v, name, need, "", "two WAL segments")
	}))
}

// inventoryWarnings returns the inventory's warnings, which affect a new cluster. An existing
// cluster keeps running as it is, and status reports the warnings for it.
func inventoryWarnings(v view.View) (all []advice.Note) {
	for _, f := range v.InventoryWarnings() {
		if f.Level == inventory.Warning {
			all = append(all, advice.Notef("%s:%d: %s (%s)", f.File, f.Line, f.Text, f.Fix))
		}
	}
	return all
}

// dataDirEmptyOrOf requires, before a member of a new cluster starts, that its data directory is
// empty or holds data of this same cluster.
func dataDirEmptyOrOf(name string, id uint64) plan.Safeguard {
	return plan.Check(safeguard.BlankHost, guard.OnHost(name, func(v view.View, facts host.Facts) error {
		if err := view.CheckReadableIn(name, facts, view.DataDirs(v.Spec(name))...); err != nil {
			return err
		}
		for _, path := range view.DataDirs(v.Spec(name)) {
			d := facts.Dirs[path]
			if len(guard.DirEntries(d)) == 0 || (!d.WAL && guard.HasOnlyInitialFiles(guard.DirEntries(d))) {
				continue
			}
			if who, err := view.Identify(d.WALHead); err == nil && who.Cluster == id {
				continue
			}
			return &plan.Refusal{
				Host:   name,
				Found:  path + " contains data that does not belong to the new cluster",
				Needed: "an empty data directory",
				Hint:   advice.Say("move the contents elsewhere, then run the same command again"),
			}
		}
		return nil
	}))
}
