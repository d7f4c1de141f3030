package procedure

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// fenceStages returns the stages that stop the old members on every host, and then set aside
// everything that they could restart with. They skip a host that already has its new data.
func (p Restore) fenceStages(v view.View, note view.Restoring) []plan.Stage {
	var stages []plan.Stage
	if v.Votes().HasQuorum() && !health.RestoredClusterServes(note, v) { // living-quorum was waived; save a snapshot anyway
		stages = step.SnapshotBeforeTeardown(v, time.Time{})
	}
	var stop, aside []plan.Step
	for _, spec := range guard.ReachableHosts(v) {
		h, done := spec.Name, health.HasRestoredData(note, v, spec)
		for _, s := range []plan.Step{
			step.DisableUnit(v, h),
			step.StopUnit(v, h),
		} {
			s.Until = plan.AnyOf(done, s.Until)
			stop = append(stop, s)
		}
		steps := step.RemoveOldConf(v, h)
		for _, d := range view.DataDirs(spec) {
			gone := guard.DirEmpty(h, d)
			if d == spec.WALDir { // the new WAL is written first; if the data did not follow, both are created again
				gone = plan.AnyOf(health.HasRestoredWAL(note, v, spec), gone)
			}
			steps = append(steps, plan.Step{ID: plan.StepSetAsideData, Title: "set aside " + d, Host: h, Act: plan.On{Host: h, Act: host.SetAside{Path: d, Stamp: note.Stamp}}, Until: gone, Needs: []plan.Safeguard{guard.EtcdStopped(h)}})
		}
		for _, s := range steps {
			s.Until = plan.AnyOf(done, s.Until)
			aside = append(aside, s)
		}
	}
	return append(stages, plan.Stage{Title: "stop every old member", Steps: stop}, plan.Stage{Title: "set the old data aside", Steps: aside})
}

// prepareStages returns the stages that put everything that a member needs on each host, except its data.
func (p Restore) prepareStages(v view.View, d memberData) []plan.Stage {
	var install, certs, files []plan.Step
	if view.LayoutOn(v, view.AnyHost).TLS {
		certs = append(certs, plan.Step{ID: plan.StepMakeCA, Title: "create the CA", Act: plan.MakeCA{}, Until: hasCA, Needs: []plan.Safeguard{caForCreate()}})
	}
	for _, spec := range guard.ReachableHosts(v) {
		h, done := spec.Name, health.HasRestoredData(d.record, v, spec)
		settings := plan.RestoredSettings(d.record, v, h)
		install = slices.Concat(install, step.InstallEtcd(v, h), d.installEtcdutl(v, h, done))
		files = slices.Concat(files, step.IssueCerts(v, h), step.PrepareHost(v, h))
		files = append(files, step.ProvideSettingsFiles(v, h, settings, d.record.SettingsFrom, done)...)
		if p.Snapshot.Auth && view.RootPassword(v) != "" {
			files = append(files, step.SetUpLogin(v, h)...)
		}
	}
	return []plan.Stage{
		{Title: "install etcd", Steps: install},
		{Title: "issue certificates", Steps: certs},
		{Title: "prepare the hosts", Steps: files},
	}
}

