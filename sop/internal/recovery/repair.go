package recovery

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A repair gives Patroni back the etcd that it had, with its old keys. In a scope without a primary, the first
// Patroni that reaches etcd may then be promoted. It asks only the Patronis that answer, and measures its lag
// against a position from before the outage. This file decides what a repair has to do about that.

// A Repair is a run that may give Patroni its etcd back.
type Repair struct {
	// Target is the name of its command.
	Target string
	// LetsIn is set if it has a change left after which a Patroni may reach etcd.
	LetsIn bool
	// GrantsAccess is set if that change is a login or a permission. A Patroni can keep its key alive without them.
	GrantsAccess bool
	// MayEndLockout is also set if it is a certificate. A leader key expires while its Patroni is locked out.
	MayEndLockout bool
}

// A Precaution is what a repair does so that no instance is promoted that lacks rows.
type Precaution int

const (
	// NoPrecaution leaves the scope to Patroni.
	NoPrecaution Precaution = iota
	// OnlyWarn leaves it to Patroni although that has a risk, because a stop has a greater one.
	OnlyWarn
	// PauseFirst pauses the scope before the repair, and resumes it by the rule.
	PauseFirst
	// HoldFirst stops Patronis before the repair, because etcd cannot store a pause. The pause follows the repair.
	HoldFirst
	// OnlyResume ends the pause of an earlier run.
	OnlyResume
	// OnlyRelease starts the Patronis that an earlier run has stopped.
	OnlyRelease
	// LeaveToPatroni only waits for a primary, because any instance may lead.
	LeaveToPatroni
	// KeepKey renews the lease of the leader key until the chosen instance is ready.
	KeepKey
	// KeepPause stores the pause that pausePatroni could not store, and leaves it to startCluster.
	KeepPause
)

// A Return says how one scope gets its primary back.
type Return struct {
	// Paused is the scope as if it were paused now.
	Paused
	Precaution Precaution
	// Hold has the instances whose Patronis are stopped before the repair, and kept from starting.
	Hold []Instance
	// GivesUp is the silent host of the last primary, if a replica may take over without it.
	GivesUp string
	// Risk says which rows may be lost; empty if none.
	Risk string
}

// Resumes reports whether the repair ends with the rule, and with the end of a pause.
func (r Return) Resumes() bool {
	return r.Precaution == PauseFirst || r.Precaution == HoldFirst || r.Precaution == OnlyResume
}

// AcceptsWrites reports whether etcd can store a pause, or a leader key.
func AcceptsWrites(v view.View) bool { return v.Linear && len(v.Alarms()) == 0 }

// MayNeedPrecaution reports whether a scope has no leader and a Patroni that may run, or a Patroni that a run has
// stopped. It needs neither keys nor data directories.
func MayNeedPrecaution(v view.View) bool {
	site := readSite(v)
	hasSilentHost := slices.ContainsFunc(site.unplaced, Instance.isSilent)
	for _, instances := range site.byPrefix {
		s := Scope{Instances: instances}
		isLeaderless := (s.hasPatroniOn() || hasSilentHost) && !s.hasServingLeader()
		if isLeaderless || len(s.Held()) > 0 {
			return true
		}
	}
	return false
}

// Returns decides for each scope in use. The View must have the data directories.
func Returns(v view.View, repair Repair) (all []Return) {
	for _, s := range ScopesInUse(v) {
		all = append(all, s.returnAfter(v, repair))
	}
	return all
}

func (s Scope) returnAfter(v view.View, repair Repair) Return {
	r := Return{Paused: Live{Scope: s}.Choice(v)}
	paused, isPaused := PausedScope(v, s.Prefix)
	isUnfinished := repair.finishes(paused.pause.By) || slices.ContainsFunc(s.Instances, repair.finishesHold)
	canGoOn := isUnfinished && AcceptsWrites(v)
	hasHolds := len(s.Held()) > 0
	if repair.findsKeyToKeep(v, s) {
		if again, exists := r.withoutPause(v, repair); exists && s.whyUnmanageable() == "" {
			return again
		}
	}
	keepsWaiting := r.AwaitedOnRequest() != "" && !repair.finishes(string(advice.TargetPausePatroni))
	if keepsWaiting && repair.findsPauseToStore(v, s) {
		canGoOn = true
	}
	switch {
	case !repair.LetsIn && !canGoOn:
	case isPaused && isUnfinished:
		r.Paused = paused
		r.Precaution = OnlyResume
	case s.hasServingLeader(), s.isKnownToBePaused(v):
		// A primary in failsafe mode is demoted as soon as the Patroni of a replica stops.
		if hasHolds {
			r.Precaution = OnlyRelease
		}
	case !hasHolds && !s.canLoseRows(v, repair):
		r.warnOfSilentReplica(v)
	case s.whyUnmanageable() != "":
		r.Precaution = OnlyWarn
		r.Risk = s.whyUnmanageable() + ". So Patroni is left alone, and may promote an instance that lacks rows"
		if hasHolds {
			r.Precaution = OnlyRelease
		}
	case keepsWaiting:
		r.keepPause(v)
	case AcceptsWrites(v):
		r.Precaution = PauseFirst
		r.excuseMissing(v)
	default:
		if fast, exists := r.withoutPause(v, repair); exists {
			return fast
		}
		r.excuseMissing(v)
		r.warnOfSilentReplica(v)
		toHold := Scope{Instances: filter(r.Instances, r.mustBeHeld)}
		if hasHolds || toHold.hasPatroniOn() {
			r.Precaution = HoldFirst
			r.holdUnlessCopying(toHold.Instances)
		}
	}
	return r
}

