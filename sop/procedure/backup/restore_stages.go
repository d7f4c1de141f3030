package backup

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

func beginRestore(record view.Restoring) plan.Stage {
	const title = "record which snapshot is being restored"
	return procedure.Stage(title, recordRestore(plan.StepBeginRestore, title, record))
}

func finishRestore(v view.View, d procedure.MemberData) plan.Stage {
	record := d.Record
	record.Done = true
	record.Ended = v.Taken
	finish := recordRestore(plan.StepFinishRestore, "record that the restore is complete", record)
	return procedure.Stage("clean up", append(d.DeleteWorkFiles(v), finish)...)
}

func recordRestore(id plan.StepID, title string, record view.Restoring) plan.Step {
	return plan.Step{
		ID:    id,
		Title: title,
		Act:   plan.NoteRestore{Restoring: record},
		Until: restoreIsRecorded(record),
	}
}

// fenceStages returns the stages that stop the old members on every host, and then set aside
// everything that they could restart with. They skip a host that already has its new data.
func (p Restore) fenceStages(v view.View, record view.Restoring) []plan.Stage {
	var stages []plan.Stage
	if v.Votes().HasQuorum() && !health.RestoredClusterServes(record, v) { // living-quorum was waived
		stages = step.SnapshotBeforeTeardown(v, time.Time{})
	}
	var stop, setAside []plan.Step
	for _, spec := range guard.ReachableHosts(v) {
		h, restored := spec.Name, health.HasRestoredData(record, v, spec)
		stop = append(stop, procedure.SkipIf(restored, step.DisableUnit(v, h), step.StopUnit(v, h))...)
		setAside = append(setAside, procedure.SkipIf(restored, step.RemoveOldConf(v, h)...)...)
		setAside = append(setAside, handRolloutOn(v, h, record)...)
		for _, dir := range view.DataDirs(spec) {
			setAside = append(setAside, procedure.SkipIf(restored, setOldDataAside(v, spec, dir, record))...)
		}
	}
	return append(stages, procedure.Stage("stop every old member", stop...), procedure.Stage("set the old data aside", setAside...))
}

// handRolloutOn sets aside the other end of an unfinished move, and gives the record of the rollout to the
// restored member. The same command then finishes the rollout.
func handRolloutOn(v view.View, h string, restore view.Restoring) []plan.Step {
	steps, record := step.SetOtherEndsAside(v, h, restore.Stamp)
	if !record.HasChanges() {
		return nil
	}
	record.Member, record.Copied = view.ExpectedMemberID(v.PeerURL(h), restore.Token), nil
	write := step.WriteRecord(v, h, plan.StepBeginRollout, "record the restored member", record)
	write.HasGeneratedContent = true // the member's ID follows from the token
	return append(steps, write)
}

func setOldDataAside(v view.View, spec inventory.Host, dir string, record view.Restoring) plan.Step {
	s := step.SetAside(spec.Name, dir, record.Stamp)
	if dir == spec.WALDir { // the new WAL is written first; if the data did not follow, both are created again
		s.Until = plan.AnyOf(health.HasRestoredWAL(record, v, spec), s.Until)
	}
	return s
}

// prepareStages returns the stages that put everything that a member needs on each host, except its data.
func (p Restore) prepareStages(v view.View, d procedure.MemberData) []plan.Stage {
	var install, files []plan.Step
	for _, spec := range guard.ReachableHosts(v) {
		h, restored := spec.Name, health.HasRestoredData(d.Record, v, spec)
		install = slices.Concat(install, step.InstallEtcd(v, h), d.InstallEtcdutl(v, h, restored))
		files = slices.Concat(files,
			step.IssueCerts(v, h),
			step.PrepareHost(v, h),
			step.ProvideSettingsFiles(v, h, plan.RestoredSettings(d.Record, v, h), d.Record.SettingsFrom,
				restored),
		)
		if d.Access.IsOn() && v.RootPassword() != "" && (step.MembersKeepPassword(v) || outdatesPasswordFile(v, h, d)) {
			files = append(files, step.SetUpLogin(v, h)...)
		}
	}
	return []plan.Stage{
		procedure.Stage("install etcd", install...),
		procedure.Stage("issue certificates", procedure.CreateCA(v)...),
		procedure.Stage("prepare the hosts", files...),
	}
}

