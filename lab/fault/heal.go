package fault

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/etcdrill/etcdrill/lab/embedded"
)

// Active returns the faults that the journal in a lab's directory lists as not removed,
// the newest first.
func Active(dir string) ([]Entry, error) {
	entries, err := ReadJournal(filepath.Join(dir, JournalName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return Open(entries), err
}

// HealLab removes the active faults of a running lab of any kind, given its name and its
// directory. It returns a line for each.
func HealLab(ctx context.Context, lab Lab, name, dir string) ([]string, error) {
	active, err := Active(dir)
	if err != nil || len(active) == 0 {
		return nil, err
	}
	j, err := OpenJournal(filepath.Join(dir, JournalName))
	if err != nil {
		return nil, err
	}
	defer j.Close()
	return j.heal(ctx, lab, name, active)
}

// Heal is HealLab for all running embedded labs below a directory. embedded.Heal cleans up
// the dead ones.
func Heal(ctx context.Context, root string) ([]string, error) {
	labs, err := embedded.List(ctx, root)
	if err != nil {
		return nil, err
	}
	var did []string
	var errs []error
	for _, info := range labs {
		if info.PID == 0 {
			continue
		}
		lab, err := embedded.Open(ctx, info.Dir)
		if err == nil {
			var lines []string
			lines, err = HealLab(ctx, lab, info.Name, info.Dir)
			did = append(did, lines...)
		}
		if err != nil && !errors.Is(err, embedded.ErrGone) { // the lab may have exited meanwhile
			errs = append(errs, fmt.Errorf("remove the faults of lab %s: %w", info.Name, err))
		}
	}
	return did, errors.Join(errs...)
}
