package recovery

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// When etcd elects a leader, the leader key from before the outage gets its whole TTL again. While that key exists,
// no replica is promoted, and the Patroni that it names takes the lead by itself. So a repair of a lost quorum
// usually has only to renew the key's lease. This file decides when that is enough, and for how long.

// CrashRecoveryTime is how long a run waits for PostgreSQL to start.
const CrashRecoveryTime = 10 * time.Minute

// withoutPause returns the precaution that needs neither a stop nor a pause, if there is one.
func (r Return) withoutPause(v view.View, repair Repair) (_ Return, exists bool) {
	r.excuseMissing(v)
	open := slices.DeleteFunc(slices.Clone(r.Doubts), func(d Doubt) bool { return !d.needsRule() })
	isRealDoubt := func(d Doubt) bool { return !r.isProvenReplica(v, d) }
	switch {
	case len(r.Held()) > 0, r.Primary.Host == "":
		return r, false
	case slices.ContainsFunc(open, isRealDoubt), slices.ContainsFunc(r.Instances, Instance.MayRunAsPrimary):
		return r, false
	case len(open) == 0 && r.anyMayLead(): // otherwise the leader key has to confirm the choice
		r.Precaution = LeaveToPatroni
	case r.canKeepKey(v, repair):
		r.Precaution = KeepKey
	default:
		return r, false
	}
	return r, true
}

// needsRule is false for a silent host and for an excused one. The leader key shows whether those have led.
func (d Doubt) needsRule() bool {
	isUnreadable := d.isMissing() || d.isUnmeasuredStandby() || d.standing.isSnapshot
	isExcused := isUnreadable && d.standing.isGivenUp
	return !d.isSilent() && !isExcused
}

// anyMayLead reports whether no promotion loses a row or a slot. A silent replica may lag, and its Patroni may run.
func (r Return) anyMayLead() bool {
	mayLag := func(i Instance) bool { return i.isBeingCopied() || (i.isSilent() && i.Host != r.GivesUp) }
	return len(r.lagging()) == 0 && !slices.ContainsFunc(r.Instances, mayLag)
}

// lagging returns the readable instances that lack something of the chosen one.
func (p Paused) lagging() []Instance {
	return filter(p.Instances, func(i Instance) bool {
		return i.hasReadableData() && whyNotContained(i, p.Primary) != isContained
	})
}

// canKeepKey reports whether the leader key will outlast the repair, as far as that can be seen before it.
func (r Return) canKeepKey(v view.View, repair Repair) bool {
	// Such an instance has led, or its Patroni has seen that nobody does.
	followsNobody := func(i Instance) bool { return !i.PatroniIsOff() && i.Data.Upstream == "" }
	holder, isKnown := r.knownKeyHolder(v)
	switch {
	case repair.MayEndLockout, len(v.Alarms()) > 0, mayExpireLeases(v):
		return false
	case !r.Primary.hasLed() && r.GivesUp == "", slices.ContainsFunc(r.lagging(), followsNobody):
		return false
	case r.Primary.isStopping, r.knownConfig(v).FailsOverAtOnce(): // its Patroni deletes the key then
		return false
	}
	return !isKnown || r.expects(holder)
}

// mayExpireLeases reports whether a member may lead while the run sees no quorum. A leader that hangs expires its
// leases as soon as it runs again, and one that rejects the admin host does so all the time.
func mayExpireLeases(v view.View) bool {
	return !v.Linear && slices.ContainsFunc(view.MemberStates(v), func(s view.MemberState) bool {
		hasStarted := s.Unit.Runs() && s.Unit.Active != "activating"
		hangs := hasStarted && !s.Report.Answers() && !s.ReportsOnlyNoLeader()
		return hangs || s.Report.Leader != 0
	})
}

func (s Scope) knownKeyHolder(v view.View) (name string, isKnown bool) {
	if len(s.keys) > 0 {
		return s.keys.Leader(), true
	}
	name, isKnown = view.ExtrasOf(&v).SurvivingLeaderKeys[s.Prefix]
	return name, isKnown
}

// expects reports whether the leader key names the chosen instance, or else the silent last primary.
func (r Return) expects(holder string) bool {
	if r.GivesUp == "" || r.Primary.isNamed(holder) {
		return r.Primary.isNamed(holder)
	}
	i, isKnown := r.named(holder)
	return holder != "" && (!isKnown || i.isSilent())
}

func (i Instance) hasLed() bool { return i.wroteItsWAL() || i.wasDemoted() }

// StartsPatroni reports whether the repair starts the Patroni of the chosen instance, without a pause.
func (r Return) StartsPatroni() bool {
	isNeeded := r.Precaution == KeepKey || (r.Precaution == LeaveToPatroni && r.Primary.hasLed())
	return isNeeded && r.Primary.PatroniIsOff()
}

// CheckNotOvertaken returns an error if the leader key names a replica that lacks rows of the chosen instance.
func (r Return) CheckNotOvertaken(keys dcs.Keys) error {
	for _, i := range r.lagging() {
		if i.isNamed(keys.Leader()) && !i.PatroniIsOff() {
			return fmt.Errorf("%s has taken the leader key of %s, although it lacks rows that %s has. "+
				"Patroni may rewind that instance. To save those rows, stop its Patroni, and copy %s on %s",
				i, r.Name(), r.Primary, r.Primary.Config.DataDir, r.Primary.Host)
		}
	}
	return nil
}

