package recovery

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// placeholder is a leader that does not exist. While it has the leader key, no instance takes it.
const placeholder = "etcdrill-recovery"

// NewSeed returns a seed with the keys that pause every scope. The caller sets its other fields.
func NewSeed(v view.View, snapshot view.Saved) (seed view.Seed) {
	site := readSite(v)
	for _, s := range site.existingScopes(snapshot) {
		config, pause := s.newPause(site, snapshot)
		record := datadir.KeyEdit{Key: view.PauseKeys + s.Prefix}
		wasPaused := s.isPausedByUser(config, pause)
		if wasPaused {
			config = config.With("pause", "true")
			record.Delete = true
		} else {
			config = config.With("pause", dcs.PauseMark)
			record = recordOf(pause)
			seed.Pauses = append(seed.Pauses, pause)
		}
		seed.Edits = append(seed.Edits,
			record,
			datadir.KeyEdit{Key: s.Prefix + "config", Value: config.String()},
			// Even an empty value keeps an instance without data from running initdb.
			datadir.KeyEdit{Key: s.Prefix + "initialize", Value: s.systemID(pause)},
			s.leaderKey(config, pause, wasPaused),
			s.statusKey(),
			// An old "sync" names standbys that have fallen behind, and an old "failover" promotes.
			datadir.KeyEdit{Key: s.Prefix + "sync", Delete: true},
			datadir.KeyEdit{Key: s.Prefix + "failover", Delete: true},
		)
	}
	return seed
}

// newPause returns the configuration that a scope gets, without the pause, and the record of the pause.
func (s Scope) newPause(site site, snapshot view.Saved) (dcs.Config, view.Pause) {
	config, pause := s.presentConfig(site.view, snapshot.Taken)
	earlier := s.unfinishedPause(site.view, config)
	pause.Prefix = s.Prefix
	pause.Named = site.addressesByName(s.Prefix, s.keys, snapshot)
	pause.Hosts = s.hostsToRemember(site.rememberedBy(earlier))
	isInUse := func(i Instance) bool { return i.hasData() && listsMember(i) && !i.IsRetired() }
	pause.HadMembers = len(s.keys.MemberAddresses()) > 0 || slices.ContainsFunc(s.Instances, isInUse)
	pause.Primary, pause.Confirmed = s.lastPrimary()
	pause.Leader = s.leaderIn(snapshot)
	pause.Failovers, _ = s.failovers() // one that cannot be decoded excuses no WAL
	pause.UndecodableKeys = s.undecodableKeys(snapshot)
	for _, i := range s.Instances {
		if i.hasReadableData() {
			continue
		}
		pause.Missing = append(pause.Missing, i.Host)
		if i.Config.Prefix != "" && i.Name != "" { // only its data is missing
			pause.Named[i.Name] = i.Host
		}
	}
	pause.Writer, pause.Diverged = earlier.Writer, earlier.Diverged
	pause.Diverged = slices.Concat(earlier.Diverged, Decide(s, pause, nil).newlyDiverged)
	return config, pause
}

