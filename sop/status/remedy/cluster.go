package remedy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file chooses which data survives when a majority has lost its hosts or its data.
// health.ClassifyOutage decides whether it has. If it has not, see recoverVoters in package diagnose.

// A recoveryWay fills in its commands and what they lose, and reports true. If it does not apply, it
// changes nothing and reports false.
type recoveryWay func(r remains, f *advice.Finding) bool

// RebuildCluster advises a new cluster from the best data that is left.
func RebuildCluster(v view.View) advice.Finding {
	// The first way that applies is recommended.
	ways := []recoveryWay{
		restoreRescuedSnapshot,
		restoreBestDatabase,
		rescueFromSurvivors,
		restoreLastBackup,
		salvageBackup,
		rebuildEmpty,
	}
	r := findRemains(v)
	f := describeLoss(r)
	for _, advise := range ways {
		if advise(r, &f) {
			break
		}
	}
	return f
}

// restoreRescuedSnapshot goes on with rescueFromSurvivors, if its snapshot is saved and no member has run
// since. The lost hosts were given up then, so it does not ask again.
func restoreRescuedSnapshot(r remains, f *advice.Finding) bool {
	if r.survivors == 0 || !r.hasCurrentRescue() {
		return false
	}
	f.Advise(advice.Say(""), f.Remedy().Afterwards())
	if len(r.gone) > 0 {
		f.Instruct("A host that does not answer may still run etcd: make sure that etcd is stopped on " +
			strings.Join(r.gone, ", ") + ", and never starts there again.")
	}
	f.Advise(f.Remedy().Losing(r.missingFromSurvivors()))
	f.Recommend(Restore(r.view, r.snapshot.Path)...)
	return true
}

// hasCurrentRescue reports whether the last snapshot is of the survivors, and none of them has written since.
func (r remains) hasCurrentRescue() bool {
	isRescue := r.snapshot != nil && r.snapshot.Survivor
	return isRescue && backup.UntouchedSince(r.view, r.snapshot.Taken)
}

// restoreBestDatabase saves and restores the best copy, if no member could start with it: it has no usable
// WAL, was set aside, or is only in the memory of a process.
func restoreBestDatabase(r remains, f *advice.Finding) bool {
	isOnlyInMemory := view.DataLossAtRestart(r.view, r.best.Host) != ""
	cannotStart := r.best.Kind == copies.Database || r.best.Kind == copies.SetAside || isOnlyInMemory
	if !cannotStart || r.survivorsMayHaveMore {
		return false
	}
	f.Message += "; the best copy is " + r.best.String()
	if r.snapshot != nil && !r.best.Verified {
		f.Message += "; if that database turns out to be damaged, " + r.snapshot.Path + " is the next best"
	}
	f.Advise(f.Remedy().Losing("writes that are not in that database, such as those in a WAL that etcd cannot replay"))
	f.Recommend(RestoreFrom(r.view, r.best, health.MajorityLost)...)
	return true
}

// rescueFromSurvivors saves and restores the longest log of the survivors, unless the last snapshot is
// known to be newer. It stops them first: a member that runs does not apply the end of its log, which may
// have been acknowledged.
func rescueFromSurvivors(r remains, f *advice.Finding) bool {
	snapshotIsNewer := r.best.Kind == copies.Snapshot && !r.survivorsMayHaveMore
	if r.survivors == 0 || snapshotIsNewer {
		return false
	}
	v, file := r.view, rescueFile(r.view, "survivors")
	givenUp := slices.Concat(r.lost, health.StrayHosts(v), onlyInMemory(v, guard.ReachableHostNames(v)))
	waivers := advice.WaiversPerHost(safeguard.Survivors, givenUp)
	if r.quorumHasLogs() && !health.TooManyMoved(v) {
		waivers = append(waivers, safeguard.DataQuorum)
	}
	rescue := advice.Run(advice.TargetSnapshot, file).With(advice.FlagSurvivors)
	rescue = rescue.WithWaivers(health.MajorityLost, waivers...)
	f.Advise(f.Remedy().Losing(r.missingFromSurvivors()))
	f.Recommend(slices.Concat(stopAll(v), []advice.Command{rescue}, Restore(v, file))...)
	return true
}

