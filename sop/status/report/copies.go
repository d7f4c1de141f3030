package report

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A CopyStatus describes one copy of the data in a Report. Numbers that are zero are unknown.
type CopyStatus struct {
	Host      string `json:"host,omitempty"` // empty for the admin host
	Kind      string `json:"kind"`           // running, directory, database, set aside, snapshot, last seen
	Path      string `json:"path,omitempty"`
	ClusterID string `json:"cluster_id,omitempty"`
	MemberID  string `json:"member_id,omitempty"`
	Term      uint64 `json:"term,omitempty"`
	Index     uint64 `json:"raft_index,omitempty"`
	Revision  int64  `json:"revision,omitempty"`
	// Integrity is the result of reading its files; empty if they were not read.
	Integrity string `json:"integrity,omitempty"`
	// Relation compares it with the copy that is the reference: same, behind, ahead,
	// diverged, unrelated or unknown.
	Relation string `json:"relation"`
}

// copyStatuses lists the copies if they disagree, or if the cluster has to be rebuilt from one.
func copyStatuses(v view.View) (rows []CopyStatus) {
	if !diagnose.CopiesMatter(v) {
		return nil
	}
	all := append(view.HostCopies(v), view.BackupCopies(v)...)
	reference, serves := view.ServingCopy(v)
	if !serves {
		reference = bestOfOneCluster(v, all)
	}
	if lastSeen := v.Admin.LastSeenCopy; lastSeen.Cluster != 0 {
		all = append(all, lastSeen)
	}
	for _, c := range all {
		rows = append(rows, CopyStatus{
			Host:      c.Host,
			Kind:      string(c.Kind),
			Path:      c.Path,
			ClusterID: omitZero(view.ID(c.Cluster)),
			MemberID:  omitZero(view.ID(c.Member)),
			Term:      c.Term,
			Index:     c.Commit,
			Revision:  c.Revision,
			Integrity: integrityOf(c),
			Relation:  relationTo(reference, c),
		})
	}
	return rows
}

// omitZero returns "" for a number that is zero, and so not known.
func omitZero(digits string) string { return strings.TrimLeft(digits, "0") }

func relationTo(reference, c copies.Copy) string {
	isSamePlace := c.Kind == reference.Kind && c.Host == reference.Host
	isOtherAside := c.Kind == copies.SetAside && c.Path != reference.Path // a host can have several
	if isSamePlace && !isOtherAside {
		return "reference"
	}
	return string(copies.Compare(c, reference).Relation)
}

func integrityOf(c copies.Copy) string {
	var notes []string
	if c.Verified {
		notes = append(notes, "intact, "+textfmt.Pluralize(c.Keys, "key"))
	} else if c.Damage != "" {
		notes = append(notes, "damaged: "+c.Damage)
	}
	if c.WALDamage != "" {
		notes = append(notes, c.WALDamage)
	}
	return strings.Join(notes, "; ")
}

// bestOfOneCluster returns the best copy of the recorded cluster, or else of the cluster whose
// data is in place. The terms and indexes of different clusters cannot be compared.
func bestOfOneCluster(v view.View, all []copies.Copy) copies.Copy {
	inPlace, _ := copies.Best(view.HostCopies(v))
	for _, id := range []uint64{v.Admin.ClusterID, inPlace.Cluster} {
		isOfAnother := func(c copies.Copy) bool { return c.Cluster != id && c.Cluster != 0 }
		if best, found := copies.Best(slices.DeleteFunc(slices.Clone(all), isOfAnother)); found && id != 0 {
			return best
		}
	}
	best, _ := copies.Best(all)
	return best
}

// copyTable shows the copies side by side.
func copyTable(rows []CopyStatus) string {
	table := []column{{"COPY ON"}, {"KIND"}, {"CLUSTER"}, {"TERM"}, {"INDEX"}, {"REVISION"}, {"RELATION"}}
	var notes []string
	number := func(n uint64) string { return omitZero(strconv.FormatUint(n, 10)) }
	for _, c := range rows {
		cells := []string{
			cmp.Or(c.Host, "admin host"), c.Kind, c.ClusterID,
			number(c.Term), number(c.Index), number(uint64(c.Revision)), c.Relation,
		}
		for i, cell := range cells {
			table[i] = append(table[i], textfmt.Plain(orDash(cell), false))
		}
		notes = append(notes, textfmt.Plain(c.Path+guard.ColonSuffix(c.Integrity), false))
	}
	return formatTable(table, []string{"CLUSTER", "TERM", "INDEX", "KIND", "REVISION", "RELATION"}, notes)
}
