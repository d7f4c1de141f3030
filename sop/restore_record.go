package sop

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Restoring is the record of a restore in progress. A rerun needs it, because the hosts
// show neither the token nor what was lost.
type Restoring struct {
	SHA256   string    `json:"sha256"` // checksum of the snapshot file
	Revision int64     `json:"revision"`
	Bump     int64     `json:"bump,omitempty"` // the amount that is added to Revision
	Taken    time.Time `json:"taken,omitzero"` // when the snapshot was taken
	Token    string    `json:"token"`          // initial-cluster-token of the new cluster
	Stamp    string    `json:"stamp"`          // timestamp in the names of data that is set aside
	Began    time.Time `json:"began"`
	Again    bool      `json:"again,omitempty"` // the restore was started with -again
	Code     string    `json:"code"`            // confirmation code, the same for all runs of the restore
	// Former lists the clusters that the new one replaces: the one that was on the hosts, the
	// snapshot's, and their predecessors.
	Former []uint64 `json:"former"`
	// Newest is the newest revision that was seen before the restore, or zero if none was.
	// Where is the host that had it.
	Newest int64  `json:"newest_seen"`
	Where  string `json:"seen_on,omitempty"`
	// Skipped is how many revisions between the snapshot's and the newest were never
	// written, because an earlier restore bumped the revision.
	Skipped int64 `json:"skipped,omitempty"`
	// Survivor is set if the snapshot comes from the most advanced remaining member.
	Survivor bool `json:"survivor,omitempty"`
	Done     bool `json:"done"`
	// Settings are those of the new members, by host and flag name. SettingsFrom are the
	// hosts whose old members had them. The first release recorded neither.
	Settings     map[string]map[string]string `json:"settings,omitempty"`
	SettingsFrom []string                     `json:"settings_from,omitempty"`
	// Ended is the time of the first observation of the run that finished the restore; zero
	// until then.
	Ended time.Time `json:"ended,omitzero"`
}

// last returns the last known time at which a run worked on this restore.
func (r Restoring) last() time.Time {
	if r.Ended.IsZero() {
		return r.Began
	}
	return r.Ended
}

// work returns the directory for incomplete files, within a data or WAL directory. It is
// inside the directory for data that is set aside, so that it is not mistaken for member data.
func (r Restoring) work(dir string) string { return path.Join(host.AsidePath(dir, r.Stamp), "restore") }

// copyName returns the snapshot's file name on a host. The name is derived from its checksum.
func (r Restoring) copyName() string { return "snapshot-" + r.SHA256[:min(16, len(r.SHA256))] + ".db" }

// bump returns the amount that is added to the revision. Earlier versions did not record it.
func (r Restoring) bump() int64 { return cmp.Or(r.Bump, Bump) }

// lost describes which acknowledged writes are lost, as far as that can be known.
func (r Restoring) lost() string {
	at := fmt.Sprintf("revision %d", r.Revision)
	if !r.Taken.IsZero() {
		at += ", taken " + r.Taken.UTC().Format("2006-01-02 15:04:05 MST")
	}
	switch {
	case r.Newest <= r.Revision && r.Survivor:
		return fmt.Sprintf("no data is lost from any readable member: the snapshot (%s) comes from the most advanced one", at)
	case r.Newest == 0:
		return fmt.Sprintf("all writes after the snapshot (%s) are lost; their number is unknown, because no member reports a revision", at)
	case r.Newest <= r.Revision:
		return fmt.Sprintf("no write is known to be lost: the snapshot (%s) is at least as new as the newest revision seen, %d on %s", at, r.Newest, r.Where)
	}
	gone := fmt.Sprintf("the writes of %d revisions, %d to %d, are lost", r.Newest-r.Revision-r.Skipped, r.Revision+1, r.Newest)
	if r.Skipped > 0 {
		gone += fmt.Sprintf(" (%d between them were skipped by an earlier restore)", r.Skipped)
	}
	return fmt.Sprintf("%s: the snapshot is at %s, and %s had revision %d; any later writes are lost too", gone, at, r.Where, r.Newest)
}

func (s *Site) restoringPath() string { return filepath.Join(s.State, "restore."+s.Group) }

// restoring reads the record of a restore. It returns nil if there is none.
func (s *Site) restoring() *Restoring {
	b, err := os.ReadFile(s.restoringPath())
	if err != nil {
		return nil
	}
	var r Restoring
	if json.Unmarshal(b, &r) != nil {
		return nil
	}
	return &r
}

func (s *Site) noteRestoring(r Restoring) error {
	if err := writeRecord(s, s.restoringPath(), r); err != nil {
		return fmt.Errorf("record the restore: %w", err)
	}
	return nil
}
