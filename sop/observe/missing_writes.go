package observe

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// CheckWrites compares the databases on some hosts with that of the serving cluster. Members
// that answer are left out, because their hashes are compared.
func (s *Observer) CheckWrites(ctx context.Context, v view.View, names []string) view.View {
	serving, ok := view.ServingCopy(v)
	if !ok || len(names) == 0 {
		return v
	}
	all := map[string]view.WritesCheck{}
	for _, name := range names {
		c, exists := view.CopyOn(v, name)
		if !exists || !needsWritesCheck(v, c, serving) {
			continue
		}
		missing, err := s.countMissingWrites(ctx, v, c, view.ReportOn(v, serving.Host))
		if all[name] = (view.WritesCheck{Missing: missing}); err != nil {
			all[name] = view.WritesCheck{Unchecked: fmt.Sprintf("the database on %s was not compared with the cluster's: %s", name, textfmt.FirstLine(err.Error()))}
		}
	}
	return s.AmendSurvey(v, func(found *view.CopySurvey) { found.Writes = all })
}

func needsWritesCheck(v view.View, c, serving copies.Copy) bool {
	hasDatabase := len(v.HostOrZero(c.Host).Facts.Globs[c.Path]) > 0
	isForeign := c.Cluster != 0 && c.Cluster != serving.Cluster
	if c.Kind == copies.Running || !hasDatabase || isForeign {
		return false
	}
	return hasDoubtfulData(v, c.Host) && view.RivalEvidenceOn(v, c.Host) == ""
}

func (s *Observer) countMissingWrites(ctx context.Context, v view.View, c copies.Copy, serving view.Look) (int, error) {
	if serving.DBSize > datadir.LargestFetched {
		return 0, datadir.ErrTooLarge
	}
	h, err := s.HostConn(v.Spec(c.Host))
	if err != nil {
		return 0, err
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Inspecting])
	defer stop()
	own, err := datadir.FetchBackend(ctx, h.Fetch, c.Path, view.LockKey)
	if errors.Is(err, snapshotfile.ErrSnapshot) || err == nil && own.Revision == 0 {
		return 0, nil // no write could be restored from it
	}
	if err != nil {
		return 0, err
	}
	cluster, err := datadir.FetchBackend(ctx, s.fetchCommitted, serving.Endpoint, view.LockKey)
	if err != nil {
		return 0, err
	}
	return own.WritesOfMemberMissingFrom(c.Member, cluster), nil
}

// fetchCommitted writes a snapshot that has all that a member's cluster has committed.
func (s *Observer) fetchCommitted(ctx context.Context, endpoint string, w io.Writer) error {
	if _, _, err := s.statusAt(ctx, endpoint, true); err != nil {
		return err
	}
	c, err := s.MemberConn(ctx, endpoint)
	if err != nil {
		return err
	}
	snapshot, err := c.Snapshot(ctx)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	_, err = io.Copy(w, snapshot)
	return err
}
