package procedure

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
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
		caForCreate(),
	}
	for _, h := range guard.ReachableHostNames(v) {
		needs = append(needs, step.EtcdInstallable(h), portsFree(h), guard.NoProxy(h))
	}
	return slices.Concat(needs, newCertSafeguards(v), []plan.Safeguard{step.InventorySettingsValid()})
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
func seedSafeguards(v view.View, data memberData, canPause plan.Safeguard) (needs []plan.Safeguard) {
	if data.isYetToBeSeeded(v) {
		needs = append(needs, canPause, step.CanResumePatroni(view.Saved{}))
	}
	if data.isSeeded {
		for _, h := range guard.ReachableHostNames(v) {
			needs = append(needs, data.restorable(h))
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

// caExpiryWarnings warns if the CA expires soon, because the new cluster's certificates expire with
// it.
func caExpiryWarnings(v view.View) []advice.Note {
	ends := pki.NotAfter(v.Admin.Signer)
	if v.Admin.Signer == nil || !v.LayoutOn(view.AnyHost).TLS || ends.Sub(v.Taken) >= guard.MinCertValidity {
		return nil
	}
	expires := advice.Notef("the CA expires at %s, and the new certificates expire with it", ends.Format(time.RFC3339))
	return []advice.Note{expires.Advise("; once the cluster is running, rotate the CA: %s", advice.RotateCA(view.Trust))}
}

// caForCreate allows a CA to be created only if no host has one. Otherwise the CA in files/pki
// must be the one that the members use.
func caForCreate() plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.CA,
		Show: show.Shell("ls -l %s/ca", show.PKIDir()),
		Holds: func(v view.View) error {
			if !v.LayoutOn(view.AnyHost).TLS {
				return nil
			}
			if v.Admin.CAProblem != "" {
				return &plan.Refusal{
					Found:  v.Admin.CAProblem,
					Needed: "a valid CA in files/pki, or none at all",
					Hint:   advice.Say("correct the files, or copy files/pki from the admin host that created the CA"),
				}
			}
			if ends := pki.NotAfter(v.Admin.Signer); v.Admin.Signer != nil && !v.Taken.Before(ends) {
				return &plan.Refusal{
					Found: "the CA in files/pki expired at " +
						ends.Format(time.RFC3339) + ", and all certificates expired with it",
					Needed: "a CA that has not expired",
					Hint: advice.Say("renew it with its existing key: %s; "+
						"to see how to install it on existing members: %s",
						advice.RotateCA(plan.RenewCAPhase), advice.Status()),
				}
			}
			onHost := guard.CheckCAOn
			if v.Admin.CA == "" {
				onHost = noCAOn
			}
			var hidden error
			for _, h := range v.Wanted.Hosts {
				if err := onHost(v, h.Name); plan.IsHiddenError(err) {
					hidden = err
				} else if err != nil {
					return err
				}
			}
			return hidden
		},
	}
}

// noCAOn checks that a host has no CA certificate yet, so that a CA may be created. Pigsty
// installs its CA on all hosts, with or without etcd, and Patroni uses it to connect to etcd.
func noCAOn(v view.View, name string) error {
	hv, _ := v.Host(name)
	for _, path := range []string{v.LayoutOn(name).CA, config.InfraCAPath} {
		if err := view.CheckReadableOn(v, name, path); err != nil {
			return err
		}
		if hv.Facts.Files[path].Exists {
			return &plan.Refusal{
				Host:   name,
				Found:  "the host has the CA certificate " + path + ", but there is no CA in files/pki",
				Needed: "the CA that signed this host's certificates",
				Hint: advice.Say("copy files/pki from the admin host that set up this host. "+
					"If the CA is permanently lost, move "+path+" away on every host; ").
					Add("then run %s. It creates a new CA, which all clients must trust",
						advice.Run(advice.TargetCreateCluster)),
			}
		}
	}
	return nil
}

// portsFree requires that no process other than the host's own etcd listens on etcd's ports.
func portsFree(name string) plan.Safeguard {
	return plan.Check(safeguard.PortsFree, guard.OnHost(name, func(v view.View, facts host.Facts) error {
		if facts.Units[v.UnitName(name)].Runs() {
			return nil
		}
		spec := v.Spec(name)
		for _, port := range []int{spec.ClientPort, spec.PeerPort} {
			if by, taken := facts.Ports[port]; taken {
				return &plan.Refusal{
					Host: name,
					Found: fmt.Sprintf("port %d is in use by %s (address already in use), "+
						"and %s is not running", port, by, v.UnitName(name)),
					Needed: "free client and peer ports",
					Hint:   advice.Say("stop the process that listens on the port"),
				}
			}
		}
		return nil
	}))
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