// StartsMembers reports whether a target is one with which a user ends a loss of the quorum.
func StartsMembers(target string) bool {
	starters := []advice.TargetName{advice.TargetStartMember, advice.TargetRepairMember, advice.TargetStartCluster}
	return slices.Contains(starters, advice.TargetName(target))
}

// findsKeyToKeep reports whether the leader key names an instance that does not lead, as after a killed run of
// a command that starts members.
func (r Repair) findsKeyToKeep(v view.View, s Scope) bool {
	if !StartsMembers(r.Target) || !AcceptsWrites(v) {
		return false
	}
	isLeftToItself := len(s.Instances) < 2 || s.config().IsPaused() || s.config().IsStandbyCluster()
	return s.keys.Leader() != "" && s.hasPatroniOn() && !s.hasServingLeader() && !isLeftToItself
}

// finishes reports whether the repair goes on with what a run of some target has begun. The pause that a
// user has asked for lasts until startCluster.
func (r Repair) finishes(target string) bool {
	switch {
	case target == "":
		return false
	case r.Target == string(advice.TargetStartCluster):
		return true
	case target == string(advice.TargetPausePatroni):
		return false
	}
	return r.LetsIn || r.Target == target
}

func (r Repair) finishesHold(i Instance) bool { return r.finishes(i.HeldBy) }

// HasBegun reports whether a run of a target has left a pause or a stopped Patroni behind.
func HasBegun(v view.View, target string) bool {
	repair := Repair{Target: target}
	pauses, _ := view.PausedScopes(v)
	isItsPause := func(p view.PausedScope) bool { return repair.finishes(p.By) }
	return slices.ContainsFunc(pauses, isItsPause) || slices.ContainsFunc(HeldInstances(v), repair.finishesHold)
}

// HeldInstances returns the instances whose Patronis a run has stopped, or was about to stop.
func HeldInstances(v view.View) (all []Instance) {
	for _, h := range v.Hosts {
		for _, c := range view.HostExtrasOf(&h).FoundClients {
			if view.HeldBy(h, c.Unit) != "" {
				all = append(all, ReadInstance(v, h, c.Patroni(h.Facts)))
			}
		}
	}
	return all
}

// Held returns those of one scope.
func (s Scope) Held() []Instance {
	return filter(s.Instances, func(i Instance) bool { return i.HeldBy != "" })
}

func (s Scope) hasPatroniOn() bool {
	return slices.ContainsFunc(s.Instances, func(i Instance) bool { return !i.PatroniIsOff() })
}

func (s Scope) hasServingLeader() bool { return slices.ContainsFunc(s.Instances, Instance.serves) }

func (i Instance) serves() bool { return i.State().LeadsUnderPatroni() }

// HasLeaderKey reports whether a leader runs, and the leader key names it.
func (s Scope) HasLeaderKey() bool {
	leader, _ := s.named(s.keys.Leader())
	return leader.serves()
}

// knownConfig is the key "config", or else the newest copy of it.
func (s Scope) knownConfig(v view.View) dcs.Config {
	if config := s.config(); config != nil {
		return config
	}
	config, _ := s.presentConfig(v, v.Taken)
	return config
}

func (s Scope) isKnownToBePaused(v view.View) bool {
	contradicts := func(i Instance) bool { return i.Answers() && !i.Status.Paused }
	if s.config() == nil && slices.ContainsFunc(s.Instances, contradicts) {
		return false
	}
	return s.knownConfig(v).IsPaused()
}

// canLoseRows reports whether a Patroni waits for etcd, and another instance may have rows that its own lacks.
// A standby cluster gets all its rows from its source.
func (s Scope) canLoseRows(v view.View, repair Repair) bool {
	if len(s.Instances) < 2 || s.knownConfig(v).IsStandbyCluster() {
		return false
	}
	hasRows := slices.ContainsFunc(s.Instances, Instance.hasData)
	return hasRows && slices.ContainsFunc(s.Instances, func(i Instance) bool {
		mayBePromoted := i.hasData() || i.isBeingCopied()
		return s.getsEtcdBack(v, repair, i) && mayBePromoted && !s.hasOtherDatabase(i)
	})
}

