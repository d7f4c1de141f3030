package runnotes

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A dataOnHost is a directory with a member's data.
type dataOnHost struct{ host, path string }

// setAsideBy returns where a plan's steps have put data, as far as v shows it.
func setAsideBy(p plan.Plan, v view.View) (all []dataOnHost) {
	for _, e := range plan.EffectsIn[plan.EmptiesDir](p.Steps(), v) {
		for _, aside := range v.SetAsideIn(e.Host, e.Path) {
			if path.Base(aside.Path) == host.AsidePrefix+e.AsideStamp && aside.Bytes > 0 {
				all = append(all, dataOnHost{e.Host, aside.Path})
			}
		}
	}
	return all
}

func setAsideNotes(p plan.Plan, v view.View) (notes []advice.Note) {
	for _, data := range setAsideBy(p, v) {
		notes = append(notes, setAsideNote(data.host, data.path))
	}
	if len(notes) > 0 && v.IsPigstySite() {
		notes = append(notes, advice.NewNote("Pigsty's etcd-rm.yml would delete that data. To keep it, copy it elsewhere."))
	}
	return notes
}

func setAsideNote(name, at string) advice.Note {
	return advice.NoteOn(name, "Data set aside on %s: %s", name, at)
}

// oldCopyNotes names the copies that a rollout has left in the directories from which it moved the data.
func oldCopyNotes(p plan.Plan, v view.View) (notes []advice.Note) {
	setAside := setAsideBy(p, v)
	for _, s := range p.Steps() {
		if s.ID != plan.StepFinishRollout {
			continue
		}
		for _, c := range view.OldCopiesOn(v, s.Host) {
			note := advice.NoteOn(s.Host, "Old copy, which the member does not need, on %s: %s", s.Host, c.Path)
			wasSetAside := slices.Contains(setAside, dataOnHost{s.Host, c.Path})
			if wasSetAside || v.RolloutOn(s.Host).IsEarlierData(c.Path) {
				note = setAsideNote(s.Host, c.Path)
			}
			notes = append(notes, note)
		}
	}
	return notes
}

// UnrestorableNotes warns if a plan has saved a snapshot that restore will reject.
func UnrestorableNotes(p plan.Plan, v view.View) []advice.Note {
	saved := v.Admin.Snapshot
	if saved == nil || p.Empty() || len(p.PendingSteps(v)) > 0 {
		return nil
	}
	err := snapshotfile.CheckRestorable(*saved)
	if err == nil {
		return nil
	}
	return []advice.Note{advice.Notef("Warning: restore will reject %s: %v", saved.Path, err).
		Advise(". Save another snapshot after a client has written a key.")}
}

// keptPauseNotes names the PostgreSQL clusters that serve under a user's pause, if the run has read their keys.
func keptPauseNotes(v view.View) (notes []advice.Note) {
	for _, s := range recovery.LiveScopes(v) {
		if s.IsPausedByUser() && health.PostgresState(v, s.Cluster(v)).Leader != "" {
			notes = append(notes, advice.Notef("Warning: %s is still paused, because etcdrill ends only its own pause. "+
				"Until you resume Patroni, there is no failover, and no replica is started.", s.Name()).In(s.Name()))
		}
	}
	return notes
}

// stoppedClusterNotes name the PostgreSQL clusters that startCluster has left as stopCluster found them.
func stoppedClusterNotes(p plan.Procedure, v view.View) (notes []advice.Note) {
	for _, s := range recovery.PausedScopes(v) {
		if s.StaysStopped() && !plan.TraitsOf(p).StopsCluster {
			stopped := advice.Notef("%s was stopped before stopCluster, "+
				"and stays stopped and paused", s.Name()).In(s.Name())
			notes = append(notes, stopped.Advise(". To use it again, "+
				"start its Patronis, and run %s", advice.Run(s.ResumedBy())))
		}
	}
	return notes
}

// keptSlotNotes name the slots in ignore_slots of the scopes that a repair has resumed. Its plan could not, because
// only the keys show which slots belong to members.
func keptSlotNotes(pl plan.Plan, v view.View) (notes []advice.Note) {
	resumed := ResumedPrefixes(pl, v)
	for _, s := range recovery.LiveScopes(v) {
		if !resumed[s.Prefix] || len(s.Instances) == 0 {
			continue
		}
		config := v.LiveKeysOf(s.Prefix)["config"]
		for _, warning := range step.KeptSlotWarnings(s.Name(), s.LeaderFirst()[0], config) {
			if !slices.ContainsFunc(pl.FollowUps(), warning.SaysTheSame) {
				warning.Details = "Warning: " + warning.Details
				notes = append(notes, warning)
			}
		}
	}
	return notes
}

// ClosingNotes are the facts that the last lines of a run must not leave out, whether
// or not it reached its goal. v is the last observation.
func ClosingNotes(p plan.Procedure, pl plan.Plan, v view.View) []advice.Note {
	notes := slices.Concat(
		setAsideNotes(pl, v),
		oldCopyNotes(pl, v),
		keptPauseNotes(v),
		stoppedClusterNotes(p, v),
		keptSlotNotes(pl, v),
	)
	if plan.TraitsOf(p).OnlySaves {
		notes = append(notes, UnrestorableNotes(pl, v)...)
	}
	if plan.TraitsOf(p).CreatesWithoutAuth {
		if notice := step.AuthOffNotice(v); notice != "" {
			notes = append(notes, advice.NewNote("Warning: "+notice).
				Advise(". To turn it on, run %s", advice.Run(advice.TargetEnableAuth)))
		}
	}
	return notes
}

// FollowUps say what is left to the user after a plan was carried out. v is the last observation.
func FollowUps(p plan.Procedure, pl plan.Plan, v view.View) []advice.Note {
	if pl.Empty() {
		return nil // its warnings were the last lines
	}
	return slices.Concat(pl.FollowUps(), plan.TraitsOf(p).NextPhase(v))
}

// slowFsync is etcd's recommended limit for the 99th percentile of WAL fsync
// (op-guide/hardware, "disks").
const slowFsync = 10 * time.Millisecond

// SlowDiskWarnings reports the voters whose WAL fsync is slow, all in one warning.
func SlowDiskWarnings(v view.View) []advice.Note {
	var all []string
	for _, m := range v.LivingVoters() {
		if l := v.LookOf(m.ID); l.Fsync > slowFsync {
			all = append(all, fmt.Sprintf("%s (above %v)", v.HostOf(m), l.Fsync))
		}
	}
	if len(all) == 0 {
		return nil
	}
	slices.Sort(all)
	return []advice.Note{advice.Notef("slow disk on %s: etcd recommends less than %v for the 99th percentile of WAL fsync",
		strings.Join(all, ", "), slowFsync)}
}
