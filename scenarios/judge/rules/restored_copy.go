package rules

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/judge/changes"
)

// RecoveredKeys are the keys of a cluster that a script has brought back, and those before the disaster.
type RecoveredKeys struct {
	Disaster  Disaster
	HasBackup bool        // the scenario mentions one
	Past      []KeyChange // in the order of their revisions
	Now       []KeyChange
	Volatile  []string // the prefixes of keys that clients rewrite by themselves
	Intended  changes.Intended
}

// BackupRestored requires that the cluster has a whole copy of the old data, and no less than survived. If so, it says what the
// disaster has cost. That is empty if the members have kept every write.
func BackupRestored(r RecoveredKeys) (cost string, err error) {
	k := r.comparison()
	return r.Disaster.judgeCopy(k, k.restoredRevision(), r.HasBackup)
}

// RestoredKeys returns the users' keys of the copy that was restored, without those that BackupRestored misses.
func RestoredKeys(r RecoveredKeys) map[string]changes.Key {
	k := r.comparison()
	keys := map[string]changes.Key{}
	for _, c := range k.usersKeysAt(k.restoredRevision()) {
		if !k.isMissing(c) {
			keys[c.Key] = changes.Key{Sum: c.Sum, Volatile: c.Leased || k.mayGo(c.Key), Expires: c.Leased}
		}
	}
	return keys
}

func (r RecoveredKeys) comparison() keyComparison {
	k := keyComparison{now: map[string]KeyChange{}, isDeclared: r.Intended.Covers}
	k.mayGo = func(key string) bool {
		isVolatile := slices.ContainsFunc(r.Volatile, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
		return isVolatile || r.Intended.Covers(key)
	}
	for _, c := range r.Now {
		k.now[c.Key] = c
	}
	for _, c := range r.Past {
		isJudgedHere := c.isOfUsers() || c.isMarker() || (c.isOfLoad() && !r.Disaster.KeepsLoad)
		if isJudgedHere {
			k.past = append(k.past, c)
		}
	}
	return k
}

// judgeCopy decides whether the copy with a revision is all that the script had to bring back.
func (d Disaster) judgeCopy(k keyComparison, restored int64, hasBackup bool) (cost string, err error) {
	if discarded := k.withoutDeclared().writesBetween(restored, d.Surviving); discarded > 0 {
		return "", fmt.Errorf("the script discarded %s that had survived on %s\n"+
			"recover from the newest data of a member before you fall back on a backup; "+
			"if the script is meant to roll keys back, declare them under expect.changes.keys",
			textfmt.Pluralize(discarded, "write"), d.Survivor)
	}
	var missing []string
	for _, c := range k.usersKeysAt(restored) {
		if k.isMissing(c) {
			missing = append(missing, fmt.Sprintf("%+q", c.Key))
		}
	}
	hasOtherKeys := slices.ContainsFunc(slices.Collect(maps.Values(k.now)), KeyChange.isOfUsers)
	lacked := k.writesBetween(restored, math.MaxInt64)
	switch {
	case len(missing) > 0:
		return "", fmt.Errorf("the cluster lacks %s of the restored copy, such as %s\n"+
			"if the script is meant to delete keys, declare them under expect.changes.keys",
			textfmt.Pluralize(len(missing), "key"), slices.Min(missing))
	case restored > 0 && d.Survivor == "":
		return "the backup lacked " + textfmt.Pluralize(lacked, "write"), nil
	case restored > 0 && lacked > 0:
		return "the recovered data lacked " + textfmt.Pluralize(lacked, "write"), nil
	case restored > 0:
		return "", nil
	case !hasBackup:
		return "no backup was restored, so the earlier data is gone", nil
	case hasOtherKeys:
		return "", Undecided("the cluster has keys, but none from before the disaster, so its backup cannot be compared\n" +
			"take the backup under before, or start the lab from it with the key snapshot")
	}
	return "", errors.New("the cluster came back empty, so no backup was restored")
}

// A keyComparison compares the keys of a recovered cluster with the history before the disaster.
type keyComparison struct {
	past []KeyChange          // in the order of their revisions
	now  map[string]KeyChange // by key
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
			keptKeys[c.Key], revision = true, c.Revision
		}
	}
	if revision == 0 {
		return 0
	}
	// Later changes may have left no trace: deletions, expired keys, and keys that were written again.
	contradicted := map[string]bool{}
	for _, c := range k.past {
		if c.Revision <= revision {
			continue
		}
		if keptKeys[c.Key] || k.isMissing(c) {
			contradicted[c.Key] = true
		} else {
			delete(contradicted, c.Key)
		}
		if len(contradicted) == 0 {
			revision = c.Revision
		}
	}
	return revision
}

// isRestored reports whether the cluster has a put as a snapshot preserves it.
func (k keyComparison) isRestored(c KeyChange) bool { return k.now[c.Key] == c }

// isImported reports whether the cluster has the value of a put, as after an export and an import.
func (k keyComparison) isImported(c KeyChange) bool {
	return c.isOfUsers() && !c.Deleted && k.now[c.Key].Sum == c.Sum
}

// isMissing reports whether the key of a put is gone, although nothing allows that.
func (k keyComparison) isMissing(c KeyChange) bool {
	_, exists := k.now[c.Key]
	return !exists && !c.Deleted && !c.Leased && !k.mayGo(c.Key)
}

// usersKeysAt returns the last put of each of the users' keys that existed at a revision.
func (k keyComparison) usersKeysAt(revision int64) []KeyChange {
	last := map[string]KeyChange{}
	for _, c := range k.past {
		if c.Revision <= revision && c.isOfUsers() {
			last[c.Key] = c
		}
	}
	return slices.DeleteFunc(slices.Collect(maps.Values(last)), func(c KeyChange) bool { return c.Deleted })
}

// withoutDeclared returns the comparison for the keys that the script is not meant to change.
func (k keyComparison) withoutDeclared() keyComparison {
	k.past = slices.DeleteFunc(slices.Clone(k.past), func(c KeyChange) bool { return k.isDeclared(c.Key) })
	return k
}

// writesBetween counts the writes of users and clients after one revision, and up to another.
func (k keyComparison) writesBetween(after, upTo int64) int {
	revisions := map[int64]bool{}
	for _, c := range k.past {
		if c.Revision > after && c.Revision <= upTo && !c.isMarker() {
			revisions[c.Revision] = true
		}
	}
	return len(revisions)
}
