package observe

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcdrill/etcdrill/sop/internal/view"
)

func (s *Site) restoreRecordPath() string { return filepath.Join(s.State, "restore."+s.Group) }

// readRestoreRecord reads the record of a restore. It returns nil if there is none.
func (s *Site) readRestoreRecord() *view.Restoring {
	var r view.Restoring
	text, err := os.ReadFile(s.restoreRecordPath())
	if err != nil || json.Unmarshal(text, &r) != nil {
		return nil
	}
	return &r
}

// WriteRestoreRecord replaces the record of a restore in the state directory.
func (s *Site) WriteRestoreRecord(r view.Restoring) error {
	if err := writeRecord(s, s.restoreRecordPath(), r); err != nil {
		return fmt.Errorf("record the restore: %w", err)
	}
	return nil
}
