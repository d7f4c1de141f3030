package recovery

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/view"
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
	// Fence fences the instances that may lack rows, if there are any, until another one leads.
	Fence
	// FenceAndPause also pauses the scope as soon as etcd can store that, and resumes it by the rule.
	FenceAndPause
	// PauseFirst pauses the scope before the repair, and resumes it by the rule.
	PauseFirst
	// OnlyResume ends the pause of an earlier run.
	OnlyResume
	// OnlyLift lifts the fences of an earlier run under a pause that stays.
	OnlyLift
)

// A Return says how one scope gets its primary back.
type Return struct {
	// Paused is the scope as if it were paused now.
	Paused
	Precaution Precaution
	// Tag and Stop have the instances that get each kind of fence. Unfenced need one, and cannot get it.
	Tag, Stop, Unfenced []Instance
	// Spared is the Primary if it gets no fence although it is in doubt; see spareTheBest.
	Spared []Instance
	// Blocks keep the silent ones of the Unfenced from etcd until there is a pause or a leader. Unblock has the
	// blocks of earlier runs that are not needed any more.
	Blocks, Unblock []view.Block
}

// Resumes reports whether the repair ends with the rule, and with the end of a pause.
func (r Return) Resumes() bool {
	return r.Precaution == PauseFirst || r.Precaution == FenceAndPause || r.Precaution == OnlyResume
}

// HasFences reports whether an instance gets a fence, or has one that the repair is to lift.
func (r Return) HasFences() bool { return len(r.Tag)+len(r.Stop)+len(r.Liftable())+len(r.Blocks) > 0 }

// hasEarlierFences reports whether a run has left a fence or a block that a repair would lift.
func (s Scope) hasEarlierFences() bool { return len(s.Liftable())+len(s.blocks) > 0 }

// StartsPatroni reports whether the repair starts the Patroni of the chosen instance, without a pause.
func (r Return) StartsPatroni(v view.View) bool {
	leader, isUndisputed := r.Undisputed(v)
	isNeeded := r.HasFences() || leader.hasLed()
	isSafe := isUndisputed && r.WhyPrimaryMayServe() == "" // another primary would have it rewound
	return r.Precaution == Fence && isSafe && isNeeded && leader.PatroniIsOff()
}

// MayNeedCrashRecovery reports whether PostgreSQL of the chosen instance has yet to start.
func (r Return) MayNeedCrashRecovery(v view.View) bool {
	leader, isUndisputed := r.Undisputed(v)
	return isUndisputed && !leader.State().Serves()
}

// AcceptsWrites reports whether etcd can store a pause, or a leader key.
func AcceptsWrites(v view.View) bool { return v.Linear && len(v.Alarms()) == 0 }

// MayNeedPrecaution reports whether a scope has no leader and a Patroni that may run, or a fence that a
// repair would lift. It needs neither keys nor data directories.
func MayNeedPrecaution(v view.View) bool {
	site := readSite(v)
	hasSilentHost := slices.ContainsFunc(site.unplaced, Instance.IsSilent)
	for _, instances := range site.byPrefix {
		s := Scope{Instances: instances}
		isLeaderless := (s.hasPatroniOn() || hasSilentHost) && !s.hasServingLeader()
		if isLeaderless || len(s.Liftable()) > 0 {
			return true
		}
	}
	return len(view.Blocks(v)) > 0
}

// Returns decides for each scope in use. The View must have the data directories.
func Returns(v view.View, repair Repair) (all []Return) {
	for _, s := range scopesToRepair(v) {
		all = append(all, s.returnAfter(v, repair))
	}
	return all
}

