package backup

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Restore builds a new cluster on the inventory's hosts from a snapshot.
//
// The cluster has a new token and so a new ID, which keeps old members from joining it.
// The old members are stopped and their data is set aside on every host before the new
// members start, together and from the same file. The revision is bumped far above any
// that the old cluster can have reached and is marked as compacted, so that clients that
// watch from an old revision have to read the keys again.
//
// Who may connect stays as it was before the disaster; see package logins.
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
	// Auth turns authentication on or off; nil to keep it as it was.
	Auth *bool
	// SnapshotUsers takes the users and roles from the snapshot, although a newer copy has them.
	SnapshotUsers bool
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
	if p.SnapshotUsers {
		s += " -snapshotUsers"
	}
	return s + procedure.FormatAuthFlag(p.Auth)
}

// Traits implements plan.HasTraits.
func (p Restore) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		IsDestructive: true,
		Awaits:        p.awaitsEarlierRun,
		Recovers:      true,
		Restores:      true,
		PausesPatroni: true,
		LostHosts:     func(v view.View) []string { return p.unfencedHosts(v, p.record(v)) },
		ChangesVoters: func(v view.View) bool {
			hasOtherHosts := len(p.droppedHosts(v)) > 0 || len(p.Snapshot.PeerURLs) != len(v.Wanted.Hosts)
			return hasOtherHosts || len(v.AddressChanges()) > 0
		},
	}
}

// Plan implements Procedure.
func (p Restore) Plan(v view.View) (plan.Plan, error) {
	if err := p.CheckSnapshot(); err != nil {
		return plan.Plan{}, err
	}
	if len(v.Wanted.Hosts) == 0 {
		return plan.Plan{}, procedure.RefuseEmptyGroup(v)
	}
	v = view.WithInstallations(v, member.Relocate)
	record := p.record(v)
	if record.Done && health.RestoredClusterServes(record, v) {
		return plan.OnlyWarning(v, p.alreadyRestoredWarning(record)), nil
	}
	if p.leftPostgresPaused(v, record) {
		return procedure.FinishRecovery{Command: p.String()}.RemainingPlan(v), nil
	}
	data := p.dataWithLogins(v, record)
	data = data.WithSeed(v, p.Snapshot.Auth || data.Access.IsOn())
	canPause := recovery.CanPause(p.Snapshot, true)
	endpoints := p.clientUpdates(v, record)
	forPostgres, forOthers := endpoints.SplitByPostgres()
	pl := plan.Plan{
		NoCluster: true,
		Stamp:     record.Stamp,
		Needs:     p.safeguards(v, data, canPause),
		Consent:   p.consent(v, record),
		Stages: slices.Concat(
			[]plan.Stage{beginRestore(record)},
			p.fenceStages(v, record),
			p.prepareStages(v, data),
			data.Stages(v, canPause),
			p.startStages(v, data),
			[]plan.Stage{procedure.Stage("update the endpoint lists", judgedAsRecorded(forOthers, record)...)},
		),
	}
	if pl.Consent == nil { // otherwise it would affect the old cluster's data, which must be kept
		pl.GiveUp = advice.Run(advice.TargetDestroyCluster)
	}
	plan.Warn(&pl, v, p.warnings(v, record, endpoints)...)
	announceAddresses(&pl, v)
	p.announceStranded(&pl, v, record)
	procedure.WarnOfStoppedPatronis(&pl, asRecorded(v, record))
	procedure.AnnouncePause(&pl, asRecorded(v, record), data)
	procedure.AddLogins(&pl, v, data.Access, true)
	p.addPostgresSteps(&pl, v, record, forPostgres)
	procedure.AddStages(&pl, finishRestore(v, data))
	return step.UnlessDone(pl, v), nil
}

// leftPostgresPaused reports whether an earlier run of this restore has left a scope paused, and its
// record no longer fits the members, as after the return of a host that has lost its data.
func (p Restore) leftPostgresPaused(v view.View, record view.Restoring) bool {
	begun := v.Admin.Restoring
	isSameRestore := begun != nil && begun.SHA256 == p.Snapshot.SHA256 && !begun.Done && !p.Again
	return isSameRestore && begun.Token != record.Token && procedure.AwaitsResume(v)
}

