package procedure

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// Restore builds a new cluster on the inventory's hosts from a snapshot.
//
// The cluster has a new token and so a new ID, which keeps old members from joining it.
// The old members are stopped and their data is set aside on every host before the new
// members start, together and from the same file. The revision is bumped far above any
// that the old cluster can have reached and is marked as compacted, so that clients that
// watch from an old revision have to read the keys again.
//
// Patroni comes back paused. Each PostgreSQL cluster is resumed once the instance with the newest
// data is its primary, and vip-manager is restarted. One that cannot be resumed makes the run fail.
//
// A record on the admin host lets a rerun resume with the same token. A member's data is
// restored atomically, so each host shows how far the restore got.
type Restore struct {
	File     string     // absolute path
	Snapshot view.Saved // result of the verification
	Problem  string     // why the snapshot cannot be used; empty if it can
	// Denied is why our user could not log in after the restore, which brings back the
	// snapshot's users and passwords; empty if it could.
	Denied string
	// Again repeats the restore of a snapshot that was already restored here.
	Again bool
	// Since is when this run began, or the interrupted run that it resumes.
	Since time.Time
	Token string // a new initial-cluster-token
	Stamp string // timestamp in the names of data that is set aside
}

// String implements Procedure.
func (p Restore) String() string {
	s := "restore " + p.File
	if p.Again {
		s += " -again"
	}
	return s
}

func (p Restore) traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{Recovers: true, Restores: true, PausesPatroni: true, ChangesVoters: func(v view.View) bool {
		return len(p.droppedHosts(v)) > 0 || len(p.Snapshot.PeerURLs) != len(v.Wanted.Hosts)
	}}
}

// Lossy implements Destructive.
func (p Restore) Lossy() {}

// Plan implements Procedure.
func (p Restore) Plan(v view.View) (plan.Plan, error) {
	if err := p.Unsound(); err != nil {
		return plan.Plan{}, err
	}
	if len(v.Wanted.Hosts) == 0 {
		return plan.Plan{}, plan.Refuse("inventory-sound", "", "add hosts to that group in the inventory", "group %s has no hosts", v.Wanted.Name)
	}
	v = view.WithInstallations(v, member.Cluster{Relocate: true})
	note := p.record(v)
	if note.Done && health.RestoredClusterServes(note, v) {
		return plan.Plan{Warnings: []string{fmt.Sprintf("this snapshot has already been restored (started %s); "+
			"to restore it again and set aside everything written since: -again", note.Began.UTC().Format("2006-01-02 15:04:05 MST"))}}, nil
	}
	data := p.data(note).withSeed(v, p.Snapshot.Auth)
	updates := p.clientUpdates(v, note)
	goesOn := ""
	if health.RestoredClusterServes(note, v) {
		goesOn = fmt.Sprintf("this run only finishes the restore that started %s: the cluster is running, "+
			"and data written since then is kept; to restore the snapshot again and set that data aside: -again", note.Began.UTC().Format("2006-01-02 15:04:05 MST"))
	}
	pl := plan.Plan{
		NoCluster: true,
		GiveUp:    "destroyCluster",
		Stamp:     note.Stamp,
		Needs: []plan.Safeguard{guard.InventoryValid(), guard.NotManagedByKubeadm(), p.sameCluster(note), guard.AllHostsReachable(), enoughHosts(), noClusterServes(note), p.oldMembersInInventory(note), guard.CredentialsValid(), p.canLogIn(), guard.ClocksAgree(),
			caForCreate(), versionsMatch(p.Snapshot), p.fitsQuota(note)},
		Warnings: slices.Concat([]string{observe.DescribeLostWrites(note)}, AsWarnings(goesOn), p.unpackNotes(), AsWarnings(restartHint(v)), view.LayoutWarnings(v), caExpiryWarnings(v), updates.Warnings()),
	}
	for _, h := range guard.ReachableHosts(v) {
		pl.Needs = append(pl.Needs, step.EtcdInstallable(h.Name), data.restorable(h.Name), p.roomToRestore(h.Name, note), portsFree(h.Name), guard.NoProxy(h.Name))
	}
	pl.Needs = append(pl.Needs, guard.CertificatesProvided(guard.ReachableHostNames(v)...), guard.CertNamesFree(guard.ReachableHostNames(v)...))
	pl.Needs = append(pl.Needs, step.RestoreSettingsSafeguards(note, v)...)
	if p.Snapshot.NoChecksum {
		pl.Needs = append([]plan.Safeguard{p.hasChecksum()}, pl.Needs...)
	}
	canPause := recovery.CanPause(p.Snapshot, true)
	if data.isSeeded {
		pl.Needs = append(pl.Needs, p.roomForCopy())
	}
	if data.isYetToBeSeeded(v) {
		pl.Needs = append(pl.Needs, canPause)
	}
	if data.lacksSeed(v) {
		pl.Needs = append(pl.Needs, sameDataForAll(data))
	}
	warnOfStoppedPatronis(&pl, v)
	if pl.Consent = p.consent(v, note); pl.Consent != nil {
		pl.GiveUp = "" // destroyCluster would affect the old cluster's data, which must be kept
	}
	announcePause(&pl, v, data)
	noted := note
	noted.Done, noted.Ended = true, v.Taken
	pl.Stages = slices.Concat(
		[]plan.Stage{{Title: "record which snapshot is being restored", Steps: []plan.Step{{ID: plan.StepBeginRestore, Title: "record which snapshot is being restored", Act: plan.NoteRestore{Restoring: note}, Until: restoreIsRecorded(note)}}}},
		p.fenceStages(v, note),
		p.prepareStages(v, data),
		data.stages(v, canPause),
		p.startStages(v, note),
	)
	forPostgres, forOthers := updates.SplitByPostgres()
	pl.Stages = append(pl.Stages, plan.Stage{Title: "update the endpoint lists", Steps: forOthers})
	resume := step.ResumeScopes(v, view.ExpectedClusterID(v, note.Token), p.Snapshot)
	addPostgresStage(&pl, resume, step.ReconnectPostgres(v, note.Token), forPostgres...)
	finish := plan.Step{ID: plan.StepFinishRestore, Title: "record that the restore is complete", Act: plan.NoteRestore{Restoring: noted}, Until: restoreIsRecorded(noted)}
	pl.Stages = append(pl.Stages, plan.Stage{Title: "clean up", Steps: append(data.deleteWorkFiles(v), finish)})
	return step.UnlessDone(pl, v), nil
}