// scopesToRepair also has the fenced scopes of which etcd shows no keys, such as those of the v2 API.
func scopesToRepair(v view.View) []Scope {
	scopes := ScopesInUse(v)
	var fenced []string
	for _, i := range FencedInstances(v) {
		fenced = append(fenced, i.Config.Prefix)
	}
	for _, b := range view.Blocks(v) {
		fenced = append(fenced, b.Prefix)
	}
	for _, prefix := range fenced {
		isListed := slices.ContainsFunc(scopes, func(s Scope) bool { return s.Prefix == prefix })
		if !isListed && prefix != "" {
			scopes = append(scopes, PresentScope(v, prefix))
		}
	}
	return scopes
}

func (s Scope) returnAfter(v view.View, repair Repair) Return {
	r := Return{Paused: Live{Scope: s}.Choice(v)}
	paused, isPaused := PausedScope(v, s.Prefix)
	hasFences := s.hasEarlierFences()
	isUnfinished := repair.finishes(paused.pause.By) || repair.liftsAny(s.Liftable(), s.blocks)
	findsIdleKey := repair.findsIdleKey(v, s)
	canGoOn := AcceptsWrites(v) && (isUnfinished || findsIdleKey)
	switch {
	case !repair.LetsIn && !canGoOn:
		return r
	case isPaused && repair.finishes(paused.pause.By):
		r.Paused = paused
		r.Precaution = OnlyResume
	case isPaused: // the command that ends this pause lifts the fences
	case s.isKnownToBePaused(v):
		if hasFences {
			r.Precaution = OnlyLift
		}
	case s.hasServingLeader():
		if hasFences {
			r.Precaution = Fence
		}
	case hasFences, findsIdleKey, s.canLoseRows(v, repair):
		r.protect(v, repair)
	}
	r.Unblock = r.blocksToLift()
	return r
}

// protect chooses the precaution for a scope without a primary.
func (r *Return) protect(v view.View, repair Repair) {
	r.decideWithoutExcused(v)
	atRisk := r.mayLackRows(v)
	canPause := r.whyPauseIsUnusable() == ""
	needsOnlyTime := !repair.LetsIn && len(atRisk) == 0 && !r.HasFences()
	if AcceptsWrites(v) && canPause && r.WhyPrimaryMayServe() == "" && !needsOnlyTime {
		r.Precaution = PauseFirst
		return
	}
	r.chooseFences(v, atRisk, repair.Target)
	r.Precaution = Fence
	if canPause && r.needsPause(v, repair) {
		r.Precaution = FenceAndPause
	}
}

// StartsMembers reports whether a target is one with which a user ends a loss of the quorum.
func StartsMembers(target string) bool {
	starters := []advice.TargetName{advice.TargetStartMember, advice.TargetRepairMember, advice.TargetStartCluster}
	return slices.Contains(starters, advice.TargetName(target))
}

// findsIdleKey reports whether the leader key names a readable instance that does not lead, as when the members have
// started at a boot. A command that starts members then treats the outage as not ended.
func (r Repair) findsIdleKey(v view.View, s Scope) bool {
	if !StartsMembers(r.Target) || !AcceptsWrites(v) {
		return false
	}
	holder, _ := s.named(s.keys.Leader())
	isIdle := holder.isNamed(s.keys.Leader()) && !holder.IsSilent() && s.WhyPrimaryMayServe() == ""
	isLeftToItself := len(s.Instances) < 2 || s.config().IsPaused() || s.config().IsStandbyCluster()
	return isIdle && s.hasPatroniOn() && !isLeftToItself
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

// liftsAny reports whether the repair takes up one of some fences or blocks, even if etcd needs no repair any more.
func (r Repair) liftsAny(fenced []Instance, blocks []view.Block) bool {
	takesUp := func(target string) bool { return StartsMembers(r.Target) || r.finishes(target) }
	liftsFence := func(i Instance) bool { return !i.IsExcluded() && takesUp(i.Fence.By) }
	liftsBlock := func(b view.Block) bool { return takesUp(b.By) }
	return slices.ContainsFunc(fenced, liftsFence) || slices.ContainsFunc(blocks, liftsBlock)
}

// HasBegun reports whether a run has left a pause or a fence behind that a target takes up.
func HasBegun(v view.View, target string) bool {
	repair := Repair{Target: target}
	pauses, _ := v.PausedScopes()
	isItsPause := func(p view.PausedScope) bool { return repair.finishes(p.By) }
	return slices.ContainsFunc(pauses, isItsPause) || repair.liftsAny(FencedInstances(v), view.Blocks(v))
}

// OutlastsRunOf reports whether a run of some target leaves the pause as it is, because a user has asked for it.
func (p Paused) OutlastsRunOf(target string) bool {
	return p.IsForRepair() && !Repair{Target: target, LetsIn: true}.finishes(p.pause.By)
}

func (s Scope) hasPatroniOn() bool {
	return slices.ContainsFunc(s.Instances, func(i Instance) bool { return !i.PatroniIsOff() })
}

func (s Scope) hasServingLeader() bool { return slices.ContainsFunc(s.Instances, Instance.serves) }

func (i Instance) serves() bool { return i.State().LeadsUnderPatroni() }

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
		waitsForEtcd := s.getsEtcdBack(v, repair, i) && mayBePromoted && !s.hasOtherDatabase(i)
		return waitsForEtcd || s.mayWaitUnseen(v, i)
	})
}

