package recovery

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// After a restore, an instance that cannot be read keeps its scope paused. After a repair, etcd still has the
// keys from before the outage. They can show that this instance was a replica, or that Patroni would fail over.

// excuseMissing decides again, without the missing instances that need not be waited for.
func (r *Return) excuseMissing(v view.View) {
	if last, found := r.silentLastPrimary(); found {
		r.GivesUp = last.Host
		r.Risk = fmt.Sprintf("%s cannot be read, and may have been the last primary. If Patroni's settings allow a "+
			"failover, a replica is promoted, and the rows that only %s has are lost", last, last.Host)
	}
	r.decideWithoutExcused(v)
}

func (r *Return) decideWithoutExcused(v view.View) {
	pause := r.pause
	pause.Excused = r.excusable(r.GivesUp)
	r.Paused = newPaused(v, r.Scope, pause)
}

// warnOfSilentReplica names a Patroni that cannot be stopped, and that would hear of no instance with more WAL.
func (r *Return) warnOfSilentReplica(v view.View) {
	silent, found := find(r.Instances, Instance.isSilent)
	reportsPosition := r.Primary.Runs() && !r.mustBeHeld(r.Primary)
	if !found || AcceptsWrites(v) || reportsPosition || !r.Primary.wroteItsWAL() {
		return
	}
	r.Risk = fmt.Sprintf("%s cannot be read. If a Patroni runs there, it may promote its replica as soon as etcd "+
		"is back, and the rows that only %s has are lost", silent, r.Primary)
}

// silentLastPrimary returns the silent instance that has led, if the chosen one has not.
func (p Paused) silentLastPrimary() (Instance, bool) {
	if p.Primary.Host == "" || p.Primary.wroteItsWAL() || p.isLastPrimary(p.Primary) {
		return Instance{}, false
	}
	silent := filter(p.Instances, Instance.isSilent)
	if len(silent) == 1 {
		return silent[0], true
	}
	return find(silent, func(i Instance) bool { return i.isUpstreamOf(p.Primary) })
}

// excusable returns the hosts that the chosen instance may lead without. The loss of givesUp was announced.
func (p Paused) excusable(givesUp string) (hosts []string) {
	for _, i := range p.Instances {
		isGivenUp := i.Host == givesUp && p.allowsFailover(p.Primary)
		if p.mayBeExcused(i) && (isGivenUp || p.isLastPrimary(p.Primary)) {
			hosts = append(hosts, i.Host)
		}
	}
	return hosts
}

func (i Instance) isMissing() bool { return !i.hasReadableData() && !plan.IsHiddenError(i.Unread) }

// excusedHosts returns the hosts that the record excuses, and that have not come back with data.
func (s Scope) excusedHosts(pause view.Pause) []string {
	return slices.DeleteFunc(slices.Clone(pause.Excused), func(host string) bool {
		return slices.ContainsFunc(s.Instances, func(i Instance) bool {
			return i.Host == host && (!s.mayBeExcused(i) || s.announcesMostWAL(i))
		})
	})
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

// allowsFailover applies Patroni's own limits, which the promotion of a paused instance would pass by. Until
// the keys can be read, the scope is not paused, so Patroni applies them itself.
func (s Scope) allowsFailover(i Instance) bool {
	if len(s.keys) == 0 {
		return true
	}
	status, invalidStatus := s.keys.Status()
	_, invalidConfig := s.keys.Config()
	if invalidStatus != nil || invalidConfig != nil {
		return false
	}
	lagsTooFar := status.Position > i.WAL.End+s.config().MaxLagOnFailover()
	if lagsTooFar || !s.isOnLastTimeline(i) {
		return false
	}
	return !s.config().IsSynchronous() || s.hasAllSyncStandbys()
}

// hasAllSyncStandbys reports whether there were synchronous standbys, and the rule can compare each of them.
func (s Scope) hasAllSyncStandbys() bool {
	sync, err := s.keys.Sync()
	isUnread := func(name string) bool {
		standby, _ := s.named(name)
		return !standby.hasReadableData()
	}
	return err == nil && len(sync.StandbyNames()) > 0 && !slices.ContainsFunc(sync.StandbyNames(), isUnread)
}
