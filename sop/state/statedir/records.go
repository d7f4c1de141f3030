package statedir

import (
	"cmp"
	"encoding/json"
	"os"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A progressRecord is how far a cluster was at the end of the last run. None of these numbers ever
// decreases, so a cluster with the same ID and a lower one has lost its history.
type progressRecord struct {
	Cluster  uint64 `json:"cluster_id"`
	Term     uint64 `json:"term"`
	Index    uint64 `json:"raft_index"`
	Revision int64  `json:"revision"`
	HasAuth  bool   `json:"auth,omitempty"`
}

func (d Dir) progressPath() string { return d.File("last-seen") }

// ReadProgress reads the record. Without one, the newest snapshot of a serving cluster stands in.
func (d Dir) ReadProgress(newest *view.Saved) copies.Copy {
	var r progressRecord
	if b, err := os.ReadFile(d.progressPath()); err == nil && json.Unmarshal(b, &r) == nil {
		return copies.Copy{Kind: copies.Seen, Cluster: r.Cluster, Term: r.Term, Commit: r.Index, Revision: r.Revision}
	}
	if newest != nil && !newest.Survivor && len(newest.Members) > 0 {
		return copies.Copy{Kind: copies.Seen, Cluster: newest.ClusterID, Commit: newest.Index}
	}
	return copies.Copy{}
}

// ReadLastSeenAuth reports whether a cluster had authentication on at the end of the last run.
func (d Dir) ReadLastSeenAuth(cluster uint64) bool {
	r := readRecord[progressRecord](d.progressPath())
	return r != nil && r.Cluster == cluster && r.HasAuth
}

// RecordProgress updates the record after a run. Only a waiver accepts a cluster that went back.
func (d Dir) RecordProgress(v view.View) error {
	c, ok := view.ServingCopy(v)
	if same := guard.ClusterIDAsRecorded(); !ok || len(view.RivalCopies(v)) > 0 || plan.UnwaivedError(same, same.Holds(v), v.WaivedSafeguards) != nil {
		return nil
	}
	// A run that began without a quorum has not compared the cluster with the record.
	if c.Current = true; v.LostHistoryEvidence() == "" && copies.Compare(v.Admin.LastSeenCopy, c).Relation == copies.Diverged {
		return nil
	}
	hasAuth, isKnown := v.AuthEnabled()
	if hasAuth {
		d.ForgetLostAuth()
	}
	if !isKnown {
		hasAuth = d.ReadLastSeenAuth(c.Cluster)
	}
	b, err := json.Marshal(progressRecord{c.Cluster, c.Term, c.Commit, c.Revision, hasAuth})
	if err != nil {
		return err
	}
	return d.WriteFile(d.progressPath(), b)
}

func (d Dir) certRecordPath() string {
	return d.File("certificates") + ".json"
}

// ReadCertRecord reads the record of the certificates. An unreadable record counts as empty.
func (d Dir) ReadCertRecord() view.CertRecord {
	return *cmp.Or(readRecord[view.CertRecord](d.certRecordPath()), new(view.CertRecord))
}

// UpdateCertRecord reads the certificate record, applies update and writes it back. It is safe for
// concurrent use.
func (d Dir) UpdateCertRecord(update func(*view.CertRecord)) error {
	d.Updates.Lock()
	defer d.Updates.Unlock()
	r := d.ReadCertRecord()
	update(&r)
	return writeRecord(d, d.certRecordPath(), "the certificates", r)
}

// LostAuthPath returns the file in the state directory that RecordUsers writes.
func (d Dir) LostAuthPath() string { return d.File("lost-users") }

// ReadLostAuth returns the record, or nil if there is none.
func (d Dir) ReadLostAuth() *view.LostAuth {
	content, err := os.ReadFile(d.LostAuthPath())
	if err != nil {
		return nil
	}
	return &view.LostAuth{Users: strings.FieldsFunc(string(content), func(r rune) bool { return r == '\n' }), Path: d.LostAuthPath()}
}

// ForgetLostAuth removes the record. One that stays is ignored while authentication is on.
func (d Dir) ForgetLostAuth() { _ = os.Remove(d.LostAuthPath()) }

// RecordUsers writes the names of etcd users to LostAuthPath, one per line.
func (d Dir) RecordUsers(a plan.RecordUsers) error {
	return d.WriteFile(d.LostAuthPath(), []byte(strings.Join(a.Users, "\n")))
}
