package engine

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// setAsideNotes says where a plan's steps have put data, as far as v shows it.
func setAsideNotes(p plan.Plan, v view.View) []string {
	var notes []string
	for _, s := range p.Steps() {
		on, _ := s.Act.(plan.On)
		a, ok := on.Act.(host.SetAside)
		if !ok {
			continue
		}
		for _, aside := range view.SetAsideIn(v, on.Host, a.Path) {
			if path.Base(aside.Path) == host.AsidePrefix+a.Stamp && aside.Bytes > 0 {
				notes = append(notes, setAsideNote(on.Host, aside.Path))
			}
		}
	}
	if len(notes) > 0 && view.IsPigstySite(v) {
		notes = append(notes, "Pigsty's etcd-rm.yml deletes the data directory, "+
			"including what was set aside in it. To keep that data, copy it elsewhere first.")
	}
	return notes
}

func setAsideNote(name, at string) string { return fmt.Sprintf("Data set aside on %s: %s", name, at) }

// oldCopyNotes names the copies that a rollout has left in the directories from which it moved the data.
func oldCopyNotes(p plan.Plan, v view.View, named []string) (notes []string) {
	for _, s := range p.Steps() {
		if s.ID != plan.StepFinishRollout {
			continue
		}
		for _, c := range view.OldCopiesOn(v, s.Host) {
			switch note := setAsideNote(s.Host, c.Path); {
			case slices.Contains(named, note):
			case view.RolloutOn(v, s.Host).IsEarlierData(c.Path):
				notes = append(notes, note)
			default:
				notes = append(notes, fmt.Sprintf("Old copy, which the member does not need, on %s: %s", s.Host, c.Path))
			}
		}
	}
	return notes
}

// unrestorableNotes warns if a plan has saved a snapshot that restore will reject.
func unrestorableNotes(p plan.Plan, v view.View) []string {
	saved := v.Admin.Snapshot
	if saved == nil || p.Empty() || len(plan.PendingSteps(p, v)) > 0 {
		return nil
	}
	err := snapshotfile.CheckRestorable(*saved)
	if err == nil {
		return nil
	}
	return []string{fmt.Sprintf("Warning: restore will reject %s: %v. Save another snapshot after a client has written a key.", saved.Path, err)}
}

// keptPauseNotes names the PostgreSQL clusters that serve under a user's pause, if the run has read their keys.
func keptPauseNotes(v view.View) (notes []string) {
	for _, s := range recovery.LiveScopes(v) {
		if s.IsPausedByUser() && health.PostgresState(v, s.Cluster(v)).Leader != "" {
			notes = append(notes, "Warning: "+s.Name()+" is still paused, because etcdrill ends only its own pause. "+
				"Until you resume Patroni, there is no failover, and no replica is started.")
		}
	}
	return notes
}

// stoppedClusterNotes name the PostgreSQL clusters that startCluster has left as stopCluster found them.
func stoppedClusterNotes(p plan.Procedure, v view.View) (notes []string) {
	for _, s := range recovery.PausedScopes(v) {
		if s.StaysStopped() && !traitsOf(p).StopsCluster {
			notes = append(notes, fmt.Sprintf("%s was stopped before stopCluster, and stays stopped and paused. "+
				"To use it again, start its Patronis, and run%s", s.Name(), plan.CommandLine(v, advice.Run(s.ResumedBy()))))
		}
	}
	return notes
}

// keptSlotNotes name the slots in ignore_slots of the scopes that a repair has resumed. Its plan could not, because
// only the keys show which slots belong to members.
func keptSlotNotes(pl plan.Plan, v view.View) (notes []string) {
	resumed := resumedPrefixes(pl)
	for _, s := range recovery.LiveScopes(v) {
		if !resumed[s.Prefix] || len(s.Instances) == 0 {
			continue
		}
		for _, warning := range step.KeptSlotWarnings(v, s.Name(), s.LeaderFirst()[0], view.LiveKeysOf(v, s.Prefix)["config"]) {
			if !slices.Contains(plan.FollowUpWarnings(pl), warning) {
				notes = append(notes, "Warning: "+warning)
			}
		}
	}
	return notes
}

// ClosingNotes are the facts that the last lines of a run must not leave out, whether
// or not it reached its goal. v is the last observation.
func ClosingNotes(p plan.Procedure, pl plan.Plan, v view.View) []string {
	notes := setAsideNotes(pl, v)
	notes = append(notes, oldCopyNotes(pl, v, notes)...)
	notes = slices.Concat(notes, keptPauseNotes(v), stoppedClusterNotes(p, v), keptSlotNotes(pl, v))
	if traitsOf(p).OnlySaves {
		notes = append(notes, unrestorableNotes(pl, v)...)
	}
	if traitsOf(p).CreatesWithoutAuth {
		if notice := step.AuthOffNotice(v); notice != "" {
			notes = append(notes, fmt.Sprintf("Warning: %s. To turn it on, run%s", notice,
				plan.CommandLine(v, advice.Run(advice.TargetEnableAuth))))
		}
	}
	return notes
}

// FollowUps say what is left to the user after a plan was carried out. v is the last observation.
func FollowUps(p plan.Procedure, pl plan.Plan, v view.View) []string {
	if pl.Empty() {
		return nil // its warnings were the last lines
	}
	return slices.Concat(plan.FollowUpWarnings(pl), traitsOf(p).NextPhase(v))
}

// withDisabledUnitWarning names the members that a plan leaves running, and that would not start after a reboot.
func withDisabledUnitWarning(pl plan.Plan, v view.View) plan.Plan {
	if pl.Empty() || pl.ReadOnly || pl.NoCluster {
		return pl
	}
	disabled := view.MemberStatesWhere(v, func(s view.MemberState) bool {
		setsUnit := func(step plan.Step) bool {
			return step.Host == s.Host && (step.ID == plan.StepEnableUnit || step.ID == plan.StepDisableUnit)
		}
		return s.Alive && s.Unit.Enabled == "disabled" && !slices.ContainsFunc(pl.Steps(), setsUnit)
	})
	if hosts := view.JoinHosts(disabled); hosts != "" {
		plan.WarnOfFollowUp(&pl, fmt.Sprintf("etcd's unit is disabled on %s, and will not start after a reboot; "+
			"to enable it, run%s", hosts,
			plan.CommandLine(v, advice.Run(advice.TargetStartMember, hosts))))
	}
	return pl
}

// slowFsync is etcd's recommended limit for the 99th percentile of WAL fsync
// (op-guide/hardware, "disks").
const slowFsync = 10 * time.Millisecond

// SlowDiskWarnings reports the voters whose WAL fsync is slow, all in one warning.
func SlowDiskWarnings(v view.View) []string {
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
	return []string{fmt.Sprintf("slow disk on %s: etcd recommends less than %v for the 99th percentile of WAL fsync",
		strings.Join(all, ", "), slowFsync)}
}
