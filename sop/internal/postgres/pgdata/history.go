package pgdata

import (
	"maps"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Two instances that are promoted apart from each other can get the same timeline number. One can then stream from
// the other although it has other rows, because PostgreSQL and Patroni compare only that number. It keeps its own
// history file, which shows where it has forked.

// Histories has the forks that lead to each timeline, as an instance's history files give them.
type Histories map[int][]Fork

// comparedHistories limits what is read of an instance that has seen many promotions.
const comparedHistories = 10

func (l Location) newestHistoryFiles(facts host.Facts) []string {
	files := slices.Sorted(slices.Values(facts.Globs[path.Join(l.DataDir, histories)]))
	return files[max(0, len(files)-comparedHistories):]
}

// HistoryQuestion returns what ReadHistories needs, as far as the facts so far show it.
func HistoryQuestion(facts host.Facts, l Location) host.Question {
	return host.Question{Globs: []string{path.Join(l.DataDir, histories)}, Files: l.newestHistoryFiles(facts)}
}

// ReadHistories interprets the answer to HistoryQuestion. It leaves out the files that were not read.
func ReadHistories(facts host.Facts, l Location) Histories {
	all := Histories{}
	for _, name := range l.newestHistoryFiles(facts) {
		if forks := parseHistory(facts.Files[name].Content, timelineOf(name)); len(forks) > 0 {
			all[timelineOf(name)] = forks
		}
	}
	return all
}

// A Conflict is a timeline that two instances have reached in different ways.
type Conflict struct {
	Timeline         int
	Replica, Primary Fork // the first in which they differ
}

// ConflictWith compares the histories of a replica with those of a primary that is on some timeline. Timelines that
// do not lead there are left out, and so are those that the replica has not reached.
func (h Histories) ConflictWith(primary Histories, ofReplica, ofPrimary int) (Conflict, bool) {
	for _, timeline := range slices.Sorted(maps.Keys(h)) {
		leadsToPrimary := slices.ContainsFunc(primary[ofPrimary], func(f Fork) bool { return f.To == timeline })
		if !leadsToPrimary || timeline > ofReplica {
			continue
		}
		own, other := h[timeline], primary[timeline]
		for n := range min(len(own), len(other)) {
			if own[n] != other[n] {
				return Conflict{Timeline: timeline, Replica: own[n], Primary: other[n]}, true
			}
		}
	}
	return Conflict{}, false
}
