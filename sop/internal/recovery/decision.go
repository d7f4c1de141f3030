package recovery

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Decision says which instance of a paused scope leads, and what speaks against that.
type Decision struct {
	// Primary is that instance. It is zero if no instance can lead. In a standby cluster, it is only
	// the instance whose Patroni has to run, because Patroni elects the leader there.
	Primary Instance
	// Doubts are the instances that may have rows which Primary lacks. It leads once all are given up.
	Doubts []Doubt
	// ConfigDoubt says why the dynamic configuration may be outdated.
	ConfigDoubt string

	newlyDiverged []view.DivergedInstance
}

// A standing is what the keys, the record of the pause and the waivers say about an instance.
type standing struct {
	isGivenUp     bool
	isLastPrimary bool // when etcd was lost
	isConfirmed   bool // as the last primary, so no instance was promoted after it
	isElected     bool // the key "failover" names it
	isSnapshot    bool // it stands for the position in the snapshot
	hasSource     bool // it is in a standby cluster, so all its WAL comes from another cluster
	hasReturned   bool // it was missing when the scope was paused, and has not been started since
	ledInSnapshot bool
	// hasLedItsTimeline is set if it was the primary of the timeline that it is on, whatever it is now.
	hasLedItsTimeline bool
	// ownSlots are the replication slots of a primary that Patroni would not create on another one.
	ownSlots []string
	// diverged is what was recorded when it was seen to differ from another instance; zero if nothing was.
	diverged view.DivergedInstance
	// wasAheadOfPrimary is what the records of release 6 have in place of that.
	wasAheadOfPrimary bool
	// abandonedAt is where an earlier failover has left its timeline; zero if none has.
	abandonedAt pgdata.LSN
}

// Decide applies the rule to a scope. It is a pure function of the state of the instances, so it can
// be repeated after each step, and in a later run.
func Decide(s Scope, pause view.Pause, waived []string) Decision {
	s.Instances = s.withStandings(pause, waived)
	d := Decision{newlyDiverged: newlyDiverged(s.Instances)}
	if candidates := filter(s.Instances, s.isCandidate); len(candidates) > 0 {
		d.Primary, d.Doubts = choose(candidates, slices.Concat(s.Instances, s.snapshotInstance(pause, waived)))
	}
	d.ConfigDoubt = s.configDoubt(pause, d.Primary)
	return d
}

// withStandings returns the instances with their standings. Waivers for all that could lead do not say
// which one to keep, so none of those is given up then.
func (s Scope) withStandings(pause view.Pause, waived []string) []Instance {
	isKept := func(i Instance) bool { return !isWaived(waived, i.Host) }
	keepsOne := slices.ContainsFunc(filter(s.Instances, s.canLead), isKept)
	all := slices.Clone(s.Instances)
	for n, i := range all {
		all[n].standing = s.standingOf(i, pause, waived)
		if !keepsOne && s.canLead(i) {
			all[n].standing.isGivenUp = false
		}
	}
	return all
}

// canLead reports whether Patroni could make an instance the leader, whatever its WAL is.
func (s Scope) canLead(i Instance) bool { return i.hasData() && s.hindranceOf(i) == "" }

// isCandidate reports whether an instance leads if it has the WAL of all others.
func (s Scope) isCandidate(i Instance) bool {
	if !s.canLead(i) {
		return false
	}
	return !i.standing.isGivenUp || i.isFitDespiteWaiver()
}

// configDoubt says why the dynamic configuration may be outdated, or returns "".
func (s Scope) configDoubt(pause view.Pause, primary Instance) string {
	if pause.ConfigDoubt != "" {
		return pause.ConfigDoubt
	}
	mayHaveLed := []Instance{primary}
	if s.config().IsStandbyCluster() { // any of them may have been promoted
		mayHaveLed = s.Instances
	}
	wasUnread := func(i Instance) bool { return slices.Contains(pause.MayHaveNewerConfig, i.Host) }
	if i, found := find(mayHaveLed, wasUnread); found {
		return fmt.Sprintf("it is that of another instance, because the copy of %s could not be read", i)
	}
	return ""
}

// isFitDespiteWaiver reports whether an instance that is given up still leads if it has the most WAL:
// it serves, or the waiver was given while it was missing. Any other may be one that cannot start.
func (i Instance) isFitDespiteWaiver() bool {
	if i.Answers() {
		return i.Runs() || i.standing.hasReturned
	}
	return i.runsAsPrimary()
}

