package builder

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/state/backupdir"
)

func namesDirectory(path string) bool {
	info, err := os.Stat(path)
	return strings.HasSuffix(path, "/") || (err == nil && info.IsDir())
}

// nextInDirectory names the file of a snapshot whose argument is a directory. The run creates that if its parent exists.
func nextInDirectory(s *observe.Observer, p backup.Snapshot, began time.Time) (plan.Procedure, error) {
	dir := p.File
	if p.Survivors || p.From != "" {
		return nil, fmt.Errorf("%w: -survivors and -from need a file name, and %s is a directory", plan.ErrUsage, dir)
	}
	if _, err := os.Stat(filepath.Dir(dir)); err != nil {
		return nil, fmt.Errorf("the directory %s cannot be created: %w", dir, err)
	}
	if isStateDir := dir == filepath.Clean(s.StateDir().SnapshotsDir()); isStateDir {
		return nil, fmt.Errorf("%w: %s has only the last ten snapshots; choose another directory", plan.ErrUsage, dir)
	}
	name, err := backupdir.NewName(began, s.Random)
	p.File = filepath.Join(dir, name)
	p.InSeries = true
	return p, err
}

// newestBackup returns the file that a restore from a directory uses. An unfinished restore keeps its file.
func newestBackup(s *observe.Observer, dir string, notices io.Writer) (string, error) {
	if begun := s.StateDir().ReadRestoreRecord(); begun != nil && !begun.Done {
		all, _ := backupdir.List(dir) // Newest reports the error
		for _, b := range all {
			if b.SHA256 == begun.SHA256 {
				return b.Path, nil
			}
		}
	}
	b, skipped, err := backupdir.Newest(dir, s.StateDir().RecordedClusterID())
	for _, one := range skipped {
		fmt.Fprintln(notices, "warning:", one)
	}
	if err != nil {
		return "", fmt.Errorf("%w: %w", plan.ErrUsage, err)
	}
	return b.Path, nil
}