func (p Restore) data(note view.Restoring) procedure.MemberData {
	return procedure.MemberData{File: p.File, Snapshot: p.Snapshot, Record: note}
}

func (p Restore) dataWithLogins(v view.View, record view.Restoring) procedure.MemberData {
	data := p.data(record)
	data.Access = logins.Decide(asRecorded(v, record), logins.Request{
		Token:             record.Token,
		Auth:              p.Auth,
		ReplacesCluster:   true,
		WasTornDown:       v.Admin.ClusterID == 0 && v.Admin.RecordedLostAuth != nil,
		Snapshot:          p.Snapshot,
		Record:            record,
		UsersFromSnapshot: p.SnapshotUsers,
	})
	return data
}

// CheckSnapshot returns a Refusal if the file is not a valid snapshot.
func (p Restore) CheckSnapshot() error {
	if p.Problem == "" {
		return nil
	}
	return &plan.Refusal{
		Safeguard: safeguard.SnapshotSound,
		Found:     p.Problem,
		Hint:      advice.Say("use another snapshot, or another copy of this one"),
		Needed: "a complete snapshot saved by etcdrill or etcdctl, or a copy of member/snap/db; " +
			"either may be compressed with gzip",
		Show: advice.Shell(shell.Sprintf("ls -l %[1]s; etcdutl snapshot status %[1]s", p.File)),
	}
}

func (p Restore) warnings(v view.View, record view.Restoring, endpoints step.EndpointUpdate) []advice.Note {
	all := advice.NewNotes(lostWrites(record))
	if health.RestoredClusterServes(record, v) {
		all = append(all, advice.Notef("this run only finishes the restore that started %s: "+
			"the cluster is running, and data written since then is kept; "+
			"to restore the snapshot again and set that data aside: %s", formatUTC(record.Began), p.howToRepeat()))
	}
	return slices.Concat(all,
		p.unpackNotes(),
		[]advice.Note{{Advice: procedure.RestartHint(v)}},
		view.LayoutWarnings(v),
		procedure.CaExpiryWarnings(v),
		endpoints.Warnings(),
	)
}

// howToRepeat says how to restore the snapshot once more. With Again, this run has only resumed an
// interrupted one.
func (p Restore) howToRepeat() string {
	if p.Again {
		return "run the same command after this run"
	}
	return "-again"
}

func (p Restore) alreadyRestoredWarning(record view.Restoring) advice.Note {
	return advice.Notef("this snapshot has already been restored (started %s); "+
		"to restore it again and set aside everything written since: %s", formatUTC(record.Began), p.howToRepeat())
}

func formatUTC(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 MST") }

// consent returns the confirmation that describes what is lost, or nil if no data remains to
// be set aside. The code is the same in all runs of one restore.
func (p Restore) consent(v view.View, record view.Restoring) *plan.Consent {
	mayHaveOldData := func(h inventory.Host) bool {
		return guard.MayHaveEtcd(v, h.Name) && health.HasRestoredData(record, v, h)(v) != nil
	}
	if !slices.ContainsFunc(guard.ReachableHosts(v), mayHaveOldData) {
		return nil
	}
	s := p.Snapshot
	taken := "unknown: the snapshot has no .json record"
	if !s.Taken.IsZero() {
		taken = fmt.Sprintf("%s, from %s of cluster %s", formatUTC(s.Taken), s.From, view.ID(s.ClusterID))
	}
	c := plan.ConsentFor(v, "set aside the remaining data of this cluster, and restore a snapshot", p.String())
	c.Code = record.Code
	c.Show(
		"snapshot: "+p.File,
		"taken: "+taken,
		fmt.Sprintf("revision: %d, %d keys, %s, sha256 %s", s.Revision, s.Keys, textfmt.Bytes(s.Bytes),
			s.SHA256[:12]),
		"lost: "+lostWrites(record),
	)
	return c
}