func (p Restore) data(note view.Restoring) memberData {
	return memberData{file: p.File, snapshot: p.Snapshot, record: note}
}

// mustBeginAgain reports whether an unfinished restore has data in which Patroni is not paused, as an
// earlier release made it. That data cannot be corrected on some members only.
func (p Restore) mustBeginAgain(v view.View, begun view.Restoring) bool {
	isInUse := begun.Done || health.RestoredClusterServes(begun, v)
	return !isInUse && begun.Token != p.Token && p.data(begun).lacksSeed(v)
}

// AsWarnings returns s as a list of warnings, or nil if s is empty.
func AsWarnings(s string) []string {
	if s == "" {
		return nil
	}
	return []string{s}
}

// restartHint returns a hint if no member responds but a quorum of the members still have their
// data. The cluster then only has to be started, not restored or created again.
func restartHint(v view.View) string {
	if v.Exists() {
		return ""
	}
	at := map[uint64][]string{}
	for _, h := range guard.ReachableHosts(v) {
		hv, _ := v.Host(h.Name)
		if _, err := view.InstallationOn(v, hv.Name).Configured(); err != nil || hv.Facts.Units[view.UnitName(v, h.Name)].Active == "active" {
			continue // it cannot be started, or may be serving but unreachable from here
		}
		if who, err := view.Identify(view.WALHead(hv.Facts, h)); err == nil {
			at[who.Cluster] = append(at[who.Cluster], h.Name)
		}
	}
	for _, hosts := range at {
		if len(hosts) >= view.Quorum(len(v.Wanted.Hosts)) {
			return fmt.Sprintf("the members on %s have their data and form a quorum, so starting them brings the cluster back: "+
				"systemctl enable --now --no-block %s; if one does not start, see: journalctl -u %s",
				strings.Join(hosts, ", "), view.UnitName(v, view.AnyHost), view.UnitName(v, view.AnyHost))
		}
	}
	return ""
}

// movedClusterHint returns a hint that the recorded cluster may be on other hosts, if none of the
// inventory's hosts has it.
func movedClusterHint(v view.View) string {
	if v.Admin.ClusterID == 0 || v.Exists() || len(guard.HostsWithEtcd(v)) > 0 {
		return ""
	}
	return "cluster " + view.ID(v.Admin.ClusterID) + " is recorded for this inventory but is not on these hosts: " +
		"add the hosts of its current members to the inventory"
}