func (s Scope) standingOf(i Instance, pause view.Pause, waived []string) standing {
	st := standing{
		isGivenUp:     isWaived(waived, i.Host),
		isLastPrimary: i.isNamed(pause.Primary),
		isConfirmed:   i.isNamed(pause.Primary) && pause.Confirmed,
		isElected:     s.asksToPromote(i),
		hasSource:     s.config().IsStandbyCluster() && !i.IsPrimary(),
		hasReturned:   slices.Contains(pause.Missing, i.Host),
		ledInSnapshot: pause.Leader != nil && i.isNamed(pause.Leader.Name),
		diverged:      recordedDivergence(pause, i),
		abandonedAt:   i.abandonedAt(pause),
	}
	if !st.hasSource {
		ledInSnapshotsTimeline := st.ledInSnapshot && pause.Leader.WAL.Timeline == i.WAL.Timeline
		st.hasLedItsTimeline = st.isLastPrimary || ledInSnapshotsTimeline
	}
	if i.wroteItsWAL() {
		st.ownSlots = slices.DeleteFunc(s.withoutTemporarySlots(i.Data.Slots), s.config().IsPermanentSlot)
	}
	primary := pause.Writer[i.Host].WAL
	st.wasAheadOfPrimary = primary.Timeline == i.WAL.Timeline && primary.End < i.WAL.End
	return st
}

// isNamed is false for an empty name, which stands for nobody.
func (i Instance) isNamed(name string) bool { return name != "" && name == i.Name }

// abandonedAt returns where a failover in the snapshot has left the timeline of an instance, or zero.
// Somebody may have gone back to that timeline since. Its later rows count again then.
func (i Instance) abandonedAt(pause view.Pause) (at pgdata.LSN) {
	if i.isNamed(pause.Primary) {
		return 0
	}
	for _, f := range pause.Failovers {
		isOnOldTimeline := f.SystemID == i.WAL.SystemID && f.Fork.From == i.WAL.Timeline
		mayHaveWrittenSince := f.Time.IsZero() || i.lastWrite().After(f.Time)
		if isOnOldTimeline && !mayHaveWrittenSince {
			at = f.Fork.At
		}
	}
	return at
}

// snapshotInstance returns the position in the snapshot as one more instance, if it has one. The
// waiver for the instance that had this position covers it, and so does one for the scope.
func (s Scope) snapshotInstance(pause view.Pause, waived []string) []Instance {
	if pause.Leader == nil {
		return nil
	}
	i := Instance{Host: s.Name(), Name: pause.Leader.Name, WAL: pause.Leader.WAL}
	i.Data.HasData, i.Data.InRecovery = true, true
	if had, found := s.named(i.Name); found && isWaived(waived, had.Host) {
		i.Host = had.Host
	}
	i.standing = standing{
		isSnapshot: true,
		isGivenUp:  isWaived(waived, i.Host),
		hasSource:  s.config().IsStandbyCluster(),
	}
	return []Instance{i}
}

// hindranceOf says what keeps an instance with data from leading whatever its WAL is, or returns "".
func (s Scope) hindranceOf(i Instance) hindrance {
	isStandbyCluster := s.config().IsStandbyCluster()
	needsPromotion := !isStandbyCluster && !i.IsPrimary()
	switch {
	case i.Unread != nil:
		return patroniFileIsUnusable
	case i.IsExcluded():
		return wasExcluded
	case i.isDisabled:
		return patroniIsDisabled
	case i.PatroniIsOff() && i.Config.Unit == "":
		return patroniHasNoUnit
	case isStandbyCluster && i.IsPrimary():
		return primaryInStandbyCluster
	case needsPromotion && !i.mayBePromoted():
		return tagsForbidPromotion
	}
	return ""
}

// asksToPromote reports whether the key "failover" is known to name an instance.
func (s Scope) asksToPromote(i Instance) bool {
	request, err := s.keys.Failover()
	return err == nil && i.isNamed(request.Candidate)
}

func isWaived(waived []string, host string) bool {
	forHost := safeguard.OnHost(safeguard.PostgresLeader, host)
	return slices.Contains(waived, safeguard.PostgresLeader) || slices.Contains(waived, forHost)
}