// mayWaitUnseen is true for a silent instance, unless all others are retired.
func (s Scope) mayWaitUnseen(v view.View, i Instance) bool {
	return i.IsSilent() && !AcceptsWrites(v) && slices.ContainsFunc(s.Instances, s.canLead)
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
	return slices.ContainsFunc(scopesToRepair(v), func(s Scope) bool {
		waits := func(i Instance) bool {
			mayWaitUnseen := i.IsSilent() && !AcceptsWrites(v)
			return mayWaitUnseen || s.getsEtcdBack(v, r, i)
		}
		isAffected := s.hasEarlierFences() || slices.ContainsFunc(s.Instances, waits)
		return r.findsIdleKey(v, s) || (r.LetsIn && isAffected)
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
	return i.Status.Fresh(v.HostOrZero(i.Host).Facts.Clock, leaderTTL(s.config()))
}

// whyPauseIsUnusable says why etcdrill could not store a pause, or could not end it; or returns "".
func (s Scope) whyPauseIsUnusable() string {
	if i, found := find(s.Instances, Instance.hasUsedV2API); found {
		return fmt.Sprintf("%s uses the v2 API, so etcdrill cannot pause it", i)
	}
	isOutOfReach := func(i Instance) bool { return !i.PatroniIsOff() && !i.isNotListening }
	i, found := find(s.Instances, isOutOfReach)
	if found && !slices.ContainsFunc(s.Instances, Instance.Answers) {
		return fmt.Sprintf("etcdrill cannot use the REST API of %s", i)
	}
	return ""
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
	silent, found := find(s.Instances, Instance.IsSilent)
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

// IsSilent is true if the host of an instance does not answer, or is not in the inventory.
func (i Instance) IsSilent() bool {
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

// isBeingCopied is true for an instance that has no usable data now, and may become a replica at any moment.
func (i Instance) isBeingCopied() bool { return i.State().ReplacesData() }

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

// UsesV3API reports whether a pause that etcdrill stores reaches every Patroni of the scope.
func (s Scope) UsesV3API() bool { return !slices.ContainsFunc(s.Instances, Instance.hasUsedV2API) }

// PauseOnRequest is the precaution for a repair by hand, which may do anything to any Patroni.
func (s Scope) PauseOnRequest(v view.View) Return {
	r := Return{Paused: Live{Scope: s}.Choice(v)}
	r.decideWithoutExcused(v)
	switch {
	case s.isKnownToBePaused(v):
	case AcceptsWrites(v) && s.UsesV3API():
		r.Precaution = PauseFirst
	default:
		r.Precaution = Fence
		r.chooseFences(v, r.rivals(v), string(advice.TargetPausePatroni))
	}
	r.Unblock = r.blocksToLift()
	return r
}
