package step

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// WhyDonorExcluded says why the data on a host is not used; empty if it may be.
func WhyDonorExcluded(v view.View, name string) string {
	switch {
	case v.BadDonors[name] != "":
		return "no snapshot could be made of it"
	case slices.Contains(v.WaivedSafeguards, safeguard.OnHost(safeguard.Survivors, name)):
		return "waived"
	}
	return ""
}

// LogIsAhead reports whether a's log may hold committed entries that b's does not.
func LogIsAhead(a, b view.Survivor) bool {
	return a.Log.Last != b.Log.Last && datadir.Furthest(SurvivorLogs([]view.Survivor{b, a})) == 1
}

// HasNewerSurvivor reports whether another survivor is ahead of the one on a host, or has writes that it lacks.
func HasNewerSurvivor(v view.View, name string) bool {
	if len(WritesMissingOn(v, name)) > 0 {
		return true
	}
	all := v.Survivors()
	i := slices.IndexFunc(all, func(s view.Survivor) bool { return s.Host == name })
	return i >= 0 && slices.ContainsFunc(all, func(s view.Survivor) bool {
		return WhyDonorExcluded(v, s.Host) != "" && LogIsAhead(s, all[i])
	})
}

// WritesMissingOn returns the hosts that are known to have writes that the data on a host lacks.
// Equal logs do not rule that out: a database can lose writes that it counts as applied.
func WritesMissingOn(v view.View, name string) (found []view.RivalCopy) {
	own, _ := view.CopyOn(v, name)
	for _, r := range view.RivalCopies(v) {
		other, _ := view.CopyOn(v, r.Host)
		if verdict := copies.Compare(other, own); verdict.Unique && other.Cluster == own.Cluster {
			found = append(found, view.RivalCopy{Host: r.Host, Evidence: verdict.Why})
		}
	}
	return found
}

// SnapshotBefore returns the step that saves a snapshot before the first change of a
// procedure. It is skipped once that change is made. The snapshot is not taken from the hosts
// in not, or from a member with corrupt data.
func SnapshotBefore(made plan.Condition, v view.View, not ...string) plan.Step {
	var wrong []string // endpoints of corrupt members, including dead ones with a CORRUPT alarm
	for _, m := range v.Voters() {
		hasAlarm := slices.Contains(view.ActiveAlarms(v), view.Alarm{Member: m.ID, Kind: "CORRUPT"})
		if plan.IsDistrusted(v, v.HostOf(m)) || (hasAlarm && !v.Alive(m)) {
			wrong = append(wrong, v.LookOf(m.ID).Endpoint)
		}
	}
	from := ""
	if m, err := BestSnapshotSource(v, not...); err == nil {
		from = v.HostOf(m)
	}
	saved := func(v view.View) error {
		if s := v.Admin.Snapshot; s != nil && slices.Contains(wrong, s.From) {
			return errors.New("the newest snapshot was taken from a member with corrupt data")
		}
		return guard.SnapshotFresh(v)
	}
	return plan.Step{
		ID:       plan.StepSnapshot,
		Title:    "save a snapshot",
		Act:      plan.SaveSnapshot{From: from, Not: not},
		Until:    plan.AnyOf(made, saved),
		Patience: plan.Saving,
	}
}

// snapshotFits requires that the admin host has space for a snapshot. It may also be a member's
// host, and etcd exits if it cannot write its WAL.
func snapshotFits() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.SnapshotRoom, func(v view.View) error {
		size, _ := guard.EstimateCopy(v)
		need := size + guard.WALPreallocation
		if room := v.Admin.Room; room > 0 && room < need {
			return &plan.Refusal{
				Found: fmt.Sprintf("the admin host has %s free for a snapshot, and the database size is %s",
					textfmt.Bytes(room), textfmt.Bytes(size)),
				Needed: textfmt.Bytes(need) + ": the database size, " +
					"and two WAL segments for an etcd member that may run on the admin host",
				Hint: advice.Say("free disk space on the admin host, " +
					"for example by deleting old snapshots in .etcdrill/snapshots"),
			}
		}
		return nil
	}))
}

// SnapshotSources returns the voters that can provide a snapshot, best first. Followers come first, to
// avoid load on the leader, then the leader. Voters that do not follow the leader come last,
// because their data may be stale. After them come those that a CORRUPT alarm names. Hosts in not,
// and members that disagree with the majority, are excluded.
func SnapshotSources(v view.View, not ...string) []view.Member {
	leader, _ := v.Leader()
	rank := func(m view.Member) int {
		switch l := v.LookOf(m.ID); {
		case slices.Contains(view.ActiveAlarms(v), view.Alarm{Member: m.ID, Kind: "CORRUPT"}):
			return 3
		case leader.ID == 0 || l.Leader != leader.ID:
			return 2
		case m.ID == leader.ID:
			return 1
		}
		return 0
	}
	all := slices.DeleteFunc(v.LivingVoters(), func(m view.Member) bool {
		return slices.Contains(not, v.HostOf(m)) || plan.IsDistrusted(v, v.HostOf(m))
	})
	slices.SortStableFunc(all, func(a, b view.Member) int {
		if ra, rb := rank(a), rank(b); ra != rb || ra < 2 {
			return ra - rb
		}
		return cmp.Compare(v.LookOf(b.ID).Applied, v.LookOf(a.ID).Applied)
	})
	return all
}

// BestSnapshotSource returns the first of givers.
func BestSnapshotSource(v view.View, not ...string) (view.Member, error) {
	if all := SnapshotSources(v, not...); len(all) > 0 {
		return all[0], nil
	}
	return view.Member{}, errors.New("no voter answers")
}

// SurvivorLogs returns the Raft log of each survivor, in the same order.
func SurvivorLogs(all []view.Survivor) []view.RaftLog {
	var logs []view.RaftLog
	for _, s := range all {
		logs = append(logs, s.Log)
	}
	return logs
}
