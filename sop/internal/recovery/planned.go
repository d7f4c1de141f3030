package recovery

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A planned outage pauses the scopes in the running cluster, where a recovery pauses them in a seed.
// From then on, both are the same.

// A Live is a scope with the keys that it has in the running cluster.
type Live struct {
	Scope
	// ConfigRevision is the revision of the key "config" that was read.
	ConfigRevision int64
}

// LiveScopes returns the scopes in View.LiveScopes that Patroni has created, except those that are left to it.
func LiveScopes(v view.View) (all []Live) {
	stored, _ := v.LiveScopes()
	left := leftToPatroni(v)
	for _, keys := range stored {
		if s, exists := readLive(v, keys); exists && !slices.Contains(left, s.Prefix) {
			all = append(all, s)
		}
	}
	return all
}

// LiveScope returns the scope with this prefix among LiveScopes. See View.HasReadKeysOf.
func LiveScope(v view.View, prefix string) (Live, bool) {
	keys, _ := view.LiveScopeOf(v, prefix)
	return readLive(v, keys)
}

func readLive(v view.View, k view.ScopeKeys) (_ Live, exists bool) {
	if !k.Keys.ArePatronis() {
		return Live{}, false
	}
	return Live{readSite(v).scope(k.Prefix, k.Keys, namedIn(k.Keys), nil), k.ConfigRevision}, true
}

// PresentScope returns a scope by its keys, or else by the hosts.
func PresentScope(v view.View, prefix string) Scope {
	if live, exists := LiveScope(v, prefix); exists {
		return live.Scope
	}
	return readSite(v).scope(prefix, nil, nil, nil)
}

// ScopesInUse returns the scopes that use the cluster. Without its keys, it goes by the hosts.
func ScopesInUse(v view.View) (all []Scope) {
	if _, read := v.LiveScopes(); !read {
		left := leftToPatroni(v)
		return slices.DeleteFunc(Scopes(v, view.Saved{}), func(s Scope) bool { return slices.Contains(left, s.Prefix) })
	}
	for _, s := range LiveScopes(v) {
		all = append(all, s.Scope)
	}
	return all
}

// IsPaused reports whether anybody has paused the scope.
func (s Live) IsPaused() bool { return s.config().IsPaused() }

// IsPausedByUser reports whether the scope has a pause that etcdrill must not end.
func (s Live) IsPausedByUser() bool { return s.config().IsPausedByUser() }

// IsStopped reports whether the scope has data, and each Patroni and each instance was seen to be stopped.
// One that a repair has stopped does not count.
func (s Live) IsStopped() bool {
	mayBeWanted := func(i Instance) bool {
		mayRun := i.isStarted() || (i.hasData() && !i.State().IsDown())
		return mayRun || i.Fence.Stopped || (i.Unread != nil && !i.isGone())
	}
	return slices.ContainsFunc(s.Instances, Instance.hasData) && !slices.ContainsFunc(s.Instances, mayBeWanted)
}

// IsKeptDownByUser reports whether a Patroni reports a user's pause, and none of some instances may lead.
// Nothing starts or promotes one then.
func IsKeptDownByUser(instances []Instance) bool {
	reportsUsersPause := func(i Instance) bool { return i.Status.Paused && dcs.ParseConfig(i.Data.Config).IsPausedByUser() }
	return slices.ContainsFunc(instances, reportsUsersPause) && !slices.ContainsFunc(instances, Instance.MayLead)
}

// WillStayDown is IsKeptDownByUser before the Patronis have reached etcd.
func (s Scope) WillStayDown(v view.View) bool {
	isPausedByUser := s.isKnownToBePaused(v) && s.knownConfig(v).IsPausedByUser()
	mayLead := func(i Instance) bool { return i.MayLead() || i.Unread != nil }
	return isPausedByUser && s.hasPatroniOn() && !slices.ContainsFunc(s.Instances, mayLead)
}

