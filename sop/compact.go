package sop

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/shell"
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

func (p Compact) traits() procedureTraits { return procedureTraits{ignoresClients: true} }

// Lossy implements Destructive.
func (p Compact) Lossy() {}

// Asks implements ScopeWidener: it needs each member's compacted revision.
func (p Compact) Asks(s *Scope) { s.Compacted = true }

// Plan implements Procedure.
func (p Compact) Plan(v View) (Plan, error) {
	if !v.Exists() {
		return Plan{}, v.nobody("to diagnose the cluster: status")
	}
	plan := Plan{Needs: []Safeguard{
		inventorySound(), notKubeadm(), mayAdminister(), quorate(), oneCluster(), sameCluster(), sameList(), onlyFull(), p.exists(), sameHash(), votersKeepUp(),
	}}
	if p.Revision < 1 {
		plan.Warnings = []string{fmt.Sprintf("the current revision is %d, so there is no older history to compact", v.Revision())}
		return plan, nil
	}
	plan.Warnings = p.watches(v)
	plan.Stages = []Stage{{"compact", p.steps()}}
	return plan.ifOpen(v), nil
}

// steps compacts twice, the second time by one revision. A member counts the space that a
// compaction freed only at its next write. Under NOSPACE, the second compaction is the only
// write. Without it, there would be no way to know whether defragmenting is worthwhile.
func (p Compact) steps() []Step {
	needs := []Safeguard{quorate(), oneCluster(), onlyFull(), p.exists()}
	var steps []Step
	if first := p.Revision - 1; first > 0 {
		steps = append(steps, Step{ID: StepCompact, Title: "compact", Act: CompactTo{Revision: first, Keep: p.Keep}, Until: compactedTo(first), Patience: Starting, Etcd: true, Needs: needs})
	}
	return append(steps, Step{ID: StepCompactAgain, Title: "compact one more revision to update the size in use", Act: CompactTo(p),
		Until: compactedTo(p.Revision), Patience: Starting, Etcd: true, Needs: needs})
}

// watches returns warnings about watches that may depend on the revisions to be compacted.
func (p Compact) watches(v View) []string {
	var all []string
	for _, m := range v.LivingVoters() {
		if w := v.LookOf(m.ID).Watches; w != nil && w.Open > 0 {
			all = append(all, fmt.Sprintf("%s has %d open watches, %d of them lagging; etcd cancels a watch that is behind revision %d", v.HostOf(m), w.Open, w.Behind, p.Revision))
		}
	}
	slices.Sort(all)
	if p.Revision == v.Revision() {
		all = append(all, "no history is kept: a client that watches from a revision it has just read may have to read the keys again")
	}
	return all
}

// exists requires that the revision is not newer than the current one.
func (p Compact) exists() Safeguard {
	return Safeguard{Name: "past-revision", Show: "etcdctl endpoint status --cluster -w json",
		Holds: func(v View) error {
			if now := v.Revision(); p.Revision > now {
				return &Refusal{Found: fmt.Sprintf("revision %d is in the future; the current revision is %d", p.Revision, now), Needed: "a revision that is not newer than the current one",
					Hint: "give an older revision, or use -keep=N"}
			}
			return nil
		}}
}

// Revision returns the highest revision of any available voter.
func (v View) Revision() int64 {
	var newest int64
	for _, m := range v.LivingVoters() {
		newest = max(newest, v.LookOf(m.ID).Revision)
	}
	return newest
}

// compactedTo holds when every available voter has compacted up to the revision.
func compactedTo(revision int64) Condition {
	return func(v View) error {
		for _, m := range v.LivingVoters() {
			if l := v.LookOf(m.ID); l.Compacted < revision {
				return fmt.Errorf("the key history on %s is not compacted to revision %d yet", v.HostOf(m), revision)
			}
		}
		return nil
	}
}

// CompactTo compacts the key history up to a revision.
type CompactTo struct {
	Revision int64
	Keep     int64 // number of revisions to keep; Revision then changes between observations
}

func (a CompactTo) String() string {
	if a.Keep > 0 {
		return fmt.Sprintf("compact the key history, keeping %d revisions", a.Keep)
	}
	return fmt.Sprintf("compact to revision %d", a.Revision)
}

// ByHand implements Act.
func (a CompactTo) ByHand(v View) []string {
	return []string{shell.Sprintf("ETCDCTL_ENDPOINTS=%s etcdctl --command-timeout=30m compaction --physical %d", strings.Join(v.Endpoints(), ","), a.Revision)}
}

func (s *Site) compact(ctx context.Context, a CompactTo, v View) (string, error) {
	c, err := s.voterFor(ctx, v, 0)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("revision %d", a.Revision), c.Compact(ctx, a.Revision)
}
