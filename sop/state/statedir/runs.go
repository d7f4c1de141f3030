package statedir

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// History reads the journals of this group's runs.
func (d Dir) History() journal.History {
	history, _ := d.HistoryAndDamage()
	return history
}

// HistoryAndDamage is History, and describes each journal that cannot be read in full.
func (d Dir) HistoryAndDamage() (journal.History, []string) { return d.readHistory("*") }

// HistoryOf reads the journals of this group's runs of one target. That leaves out rehearsals,
// which may be stored in the same directory, because their names contain no target.
func (d Dir) HistoryOf(target string) journal.History {
	history, _ := d.readHistory("*-" + target + "*")
	return history
}

// readHistory reads the runs whose names match a pattern. It leaves out the runs of other
// inventory groups, which share the directory.
func (d Dir) readHistory(pattern string) (history journal.History, damage []string) {
	for _, name := range GlobIn(d.RunsDir(), pattern+"/journal.jsonl") { // names sort by start time
		records, err := readRun(name)
		if len(records) > 0 && cmp.Or(records[0].Group, d.Group) != d.Group {
			continue
		}
		if len(records) > 0 {
			history = append(history, journal.SplitRuns(records)...)
		}
		isLink := filepath.Base(filepath.Dir(name)) == "latest"
		if err != nil && !isLink {
			damage = append(damage, fmt.Sprintf("%s: %v; a change of members that it records may be missed, "+
				"so check the members with status, then repair or delete that file", name, err))
		}
	}
	return history, damage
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
