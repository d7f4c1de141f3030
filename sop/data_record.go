package sop

import (
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/etcdrill/etcdrill/sop/internal/copies"
)

// A seenRecord is how far a cluster was at the end of the last run. None of these numbers ever
// decreases, so a cluster with the same ID and a lower one has lost its history.
type seenRecord struct {
	Cluster  uint64 `json:"cluster_id"`
	Term     uint64 `json:"term"`
	Index    uint64 `json:"raft_index"`
	Revision int64  `json:"revision"`
}

func (s *Site) seenPath() string { return filepath.Join(s.State, "last-seen."+s.Group) }

// lastSeen reads the record. Without one, the newest snapshot of a serving cluster stands in.
func (s *Site) lastSeen(newest *Saved) copies.Copy {
	var r seenRecord
	if b, err := os.ReadFile(s.seenPath()); err == nil && json.Unmarshal(b, &r) == nil {
		return copies.Copy{Kind: copies.Seen, Cluster: r.Cluster, Term: r.Term, Commit: r.Index, Revision: r.Revision}
	}
	if newest != nil && !newest.Survivor && len(newest.Members) > 0 {
		return copies.Copy{Kind: copies.Seen, Cluster: newest.ClusterID, Commit: newest.Index}
	}
	return copies.Copy{}
}

// recordSeen updates the record after a run. Only a waiver accepts a cluster that went back.
func (s *Site) recordSeen(v View) error {
	c, ok := servingCopy(v)
	if same := sameCluster(); !ok || len(rivals(v)) > 0 || same.unwaived(same.Holds(v), v.waived) != nil {
		return nil
	}
	// A run that began without a quorum has not compared the cluster with the record.
	if c.Current = true; wentBack(v) == "" && copies.Compare(v.Admin.seen, c).Relation == copies.Diverged {
		return nil
	}
	b, err := json.Marshal(seenRecord{c.Cluster, c.Term, c.Commit, c.Revision})
	if err != nil {
		return err
	}
	return s.noteIn(s.seenPath(), b)
}

// wentBack returns the evidence that the serving cluster has lost history since the last run.
func wentBack(v View) string {
	serving, ok := servingCopy(v)
	if !ok || !serving.Current || v.survey.seen.Cluster != serving.Cluster {
		return ""
	}
	return copies.Compare(v.survey.seen, serving).Why
}