// mayHavePendingFailover is also true for a key that cannot be decoded. Patroni reads any text there as a request.
func mayHavePendingFailover(keys dcs.Keys) bool {
	request, err := keys.Failover()
	return err != nil || request.IsPending()
}

// PauseEdits returns the changes that pause the scope. An earlier pause stays as it is, with its record.
func (s Live) PauseEdits(v view.View, a plan.PausePatroni) []datadir.KeyEdit {
	if s.IsPaused() {
		return nil
	}
	config := s.config()
	if config == nil { // Patroni would write its own copy into the missing key, but not into one that has the pause
		config, _ = s.presentConfig(v, v.Taken)
	}
	pause := s.record(v)
	pause.Request = s.operatorsRequest()
	if a.By != "" {
		pause.By = a.By
		pause = s.Choice(v).withExcused(pause)
	} else {
		pause.WasStopped = s.IsStopped()
	}
	edits := []datadir.KeyEdit{recordOf(pause), {Key: s.Prefix + "config", Value: config.With("pause", dcs.PauseMark).String()}}
	if paused := newPaused(v, s.Scope, pause); paused.isAboutToBePromoted() {
		return append(edits, datadir.KeyEdit{Key: s.Prefix + "leader", Delete: true}, paused.promotionRequest())
	}
	// Even a paused Patroni promotes the instance that this key names.
	return append(edits, datadir.KeyEdit{Key: s.Prefix + "failover", Delete: true})
}

// isAboutToBePromoted reports whether Patroni would promote the chosen instance in its next cycle, because the leader key
// names it. The pause of a repair would only delay that, so it asks for that promotion in the same transaction.
func (p Paused) isAboutToBePromoted() bool {
	i := p.Primary
	isForRepair := p.IsForRepair() && p.pause.By != string(advice.TargetPausePatroni)
	isReady := i.Runs() && !i.IsPrimary() && !i.Fence.Exists() && !p.IsStandbyCluster()
	return isForRepair && isReady && i.isNamed(p.Leader()) && p.IsChosen(i)
}

// record returns what is known about the scope now, as if its keys were those of a snapshot.
//
// The primary is never confirmed. An outage may last for days, in which somebody can promote a replica or
// put an older disk under the primary. So an instance that cannot be read afterwards is a doubt.
func (s Live) record(v view.View) view.Pause {
	now := view.Saved{Leaders: map[string]string{s.Prefix + "leader": s.keys.Leader()}, Taken: v.Taken}
	_, found := s.newPause(readSite(v), now)
	found.Planned = true
	found.Confirmed = false
	if s.config() != nil { // the key is the present configuration, whatever the instances' copies are
		found.ConfigDoubt, found.MayHaveNewerConfig = "", nil
	}
	return found
}

// Choice applies the rule to a scope that has no record of a pause.
func (s Live) Choice(v view.View) Paused {
	pause := s.record(v)
	if key := pause.Leader; key != nil {
		// The key is read after the instance, so a serving primary may have written more WAL in between.
		if i, _ := s.named(key.Name); i.runsAsPrimary() && i.seesLeaderKey() {
			key.WAL.End = min(key.WAL.End, i.WAL.End)
		}
	}
	return newPaused(v, s.Scope, pause)
}

// DescribeDoubt says what speaks against the Primary. It is empty if nothing does.
func (p Paused) DescribeDoubt() string {
	if open := unwaived(p.Doubts); len(open) > 0 {
		return p.describeDoubt(open[0])
	}
	return ""
}

// ResumedBy returns the target that ends the pause, on any admin host.
func (p Paused) ResumedBy() advice.TargetName {
	if p.pause.Planned {
		return advice.TargetStartCluster
	}
	return advice.TargetCreateCluster
}

// ShutdownCommands returns the commands that stop the instances that run. The primary comes first, because
// it sends all its WAL to the replicas before it exits.
func (s Scope) ShutdownCommands() (all []advice.Command) {
	running := filter(s.LeaderFirst(), func(i Instance) bool { return i.isUp() && i.Data.Owner != "" })
	for _, i := range running {
		all = append(all, advice.RunOnHost(i.Host, i.stopCommand()))
	}
	return all
}

