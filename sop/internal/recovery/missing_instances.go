package recovery

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// After a restore, an instance that cannot be read keeps its scope paused. After a repair, etcd still has the
// keys from before the outage. They can show that this instance was a replica, or had a synchronous standby.

// decideWithoutExcused decides again, without the missing instances that need not be waited for.
func (r *Return) decideWithoutExcused(v view.View) {
	r.Paused = newPaused(v, r.Scope, r.withExcused(r.pause))
}

// SilentLastPrimary returns the silent instance that has led, if the chosen one has not.
func (p Paused) SilentLastPrimary() (Instance, bool) {
	if p.Primary.Host == "" || p.Primary.wroteItsWAL() || p.isLastPrimary(p.Primary) {
		return Instance{}, false
	}
	silent := filter(p.Instances, Instance.IsSilent)
	if len(silent) == 1 {
		return silent[0], true
	}
	return find(silent, func(i Instance) bool { return i.isUpstreamOf(p.Primary) })
}

// withExcused adds to the record of a pause the hosts that the chosen instance may lead without.
func (p Paused) withExcused(pause view.Pause) view.Pause {
	last, isSilent := p.SilentLastPrimary()
	pause.HadSyncStandby = isSilent && p.hasSynchronousCommitsOf(last)
	for _, i := range p.Instances {
		isCovered := pause.HadSyncStandby && i.IsSilent()
		if p.mayBeExcused(i) && (isCovered || p.isLastPrimary(p.Primary)) {
			pause.Excused = append(pause.Excused, i.Host)
		}
	}
	return pause
}

func (i Instance) isMissing() bool { return !i.hasReadableData() && !plan.IsHiddenError(i.Unread) }

// excusedHosts returns the hosts that the record excuses, and that have not come back with data. It adds those of the
// instances that an earlier run has excluded.
func (s Scope) excusedHosts(pause view.Pause) []string {
	hosts := slices.DeleteFunc(slices.Clone(pause.Excused), func(host string) bool {
		return slices.ContainsFunc(s.Instances, func(i Instance) bool {
			// A release without fences has excused a dead primary without the user's consent.
			needsConsent := pause.Leader != nil && i.isNamed(pause.Leader.Name) && !pause.HadSyncStandby
			return i.Host == host && (!s.mayBeExcused(i) || s.announcesMostWAL(i) || needsConsent)
		})
	})
	for _, i := range filter(s.Instances, Instance.IsExcluded) {
		hosts = append(hosts, i.Host)
	}
	return hosts
}

// announcesMostWAL reports whether the key of an instance shows a replica that is ahead of all others, as a demoted
// primary is. Its host is then silent only for the admin host. The key that a dead primary leaves has another role.
func (s Scope) announcesMostWAL(i Instance) bool {
	member, err := s.keys.Member(i.Name)
	if err != nil { // the key may say that
		return true
	}
	mayBeAsFar := func(other Instance) bool { return other.runsAsPrimary() || other.WAL.End >= member.Position }
	return member.Role == dcs.RoleReplica && !slices.ContainsFunc(s.Instances, mayBeAsFar)
}

// isLastPrimary reports whether the keys show that no instance has led after this one. Until they can be read,
// only the instance's own Patroni can show that.
func (s Scope) isLastPrimary(i Instance) bool {
	if len(s.keys) == 0 {
		return i.showsThatItLed()
	}
	if leader := s.keys.Leader(); leader != "" {
		return i.isNamed(leader)
	}
	position, isKnown := s.leaderPosition()
	return i.hasLed() && isKnown && i.WAL.End >= position && s.isOnLastTimeline(i)
}

func (s Scope) isOnLastTimeline(i Instance) bool {
	failovers, err := s.failovers()
	hasLeftIt := func(f view.Failover) bool { return f.Fork.From >= i.WAL.Timeline }
	return err == nil && i.WAL.SystemID == s.keys.SystemID() && !slices.ContainsFunc(failovers, hasLeftIt)
}

// leaderPosition returns the last position that a leader has written to etcd.
func (s Scope) leaderPosition() (position pgdata.LSN, isKnown bool) {
	status, err := s.keys.Status()
	return status.Position, err == nil && status.Position != 0
}

// hasSynchronousCommitsOf reports whether a readable instance has every commit that a silent primary has acknowledged
// in synchronous mode. The rule then chooses that instance, or one with more WAL.
func (p Paused) hasSynchronousCommitsOf(last Instance) bool {
	sync, invalidSync := p.keys.Sync()
	status, invalidStatus := p.keys.Status()
	if invalidSync != nil || invalidStatus != nil || !p.config().IsSynchronous() {
		return false
	}
	writer, isKnown := p.named(sync.Leader)
	isFromLastPrimary := writer.is(last) || (!isKnown && last.Name == "")
	lagsTooFar := status.Position > p.Primary.WAL.End+p.config().MaxLagOnFailover() // it may be on an older disk
	if !isFromLastPrimary || lagsTooFar || !p.isOnLastTimeline(p.Primary) {
		return false
	}
	isUnread := func(name string) bool {
		standby, _ := p.named(name)
		return !standby.isComparable()
	}
	return len(slices.DeleteFunc(sync.StandbyNames(), isUnread)) > sync.Quorum
}