// hasOtherDatabase reports whether Patroni refuses an instance because of its system identifier.
func (s Scope) hasOtherDatabase(i Instance) bool {
	wanted := s.keys.SystemID()
	return wanted != "" && i.WAL.SystemID != "" && i.WAL.SystemID != wanted
}

// getsEtcdBack reports whether a running Patroni may lack etcd now, and may find no leader after the repair.
func (s Scope) getsEtcdBack(v view.View, repair Repair, i Instance) bool {
	if i.PatroniIsOff() {
		return false
	}
	leader, _ := s.named(s.keys.Leader())
	hasLiveLeader := !leader.PatroniIsOff() && s.UsesEtcd(v, leader)
	return repair.GrantsAccess || (!hasLiveLeader && !s.UsesEtcd(v, i))
}

// GivesEtcdBack reports whether the repair does that for any Patroni. It needs the keys, and no data directory.
func (r Repair) GivesEtcdBack(v view.View) bool {
	return slices.ContainsFunc(ScopesInUse(v), func(s Scope) bool {
		waits := func(i Instance) bool {
			mayWaitUnseen := i.isSilent() && !AcceptsWrites(v)
			return i.HeldBy != "" || mayWaitUnseen || s.getsEtcdBack(v, r, i)
		}
		isUnfinished := r.findsKeyToKeep(v, s) || r.findsPauseToStore(v, s)
		return isUnfinished || (r.LetsIn && slices.ContainsFunc(s.Instances, waits))
	})
}

// UsesEtcd reports whether a Patroni keeps its key alive, and does not report that it has lost etcd.
func (s Scope) UsesEtcd(v view.View, i Instance) bool {
	if !s.keys.HasMember(i.Name) || !AcceptsWrites(v) {
		return false
	}
	missesLeaderKey := s.keys.Leader() != "" && i.Status.Unlocked
	return !missesLeaderKey && s.hasReadEtcdRecently(v, i)
}

func (s Scope) hasReadEtcdRecently(v view.View, i Instance) bool {
	return i.Status.Fresh(view.HostOrZero(v, i.Host).Facts.Clock, leaderTTL(s.config()))
}

// whyUnmanageable says why a stop could demote a primary, or why etcdrill could not end a pause; or returns "".
func (s Scope) whyUnmanageable() string {
	if i, found := find(s.Instances, Instance.hasUsedV2API); found {
		return fmt.Sprintf("%s uses the v2 API, so etcdrill cannot pause it", i)
	}
	if len(s.keys) == 0 && !slices.ContainsFunc(filter(s.Instances, Instance.hasData), listsMember) {
		return "its files name no member, so it may use another etcd"
	}
	isOutOfReach := func(i Instance) bool { return !i.PatroniIsOff() && !i.isNotListening }
	i, found := find(s.Instances, isOutOfReach)
	if found && !slices.ContainsFunc(s.Instances, Instance.Answers) && len(s.Held()) == 0 {
		return fmt.Sprintf("etcdrill cannot use the REST API of %s", i)
	}
	return s.WhyPrimaryMayServe()
}

// WhyPrimaryMayServe names a sign of a primary under a live Patroni, or returns "". While there is one, no Patroni
// of the scope may be stopped. A primary that reports a pause does not count, because nothing demotes it.
func (s Scope) WhyPrimaryMayServe() string {
	inFailsafeMode := slices.ContainsFunc(s.Instances, func(i Instance) bool { return i.Status.Failsafe })
	missesLeader := slices.ContainsFunc(s.Instances, func(i Instance) bool { return i.Status.Unlocked })
	for _, i := range s.Instances {
		// A Patroni manages nothing before it opens its REST API. A closed port alone may be a wrong address.
		waitsForEtcd := i.isNotListening && missesLeader && !inFailsafeMode && !i.isNamed(s.keys.Leader())
		switch {
		case i.Status.Paused, i.PatroniIsOff(), waitsForEtcd:
		case i.serves():
			return fmt.Sprintf("%s runs as the leader", i)
		case i.MayRunAsPrimary():
			return fmt.Sprintf("%s may run as the primary, and its Patroni does not report that", i)
		}
	}
	silent, found := find(s.Instances, Instance.isSilent)
	hasUnknownLeader := inFailsafeMode && !slices.ContainsFunc(s.Instances, Instance.wroteItsWAL)
	if found && (hasUnknownLeader || slices.ContainsFunc(s.Instances, s.streamsFromUnknown)) {
		return fmt.Sprintf("%s cannot be read, and a replica still hears from a primary", silent)
	}
	return ""
}

