package engine

import (
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// unfinishedRollbackWarnings says in a dry run that the real run would finish a rollback instead.
func (ct changeTracker) unfinishedRollbackWarnings(v view.View) (warnings []advice.Note) {
	recorded, _ := ct.observer.StateDir().Changes() // a real run reports the error
	for name, c := range recorded {
		if c.Failure != nil && isResumed(c, ct.procedure, v, name) {
			warnings = append(warnings, advice.NoteOn(name, "a run takes none of these steps: "+
				"it finishes an interrupted rollback, which began because %s", c.Failure.Found))
		}
	}
	slices.SortFunc(warnings, advice.CompareNotes)
	return warnings
}

// editedSinceRecord returns the files of a change that no longer have the content that it gave them.
func editedSinceRecord(c *statedir.Change, h view.HostView) (files []string) {
	if c == nil {
		return nil
	}
	for _, f := range c.Files {
		now := h.Facts.Files[f.Path]
		isKnownContent := slices.Contains(f.Written, rules.DigestOf(now)) || rules.DigestOf(now) == rules.DigestOf(f.Old)
		if now.Content != nil && !isKnownContent {
			files = append(files, f.Path)
		}
	}
	return files
}

// noRollbackWarnings warns of restarts that bring a change into effect that etcdrill has not made.
func (ct changeTracker) noRollbackWarnings(pl plan.Plan, v view.View) (warnings []advice.Note) {
	recorded, _ := ct.observer.StateDir().Changes() // a real run reports the error
	lastWrites := sync.OnceValue(func() map[string]time.Time {
		return ct.observer.StateDir().History().LastFileWrites()
	})
	for _, name := range rules.EffectsOf(pl).Started {
		restarts := func(s plan.Step) bool {
			unit, _ := plan.EffectOf[plan.ChangesUnit](s.Act, v)
			return unit.Host == name && unit.IsEtcd && unit.Starts() && s.Until(v) != nil
		}
		if !rules.IsServingVoter(v, name) || !slices.ContainsFunc(pl.Steps(), restarts) {
			continue
		}
		h, c := v.HostOrZero(name), pendingPart(recorded[name], v, name)
		foreign := slices.DeleteFunc(changedSinceStart(v, name), func(file string) bool {
			if file == v.LayoutOn(name).Binary {
				return c != nil && c.Version != ""
			}
			isRecorded := c != nil && slices.ContainsFunc(c.Files, func(f statedir.ReplacedFile) bool { return f.Path == file })
			return isRecorded || h.Facts.Files[file].Changed.Add(-h.Skew).Before(lastWrites()[name].Add(time.Second))
		})
		for _, file := range editedSinceRecord(c, h) {
			warnings = append(warnings, advice.NoteOn(name, "%s on %s was edited again after %s: "+
				"if the member then fails or rejects a client, the run stops, but cannot roll that change back", file, name, c.Procedure))
		}
		for _, file := range foreign {
			warnings = append(warnings, advice.NoteOn(name, "%s on %s was changed since etcd started, "+
				"and not from this admin host: "+
				"if the member then fails or rejects a client, the run stops, but cannot roll that change back", file, name))
		}
	}
	return warnings
}
