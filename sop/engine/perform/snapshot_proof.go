package perform

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// hashAtRevision asks a member for its hash of the keys at the revision of a snapshot. It returns nil
// if the scan would hold up that member for long, or if a compaction has made the hash incomparable.
func hashAtRevision(ctx context.Context, s *observe.Observer, from view.Look, saved view.Saved) *uint32 {
	if s.Throwaway == nil || saved.Bytes > guard.MaxHashedSize {
		return nil
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Calling])
	defer stop()
	c, err := s.MemberConn(ctx, from.Endpoint)
	if err != nil {
		return nil
	}
	r, err := c.HashKV(ctx, saved.StoreRevision())
	if err != nil || max(r.CompactRevision, 0) != saved.Compacted {
		return nil
	}
	return &r.Hash
}

// withProof restores a new snapshot if its action asks for that, and adds the result to the action's answer.
func withProof(ctx context.Context, s *observe.Observer, a plan.SaveSnapshot, saved view.Saved, answer string) (string, error) {
	if !a.Prove {
		return answer, nil
	}
	if s.Throwaway == nil {
		return answer, errors.New("this program cannot restore a snapshot on the admin host")
	}
	proof, err := snapshotfile.Prove(ctx, saved.Path, s.Throwaway, s.Now())
	if err != nil {
		return answer, fmt.Errorf("%s is saved, but not proven: %w", saved.Path, err)
	}
	return answer + "; " + proof.String(), nil
}