// LeaderFirst returns the instances in the order in which they are stopped.
func (s Scope) LeaderFirst() []Instance {
	return slices.SortedStableFunc(slices.Values(s.Instances), func(a, b Instance) int {
		return view.CompareBools(b.leads(), a.leads())
	})
}

func (i Instance) leads() bool { return i.IsPrimary() || i.State().Leads() }

// CanSeePause requires that every Patroni that may run can be asked whether it has seen a pause.
func CanSeePause() plan.Safeguard { return pauseSafeguard(Instance.whyPauseIsUnverifiable) }

// HasSeenPause requires that every Patroni that may run is paused.
func HasSeenPause() plan.Safeguard { return pauseSafeguard(Instance.whyNotPaused) }

func pauseSafeguard(objection func(Instance) string) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.PatroniPaused,
		Show: show.Call(advice.StatusAsRoot()),
		Holds: func(v view.View) error {
			var refusals plan.RefusalList
			for _, i := range instancesInUse(v) {
				if plan.IsHiddenError(i.Unread) {
					return i.Unread
				}
				if found := objection(i); found != "" {
					refusals = append(refusals, refusalOfStop(v, i, found))
				}
			}
			return refusals.OrElse(nil)
		},
	})
}

func instancesInUse(v view.View) (all []Instance) {
	for _, s := range ScopesInUse(v) {
		all = append(all, s.Instances...)
	}
	site := readSite(v)
	// These have no keys that could be paused, or their keys are not known.
	others := slices.Clone(site.unplaced)
	for _, s := range site.existingScopes(view.Saved{}) {
		others = append(others, filter(s.Instances, Instance.hasUsedV2API)...)
	}
	for _, i := range others {
		if !slices.ContainsFunc(all, func(o Instance) bool { return o.isAt(i.Host, i.Config.Path) }) {
			all = append(all, i)
		}
	}
	return all
}

func refusalOfStop(v view.View, i Instance, found string) *plan.Refusal {
	remedy := advice.Say("repair that")
	switch {
	case !v.Linear:
		remedy = advice.Say("a pause needs a quorum, so first run %s", advice.Run(advice.TargetStartCluster))
	case i.hasUsedV2API():
		remedy = advice.Say("pause it yourself: %s", show.Patroni{Host: i.Host, Config: i.Config}.Ctl("pause", "--wait"))
	}
	return &plan.Refusal{
		Host:   i.Host,
		Found:  found,
		Needed: "a Patroni that reports the pause, or is stopped",
		Hint:   remedy.Add(". To stop etcd anyway, add -waive=" + safeguard.OnHost(safeguard.PatroniPaused, i.Host)),
	}
}

// whyPauseIsUnverifiable returns "" for a Patroni that is off: it reads the pause before it does anything else.
func (i Instance) whyPauseIsUnverifiable() string {
	switch {
	case i.hasSeenPause():
		return ""
	case i.Unread != nil && !i.Answers():
		return "it is not known whether a Patroni runs. " + i.Describe()
	case i.PatroniIsOff():
		return ""
	case i.hasUsedV2API():
		return fmt.Sprintf("%s uses the v2 API, so etcdrill cannot pause it", i)
	case !i.Answers():
		return fmt.Sprintf("Patroni of %s runs, but does not answer", i)
	}
	return ""
}

func (i Instance) whyNotPaused() string {
	if i.Answers() && !i.hasSeenPause() {
		return fmt.Sprintf("Patroni of %s does not report the pause", i)
	}
	return i.whyPauseIsUnverifiable()
}

// hasSeenPause goes by its copy of the configuration if Patroni has no REST API, as while it waits for etcd.
func (i Instance) hasSeenPause() bool {
	if i.Answers() {
		return i.Status.Paused
	}
	return dcs.ParseConfig(i.Data.Config).IsPaused()
}