// CheckHasPrimary returns an error until an instance leads. One that is out of reach counts if a replica streams.
func (s Scope) CheckHasPrimary() error {
	holder, _ := s.named(s.keys.Leader())
	isOutOfSight := !holder.Answers() && holder.State().Activity == activity.Unknown
	switch {
	case s.keys.Leader() == "":
		return fmt.Errorf("no Patroni of %s has taken the leader key", s.Name())
	case holder.State().Leads(), isOutOfSight && slices.ContainsFunc(s.Instances, Instance.Streams):
		return nil
	}
	return fmt.Errorf("%s holds the leader key of %s, but does not run as the primary", s.keys.Leader(), s.Name())
}

// A KeyVerdict says what to do next about a leader key.
type KeyVerdict int

const (
	// RenewKey goes on keeping it.
	RenewKey KeyVerdict = iota
	// ReleaseKey leaves it to Patroni.
	ReleaseKey
	// PauseNow keeps it only until a pause is stored.
	PauseNow
	// IsPaused means that a pause has taken its place.
	IsPaused
)

// A KeyWatch follows one scope from the return of the quorum until its leader key need not be kept any more.
type KeyWatch struct {
	Return
	ttl, limit          time.Duration
	began, lastProgress time.Time
	position            int64 // that a chosen replica has last reported
}

// WatchKey returns the KeyWatch of a scope whose precaution is KeepKey in this View.
func (s Scope) WatchKey(v view.View) *KeyWatch {
	r := Return{Paused: Live{Scope: s}.Choice(v), Precaution: KeepKey}
	r.excuseMissing(v)
	timing := s.Timing(v)
	return &KeyWatch{Return: r, ttl: timing.TTL, limit: timing.reconnectTime()}
}

// CurrentStatus returns the key "status" with the position of the chosen instance, or "" if that would change no
// failover. Patroni measures maximum_lag_on_failover against that position. The one in etcd is from before the
// outage, so a replica could pass that lacks all rows written since, if the chosen instance fails to start.
func (w *KeyWatch) CurrentStatus(keys dcs.Keys) string {
	stored := Scope{keys: keys}
	position, isKnown := stored.leaderPosition()
	passesWrongly := func(i Instance) bool {
		reach := i.WAL.End + stored.config().MaxLagOnFailover()
		return position <= reach && reach < w.Primary.WAL.End
	}
	if !isKnown || !w.expects(keys.Leader()) || !slices.ContainsFunc(w.lagging(), passesWrongly) {
		return ""
	}
	return dcs.ParseConfig([]byte(keys["status"])).With("optime", fmt.Sprint(uint64(w.Primary.WAL.End))).String()
}

// A PatroniReport is what the Patroni of the chosen instance says. It is zero if it does not answer.
type PatroniReport struct {
	Status   dcs.Report
	HoldsKey bool // etcd cannot show that, because a Patroni that kept running goes on with the same lease
}

// ReportOf reads a PatroniReport from the pages /patroni and /leader.
func (w *KeyWatch) ReportOf(v view.View, h view.HostView) (report PatroniReport) {
	config := w.Primary.Config
	report.Status, _ = view.InstanceStatus(v, h, config) // it stays zero then
	report.HoldsKey = h.Facts.HTTP[view.InstanceURL(v, h, config, "leader")].Status == http.StatusOK
	return report
}

// Judge decides from the present keys of the scope, and gives the reason.
func (w *KeyWatch) Judge(keys dcs.Keys, report PatroniReport, now time.Time) (KeyVerdict, string) {
	if w.began.IsZero() {
		w.began = now
		w.lastProgress = now
	}
	holder := keys.Leader()
	chosen := Instance{Status: report.Status}
	isHolder := w.Primary.isNamed(holder)
	if w.makesProgress(chosen, isHolder && report.HoldsKey) {
		w.lastProgress = now
	}
	isOverdue := now.Sub(w.began) > CrashRecoveryTime
	hasAllWAL := chosen.Runs() && chosen.Status.Written >= int64(w.Primary.WAL.End)
	switch {
	case Scope{keys: keys}.config().IsPaused():
		return IsPaused, ""
	case !keys.ArePatronis(), isHolder && chosen.serves():
		return ReleaseKey, ""
	case holder == "":
		return PauseNow, "its leader key is gone"
	case !w.expects(holder):
		return PauseNow, "its leader key names " + holder
	case w.mayPromoteWrongly(keys, now):
		return PauseNow, "a switchover or a failover is pending"
	case !isHolder && hasAllWAL && chosen.seesLeaderKey():
		return ReleaseKey, ""
	case isHolder && isOverdue && report.HoldsKey: // a pause would make it drop the key
		return ReleaseKey, ""
	case isOverdue, now.Sub(w.lastProgress) > w.limit:
		return PauseNow, fmt.Sprintf("Patroni of %s has not reached etcd and started its instance within %v", w.Primary, w.limit)
	case !chosen.Answers():
		return RenewKey, fmt.Sprintf("Patroni of %s does not answer yet", w.Primary)
	}
	return RenewKey, fmt.Sprintf("%s is not ready yet; it is %s", w.Primary, chosen.State().Describe())
}

// makesProgress is true while the last primary renews its key, and while a replica starts or replays its WAL.
func (w *KeyWatch) makesProgress(chosen Instance, holdsKey bool) bool {
	hasMoved := chosen.Status.Written != w.position
	w.position = chosen.Status.Written
	if w.GivesUp == "" || holdsKey {
		return holdsKey
	}
	return chosen.seesLeaderKey() && (hasMoved || chosen.State().Activity == activity.Starting)
}
