package judge

import (
	"maps"
	"slices"
)

// A keyComparison compares the keys of a recovered cluster with the history before the disaster.
type keyComparison struct {
	past []keyChange          // in the order of their revisions
	now  map[string]keyChange // by key
	// mayGo reports whether the scenario allows a key to be deleted.
	mayGo func(key string) bool
	// isDeclared reports whether the scenario says that the script changes a key.
	isDeclared func(key string) bool
}

// restoredRevision returns the revision of the copy that the cluster has, or 0 if it has nothing of the
// history. It is the last revision that the keys do not contradict.
func (k keyComparison) restoredRevision() (revision int64) {
	isKept := k.isRestored
	if !slices.ContainsFunc(k.past, isKept) {
		isKept = k.isImported
	}
	keptKeys := map[string]bool{}
	for _, c := range k.past {
		if isKept(c) {
			keptKeys[c.key], revision = true, c.revision
		}
	}
	if revision == 0 {
		return 0
	}
	// Later changes may have left no trace: deletions, expired keys, and keys that were written again.
	contradicted := map[string]bool{}
	for _, c := range k.past {
		if c.revision <= revision {
			continue
		}
		if keptKeys[c.key] || k.isMissing(c) {
			contradicted[c.key] = true
		} else {
			delete(contradicted, c.key)
		}
		if len(contradicted) == 0 {
			revision = c.revision
		}
	}
	return revision
}

// isRestored reports whether the cluster has a put as a snapshot preserves it.
func (k keyComparison) isRestored(c keyChange) bool { return k.now[c.key] == c }

// isImported reports whether the cluster has the value of a put, as after an export and an import.
func (k keyComparison) isImported(c keyChange) bool {
	return c.isOfUsers() && !c.deleted && k.now[c.key].sum == c.sum
}

// isMissing reports whether the key of a put is gone, although nothing allows that.
func (k keyComparison) isMissing(c keyChange) bool {
	_, exists := k.now[c.key]
	return !exists && !c.deleted && !c.leased && !k.mayGo(c.key)
}

// usersKeysAt returns the last put of each of the users' keys that existed at a revision.
func (k keyComparison) usersKeysAt(revision int64) []keyChange {
	last := map[string]keyChange{}
	for _, c := range k.past {
		if c.revision <= revision && c.isOfUsers() {
			last[c.key] = c
		}
	}
	return slices.DeleteFunc(slices.Collect(maps.Values(last)), func(c keyChange) bool { return c.deleted })
}

// withoutDeclared returns the comparison for the keys that the script is not meant to change.
func (k keyComparison) withoutDeclared() keyComparison {
	k.past = slices.DeleteFunc(slices.Clone(k.past), func(c keyChange) bool { return k.isDeclared(c.key) })
	return k
}

// writesBetween counts the writes of users and clients after one revision, and up to another.
func (k keyComparison) writesBetween(after, upTo int64) int {
	revisions := map[int64]bool{}
	for _, c := range k.past {
		if c.revision > after && c.revision <= upTo && !c.isMarker() {
			revisions[c.revision] = true
		}
	}
	return len(revisions)
}
