package procedure

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// MemberData makes the data of the members of a new cluster before they start. A restore makes it
// from its snapshot. A rebuild under Patroni, or with users, makes it from an empty one.
type MemberData struct {
	File     string         // empty for a rebuild
	Snapshot view.Saved     // zero for a rebuild
	Record   view.Restoring // a rebuild sets only Token, Stamp, SHA256 and Bump
	Access   logins.Decision
	// IsSeeded is set if the data gets a view.Seed.
	IsSeeded bool
	// RaisesRaftIndex is set if that seed has a raft index, which only the admin host can write.
	RaisesRaftIndex bool
}

// WithSeed decides whether the data gets a seed. hasLogins is set if the old cluster may have issued tokens.
func (d MemberData) WithSeed(v view.View, hasLogins bool) MemberData {
	if recorded := d.RecordedSeed(v); recorded != nil {
		d.IsSeeded, d.RaisesRaftIndex = true, recorded.RaftIndex != 0
		return d
	}
	if d.existsOnSomeHost(v) { // all members must get the same data
		return d
	}
	needsOwnEtcdutl := func(h string) bool { return !canRestoreOnAdmin(v, h) }
	d.RaisesRaftIndex = hasLogins && !slices.ContainsFunc(guard.ReachableHostNames(v), needsOwnEtcdutl)
	d.IsSeeded = d.RaisesRaftIndex || d.needsSeed(v)
	return d
}

func (d MemberData) needsSeed(v view.View) bool {
	return d.Access.ChangesData || d.Snapshot.HasAlarms || len(recovery.Scopes(v, d.Snapshot)) > 0
}

// RecordedSeed returns nil if no seed is recorded, or only one that admits others than was decided.
func (d MemberData) RecordedSeed(v view.View) *view.Seed {
	seed := v.SeedOf(d.Record.Token)
	if seed == nil || d.Access.IsInEffect {
		return seed
	}
	isOutdated := d.Access.ChangesData
	if seed.Auth != nil {
		isOutdated = seed.Auth.On != d.Access.IsOn()
	}
	if isOutdated {
		return nil
	}
	return seed
}

// AdmitsOthers reports whether data that has not served yet is known to differ from the decision.
func (d MemberData) AdmitsOthers(v view.View) bool {
	if d.Access.IsInEffect || !d.existsOnSomeHost(v) {
		return false
	}
	if v.SeedOf(d.Record.Token) != nil {
		return d.RecordedSeed(v) == nil
	}
	id := view.ExpectedClusterID(v, d.Record.Token)
	differs := func(c view.StoredAuth) bool { return c.Cluster == id && c.Problem == "" && c.On != d.Access.IsOn() }
	return v.Survey != nil && slices.ContainsFunc(v.Survey.Auth, differs)
}

// LacksSeed reports whether some data was made without the seed that it needs, or with one that
// this admin host does not have.
func (d MemberData) LacksSeed(v view.View) bool {
	return d.RecordedSeed(v) == nil && d.existsOnSomeHost(v) && d.needsSeed(v)
}

// IsYetToBeSeeded reports whether there are database hosts, and nothing has been decided for them.
func (d MemberData) IsYetToBeSeeded(v view.View) bool {
	return len(v.Wanted.Postgres) > 0 && d.RecordedSeed(v) == nil && !d.existsOnSomeHost(v)
}

func (d MemberData) existsOnSomeHost(v view.View) bool {
	return slices.ContainsFunc(guard.ReachableHosts(v), func(h inventory.Host) bool {
		hasCopy := HasSnapshotFile(h.Name, d.CopyPath(h))(v) == nil
		return hasCopy || health.HasRestoredWAL(d.Record, v, h)(v) == nil
	})
}

// ExistsOn holds when a host has its complete data, where its configuration will look for it.
func (d MemberData) ExistsOn(planned view.View, name string) plan.Condition {
	return func(v view.View) error { return health.HasRestoredData(d.Record, planned, v.Spec(name))(v) }
}

// CopyPath returns where a restore keeps its copy of the data on a host.
func (d MemberData) CopyPath(spec inventory.Host) string {
	return path.Join(view.RestoreWorkDir(d.Record, spec.DataDir), view.RestoreCopyName(d.Record))
}

// seedToken returns the token by which actions find the seed, or "" if there is none.
func (d MemberData) seedToken() string {
	if !d.IsSeeded {
		return ""
	}
	return d.Record.Token
}