// MayRunAsPrimary is true for a primary that accepts writes, soon will, or may. Its Patroni need not answer.
func (i Instance) MayRunAsPrimary() bool {
	return i.IsPrimary() && i.State().Writes != activity.AcceptsNoWrites
}

// MayLead is also true for the running leader of a standby cluster.
func (i Instance) MayLead() bool { return i.serves() || i.MayRunAsPrimary() }

// isSilent is true if the host of an instance does not answer, or is not in the inventory.
func (i Instance) isSilent() bool {
	return errors.Is(i.Unread, errSilent) || errors.Is(i.Unread, errNotFound)
}

func (s Scope) streamsFromUnknown(replica Instance) bool {
	isSource := func(i Instance) bool { return i.feeds(replica) || i.isUpstreamOf(replica) }
	return replica.Streams() && !slices.ContainsFunc(filter(s.Instances, Instance.isUp), isSource)
}

func (i Instance) isUpstreamOf(replica Instance) bool {
	if replica.Data.Upstream == "" {
		return false
	}
	return i.Host == replica.upstreamHost || slices.Contains([]string{i.Host, i.advertisedHost()}, replica.Data.Upstream)
}

// mustBeHeld spares the chosen instance if nothing speaks against it, and every primary that may run. A Patroni
// that is stopped already is held too if a reboot would start it.
func (r Return) mustBeHeld(i Instance) bool {
	if r.IsChosen(i) || i.MayRunAsPrimary() {
		return false
	}
	startsAtBoot := i.Config.Unit != "" && !i.isDisabled
	return !i.PatroniIsOff() || startsAtBoot
}

// isBeingCopied is true for an instance that has no usable data now, and may become a replica at any moment.
func (i Instance) isBeingCopied() bool { return i.State().ReplacesData() }

// holdUnlessCopying leaves a Patroni running whose stop would destroy something, because etcd cannot wait for the end
// of a copy. A repair stores its pause right after the quorum. PauseOnRequest stores none, so it spares no Patroni.
func (r *Return) holdUnlessCopying(instances []Instance) {
	for _, i := range instances {
		if i.PatroniIsOff() || !i.isBeingCopied() {
			r.Hold = append(r.Hold, i)
			continue
		}
		if r.Risk != "" {
			r.Risk += ". "
		}
		r.Risk += fmt.Sprintf("%s is %s, so its Patroni is not stopped. If etcd is back before this run has stored "+
			"the pause, that instance may be promoted without the last rows", i, i.State().Activity)
	}
}

// NeedsRestart reports whether a Patroni runs without reading the pause, and would read it after a restart.
// One that has lost etcd during a pause goes on reporting that pause.
func (s Scope) NeedsRestart(v view.View, i Instance) bool {
	readsPause := i.Status.Paused && s.hasReadEtcdRecently(v, i)
	namesThisEtcd := listsMember(i) && i.Config.Store == "etcd3" && i.Config.Unreadable == nil
	return i.PatroniRuns && !readsPause && i.Config.Unit != "" && namesThisEtcd
}

// RestartSparesPostgres reports whether neither Patroni nor systemd stops PostgreSQL when Patroni is restarted.
func (i Instance) RestartSparesPostgres() bool { return i.Status.Paused && i.killMode == "process" }

// IsForRepair reports whether a repair or pausePatroni has made the pause.
func (p Paused) IsForRepair() bool { return p.pause.By != "" }

// PauseOnRequest is the precaution for a repair by hand, which may do anything to any Patroni.
func (s Scope) PauseOnRequest(v view.View) (Return, error) {
	r := Return{Paused: Live{Scope: s}.Choice(v)}
	_, usesV2API := find(s.Instances, Instance.hasUsedV2API)
	switch why := s.whyUnmanageable(); {
	case s.isKnownToBePaused(v):
	case AcceptsWrites(v) && !usesV2API:
		r.Precaution = PauseFirst
		if s.WhyPrimaryMayServe() == "" && r.AwaitedOnRequest() == "" {
			r.excuseMissing(v)
		}
	case why != "":
		return r, plan.RefusalSpec{
			Safeguard: safeguard.PatroniPaused,
			Found:     "no pause can be stored for " + s.Name() + ", and " + why,
			Needed:    "an etcd that accepts writes, or Patronis that can be stopped without harm",
			Hint:      advice.Say("stop no Patroni, because that demotes a primary in failsafe mode. Repair etcd first"),
		}.Build()
	default:
		r.Precaution = HoldFirst
		r.decideWithoutExcused(v) // no host is given up yet, because the repair may be to switch it on
		r.Hold = filter(r.Instances, r.mustBeHeld)
		r.warnOfSilentReplica(v)
	}
	return r, nil
}