// hostsToRemember returns the hosts of the instances, and those of a recovery that this one replaces.
func (s Scope) hostsToRemember(earlier []string) (hosts []string) {
	for _, i := range s.Instances {
		if !i.isAbsent {
			hosts = append(hosts, i.Host)
		}
	}
	hosts = append(hosts, earlier...)
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// unfinishedPause returns the record of the recovery whose pause a configuration has, or the zero value.
func (s Scope) unfinishedPause(v view.View, config dcs.Config) view.Pause {
	for _, earlier := range view.KnownPauses(v, s.Prefix) {
		if config.IsPausedByRecovery() {
			return earlier
		}
	}
	return view.Pause{}
}

// systemID returns the value for the key "initialize". A paused Patroni gives up the leader key if
// that is not its own system identifier.
func (s Scope) systemID(pause view.Pause) string {
	if i, found := s.servingLeader(pause); found {
		return cmp.Or(i.WAL.SystemID, s.keys.SystemID())
	}
	withData, _ := find(s.Instances, Instance.hasData)
	return cmp.Or(Decide(s, pause, nil).Primary.WAL.SystemID, withData.WAL.SystemID, s.keys.SystemID())
}

func (s Scope) isPausedByUser(config dcs.Config, pause view.Pause) bool {
	if config.IsPausedByRecovery() {
		return false
	}
	if pause.ConfigDoubt == "" {
		return config.IsPaused()
	}
	return slices.ContainsFunc(s.Instances, func(i Instance) bool { return i.Status.Paused })
}

// lastPrimary returns the instance that was the primary when etcd was lost, if exactly one shows it.
func (s Scope) lastPrimary() (name string, confirmed bool) {
	candidates := filter(s.Instances, Instance.showsThatItLed)
	if len(candidates) != 1 {
		return "", false
	}
	return candidates[0].Name, candidates[0].isUnopposedPrimary()
}

func (i Instance) showsThatItLed() bool {
	if i.IsPrimary() {
		return i.Answers()
	}
	return i.wasDemoted()
}

// isUnopposedPrimary reports whether it runs as a primary, and Patroni would have demoted it if there were
// another one. A paused Patroni demotes nothing.
func (i Instance) isUnopposedPrimary() bool {
	if !i.Runs() || !i.IsPrimary() {
		return false
	}
	holdsLeaderKey := !i.Status.Unlocked && !i.Status.Paused
	return holdsLeaderKey || i.Status.Failsafe
}

// servingLeader returns the instance that leads now, if only one does or one is confirmed.
func (s Scope) servingLeader(pause view.Pause) (Instance, bool) {
	leaders := filter(s.Instances, Instance.serves)
	if len(leaders) == 1 {
		return leaders[0], true
	}
	return find(leaders, func(i Instance) bool { return pause.Confirmed && i.Name == pause.Primary })
}

// leaderKey names the instance that leads now, so that the VIP stays where it is. If that is no
// longer true when Patroni connects, the paused instance deletes the key.
func (s Scope) leaderKey(config dcs.Config, pause view.Pause, wasPaused bool) datadir.KeyEdit {
	key := datadir.KeyEdit{Key: s.Prefix + "leader"}
	leader, serves := s.servingLeader(pause)
	mayKeepKey := serves && !slices.ContainsFunc(s.Instances, leader.wouldRewind)
	needsFreeKey := wasPaused || s.mayBeLedOutOfSight()
	switch {
	case mayKeepKey && leader.isKnownToFit(config, pause):
		key.Value, key.TTL = leader.Name, int64(leaderTTL(config).Seconds())
	case mayKeepKey, needsFreeKey:
		key.Delete = true
	default:
		key.Value = placeholder // any primary that runs, or that somebody starts, would take a free key
	}
	return key
}

// wouldRewind reports whether other would lose WAL if this instance had the leader key. Even a paused
// Patroni rewinds a running replica to follow the holder of the key.
func (i Instance) wouldRewind(other Instance) bool {
	isOnOtherTimeline := other.WAL.SystemID == i.WAL.SystemID && other.WAL.Timeline != i.WAL.Timeline
	return other.isUp() && isOnOtherTimeline && whyNotContained(i, other) == hasOtherWAL
}

// isKnownToFit reports whether a leader has the role that the configuration asks for. A paused standby
// leader keeps its key, and is rewound to follow its source, so that source must not be in doubt.
func (i Instance) isKnownToFit(config dcs.Config, pause view.Pause) bool {
	if i.IsPrimary() {
		return !config.IsStandbyCluster()
	}
	return config.IsStandbyCluster() && pause.ConfigDoubt == ""
}

// mayBeLedOutOfSight reports whether an instance that cannot be read may be serving as the leader.
// It needs a free leader key to keep its VIP.
func (s Scope) mayBeLedOutOfSight() bool {
	isUnread := func(i Instance) bool { return i.Unread != nil }
	hearsFromLeader := func(i Instance) bool { return i.Streams() || i.Status.Failsafe }
	switch {
	case !slices.ContainsFunc(s.Instances, Instance.hasData):
		return true
	case slices.ContainsFunc(s.Instances, Instance.runsAsPrimary):
		return false
	}
	return slices.ContainsFunc(s.Instances, isUnread) && slices.ContainsFunc(s.Instances, hearsFromLeader)
}

// statusKey has the leader keep the slots of the instances that have not returned yet.
func (s Scope) statusKey() datadir.KeyEdit {
	slots := append([]string{}, s.memberSlots()...)
	status, _ := json.Marshal(map[string][]string{"retain_slots": slots}) // it has only strings
	return datadir.KeyEdit{Key: s.Prefix + "status", Value: string(status)}
}

// Unpausable returns the hosts whose Patroni could reach a new cluster without being paused, or whose
// configuration the pause would replace with an empty one. Unreadable hosts count only if wasInUse is
// set: before the first cluster, they have nothing to lose.
func Unpausable(v view.View, snapshot view.Saved, wasInUse bool) error {
	var refusals plan.RefusalList
	site := readSite(v)
	placed := map[string]bool{}
	for _, s := range site.scopes(snapshot) {
		mayLoseConfig := !s.hasKnownConfig(v) && s.mayHaveRun(wasInUse)
		for _, i := range s.Instances {
			placed[i.Host] = true
			if plan.IsHiddenError(i.Unread) {
				return i.Unread
			}
			if found := s.whyUnpausable(i, mayLoseConfig); found != "" {
				refusals = append(refusals, &plan.Refusal{Host: i.Host, Found: found})
			}
		}
	}
	if !wasInUse {
		return refusals.OrElse(nil)
	}
	for _, i := range site.unplaced {
		hasNoScope := snapshot.SHA256 != "" && !v.IsPigstyPostgres(i.Host) // no source names one for it
		if placed[i.Host] || hasNoScope {
			continue
		}
		if plan.IsHiddenError(i.Unread) {
			return i.Unread
		}
		found := "a Patroni cannot be paused, because its keys are not known. " + i.Describe()
		refusals = append(refusals, &plan.Refusal{Host: i.Host, Found: found})
	}
	return refusals.OrElse(nil)
}

// hasKnownConfig also counts a copy of the dynamic configuration that this observation has left out.
func (s Scope) hasKnownConfig(v view.View) bool {
	hasCopy := func(i Instance) bool { return dcs.ParseConfig(i.Data.Config) != nil || i.wasNotRead(v) }
	return s.config() != nil || slices.ContainsFunc(s.Instances, hasCopy)
}

func (s Scope) mayHaveRun(etcdWasInUse bool) bool { return etcdWasInUse || s.exists() }

// whyUnpausable says what keeps a recovery from pausing an instance safely, or returns "".
func (s Scope) whyUnpausable(i Instance, mayLoseConfig bool) string {
	switch {
	case i.hasUsedV2API():
		return fmt.Sprintf("%s uses the v2 API, so it cannot be paused in advance", i)
	case !mayLoseConfig:
		return ""
	case i.hasData():
		return fmt.Sprintf("the configuration of %s is unknown: %s has no %s", s.Name(), i, pgdata.ConfigFile)
	case i.Unread != nil:
		return fmt.Sprintf("the configuration of %s is unknown. %s", s.Name(), i.Describe())
	}
	return ""
}

// hasUsedV2API reports whether a Patroni has run with the v2 API of this etcd.
func (i Instance) hasUsedV2API() bool {
	return i.Config.Store == "etcd" && i.Data.Config != nil && listsMember(i)
}

// HasLogins reports whether a Patroni logs in to etcd.
func HasLogins(v view.View) bool {
	all := slices.Concat(slices.Collect(maps.Values(readSite(v).byPrefix))...)
	return slices.ContainsFunc(all, func(i Instance) bool { return i.Config.Etcd.User != "" })
}
