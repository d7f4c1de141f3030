package procedure

import (
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// memberData makes the data of the members of a new cluster before they start. A restore makes it
// from its snapshot. A rebuild under Patroni, or with users, makes it from an empty one.
type memberData struct {
	file     string         // empty for a rebuild
	snapshot view.Saved     // zero for a rebuild
	record   view.Restoring // a rebuild sets only Token, Stamp, SHA256 and Bump
	access   logins.Decision
	// isSeeded is set if the data gets a view.Seed.
	isSeeded bool
	// raisesRaftIndex is set if that seed has a raft index, which only the admin host can write.
	raisesRaftIndex bool
}

// withSeed decides whether the data gets a seed. hasLogins is set if the old cluster may have issued tokens.
func (d memberData) withSeed(v view.View, hasLogins bool) memberData {
	if recorded := d.recordedSeed(v); recorded != nil {
		d.isSeeded, d.raisesRaftIndex = true, recorded.RaftIndex != 0
		return d
	}
	if d.existsOnSomeHost(v) { // all members must get the same data
		return d
	}
	needsOwnEtcdutl := func(h string) bool { return !canRestoreOnAdmin(v, h) }
	d.raisesRaftIndex = hasLogins && !slices.ContainsFunc(guard.ReachableHostNames(v), needsOwnEtcdutl)
	d.isSeeded = d.raisesRaftIndex || d.needsSeed(v)
	return d
}

func (d memberData) needsSeed(v view.View) bool {
	return d.access.ChangesData || d.snapshot.HasAlarms || len(recovery.Scopes(v, d.snapshot)) > 0
}

// recordedSeed returns nil if no seed is recorded, or only one that admits others than was decided.
func (d memberData) recordedSeed(v view.View) *view.Seed {
	seed := v.SeedOf(d.record.Token)
	if seed == nil || d.access.IsInEffect {
		return seed
	}
	isOutdated := d.access.ChangesData
	if seed.Auth != nil {
		isOutdated = seed.Auth.On != d.access.IsOn()
	}
	if isOutdated {
		return nil
	}
	return seed
}

// admitsOthers reports whether data that has not served yet is known to differ from the decision.
func (d memberData) admitsOthers(v view.View) bool {
	if d.access.IsInEffect || !d.existsOnSomeHost(v) {
		return false
	}
	if v.SeedOf(d.record.Token) != nil {
		return d.recordedSeed(v) == nil
	}
	id := view.ExpectedClusterID(v, d.record.Token)
	differs := func(c view.StoredAuth) bool { return c.Cluster == id && c.Problem == "" && c.On != d.access.IsOn() }
	return v.Survey != nil && slices.ContainsFunc(v.Survey.Auth, differs)
}

// lacksSeed reports whether some data was made without the seed that it needs, or with one that
// this admin host does not have.
func (d memberData) lacksSeed(v view.View) bool {
	return d.recordedSeed(v) == nil && d.existsOnSomeHost(v) && d.needsSeed(v)
}

// isYetToBeSeeded reports whether there are database hosts, and nothing has been decided for them.
func (d memberData) isYetToBeSeeded(v view.View) bool {
	return len(v.Wanted.Postgres) > 0 && d.recordedSeed(v) == nil && !d.existsOnSomeHost(v)
}

func (d memberData) existsOnSomeHost(v view.View) bool {
	return slices.ContainsFunc(guard.ReachableHosts(v), func(h inventory.Host) bool {
		hasCopy := hasSnapshotFile(h.Name, d.copyPath(h))(v) == nil
		return hasCopy || health.HasRestoredWAL(d.record, v, h)(v) == nil
	})
}

// existsOn holds when a host has its complete data, where its configuration will look for it.
func (d memberData) existsOn(planned view.View, name string) plan.Condition {
	return func(v view.View) error { return health.HasRestoredData(d.record, planned, v.Spec(name))(v) }
}

func (d memberData) copyPath(spec inventory.Host) string {
	return path.Join(view.RestoreWorkDir(d.record, spec.DataDir), view.RestoreCopyName(d.record))
}

// seedToken returns the token by which actions find the seed, or "" if there is none.
func (d memberData) seedToken() string {
	if !d.isSeeded {
		return ""
	}
	return d.record.Token
}

// stages returns the stages that put the data on each host. The old members must have been stopped.
func (d memberData) stages(v view.View, canPause plan.Safeguard) []plan.Stage {
	var stages []plan.Stage
	if d.isSeeded {
		stages = append(stages, plan.Stage{
			Title: "prepare the keys of the new cluster",
			Steps: []plan.Step{d.recordSeed(v, canPause)},
		})
	}
	var send, restore []plan.Step
	for _, spec := range guard.ReachableHosts(v) {
		send = append(send, d.makeWorkDirs(v, spec)...)
		if !d.isMadeOnAdmin(v, spec.Name) {
			send = append(send, d.sendSnapshot(v, spec))
		}
		restore = append(restore, d.restore(v, spec))
	}
	return append(stages,
		plan.Stage{Title: "copy the snapshot to the hosts", Steps: send},
		plan.Stage{Title: "restore the data", Steps: restore},
	)
}

func (d memberData) recordSeed(v view.View, canPause plan.Safeguard) plan.Step {
	record := plan.Step{
		ID:    plan.StepWriteLeaderKeys,
		Title: "read the present state of Patroni, and pause it in the new data",
		Needs: []plan.Safeguard{canPause},
		Act: plan.RecordSeed{
			Token:           d.record.Token,
			Stamp:           d.record.Stamp,
			Snapshot:        d.snapshot,
			RaisesRaftIndex: d.raisesRaftIndex,
			Auth:            d.access.SeedAuth,
		},
		Until: func(v view.View) error {
			if d.recordedSeed(v) == nil {
				return errors.New("the keys of the new cluster are not recorded yet")
			}
			return nil
		},
	}.Reading(fact.OtherHosts(slices.Concat(plan.PostgresHosts(v), guard.ReachableHostNames(v))...))
	if len(recovery.Scopes(v, d.snapshot)) == 0 {
		record.Title = "record who may connect to the new cluster"
	}
	return plan.ForClient("patroni", record)[0]
}

func (d memberData) makeWorkDirs(v view.View, spec inventory.Host) (steps []plan.Step) {
	for _, dir := range view.DataDirs(spec) {
		work := view.RestoreWorkDir(d.record, dir)
		steps = append(steps, step.OnHost(plan.StepMakeDir, "create "+work, spec.Name,
			host.MakeDir{Path: work, Owner: "root", Group: "root", Mode: 0o700},
			plan.AnyOf(health.HasRestoredData(d.record, v, spec), guard.IsDirectory(spec.Name, work))))
	}
	return steps
}

func (d memberData) snapshotFor(spec inventory.Host) host.PutFile {
	return host.PutFile{From: d.file, Path: d.copyPath(spec), SHA256: d.snapshot.FileSHA}
}

func (d memberData) sendSnapshot(v view.View, spec inventory.Host) plan.Step {
	var send plan.Act = plan.On{Host: spec.Name, Act: d.snapshotFor(spec)}
	if d.isSeeded {
		send = plan.SendSeededSnapshot{Host: spec.Name, Snapshot: d.snapshotFor(spec), Token: d.record.Token}
	}
	return plan.Step{
		ID:       plan.StepSendSnapshot,
		Title:    "send the snapshot",
		Host:     spec.Name,
		Act:      send,
		Until:    plan.AnyOf(health.HasRestoredData(d.record, v, spec), hasSnapshotFile(spec.Name, d.copyPath(spec))),
		Patience: plan.Saving,
	}
}

func (d memberData) restore(v view.View, spec inventory.Host) plan.Step {
	name, done := spec.Name, health.HasRestoredData(d.record, v, spec)
	restore := plan.Step{
		ID:       plan.StepRestoreData,
		Title:    "restore the data",
		Host:     name,
		Needs:    []plan.Safeguard{guard.EtcdStopped(name), versionsMatch(d.snapshot)},
		Act:      plan.On{Host: name, Act: d.restoreAction(v, spec)},
		Until:    done,
		Patience: plan.Saving,
	}
	if d.isMadeOnAdmin(v, name) {
		restore.Act = plan.BuildData{
			Host:      name,
			Snapshot:  d.snapshotFor(spec),
			Data:      d.restoreAction(v, spec),
			SeedToken: d.seedToken(),
		}
	} else {
		restore.Needs = append(restore.Needs, hasEtcdutl(name))
	}
	return step.WithSafeguards(restore, dataDirEmptyUnless(name, spec, done))
}

func (d memberData) restoreAction(v view.View, spec inventory.Host) host.RestoreData {
	var initial []string
	for _, h := range v.Wanted.Hosts {
		initial = append(initial, v.MemberName(h.Name)+"="+v.PeerURL(h.Name))
	}
	dataDir := step.DataDirectory(v, spec.Name, spec.DataDir)
	a := host.RestoreData{
		Program:  v.ToolPath(spec.Name, "etcdutl"),
		Snapshot: d.copyPath(spec),
		Work:     view.RestoreWorkDir(d.record, spec.DataDir),
		DataDir:  spec.DataDir,
		WALDir:   config.LogIn(spec.WALDir),
		Name:     v.MemberName(spec.Name),
		PeerURL:  v.PeerURL(spec.Name),
		Initial:  strings.Join(initial, ","),
		Token:    d.record.Token,
		Bump:     view.RevisionBump(d.record),
		Owner:    dataDir.Owner,
		Group:    dataDir.Group,
	}
	if spec.WALDir != "" {
		a.WALWork = view.RestoreWorkDir(d.record, spec.WALDir)
	}
	return a
}

// deleteWorkFiles returns the steps that delete the temporary files on the hosts.
func (d memberData) deleteWorkFiles(v view.View) (steps []plan.Step) {
	for _, spec := range guard.ReachableHosts(v) {
		for _, dir := range view.DataDirs(spec) {
			work := view.RestoreWorkDir(d.record, dir)
			steps = append(steps, step.OnHost(plan.StepDeleteWorkDir, "delete the copy in "+work, spec.Name,
				host.Delete{Path: work}, guard.DirGone(spec.Name, work)))
		}
	}
	return steps
}