// Stages returns the stages that put the data on each host. The old members must have been stopped.
func (d MemberData) Stages(v view.View, canPause plan.Safeguard) []plan.Stage {
	var stages []plan.Stage
	if d.IsSeeded {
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

func (d MemberData) recordSeed(v view.View, canPause plan.Safeguard) plan.Step {
	record := plan.Step{
		ID:    plan.StepWriteLeaderKeys,
		Title: "read the present state of Patroni, and pause it in the new data",
		Needs: []plan.Safeguard{canPause},
		Act: plan.RecordSeed{
			Token:           d.Record.Token,
			Stamp:           d.Record.Stamp,
			Snapshot:        d.Snapshot,
			RaisesRaftIndex: d.RaisesRaftIndex,
			Auth:            d.Access.SeedAuth,
		},
		Until: func(v view.View) error {
			if d.RecordedSeed(v) == nil {
				return errors.New("the keys of the new cluster are not recorded yet")
			}
			return nil
		},
	}.Reading(fact.OtherHosts(slices.Concat(plan.PostgresHosts(v), guard.ReachableHostNames(v))...))
	if len(recovery.Scopes(v, d.Snapshot)) == 0 {
		record.Title = "record who may connect to the new cluster"
	}
	return plan.ForClient("patroni", record)[0]
}

func (d MemberData) makeWorkDirs(v view.View, spec inventory.Host) (steps []plan.Step) {
	for _, dir := range view.DataDirs(spec) {
		work := view.RestoreWorkDir(d.Record, dir)
		steps = append(steps, step.OnHost(plan.StepMakeDir, "create "+work, spec.Name,
			host.MakeDir{Path: work, Owner: "root", Group: "root", Mode: 0o700},
			plan.AnyOf(health.HasRestoredData(d.Record, v, spec), guard.IsDirectory(spec.Name, work))))
	}
	return steps
}

func (d MemberData) snapshotFor(spec inventory.Host) host.PutFile {
	return host.PutFile{From: d.File, Path: d.CopyPath(spec), SHA256: d.Snapshot.FileSHA}
}

func (d MemberData) sendSnapshot(v view.View, spec inventory.Host) plan.Step {
	var send plan.Act = plan.On{Host: spec.Name, Act: d.snapshotFor(spec)}
	if d.IsSeeded {
		send = plan.SendSeededSnapshot{Host: spec.Name, Snapshot: d.snapshotFor(spec), Token: d.Record.Token}
	}
	return plan.Step{
		ID:       plan.StepSendSnapshot,
		Title:    "send the snapshot",
		Host:     spec.Name,
		Act:      send,
		Until:    plan.AnyOf(health.HasRestoredData(d.Record, v, spec), HasSnapshotFile(spec.Name, d.CopyPath(spec))),
		Patience: plan.Saving,
	}
}

func (d MemberData) restore(v view.View, spec inventory.Host) plan.Step {
	name, done := spec.Name, health.HasRestoredData(d.Record, v, spec)
	restore := plan.Step{
		ID:       plan.StepRestoreData,
		Title:    "restore the data",
		Host:     name,
		Needs:    []plan.Safeguard{guard.EtcdStopped(name), VersionsMatch(d.Snapshot)},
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
	return step.WithSafeguards(restore, DataDirEmptyUnless(name, spec, done))
}

func (d MemberData) restoreAction(v view.View, spec inventory.Host) host.RestoreData {
	var initial []string
	for _, h := range v.Wanted.Hosts {
		initial = append(initial, v.MemberName(h.Name)+"="+v.PeerURL(h.Name))
	}
	dataDir := step.DataDirectory(v, spec.Name, spec.DataDir)
	a := host.RestoreData{
		Program:  v.ToolPath(spec.Name, "etcdutl"),
		Snapshot: d.CopyPath(spec),
		Work:     view.RestoreWorkDir(d.Record, spec.DataDir),
		DataDir:  spec.DataDir,
		WALDir:   config.LogIn(spec.WALDir),
		Name:     v.MemberName(spec.Name),
		PeerURL:  v.PeerURL(spec.Name),
		Initial:  strings.Join(initial, ","),
		Token:    d.Record.Token,
		Bump:     view.RevisionBump(d.Record),
		Owner:    dataDir.Owner,
		Group:    dataDir.Group,
	}
	if spec.WALDir != "" {
		a.WALWork = view.RestoreWorkDir(d.Record, spec.WALDir)
	}
	return a
}

// DeleteWorkFiles returns the steps that delete the temporary files on the hosts.
func (d MemberData) DeleteWorkFiles(v view.View) (steps []plan.Step) {
	for _, spec := range guard.ReachableHosts(v) {
		for _, dir := range view.DataDirs(spec) {
			work := view.RestoreWorkDir(d.Record, dir)
			steps = append(steps, step.OnHost(plan.StepDeleteWorkDir, "delete the copy in "+work, spec.Name,
				host.Delete{Path: work}, guard.DirGone(spec.Name, work)))
		}
	}
	return steps
}

// IsInDir reports whether a path on a host is in a directory, by its name or behind symbolic links.
func IsInDir(v view.View, h, file, dir string) bool {
	return view.IsWithin(file, dir) || view.IsWithin(v.RealPath(h, file), v.RealPath(h, dir))
}

// ServesWithout requires that a member serves from data that is newer than that in a directory, and
// that neither its process nor its next start uses the directory.
func ServesWithout(h, dir string) plan.Safeguard {
	return plan.Safeguard{
		Name:      safeguard.MemberData,
		Show:      show.OnHost("ls -l /proc/%s/fd", show.PID()),
		WaitsUpTo: plan.Electing,
		Holds: func(v view.View) error {
			isInside := func(file string) bool {
				return IsInDir(v, h, file, dir) && !strings.Contains(file, host.AsidePrefix)
			}
			hasOpenFile := func(p host.Process) bool { return slices.ContainsFunc(p.Open, isInside) }
			in, s := view.InstallationOn(v, h), view.MemberStateOn(v, h)
			found := cmp.Or(view.NewerDataElsewhere(v, h, in.Next.Values), view.DataLossAtRestart(v, h))
			switch {
			case !s.Alive || s.Report.Leader == 0:
				found = "the member does not serve"
			case in.Problem != nil || slices.ContainsFunc(view.PathsInUse(v, h, in.Next.Values), isInside):
				found = "the member's next start may use " + dir
			case slices.ContainsFunc(v.HostOrZero(h).Facts.Processes[member.Program], hasOpenFile):
				found = "etcd has files open in " + dir
			case found == "":
				return nil
			}
			return &plan.Refusal{
				Host:   h,
				Found:  found,
				Needed: "a member that serves from its new directory",
				Hint:   StatusHint(),
			}
		},
	}
}
