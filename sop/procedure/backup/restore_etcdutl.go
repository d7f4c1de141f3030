package backup

import (
	"fmt"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// unpackNotes describes how the snapshot for the hosts is made from the backup.
func (p Restore) unpackNotes() []advice.Note {
	var commands []string
	switch {
	case p.Snapshot.Compressed:
		commands = []string{shell.Sprintf("gzip -dc %s > NEW", p.File)}
	case p.Snapshot.NoChecksum:
		commands = []string{shell.Sprintf("cp %s NEW", p.File)}
	default:
		return nil
	}
	if p.Snapshot.NoChecksum {
		commands = append(commands, "openssl dgst -sha256 -binary NEW >> NEW")
	}
	return []advice.Note{advice.Notef("a plain snapshot of %s is kept in .etcdrill/ while it is sent to the hosts; "+
		"by hand: %s", textfmt.Bytes(p.Snapshot.Bytes), shell.And(commands...))}
}

// hasChecksum: the backup is a snapshot, and not a copy of member/snap/db.
func (p Restore) hasChecksum() plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.SnapshotChecksum,
		Show: show.Shell(shell.Sprintf("etcdutl snapshot status %s", p.File)),
		Holds: func(view.View) error {
			return &plan.Refusal{
				Found: fmt.Sprintf("%s is a copy of member/snap/db: it has no checksum. "+
					"Its structure is intact, with %d keys at revision %d", p.File, p.Snapshot.Keys,
					p.Snapshot.Revision),
				Needed: "a snapshot with its checksum",
				Hint: advice.Say("if a member still has its whole data directory, prefer: %s; "+
					"to restore this copy: -waive=",
					advice.Snapshot().With(advice.FlagSurvivors)).Add(safeguard.SnapshotChecksum),
			}
		},
	})
}
