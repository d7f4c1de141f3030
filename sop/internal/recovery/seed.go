package recovery

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/pgdata"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// placeholder is a leader that does not exist. While it has the leader key, no instance takes it.
const placeholder = "etcdrill-recovery"

// NewSeed returns a seed with the keys that pause every scope. The caller sets its other fields.
func NewSeed(v view.View, snapshot view.Saved) (seed view.Seed) {
	for _, s := range Scopes(v, snapshot) {
		config, pause := s.presentConfig(v, snapshot.Taken)
		pause.Prefix = s.Prefix
		pause.Named = namedIn(s.keys)
		pause.Hosts = s.hostsToRemember(v, config)
		hasOwnData := func(i Instance) bool { return i.hasData() && listsMember(i) }
		pause.HadMembers = len(membersIn(s.keys)) > 0 || slices.ContainsFunc(s.Instances, hasOwnData)
		pause.Primary, pause.Confirmed = s.lastPrimary()

		record := datadir.KeyEdit{Key: view.PauseKeys + s.Prefix}
		wasPaused := s.isPausedByUser(config, pause)
		if wasPaused {
			config = config.with("pause", "true")
			record.Delete = true
		} else {
			config = config.with("pause", pauseMark)
			text, _ := json.Marshal(pause) // it has only strings and booleans
			record.Value = string(text)
			seed.Pauses = append(seed.Pauses, pause)
		}
		seed.Edits = append(seed.Edits,
			record,
			datadir.KeyEdit{Key: s.Prefix + "config", Value: config.String()},
			// Even an empty value keeps an instance without data from running initdb.
			datadir.KeyEdit{Key: s.Prefix + "initialize", Value: s.systemID()},
			s.leaderKey(config, pause, wasPaused),
			s.statusKey(),
			// An old "sync" names standbys that have fallen behind, and an old "failover" promotes.
			datadir.KeyEdit{Key: s.Prefix + "sync", Delete: true},
			datadir.KeyEdit{Key: s.Prefix + "failover", Delete: true},
		)
	}
	return seed
}

