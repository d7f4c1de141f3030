package maintenance

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Compact compacts the key history up to a revision. This frees space inside the database,
// which Defragment then returns to the filesystem.
//
// etcd cancels watches that are behind the revision, and their clients have to read the
// keys again. The plan warns of such watches.
type Compact struct {
	Revision int64 // the oldest revision that is kept
	Keep     int64 // number of revisions to keep, if Revision was computed from it; 0 otherwise
}

// String implements Procedure.
func (p Compact) String() string {
	if p.Keep > 0 {
		return fmt.Sprintf("compact keeping %d revisions", p.Keep)
	}
	return fmt.Sprintf("compact to revision %d", p.Revision)
}

// Traits implements plan.HasTraits.
func (p Compact) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		IsDestructive:  true,
		IgnoresClients: true,
	}
}

// Asks implements ScopeWidener: it needs each member's compacted revision.
func (p Compact) Asks(s *view.Scope) { s.Compacted = true }

// Plan implements Procedure.
func (p Compact) Plan(v view.View) (plan.Plan, error) {
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, procedure.StatusHint())
	}
	needs := guard.ClusterServes(procedure.NoAlarmButNoSpace(), p.revisionExists(), guard.SameHash(), guard.VotersKeepUp())
	pl := plan.Plan{Needs: needs}
	if p.Revision < 1 {
		plan.Warn(&pl, v, advice.Notef("the current revision is %d, so there is no older history to compact", v.Revision()))
		return pl, nil
	}
	procedure.AddStages(&pl, procedure.Stage("compact", p.steps()...))
	plan.Warn(&pl, v, p.watchWarnings(v)...)
	return step.UnlessDone(pl, v), nil
}

// steps compacts twice, the second time by one revision. A member counts the space that a
// compaction freed only at its next write. Under NOSPACE, the second compaction is the only
// write. Without it, there would be no way to know whether defragmenting is worthwhile.
func (p Compact) steps() (steps []plan.Step) {
	if first := p.Revision - 1; first > 0 {
		steps = append(steps, p.compactTo(first, plan.StepCompact, "compact"))
	}
	const title = "compact one more revision to update the size in use"
	return append(steps, p.compactTo(p.Revision, plan.StepCompactAgain, title))
}

func (p Compact) compactTo(revision int64, id plan.StepID, title string) plan.Step {
	return plan.Step{
		ID:    id,
		Title: title,
		Needs: []plan.Safeguard{guard.QuorumHolds(), guard.OneCluster(), procedure.NoAlarmButNoSpace(),
			p.revisionExists()},
		Act:          plan.CompactTo{Revision: revision, Keep: p.Keep},
		Until:        compactedTo(revision),
		Patience:     plan.Starting,
		WaitsForEtcd: true,
	}
}

// watchWarnings returns warnings about watches that may depend on the revisions to be compacted.
func (p Compact) watchWarnings(v view.View) (all []advice.Note) {
	for _, m := range v.LivingVoters() {
		if w := v.LookOf(m.ID).Watches; w != nil && w.Open > 0 {
			all = append(all, advice.NoteOn(v.HostOf(m), "%s has %d open watches, %d of them lagging; "+
				"etcd cancels a watch that is behind revision %d", v.HostOf(m), w.Open, w.Behind, p.Revision))
		}
	}
	slices.SortFunc(all, advice.CompareNotes)
	if p.Revision == v.Revision() {
		all = append(all, advice.NewNote("no history is kept: a client that watches from a revision it has just "+
			"read may have to read the keys again"))
	}
	return all
}

// revisionExists requires that the revision is not newer than the current one.
func (p Compact) revisionExists() plan.Safeguard {
	return plan.Check(safeguard.PastRevision, func(v view.View) error {
		if now := v.Revision(); p.Revision > now {
			return &plan.Refusal{
				Found: fmt.Sprintf("revision %d is in the future; the current revision is %d", p.Revision,
					now),
				Needed: "a revision that is not newer than the current one",
				Hint:   advice.Say("give an older revision, or use -keep=N"),
			}
		}
		return nil
	})
}

// compactedTo holds when every available voter has compacted up to the revision.
func compactedTo(revision int64) plan.Condition {
	return func(v view.View) error {
		for _, m := range v.LivingVoters() {
			if l := v.LookOf(m.ID); l.Compacted < revision {
				return fmt.Errorf("the key history on %s is not compacted to revision %d yet", v.HostOf(m),
					revision)
			}
		}
		return nil
	}
}
