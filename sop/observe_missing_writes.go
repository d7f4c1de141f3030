package sop

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/etcdrill/etcdrill/sop/internal/copies"
	"github.com/etcdrill/etcdrill/sop/internal/datadir"
)

// A quorum that agrees does not prove that the cluster has every write: a voter that has lost some
// passes its database on to one that starts empty, and new writes use the same revisions again.
// Only the content of another member's database shows that.

// A writesCheck is the result of comparing a stopped member's database with the cluster's.
type writesCheck struct {
	missing   int    // writes that the cluster lacks
	unchecked string // why they could not be compared
}

// writesCheckOf returns the result for a host, which is zero if there was nothing to compare.
func writesCheckOf(v View, name string) writesCheck {
	if v.survey == nil {
		return writesCheck{}
	}
	return v.survey.writes[name]
}

// missingWrites names the writes that the database on a host has and the cluster lacks, or returns "".
func missingWrites(v View, name string) string {
	missing := writesCheckOf(v, name).missing
	if missing == 0 {
		return ""
	}
	save := "snapshot FILE -from=" + name + ":" + databaseIn(v.Spec(name).DataDir)
	if v.stateOf(name).unit.Runs() { // in a crash loop
		save = "stopMember " + name + "; " + save
	}
	return fmt.Sprintf("%s that the cluster lacks, in the database on %s; to save that copy first: %s", counted(missing, "write"), name, save)
}

// checkWrites compares the databases on some hosts with that of the serving cluster. Running
// members are left out, because their hashes are compared.
func (s *Site) checkWrites(ctx context.Context, v View, names []string) View {
	serving, ok := servingCopy(v)
	if !ok || len(names) == 0 {
		return v
	}
	all := map[string]writesCheck{}
	for _, name := range names {
		c, exists := copyOn(v, name)
		if state := v.stateOf(name); !exists || c.Kind == copies.Running || !state.reachable || state.unit.Active == "active" ||
			len(v.hostView(name).Facts.Globs[c.Path]) == 0 || c.Cluster != 0 && c.Cluster != serving.Cluster || rivalOn(v, name) != "" {
			continue
		}
		missing, err := s.countMissingWrites(ctx, v, c, answerOn(v, serving.Host))
		if all[name] = (writesCheck{missing: missing}); err != nil {
			all[name] = writesCheck{unchecked: fmt.Sprintf("the database on %s was not compared with the cluster's: %s", name, short(err.Error()))}
		}
	}
	return s.amendSurvey(v, func(found *copySurvey) { found.writes = all })
}

func (s *Site) countMissingWrites(ctx context.Context, v View, c copies.Copy, serving Look) (int, error) {
	if serving.DBSize > datadir.LargestFetched {
		return 0, datadir.ErrTooLarge
	}
	h, err := s.host(v.Spec(c.Host))
	if err != nil {
		return 0, err
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[Inspecting])
	defer stop()
	own, err := datadir.FetchBackend(ctx, h.Fetch, c.Path, LockKey)
	if errors.Is(err, ErrSnapshot) || err == nil && own.Revision == 0 {
		return 0, nil // no write could be restored from it
	}
	if err != nil {
		return 0, err
	}
	cluster, err := datadir.FetchBackend(ctx, s.fetchCommitted, serving.Endpoint, LockKey)
	if err != nil {
		return 0, err
	}
	return own.WritesMissingFrom(cluster), nil
}

// fetchCommitted writes a snapshot that has all that a member's cluster has committed.
func (s *Site) fetchCommitted(ctx context.Context, endpoint string, w io.Writer) error {
	if _, _, err := s.statusAt(ctx, endpoint, true); err != nil {
		return err
	}
	c, err := s.conn(ctx, endpoint)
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