// hostsToRemember returns the hosts of the instances, and those of a recovery that this one replaces.
func (s Scope) hostsToRemember(v view.View, config dynamicConfig) (hosts []string) {
	for _, i := range s.Instances {
		if !i.isAbsent {
			hosts = append(hosts, i.Host)
		}
	}
	hosts = append(hosts, s.unfinishedPause(v, config).Hosts...)
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// unfinishedPause returns the record of the recovery whose pause a configuration has, or the zero value.
func (s Scope) unfinishedPause(v view.View, config dynamicConfig) view.Pause {
	if last := view.LastSeed(v.Admin); last != nil && config.isPausedByRecovery() {
		for _, earlier := range last.Pauses {
			if earlier.Prefix == s.Prefix {
				return earlier
			}
		}
	}
	return view.Pause{}
}

// newestFirst returns the instances with data. A primary comes before the replicas on its timeline.
func (s Scope) newestFirst() []Instance {
	all := filter(s.Instances, Instance.hasData)
	slices.SortStableFunc(all, func(a, b Instance) int {
		return -cmp.Or(
			cmp.Compare(a.timeline(), b.timeline()),
			compareBool(a.IsPrimary(), b.IsPrimary()),
			compareData(a, b),
			a.configSaved.Compare(b.configSaved),
		)
	})
	return all
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

func (s Scope) systemID() string {
	for _, i := range s.newestFirst() {
		if i.systemID() != "" {
			return i.systemID()
		}
	}
	return s.keys["initialize"]
}

// presentConfig returns the dynamic configuration that the scope had last, and the doubts about it.
// Each Patroni overwrites its own copy once it reaches the new cluster, so this is the last chance.
func (s Scope) presentConfig(v view.View, snapshotTaken time.Time) (config dynamicConfig, doubts view.Pause) {
	copies := filter(s.newestFirst(), func(i Instance) bool { return parseConfig(i.Data.Config) != nil })
	if len(copies) == 0 {
		config = s.config()
		doubts.ConfigDoubt = "no " + pgdata.ConfigFile + " could be read, so it is the one in the snapshot"
		if config == nil {
			doubts.ConfigDoubt = "no " + pgdata.ConfigFile + " could be read, so it is empty"
		}
	} else {
		config, doubts = s.compareCopies(v, copies, snapshotTaken)
	}
	_, hasRunningPrimary := find(s.Instances, isRunningPrimary)
	if doubts.ConfigDoubt != "" && hasRunningPrimary { // even when paused, replicas are rewound to that source
		config = config.with("standby_cluster", "")
	}
	return config, doubts
}

// compareCopies returns the configuration of the first instance, and the doubts about it.
func (s Scope) compareCopies(v view.View, copies []Instance, snapshotTaken time.Time) (config dynamicConfig, doubts view.Pause) {
	source := copies[0]
	if live, found := find(copies, Instance.Answers); found && live.configSaved.After(source.configSaved) {
		source = live
	}
	config = parseConfig(source.Data.Config)
	earlier := s.unfinishedPause(v, config)
	doubts.ConfigDoubt, doubts.MayHaveNewerConfig = earlier.ConfigDoubt, slices.Clone(earlier.MayHaveNewerConfig)
	// A Patroni cannot open its REST API without etcd. One that answers has run until etcd was lost.
	isCurrent := slices.ContainsFunc(copies, func(i Instance) bool {
		return i.Answers() && parseConfig(i.Data.Config).sameSettings(config)
	})
	for _, i := range s.Instances {
		other := parseConfig(i.Data.Config)
		isNewer := other != nil && !i.configSaved.Before(source.configSaved) && !other.sameSettings(config)
		switch {
		case isNewer:
			doubts.ConfigDoubt = fmt.Sprintf("it is that of %s, and %s had a different one that was saved later", source, i)
		case other == nil && !isCurrent:
			doubts.MayHaveNewerConfig = append(doubts.MayHaveNewerConfig, i.Host)
		}
	}
	snapshotIsNewer := s.config() != nil && snapshotTaken.After(source.configSaved) && !s.config().sameSettings(config)
	if snapshotIsNewer && !isCurrent {
		doubts.ConfigDoubt = fmt.Sprintf("it is the one in the snapshot, because the copy of %s is older", source)
		return s.config(), doubts
	}
	return config, doubts
}

func (s Scope) isPausedByUser(config dynamicConfig, pause view.Pause) bool {
	if config.isPausedByRecovery() {
		return false
	}
	if pause.ConfigDoubt == "" {
		return config.isOn("pause")
	}
	return slices.ContainsFunc(s.Instances, func(i Instance) bool { return i.Status.Paused })
}

func isRunningPrimary(i Instance) bool { return i.Runs() && i.IsPrimary() }

// lastPrimary returns the instance that was the primary when etcd was lost, if exactly one shows it.
func (s Scope) lastPrimary() (name string, confirmed bool) {
	candidates := filter(s.Instances, func(i Instance) bool { return i.Answers() && i.IsPrimary() || i.wasDemoted() })
	if len(candidates) != 1 {
		return "", false
	}
	i := candidates[0]
	isUnopposed := i.Status.Failsafe || !i.Status.Unlocked && !i.Status.Paused
	return i.Name, isRunningPrimary(i) && isUnopposed
}

// leaderKey names the instance that leads now, so that the VIP stays where it is. If that is no
// longer true when Patroni connects, the paused instance deletes the key.
func (s Scope) leaderKey(config dynamicConfig, pause view.Pause, wasPaused bool) datadir.KeyEdit {
	key := datadir.KeyEdit{Key: s.Prefix + "leader"}
	leaders := filter(s.Instances, func(i Instance) bool { return i.Runs() && i.Status.Leads() })
	if len(leaders) == 0 {
		key.Delete = true
		return key
	}
	leader := leaders[0]
	isOutdated := slices.ContainsFunc(s.Instances, func(i Instance) bool {
		return i.systemID() == leader.systemID() && i.timeline() > leader.timeline()
	})
	fitsConfig := leader.IsPrimary() != config.isStandbyCluster()
	switch {
	case (len(leaders) > 1 || isOutdated) && leader.IsPrimary() && !wasPaused:
		// A paused primary takes a free key, and running replicas are then rewound to follow it.
		key.Value = placeholder
	case len(leaders) > 1, isOutdated, !fitsConfig, !leader.IsPrimary() && pause.ConfigDoubt != "":
		key.Delete = true // a paused standby leader keeps its key, and is rewound to follow its source
	default:
		key.Value, key.TTL = leader.Name, config.leaderTTL()
	}
	return key
}

// statusKey has the leader keep the slots of the instances that have not returned yet.
func (s Scope) statusKey() datadir.KeyEdit {
	slots := []string{}
	for _, i := range s.Instances {
		if i.Name != "" {
			slots = append(slots, i.slotName())
		}
	}
	status, _ := json.Marshal(map[string][]string{"retain_slots": slots}) // it has only strings
	return datadir.KeyEdit{Key: s.Prefix + "status", Value: string(status)}
}

// Unpausable returns the hosts whose Patroni could reach a new cluster without being paused, or whose
// configuration the pause would replace with an empty one. Unreadable hosts count only if wasInUse is
// set: before the first cluster, they have nothing to lose.
func Unpausable(v view.View, snapshot view.Saved, wasInUse bool) error {
	var refusals plan.RefusalList
	refuse := func(i Instance, found string) {
		refusals = append(refusals, &plan.Refusal{Host: i.Host, Found: found})
	}
	site := readSite(v)
	placed := map[string]bool{}
	for _, s := range site.scopes(snapshot) {
		hasConfig := s.config() != nil || slices.ContainsFunc(s.Instances, func(i Instance) bool {
			return parseConfig(i.Data.Config) != nil || i.wasNotRead(v)
		})
		for _, i := range s.Instances {
			placed[i.Host] = true
			switch {
			case plan.IsHiddenError(i.Unread):
				return i.Unread
			case i.Config.Store == "etcd" && i.Data.Config != nil && !i.mayUseOtherEtcd:
				refuse(i, fmt.Sprintf("%s uses the v2 API, so it cannot be paused in advance", i))
			case hasConfig, !wasInUse && !s.exists():
			case i.hasData():
				refuse(i, fmt.Sprintf("the configuration of %s is unknown: %s has no %s", s.Name(), i, pgdata.ConfigFile))
			case i.Unread != nil:
				refuse(i, fmt.Sprintf("the configuration of %s is unknown. %s", s.Name(), i.Describe()))
			}
		}
	}
	for _, i := range site.unplaced {
		switch {
		case placed[i.Host] || !wasInUse:
		case snapshot.SHA256 != "" && !view.IsPigstyPostgres(v, i.Host): // no source names a scope for it
		case plan.IsHiddenError(i.Unread):
			return i.Unread
		default:
			refuse(i, "a Patroni cannot be paused, because its keys are not known. "+i.Describe())
		}
	}
	return refusals.OrElse(nil)
}

// HasLogins reports whether a Patroni logs in to etcd.
func HasLogins(v view.View) bool {
	all := slices.Concat(slices.Collect(maps.Values(readSite(v).byPrefix))...)
	return slices.ContainsFunc(all, func(i Instance) bool { return i.Config.Etcd.User != "" })
}
