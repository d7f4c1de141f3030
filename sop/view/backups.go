package view

import (
	"fmt"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// A Series is the place of a backup among those of its cluster in one directory.
type Series struct {
	File   string `json:"file"`   // the name that etcdrill gave it
	Number int    `json:"number"` // rises with each backup
	// Generation rises with each loss: if a backup does not continue the history of the one before it, or lacks most keys
	// of an earlier one. No backup replaces one of another generation.
	Generation int    `json:"generation"`
	LastWrite  uint32 `json:"last_write"` // checksum of the writes at its revision
	// IsLastOfGeneration is set once a later backup has shown a loss, so that the loss is known without that backup.
	IsLastOfGeneration bool `json:"last_of_generation,omitempty"`
}

// A LossBetweenBackups is two backups of a Series, between which the cluster has lost its history or most of its keys.
type LossBetweenBackups struct{ Before, Newest Saved }

func (l LossBetweenBackups) String() string {
	had, has := textfmt.Pluralize(l.Before.Keys, "key"), textfmt.Pluralize(l.Newest.Keys, "key")
	if 2*l.Newest.Keys < l.Before.Keys {
		return fmt.Sprintf("the cluster may have lost data: its newest backup has %s, and %s has %s", has, l.Before.Path, had)
	}
	return fmt.Sprintf("the cluster may have lost data: most of its keys or its history were gone after %s, which has %s", l.Before.Path, had)
}

// A Comparison has the hosts of the other voters that were asked for their keys at the revision of a snapshot.
type Comparison struct {
	Agree  []string `json:"agree,omitempty"`
	Differ []string `json:"differ,omitempty"`
}

// IsConfirmed reports whether another voter has the snapshot's keys, and no more voters have others.
func (c Comparison) IsConfirmed() bool { return len(c.Agree) > 0 && len(c.Agree) >= len(c.Differ) }

// Dispute says which voters contradict a snapshot that is not confirmed. It is empty if none does.
func (c Comparison) Dispute() string {
	if len(c.Differ) == 0 || c.IsConfirmed() {
		return ""
	}
	return "its keys differ from those on " + strings.Join(c.Differ, ", ") + ", and no majority shows which are right"
}

// An OutvotedMember had other keys than a majority of the voters when a backup was taken.
type OutvotedMember struct {
	ID       uint64    `json:"id"`
	Cluster  uint64    `json:"cluster_id"`
	Revision int64     `json:"revision"`
	Time     time.Time `json:"time"`
}

// A SkippedBackup is one that is not used, although it may be the newest.
type SkippedBackup struct {
	Path    string
	Why     string
	IsGone  bool   // it was deleted or moved, which may be on purpose
	Salvage string // a file that may still be restored, such as a compressed copy; empty if there is none
	// HasBadRecord is set if restore rejects the file only until the record beside it is removed.
	HasBadRecord bool
}

func (b SkippedBackup) String() string { return b.Path + " is skipped: " + b.Why }

// WasOutvoted returns the record of a member that the comparison of a backup has outvoted.
func (v View) WasOutvoted(id uint64) (OutvotedMember, bool) {
	for _, m := range v.Admin.Outvoted {
		if m.ID == id && m.Cluster == v.ClusterID() {
			return m, true
		}
	}
	return OutvotedMember{}, false
}