// restoreLastBackup restores the newest snapshot on the admin host, if that is the best copy.
func restoreLastBackup(r remains, f *advice.Finding) bool {
	if r.best.Kind != copies.Snapshot {
		return false
	}
	saved := r.view.Admin.Snapshot
	loses := fmt.Sprintf("every write after revision %d, which was saved at %s",
		saved.Revision, saved.Taken.UTC().Format(time.RFC3339))
	if older := usableCopies(r.onHosts); len(older) > 0 {
		loses += "; the data on " + strings.Join(hostsOfCopies(older), ", ") +
			" has no higher raft index and is set aside, with any writes of a later cluster that had the same ID"
	}
	if loss := r.view.Admin.LossBetweenBackups; loss != nil {
		loses += fmt.Sprintf("; also the keys that were lost before that backup. To get those back, restore %s instead, which has %d keys",
			loss.Before.Path, loss.Before.Keys)
	}
	f.Advise(f.Remedy().Losing(loses))
	f.Recommend(slices.Concat(stopAll(r.view), Restore(r.view, saved.Path))...)
	_, unfenced := hostsOutOfControl(r.view, saved.Path)
	unlisted := slices.DeleteFunc(unfenced, func(h string) bool { return slices.Contains(r.gone, h) })
	if len(unlisted) > 0 && f.Condition() != "" {
		f.Advise(f.Remedy().OnlyIf(f.Condition() + staysStopped(unlisted)))
	}
	return true
}

// salvageBackup restores a backup that was skipped only because it is compressed, or has no valid record.
func salvageBackup(r remains, f *advice.Finding) bool {
	for _, b := range r.view.Admin.SkippedBackups {
		if b.Salvage == "" {
			continue
		}
		f.Advise(f.Remedy().Losing("every write after " + b.Salvage + " was saved; check in the plan that it is of this cluster"))
		var setRecordAside []advice.Command
		if b.HasBadRecord {
			setRecordAside = append(setRecordAside, advice.Shell(shell.Join("mv", b.Path+".json", b.Path+".json.damaged")))
		}
		f.Recommend(slices.Concat(setRecordAside, stopAll(r.view), Restore(r.view, b.Salvage))...)
		return true
	}
	return false
}

// rebuildEmpty is the last resort: there is no survivor and no snapshot.
func rebuildEmpty(r remains, f *advice.Finding) bool {
	for _, b := range r.view.Admin.SkippedBackups {
		if b.IsGone {
			f.Instruct(fmt.Sprintf("There was a backup, %s, but %s. Find it, and run restore with that file. "+
				"Only if every backup is gone for good, rebuild the cluster as the page backup-restore.md describes.", b.Path, b.Why))
			return true
		}
	}
	f.Add("No snapshot is known here. If you have a backup, run restore with " +
		"that file. If the cluster was moved, correct the inventory.")
	const condition = "the data is gone for good, and there is no backup"
	f.Advise(f.Remedy().OnlyIf(condition).Losing("all data: the new cluster is empty"))
	f.Recommend(append(forgetGoneHosts(r.view), createEmptyCluster(r.view, len(r.gone) > 0, len(r.onHosts) > 0))...)
	return true
}

// remains are what is left of a cluster.
type remains struct {
	view      view.View
	gone      []string      // the hosts that answer neither SSH nor as a member
	lost      []string      // those, and the hosts whose member cannot start with its data
	survivors int           // the number of the other hosts
	onHosts   []copies.Copy // the data directories and running members, except those of another cluster
	snapshot  *view.Saved   // the newest one; nil if there is none, or if it is of another cluster
	// best is the usable copy with the longest log, on a host or among the backups; zero if there is none.
	best copies.Copy
	// survivorsMayHaveMore is set if there are survivors, and no host has a copy to compare a backup with.
	survivorsMayHaveMore bool
}

func findRemains(v view.View) remains {
	r := remains{view: v}
	for _, s := range v.MemberStates() {
		c, hasCopy := view.CopyOn(v, s.Host)
		if hasCopy && s.Data != view.DataForeign {
			r.onHosts = append(r.onHosts, c)
		}
		switch {
		case !s.Reachable && !s.Alive:
			r.gone = append(r.gone, s.Host)
			r.lost = append(r.lost, s.Host)
		case cannotStartWith(s, c):
			r.lost = append(r.lost, s.Host)
		default:
			r.survivors++
		}
	}
	if saved := v.Admin.Snapshot; saved != nil && saved.ClusterID == v.OwnClusterID() {
		r.snapshot = saved
	}
	backups := ownBackups(v)
	if len(usableCopies(r.onHosts)) > 0 { // what was set aside may have a history that was given up
		backups = slices.DeleteFunc(backups, func(c copies.Copy) bool { return c.Kind == copies.SetAside })
	} else {
		r.survivorsMayHaveMore = r.survivors > 0
	}
	r.best, _ = copies.Best(slices.Concat(r.onHosts, backups))
	return r
}