// outdatesPasswordFile reports whether the restore replaces the password in a host's etcd.pass.
func outdatesPasswordFile(v view.View, name string, d procedure.MemberData) bool {
	return slices.Contains(d.Access.ChangedPasswords, view.RootName) && guard.PasswordPath(v, name) != ""
}

// startStages returns the stages that configure the members, now that each has its data, and start
// them together. A member that was started without its data would create an empty cluster.
func (p Restore) startStages(v view.View, d procedure.MemberData) []plan.Stage {
	id := view.ExpectedClusterID(v, d.Record.Token)
	formed := procedure.FormedAs(id, guard.ReachableHosts(v))
	var configure, start, enable, finish []plan.Step
	for _, h := range guard.ReachableHostNames(v) {
		hasData := procedure.IsRestored(h, d.ExistsOn(v, h))
		configure = append(configure, step.WithSafeguards(procedure.WriteFounderConf(v, h, d.Record.Token, formed),
			hasData))
		configure = append(configure, procedure.LinkNewWAL(v, h, config.LogIn(v.Spec(h).WALDir), d.Record.Stamp)...)
		configure = slices.Concat(configure, step.UnblockStart(v, h), procedure.ReloadForStart(v, h))
		start = append(start, procedure.SkipIf(formed, step.StartUnit(v, h, step.EtcdInstalled(h), hasData))...)
		enable = append(enable, step.EnableUnit(v, h))
		finish = append(finish, procedure.SetStateExisting(v, h, formed))
		finish = append(finish, step.ReloadEditedUnit(v, h)...)
	}
	start = append(start, enable...) // enable last, or a reboot would start a member whose start was refused
	return []plan.Stage{
		procedure.Stage("configure the members", configure...),
		procedure.Stage("start all members at once", append(start, procedure.WaitForCluster(formed, revisionIsBumped(d.Record)))...),
		procedure.Stage("update the configuration files", append(finish, procedure.RecordClusterID(id))...),
	}
}

func revisionIsBumped(record view.Restoring) plan.Condition {
	bump := view.RevisionBump(record)
	return func(v view.View) error {
		for _, m := range v.LivingVoters() {
			if l := v.LookOf(m.ID); l.Revision < record.Revision+bump {
				return fmt.Errorf("the member on %s is at revision %d; expected the snapshot's revision %d, "+
					"bumped by %d", v.HostOf(m), l.Revision, record.Revision, bump)
			}
		}
		return nil
	}
}

// clientUpdates returns the updates of the clients' endpoint lists. Their safeguards are checked
// at each step rather than in advance, because PostgreSQL is unhealthy while etcd is down.
func (p Restore) clientUpdates(v view.View, record view.Restoring) step.EndpointUpdate {
	change := plan.EndpointChange{Without: p.droppedHosts(v), NewCluster: true}
	return step.UpdateEndpoints(withNewCluster(asRecorded(v, record), record.Token), change)
}

// droppedHosts returns the hosts that had a member when the snapshot was taken, and will have none.
func (p Restore) droppedHosts(v view.View) []string {
	var names []string
	for _, u := range p.Snapshot.PeerURLs {
		name := v.HostOfStoredURL(u)
		if !slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool { return h.Name == name }) {
			names = append(names, name)
		}
	}
	return names
}

// withNewCluster returns v with the members that a new cluster on the inventory's hosts will have. It
// is for planning steps before those members exist.
func withNewCluster(v view.View, token string) view.View {
	v = view.WithFutureMembers(v, nil)
	for _, h := range v.Wanted.Hosts {
		v.Members = append(v.Members, view.Member{
			ID:         view.ExpectedMemberID(v.PeerURL(h.Name), token),
			Name:       v.MemberName(h.Name),
			PeerURLs:   []string{v.PeerURL(h.Name)},
			ClientURLs: []string{v.ClientURL(h.Name)},
		})
	}
	slices.SortFunc(v.Members, view.CompareMemberIDs)
	return v
}

// restoreIsRecorded holds when this restore is recorded.
func restoreIsRecorded(r view.Restoring) plan.Condition {
	return func(v view.View) error {
		n := v.Admin.Restoring
		if n == nil || n.Token != r.Token || (r.Done && !n.Done) || len(n.Stranded) < len(r.Stranded) {
			return errors.New("the restore is not recorded yet")
		}
		return nil
	}
}
