package recovery

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/view"
)

// presentConfig returns the dynamic configuration that the scope had last, and the doubts about it.
// Each Patroni overwrites its own copy once it reaches the new cluster, so this is the last chance.
func (s Scope) presentConfig(v view.View, snapshotTaken time.Time) (config dcs.Config, doubts view.Pause) {
	copies := filter(s.Instances, func(i Instance) bool { return dcs.ParseConfig(i.Data.Config) != nil })
	if len(copies) == 0 {
		config = s.config()
		doubts.ConfigDoubt = "no " + pgdata.ConfigFile + " could be read, so it is the one in the snapshot"
		if config == nil {
			doubts.ConfigDoubt = "no " + pgdata.ConfigFile + " could be read, so it is empty"
		}
	} else {
		config, doubts = s.compareCopies(v, copies, snapshotTaken)
	}
	if _, invalid := s.keys.Config(); invalid != nil && doubts.ConfigDoubt == "" {
		doubts.ConfigDoubt = "it is the copy of an instance, because " + invalid.Error()
	}
	if doubts.ConfigDoubt != "" && slices.ContainsFunc(s.Instances, Instance.runsAsPrimary) {
		config = config.With("standby_cluster", "") // even when paused, replicas are rewound to that source
	}
	return config, doubts
}

// compareCopies returns the configuration that was saved last, by an instance or in the snapshot. A copy
// that differs from it is a doubt unless it is outdated: one that a base backup has brought back looks new too.
func (s Scope) compareCopies(v view.View, copies []Instance, snapshotTaken time.Time) (dcs.Config, view.Pause) {
	newest := slices.MaxFunc(copies, func(a, b Instance) int { return a.configSaved.Compare(b.configSaved) })
	config, source := dcs.ParseConfig(newest.Data.Config), "that of "+newest.String()
	earlier := s.unfinishedPause(v, config)
	doubts := view.Pause{ConfigDoubt: earlier.ConfigDoubt, MayHaveNewerConfig: slices.Clone(earlier.MayHaveNewerConfig)}
	snapshotIsNewer := s.config() != nil && snapshotTaken.After(newest.configSaved)
	if snapshotIsNewer && !s.config().HasSameSettings(config) {
		config, source = s.config(), "the one in the snapshot"
	}
	differences := func(i Instance) []string { return config.Differences(dcs.ParseConfig(i.Data.Config)) }
	isDoubt := func(i Instance) bool {
		return len(differences(i)) > 0 && !s.hasOutdatedConfig(i, config, snapshotTaken)
	}
	if i, found := find(copies, isDoubt); found {
		doubts.ConfigDoubt = fmt.Sprintf("it is %s, and the copy of %s differs in %s",
			source, i, strings.Join(differences(i), ", "))
	}
	// A Patroni cannot open its REST API without etcd. One that answers has run until etcd was lost.
	if !slices.ContainsFunc(copies, Instance.Answers) {
		for _, i := range filter(s.Instances, func(i Instance) bool { return dcs.ParseConfig(i.Data.Config) == nil }) {
			doubts.MayHaveNewerConfig = append(doubts.MayHaveNewerConfig, i.Host)
		}
	}
	return config, doubts
}

// hasOutdatedConfig reports whether the copy of an instance is known to be older than the present
// configuration. Its Patroni has to be down, and an instance with all its WAL has to have the present one.
// Then either a later snapshot confirms that, or that instance has gone on and saved it itself.
func (s Scope) hasOutdatedConfig(i Instance, present dcs.Config, snapshotTaken time.Time) bool {
	isInSnapshot := s.config() != nil && s.config().HasSameSettings(present)
	isConfirmed := isInSnapshot && snapshotTaken.After(i.configSaved)
	supersedes := func(other Instance) bool {
		hasItsWAL := other.WAL.Contains(i.walOwedBy(other))
		if !hasItsWAL || !dcs.ParseConfig(other.Data.Config).HasSameSettings(present) {
			return false
		}
		if isConfirmed {
			return true
		}
		hasGoneOn := other.runsAsPrimary() || !i.WAL.Contains(other.WAL)
		hasSavedLater := other.Data.ConfigIsOwn && other.configSaved.After(i.configSaved)
		return hasGoneOn && hasSavedLater
	}
	return !i.Answers() && slices.ContainsFunc(s.Instances, supersedes)
}