// cannotStartWith reports whether the copy on a host, which may be zero, does not bring its member back.
func cannotStartWith(s view.MemberState, c copies.Copy) bool {
	lacksWAL := s.Data == view.DataMissing || c.Kind == copies.Database
	isUnusable := c.Kind != copies.Running && !c.Usable()
	return lacksWAL || isUnusable || s.Data == view.DataForeign
}

func usableCopies(all []copies.Copy) []copies.Copy {
	return slices.DeleteFunc(slices.Clone(all), func(c copies.Copy) bool { return !c.Usable() })
}

// quorumHasLogs reports whether so many hosts have a WAL that snapshot would advise starting them instead.
func (r remains) quorumHasLogs() bool {
	withLog := slices.DeleteFunc(slices.Clone(r.onHosts), func(c copies.Copy) bool { return c.WALDamage != "" })
	size := min(r.view.ClusterSize(), len(r.view.Wanted.Hosts))
	return max(r.survivors, len(withLog)) >= view.Quorum(size)
}

// missingFromSurvivors says what a snapshot of the survivors lacks.
func (r remains) missingFromSurvivors() string {
	var losses []string
	if len(r.lost) > 0 {
		losses = append(losses, "writes that reached only "+strings.Join(r.lost, " and "))
	}
	if more := rules.UnconfirmedLoss(r.view); more != "" {
		losses = append(losses, more)
	}
	return cmp.Or(strings.Join(losses, "; also "), "nothing that the remaining members have")
}

// describeLoss returns a finding without a remedy. While a host or its data may come back, the remedy
// is only for the case that they do not.
func describeLoss(r remains) advice.Finding {
	f := advice.Finding{Message: "no quorum: " + health.VotersAnswering(r.view)}
	if len(r.lost) == 0 {
		f.Message, f.Cause = f.Message+", and the others cannot be started", advice.UnknownCause()
		return f
	}
	lost, gone := strings.Join(r.lost, ", "), strings.Join(r.gone, ", ")
	f.Message += ", and the host or the data of " + lost + " is missing or damaged"
	condition := "the data of " + lost + " is gone for good"
	var steps []string
	if gone != "" {
		steps = append(steps, "Bring "+gone+" back and run status again: etcd loses nothing then.")
		condition += staysStopped(r.gone)
	}
	mayBeElsewhere := func(s view.MemberState) bool { return health.DataMayBeElsewhere(r.view, s) }
	if elsewhere := r.view.MemberStatesWhere(mayBeElsewhere); len(elsewhere) > 0 {
		steps = append(steps, FindDataHint(r.view, elsewhere...))
	}
	if len(steps) > 0 {
		f.Cause = advice.UnknownCauseWith("a host that is down may come back, " +
			"and missing data may be on a disk that is not mounted or in another directory")
		f.Advise(advice.Say(strings.Join(steps, " ")), f.Remedy().OnlyIf(condition))
	}
	return f
}

// staysStopped continues the condition of a remedy that cannot stop etcd on some hosts.
func staysStopped(hosts []string) string {
	return ", and etcd on " + strings.Join(hosts, ", ") + " is stopped and never starts again"
}

// WithEmptyRebuild makes a restore one of two choices, if the cluster has only Patroni's keys.
// Patroni writes those again, so Pigsty recommends an empty cluster.
func WithEmptyRebuild(v view.View, f advice.Finding) advice.Finding {
	evidence := v.Admin.OnlyPatroniEvidence
	if evidence == "" || !advice.CallsAny(f.Commands(), advice.TargetRestore) {
		return f
	}
	create := createEmptyCluster(v, len(v.GoneHosts()) > 0, len(findRemains(v).onHosts) > 0)
	rebuild := slices.Concat(stopAll(v), forgetGoneHosts(v), []advice.Command{create})
	if r := predict.SequenceRefusal(v, rebuild); r != nil && r.Safeguard == safeguard.MovedAway {
		return f // the hosts are new, and a choice that is refused would hide the restore too
	}
	f.Message += "; " + evidence + " has only Patroni's keys"
	f.Advise(advice.Choices{{
		Keeps:    "etcd's keys, users and roles; the latest primary of each PostgreSQL cluster stays the primary",
		Loses:    f.Remedy().Loses,
		Commands: f.Commands(),
		OnlyIf:   f.Condition(),
	}, {
		Keeps:    "each latest primary, which writes Patroni's keys and its present configuration to an empty cluster",
		Loses:    "etcd's keys; its users and roles stay",
		Commands: rebuild,
		OnlyIf:   f.Condition(),
	}})
	f.Advise(advice.Do())
	return f
}
