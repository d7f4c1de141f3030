package recovery

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file decides which instances a repair fences, how, and whether the fences are enough.

// Undisputed returns the chosen instance if it may lead as soon as etcd is back.
func (r Return) Undisputed(v view.View) (Instance, bool) {
	isOpen := func(d Doubt) bool { return !r.isProvenReplica(v, d) }
	searchesUnderPause := r.AwaitsSearch() && r.whyPauseIsUnusable() == ""
	return r.Primary, r.Primary.Host != "" && !searchesUnderPause && !slices.ContainsFunc(unwaived(r.Doubts), isOpen)
}

// rivals returns the instances other than the undisputed one whose Patroni runs, or may start at a boot.
func (r Return) rivals(v view.View) []Instance {
	leader, isUndisputed := r.Undisputed(v)
	return filter(r.Instances, func(i Instance) bool {
		startsAtBoot := i.Config.Unit != "" && !i.isDisabled
		mayRun := i.IsSilent() || !i.PatroniIsOff() || (startsAtBoot && !i.IsExcluded())
		isLeader := isUndisputed && i.is(leader)
		return mayRun && !isLeader
	})
}

// mayLackRows returns the rivals whose promotion could lose a row or a slot.
func (r Return) mayLackRows(v view.View) []Instance {
	leader, isUndisputed := r.Undisputed(v)
	if !isUndisputed || leader.MayRunAsPrimary() || r.WhyPrimaryMayServe() != "" {
		return r.rivals(v)
	}
	return filter(r.rivals(v), func(i Instance) bool {
		isEqual := i.isComparable() && !r.hasDoubtAbout(i) && whyNotContained(i, leader) == isContained
		return !isEqual
	})
}

func (p Paused) hasDoubtAbout(i Instance) bool {
	return slices.ContainsFunc(p.Doubts, func(d Doubt) bool { return d.is(i) })
}

// chooseFences gives each of some instances the weakest fence that is enough.
func (r *Return) chooseFences(v view.View, instances []Instance, target string) {
	primaryMayServe := r.WhyPrimaryMayServe() != ""
	for _, i := range instances {
		mustKeepRunning := !i.PatroniIsOff() && (primaryMayServe || i.isBeingCopied() || i.MayRunAsPrimary())
		tagIsEnough := mustKeepRunning || !r.needsStop(v, i)
		switch {
		case IsLeftAlone(v, i):
			r.Unfenced = append(r.Unfenced, i)
		case tagIsEnough && !i.Fence.Exists() && i.CheckTagInForce(v) == nil: // the user has tagged it
		case tagIsEnough && i.canBeTagged(v) && (i.ShowsItsTags() || mustKeepRunning):
			r.Tag = append(r.Tag, i)
		case mustKeepRunning, plan.HasFailed(v, plan.StepStopPatroni, i.Host, r.Prefix):
			r.Unfenced = append(r.Unfenced, i)
		default:
			r.Stop = append(r.Stop, i)
		}
	}
	r.chooseBlocks(v, target)
	r.spareTheBest(v)
}

// spareTheBest sets no fence on the best instance that can be read, while a rival that may lack rows has none. The other
// Patronis do not ask a fenced one for its position, so its fence would hand that rival the win.
func (r *Return) spareTheBest(v view.View) {
	isBest := r.Primary.is
	exposed := slices.DeleteFunc(slices.Concat(r.ExposedRivals(v), r.RunningUnfenced()), isBest)
	if len(exposed) == 0 || r.Primary.Fence.Exists() {
		return
	}
	r.Spared = filter(slices.Concat(r.Tag, r.Stop), isBest)
	r.Tag = slices.DeleteFunc(r.Tag, isBest)
	r.Stop = slices.DeleteFunc(r.Stop, isBest)
}

// needsStop reports whether the tag is too weak, or does harm. A tagged Patroni still rewinds its instance, and promotes
// it if the leader key names it. It also drops the instance's copies of the permanent slots. And a tool that has removed
// the tag once will do so again, whereas a stop outlasts it.
func (r Return) needsStop(v view.View, i Instance) bool {
	mayHaveOwnRows := r.hasDoubtAbout(i) && i.hasReadableData() && !i.isUnmeasuredStandby()
	return i.Fence.Stopped || i.LacksItsTag() || mayHaveOwnRows || r.mayHoldLeaderKey(v, i) || r.knownConfig(v).HasPermanentSlots()
}

func (s Scope) mayHoldLeaderKey(v view.View, i Instance) bool {
	if holder, isKnown := s.knownKeyHolder(v); isKnown {
		return i.isNamed(holder)
	}
	followsNobody := i.Data.Upstream == "" // it has led, or its Patroni has seen that nobody does
	return i.hasData() && (i.hasLed() || followsNobody)
}

func (s Scope) knownKeyHolder(v view.View) (name string, isKnown bool) {
	if len(s.keys) > 0 {
		return s.keys.Leader(), true
	}
	name, isKnown = v.SurvivingLeaderKeys[s.Prefix]
	return name, isKnown
}

func (i Instance) hasLed() bool { return i.wroteItsWAL() || i.wasDemoted() }

// canBeTagged requires a file that can be edited, and a process that can be signaled.
func (i Instance) canBeTagged(v view.View) bool {
	facts := v.HostOrZero(i.Host).Facts
	if i.Config.Unreadable != nil || plan.HasFailed(v, plan.StepTagPatroni, i.Host, i.Config.Prefix) {
		return false
	}
	if _, err := i.Config.WithFenceTag(facts); err != nil {
		return false
	}
	return i.PatroniIsOff() || (i.PatroniRuns && !i.Config.RunsBelowScript(facts))
}