// Unsound returns a Refusal if the file is not a valid snapshot.
func (p Restore) Unsound() error {
	if p.Problem == "" {
		return nil
	}
	r := plan.Refuse("snapshot-sound", "", "use another snapshot, or another copy of this one", "%s", p.Problem)
	r.Show = shell.Sprintf("ls -l %s; etcdutl snapshot status %s", p.File, p.File)
	r.Needed = "a complete snapshot saved by etcdrill or etcdctl, or a copy of member/snap/db; either may be compressed with gzip"
	return r
}

// record returns the record of this restore. If the run resumes an earlier restore, it returns
// the existing record.
func (p Restore) record(v view.View) view.Restoring {
	if r := v.Admin.Restoring; r != nil && r.SHA256 == p.Snapshot.SHA256 && health.RestoreMatchesHosts(*r, v) && !p.mustBeginAgain(v, *r) && !(p.Again && (r.Done || !r.Again && health.RestoredClusterServes(*r, v)) && observe.RestoreLastActive(*r).Before(p.Since.Truncate(time.Second))) {
		return *r
	}
	own := OwnClusterIDs(v)
	note := view.Restoring{SHA256: p.Snapshot.SHA256, Revision: p.Snapshot.Revision, Taken: p.Snapshot.Taken, Token: p.Token, Stamp: p.Stamp, Began: p.Since, Again: p.Again, Former: own}
	// The snapshot contains all surviving data only if no other cluster has replaced that one
	// since, and the data has not been written to again.
	note.Survivor = p.Snapshot.Survivor && !p.Snapshot.Behind && UntouchedSince(v, p.Snapshot.Taken) && !slices.ContainsFunc(append(view.PresentClusters(v), v.Admin.ClusterID), func(id uint64) bool { return id != 0 && id != p.Snapshot.ClusterID })
	note.Newest, note.Where = newestRevision(v)
	seen := note.Newest
	if r := v.Admin.Restoring; r != nil { // no member may be left to report the revisions since that restore
		raised := r.Revision + observe.RevisionBump(*r)
		seen = max(seen, raised+observe.Bump-1)
		if note.Newest >= raised {
			note.Skipped = max(0, raised-max(r.Revision, note.Revision)) + max(0, r.Revision-note.Revision)/observe.Bump*observe.Bump // earlier restores bumped the revision too
		}
	}
	note.Bump = observe.Bump * (1 + max(0, seen-note.Revision)/observe.Bump)
	if id := p.Snapshot.ClusterID; id != 0 && !slices.Contains(own, id) {
		note.Former = append(slices.Clone(own), id)
	}
	step.RecordRestoreSettings(&note, v)
	note.Code = plan.ConsentFor(v, "", p.String()).Code
	if r := v.Admin.Restoring; r != nil && r.SHA256 == note.SHA256 && p.mustBeginAgain(v, *r) && !health.MayHaveStarted(*r, v) {
		note.Code = r.Code // nothing more is lost than was confirmed
	}
	return note
}

// consent returns the confirmation that describes what is lost, or nil if no data remains to
// be set aside. The code is the same in all runs of one restore.
func (p Restore) consent(v view.View, note view.Restoring) *plan.Consent {
	if !slices.ContainsFunc(guard.ReachableHosts(v), func(h inventory.Host) bool {
		return guard.MayHaveEtcd(v, h.Name) && health.HasRestoredData(note, v, h)(v) != nil
	}) {
		return nil
	}
	c := plan.ConsentFor(v, "set aside the remaining data of this cluster, and restore a snapshot", p.String())
	c.Code = note.Code
	s := p.Snapshot
	taken := "unknown: the snapshot has no .json record"
	if !s.Taken.IsZero() {
		taken = fmt.Sprintf("%s, from %s of cluster %s", s.Taken.UTC().Format("2006-01-02 15:04:05 MST"), s.From, view.ID(s.ClusterID))
	}
	c.Shown = append(c.Shown, "snapshot: "+p.File, "taken: "+taken, fmt.Sprintf("revision: %d, %d keys, %s, sha256 %s", s.Revision, s.Keys, view.Bytes(s.Bytes), s.SHA256[:12]), "lost: "+observe.DescribeLostWrites(note))
	return c
}