// startStages returns the stages that configure the members, now that each has its data, and start
// them together. A member that was started without its data would create an empty cluster.
func (p Restore) startStages(v view.View, note view.Restoring) []plan.Stage {
	id := view.ExpectedClusterID(v, note.Token)
	hosts := guard.ReachableHosts(v)
	formed := formedAs(id, hosts)
	risen := func(v view.View) error {
		for _, m := range v.LivingVoters() {
			if l := v.LookOf(m.ID); l.Revision < note.Revision+observe.RevisionBump(note) {
				return fmt.Errorf("the member on %s is at revision %d; expected the snapshot's revision %d, bumped by %d", v.HostOf(m), l.Revision, note.Revision, observe.RevisionBump(note))
			}
		}
		return nil
	}
	var files, start, enables, finish []plan.Step
	for _, spec := range hosts {
		h := spec.Name
		done := func(now view.View) error { return health.HasRestoredData(note, v, now.Spec(h))(now) } // where the configuration will say
		conf := plan.Install{Host: h, File: view.Conf, State: "new", Token: note.Token, At: view.CustomPath(v, h, view.Conf)}
		files = append(files, plan.Step{ID: plan.StepWriteConfig, Title: "write etcd.conf", Host: h, Act: conf, Until: plan.AnyOf(formed, guard.FileInstalled(conf)), Needs: []plan.Safeguard{isRestored(h, done)}})
		files = append(append(files, step.UnblockStart(v, h)...), reloadForStart(v, h)...)
		enables = append(enables, step.EnableUnit(v, h))
		s := step.StartUnit(v, h, step.EtcdInstalled(h), isRestored(h, done))
		s.Until = plan.AnyOf(formed, s.Until)
		start = append(start, s)
		existing := plan.Refresh{Host: h, File: view.Conf, At: view.CustomPath(v, h, view.Conf)}
		finish = append(finish, plan.Step{ID: plan.StepSetStateExisting, Title: "set initial-cluster-state to existing", Host: h, Act: existing, Until: plan.All(formed, guard.EndpointsCurrent(existing))})
		finish = append(finish, step.ReloadEditedUnit(v, h)...)
	}
	start = append(start, enables...) // enable last, or a reboot would start a member whose start was refused
	start = append(start, plan.Step{ID: plan.StepWaitCluster, Title: "wait until the cluster has formed", Until: plan.All(formed, guard.HasLeader, risen), Patience: plan.Starting, Etcd: true})
	finish = append(finish, plan.Step{ID: plan.StepRecordClusterID, Title: "record the cluster ID", Act: plan.Remember{}, Until: step.ClusterIDRecorded(id)})
	return []plan.Stage{
		{Title: "configure the members", Steps: files},
		{Title: "start all members at once", Steps: start},
		{Title: "update the configuration files", Steps: finish},
	}
}

// clientUpdates returns the updates of the clients' endpoint lists. Their safeguards are checked
// at each step rather than in advance, because PostgreSQL is unhealthy while etcd is down.
func (p Restore) clientUpdates(v view.View, note view.Restoring) step.EndpointUpdate {
	return step.UpdateEndpoints(withNewCluster(v, note.Token), plan.EndpointChange{Without: p.droppedHosts(v), NewCluster: true})
}

// droppedHosts returns the hosts that had a member when the snapshot was taken, and will have none.
func (p Restore) droppedHosts(v view.View) []string {
	var names []string
	for _, u := range p.Snapshot.PeerURLs {
		if name := v.HostOf(view.Member{PeerURLs: []string{u}}); !slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool { return h.Name == name }) {
			names = append(names, name)
		}
	}
	return names
}

// withNewCluster returns v with the members that a new cluster on the inventory's hosts will have. It
// is for planning steps before those members exist.
func withNewCluster(v view.View, token string) view.View {
	v.Members = nil
	for _, h := range v.Wanted.Hosts {
		v.Members = append(v.Members, view.Member{ID: view.ExpectedMemberID(v.PeerURL(h.Name), token), Name: v.MemberName(h.Name),
			PeerURLs: []string{v.PeerURL(h.Name)}, ClientURLs: []string{v.ClientURL(h.Name)}})
	}
	slices.SortFunc(v.Members, view.CompareMemberIDs)
	return v
}

// restoreIsRecorded holds when this restore is recorded.
func restoreIsRecorded(r view.Restoring) plan.Condition {
	return func(v view.View) error {
		if n := v.Admin.Restoring; n == nil || n.Token != r.Token || r.Done && !n.Done {
			return errors.New("the restore is not recorded yet")
		}
		return nil
	}
}

// hasSnapshotFile holds when the snapshot is on a host. The file gets its final name only when it is
// complete.
func hasSnapshotFile(name, file string) plan.Condition {
	return func(v view.View) error {
		facts, err := view.HostFacts(v, name)
		if err != nil {
			return err
		}
		if !slices.Contains(facts.Dirs[path.Dir(file)].Entries, path.Base(file)) {
			return fmt.Errorf("%s does not exist on %s", file, name)
		}
		return nil
	}
}
