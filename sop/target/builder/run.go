package builder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/target"
)

// ForRun is Build for a real run on a site. It resumes the site's interrupted runs, and reads the file
// of a snapshot or a restore.
func ForRun(
	ctx context.Context, s *observe.Observer, c command.Call, began time.Time, soak time.Duration, notices io.Writer,
) (plan.Procedure, error) {
	inDirectory := len(c.Args) == 1 && namesDirectory(c.Args[0])
	c, err := withAbsoluteFile(c)
	if err != nil {
		return nil, err
	}
	if inDirectory && c.Target == string(advice.TargetRestore) {
		if c.Args[0], err = newestBackup(s, c.Args[0], notices); err != nil {
			return nil, err
		}
		fmt.Fprintln(notices, "the newest backup is", c.Args[0])
	}
	p, err := Build(ctx, c, target.Inputs{
		Began:   began,
		Soak:    soak,
		Random:  s.Random,
		Observe: s.Observe,
		History: historyFor(s, c.Target),
		Notices: notices,
	})
	switch p := p.(type) {
	case backup.Snapshot:
		if inDirectory {
			return nextInDirectory(s, p, began)
		}
		return checkDestination(p)
	case backup.Restore:
		return readSnapshot(p), nil
	}
	return p, err
}

// withAbsoluteFile lets a run recognize an interrupted one that was started in another directory.
func withAbsoluteFile(c command.Call) (command.Call, error) {
	args := target.Named(c.Target).Args
	takesFile := len(args) == 1 && args[0].Name == "FILE"
	if !takesFile || len(c.Args) == 0 {
		return c, nil
	}
	file, err := filepath.Abs(c.Args[0])
	c.Args = []string{file}
	return c, err
}

// historyFor reads only the journals that a target depends on, because a site may have thousands.
func historyFor(s *observe.Observer, name string) journal.History {
	if target.Named(name).ReadsAllJournals {
		return s.StateDir().History()
	}
	return s.StateDir().HistoryOf(name)
}

// checkDestination requires the snapshot's directory, and notes whether the file exists.
func checkDestination(p backup.Snapshot) (plan.Procedure, error) {
	if p.Keep > 0 {
		return nil, fmt.Errorf("%w: -keep needs a directory, such as backups/", plan.ErrUsage)
	}
	dir := filepath.Dir(p.File)
	isCreatedByRun := filepath.Base(dir) == ".etcdrill" || strings.Contains(dir, "/.etcdrill/")
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) && !isCreatedByRun {
		return nil, fmt.Errorf("the directory %s does not exist: correct the file name, or create it", dir)
	}
	_, err := os.Lstat(p.File)
	p.Exists = err == nil
	return p, nil
}

// readSnapshot adds what the file contains, or why it cannot be restored. The plan refuses then.
func readSnapshot(p backup.Restore) backup.Restore {
	var err error
	if p.Snapshot, err = snapshotfile.ReadSnapshot(p.File); err != nil {
		p.Problem = err.Error()
		if _, err := os.Stat(p.File); errors.Is(err, fs.ErrNotExist) {
			p.Problem = p.File + " does not exist; the name may be mistyped"
		}
	}
	return p
}
