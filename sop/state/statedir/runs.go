package statedir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// History reads the journals of this group's runs, except those of snapshot. Those change nothing, and a timer makes
// thousands of them.
func (d Dir) History() journal.History {
	history, _ := d.HistoryAndDamage()
	return history
}

// HistoryAndDamage is History, and describes each journal that cannot be read in full.
func (d Dir) HistoryAndDamage() (journal.History, []string) {
	journals, damage := d.readJournals(d.runsWhere(func(name string) bool { return !d.isBackupRun(name) }))
	return historyOf(journals), damage
}

// HistoryOf reads the journals of this group's runs of one target. That leaves out rehearsals,
// which may be stored in the same directory, because their names contain no target.
func (d Dir) HistoryOf(target string) journal.History {
	names := d.runsWhere(func(name string) bool { return strings.Contains(name, "-"+target) })
	if target == string(advice.TargetSnapshot) {
		names = names[max(0, len(names)-backupRunsToRead):]
	}
	journals, _ := d.readJournals(names)
	return historyOf(journals)
}

// Summaries describes this group's runs except those of snapshot, and each journal that cannot be read in full.
func (d Dir) Summaries() (all []journal.Summary, damage []string) {
	hasTarget := func(name string) bool { return strings.Contains(name, "-") }
	journals, damage := d.readJournals(d.runsWhere(func(name string) bool { return hasTarget(name) && !d.isBackupRun(name) }))
	for _, records := range journals {
		all = append(all, journal.Summarize(records))
	}
	return all, damage
}

const (
	// BackupRunsToKeep is how many journals of snapshot stay: those of about a week of hourly backups.
	BackupRunsToKeep = 200
	// backupRunsToRead is enough to find an interrupted one.
	backupRunsToRead = 20
	latestRun        = "latest"
)

// isBackupRun reports whether a directory in RunsDir is that of a run of snapshot.
func (d Dir) isBackupRun(name string) bool {
	if name == latestRun {
		name, _ = os.Readlink(filepath.Join(d.RunsDir(), name)) // anything else there is no backup
	}
	_, target, _ := strings.Cut(name, "-")
	return target == string(advice.TargetSnapshot)
}

// PruneBackupRuns deletes the journals of snapshot but the last ones. That of a rescue from a failed cluster stays.
func (d Dir) PruneBackupRuns() {
	names := d.runsWhere(func(name string) bool { return name != latestRun && d.isBackupRun(name) })
	for _, name := range names[:max(0, len(names)-BackupRunsToKeep)] {
		records, _ := readRun(d.journalOf(name)) // a damaged one is of no use
		if slices.ContainsFunc(records, isNoRoutineBackup) {
			continue
		}
		_ = os.Remove(d.journalOf(name)) // it only takes space
		_ = os.Remove(filepath.Join(d.RunsDir(), name))
	}
}

func isNoRoutineBackup(r journal.Record) bool {
	isSnapshot := strings.HasPrefix(r.Procedure, string(advice.TargetSnapshot)+" ")
	return !isSnapshot || textfmt.ContainsAny(r.Procedure, " -survivors", " -from=")
}

// runsWhere returns the names of some runs, which sort by start time. It opens none of them.
func (d Dir) runsWhere(isWanted func(name string) bool) []string {
	dir, err := os.Open(d.RunsDir())
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(-1) // it returns those that it has read
	names = slices.DeleteFunc(names, func(name string) bool { return !isWanted(name) })
	slices.Sort(names)
	return names
}

func (d Dir) journalOf(run string) string { return filepath.Join(d.RunsDir(), run, "journal.jsonl") }

func historyOf(journals [][]journal.Record) (history journal.History) {
	for _, records := range journals {
		history = append(history, journal.SplitRuns(records)...)
	}
	return history
}

// readJournals leaves out the runs of other inventory groups, which share the directory.
func (d Dir) readJournals(runs []string) (journals [][]journal.Record, damage []string) {
	for _, run := range runs {
		name := d.journalOf(run)
		records, err := readRun(name)
		if len(records) > 0 && cmp.Or(records[0].Group, d.Group) != d.Group {
			continue
		}
		if len(records) > 0 {
			journals = append(journals, records)
		}
		hasNoJournal := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
		if err != nil && !hasNoJournal && run != latestRun {
			damage = append(damage, fmt.Sprintf("%s: %v; a change of members that it records may be missed, "+
				"so check the members with status, then repair or delete that file", name, err))
		}
	}
	return journals, damage
}

// readRun reads as much as it can of a journal.
func readRun(name string) ([]journal.Record, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, errors.Unwrap(err) // the caller names the file
	}
	defer f.Close()
	return journal.ReadJournal(f)
}

// BeginRun opens the journal of a run, and points the symlink runs/latest to the run's
// directory.
func (d Dir) BeginRun(run string) (*journal.FileJournal, error) {
	dir := filepath.Join(d.RunsDir(), run)
	if err := errors.Join(Make(d.Path), os.MkdirAll(dir, 0o700)); err != nil {
		return nil, fmt.Errorf("create the journal directory next to the inventory: %w", err)
	}
	file, err := journal.OpenJournal(filepath.Join(dir, "journal.jsonl"))
	if err != nil {
		return nil, err
	}
	// The link is only a convenience: the directories also sort by time.
	fresh := filepath.Join(dir, "latest")
	if os.Symlink(run, fresh) == nil {
		_ = os.Rename(fresh, filepath.Join(d.RunsDir(), "latest"))
	}
	return file, nil
}

// RunsDir returns the directory of the journals. It has one subdirectory for each run.
func (d Dir) RunsDir() string { return filepath.Join(d.Path, "runs") }

// GroupsBehind returns, for each phase, the other groups of the inventory that have not completed
// that phase since the CA was changed for it. It reads this from the journals. Groups that
// were never contacted from this admin host are not included. Rehearsals are ignored, because
// their directory names contain no procedure.
func (d Dir) GroupsBehind(f view.InventoryFile) map[view.CAPhase][]string {
	inv, err := plan.SourceInventory(f)
	if err != nil || len(inv.Groups()) < 2 {
		return nil
	}
	changes := map[view.CAPhase]plan.CAVerb{view.Trust: plan.TrustNext, view.Sign: plan.SignWithNext}
	gone := map[view.CAPhase][]uint64{} // IDs of the clusters that completed each phase
	for _, name := range GlobIn(d.RunsDir(), "*-rotateCerts*/journal.jsonl") {
		records, _ := readRun(name) // HistoryAndDamage reports the error
		for _, r := range records {
			for stride, do := range changes {
				switch {
				case r.State == journal.Recorded && r.Act == plan.ChangeCA{Do: do}.String():
					gone[stride] = nil // no cluster has completed it for this CA
				case r.State == journal.Finished && strings.HasPrefix(r.Procedure, journal.RotateAuthorityTitle(stride)):
					gone[stride] = append(gone[stride], journal.ClusterOfRun(records))
				}
			}
		}
	}
	behind := map[view.CAPhase][]string{}
	for _, name := range inv.Groups() {
		id := Dir{Path: d.Path, Group: name}.RecordedClusterID()
		if g, err := inv.Group(name); err != nil || name == d.Group || id == 0 || g.Scheme == "http" {
			continue
		}
		for stride := range changes {
			if !slices.Contains(gone[stride], id) {
				behind[stride] = append(behind[stride], name)
			}
		}
	}
	return behind
}