// IsLeftAlone is true for a Patroni that has no known unit, and for one that the user takes care of.
func IsLeftAlone(v view.View, i Instance) bool { return i.Config.Unit == "" || hasFenceWaiver(v, i) }

func hasFenceWaiver(v view.View, i Instance) bool {
	waived := v.WaivedSafeguards
	forHost := safeguard.OnHost(safeguard.PatroniPaused, i.Host)
	return slices.Contains(waived, forHost) || slices.Contains(waived, safeguard.PatroniPaused)
}

// RunningUnfenced returns the instances that could be promoted as soon as etcd is back, although their hosts answer.
func (r Return) RunningUnfenced() []Instance {
	return filter(r.Unfenced, func(i Instance) bool { return !i.PatroniIsOff() && !i.isBeingCopied() })
}

// SilentRivals returns the unreadable instances that may lack rows. Each of them may be promoted when its host boots.
func (r Return) SilentRivals() []Instance {
	if _, isLastPrimary := r.onlySilentIsLastPrimary(); isLastPrimary {
		return nil
	}
	return slices.SortedStableFunc(slices.Values(filter(r.Unfenced, Instance.IsSilent)), func(a, b Instance) int {
		return view.CompareBools(a.isUpstreamOf(r.Primary), b.isUpstreamOf(r.Primary)) // the likely primary comes last
	})
}

// onlySilentIsLastPrimary returns the one silent instance, if the chosen one has not led after it.
func (p Paused) onlySilentIsLastPrimary() (Instance, bool) {
	last, found := p.SilentLastPrimary()
	hasSigns := p.Primary.hasLed() || slices.ContainsFunc(p.Instances, p.Primary.isUpstreamOf)
	mayHaveLed := hasSigns && !last.isUpstreamOf(p.Primary)
	return last, found && !mayHaveLed && len(filter(p.Instances, Instance.IsSilent)) == 1
}

// needsPause reports whether the fences are not enough, or no instance would take the lead by itself.
func (r Return) needsPause(v view.View, repair Repair) bool {
	switch {
	case r.WhyPrimaryMayServe() != "":
		return false
	case r.HasFences() && !r.leaderKeyMayLast(v, repair), len(r.ToExclude(v)) > 0:
		return true
	case r.awaitsSilentPrimary(v):
		return false
	}
	_, isUndisputed := r.Undisputed(v)
	return !isUndisputed || len(r.Unfenced) > 0
}

// leaderKeyMayLast is false if the key is known to be gone after the repair, or to name a fenced instance.
func (r Return) leaderKeyMayLast(v view.View, repair Repair) bool {
	if repair.MayEndLockout || len(v.Alarms()) > 0 {
		return false
	}
	holder, isKnown := r.knownKeyHolder(v)
	return !isKnown || (holder != "" && !r.fences(holder))
}

func (r Return) fences(name string) bool {
	return slices.ContainsFunc(slices.Concat(r.Tag, r.Stop), func(i Instance) bool { return i.isNamed(name) })
}

// awaitsSilentPrimary reports whether all instances but the silent last primary are fenced, and no failover is allowed.
// Its host may be silent only for the admin host, and a pause would keep its Patroni from taking the lead again.
func (r Return) awaitsSilentPrimary(v view.View) bool {
	last, isLastPrimary := r.onlySilentIsLastPrimary()
	mayFailOver := HasWaiver(v, last) || r.MayFailOverUnasked(v)
	isOnlyObstacle := len(r.Unfenced) == 1 && len(unwaived(r.Doubts)) == 1
	return isLastPrimary && isOnlyObstacle && r.HasFences() && !mayFailOver
}

// HasWaiver reports whether the user allows the loss of the rows that only an instance has.
func HasWaiver(v view.View, i Instance) bool {
	return isWaived(v.WaivedSafeguards, i.Host)
}

// ToExclude returns the readable instances whose own rows the user's waivers give up.
func (p Paused) ToExclude(v view.View) (all []Instance) {
	for _, d := range p.Doubts {
		hasWaiver := d.standing.isGivenUp && HasWaiver(v, d.Instance)
		mayDiffer := d.hasReadableData() && d.reason != hasOtherSlots
		if hasWaiver && mayDiffer && d.Config.Unit != "" {
			all = append(all, d.Instance)
		}
	}
	return all
}

// MayFailOverUnasked reports whether the silent last primary may have had a synchronous standby; see view.Pause.
func (p Paused) MayFailOverUnasked(v view.View) bool {
	_, isSilent := p.SilentLastPrimary()
	return isSilent && p.knownConfig(v).IsSynchronous()
}

// DescribeFences says how each instance is fenced, or why it is not.
func (r Return) DescribeFences() (lines []string) {
	add := func(instances []Instance, how string) {
		if len(instances) > 0 {
			lines = append(lines, how+": "+strings.Join(textfmt.Strings(instances), " and "))
		}
	}
	add(r.Tag, "to be fenced with the tag nofailover")
	add(r.Stop, "to be fenced by a stop of Patroni, which also ends reads")
	isBlocked := func(i Instance) bool { return slices.ContainsFunc(r.Blocks, isOf(i.Host)) }
	add(filter(r.Unfenced, isBlocked), "to be kept from etcd's ports, on the hosts of the members that answer")
	add(slices.DeleteFunc(slices.Clone(r.Unfenced), isBlocked), "cannot be fenced")
	add(r.Spared, "not fenced, because an instance with fewer rows could then be promoted")
	return lines
}
