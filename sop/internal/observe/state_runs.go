package observe

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/journal"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// CutOff returns the start time of a run that was interrupted after its first change,
// within the hour before now, and has not been finished since. A rerun resumes from that
// time.
func (s *Site) CutOff(procedure string, now time.Time) (began time.Time, ok bool) {
	const latest = time.Hour
	// Rehearsals may be stored in the same directory. Their names contain no procedure, so the
	// pattern does not match them.
	verb, _, _ := strings.Cut(procedure, " ")
	for _, name := range slices.Backward(GlobIn(s.RunsDir(), "*-"+verb+"*/journal.jsonl")) { // names sort by start time
		records := s.ReadOwnRun(name)
		if len(records) == 0 || records[0].Procedure != procedure || records[0].Time.After(now) { // a future time is from a clock that was ahead
			continue
		}
		if records[len(records)-1].State == journal.Finished || now.Sub(records[0].Time) > latest {
			break
		}
		if slices.ContainsFunc(records, func(r journal.Record) bool { return r.State == journal.Recorded }) {
			began, ok = records[0].Time, true // keep searching: an earlier run may have been the first
		}
	}
	return began, ok
}

// A pastRemoval is a member that an earlier run began to remove.
type pastRemoval struct {
	ID   uint64
	Host string
	// Interrupted is set if it was a removal by host that has not been finished.
	Interrupted bool
}

// LastRemoval finds the last removal of a member with this ID or name.
func (s *Site) LastRemoval(word string) (last pastRemoval, found bool) {
	own := s.RecordedClusterID()
	for _, name := range GlobIn(s.RunsDir(), "*/journal.jsonl") {
		records := s.ReadOwnRun(name)
		if id := journal.ClusterOfRun(records); id != 0 && own != 0 && id != own {
			continue
		}
		for _, r := range records {
			id, err := strconv.ParseUint(r.Member, 16, 64)
			switch {
			case err == nil && r.State == journal.Recorded && word != r.ActHost && (view.MatchesID(word, id) || word == r.MemberName):
				last, found = pastRemoval{id, r.ActHost, r.Procedure == journal.RemoveMemberTitle(r.ActHost)}, true
			case r.State == journal.Finished && r.Procedure == journal.RemoveMemberTitle(last.Host):
				last.Interrupted = false
			}
		}
	}
	return last, found
}

// DepartingHosts returns the hosts whose members an unfinished procedure has moved elsewhere, with that
// procedure. removeMember does not count, because it is also the first half of a rebuild.
func (s *Site) DepartingHosts() map[string]string {
	all := map[string]string{}
	for _, name := range GlobIn(s.RunsDir(), "*/journal.jsonl") {
		for _, r := range s.ReadOwnRun(name) {
			switch {
			case r.State == journal.Finished:
				maps.DeleteFunc(all, func(h, by string) bool { return r.Procedure == by || r.Procedure == journal.RemoveMemberTitle(h) })
			case r.ActKind == plan.ActAddLearner:
				delete(all, r.ActHost)
			case r.ActKind == plan.ActRemoveMember && !strings.HasPrefix(r.Procedure, "removeMember "):
				all[r.ActHost] = r.Procedure
			}
		}
	}
	return all
}

// ReadOwnRun reads the journal of a run. It returns nil for a run of another inventory group,
// because all groups share the directory.
func (s *Site) ReadOwnRun(name string) []journal.Record {
	records := readRun(name)
	if len(records) > 0 && records[0].Group != "" && records[0].Group != s.Group {
		return nil
	}
	return records
}

// readRun reads as much as it can of a journal, which may be truncated.
func readRun(name string) []journal.Record {
	f, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	records, _ := journal.ReadJournal(f)
	return records
}

// BeginRun opens the journal of a run, and points the symlink runs/latest to the run's
// directory.
func (s *Site) BeginRun(run string) (*journal.FileJournal, error) {
	dir := filepath.Join(s.RunsDir(), run)
	if err := errors.Join(MakeStateDir(s.State), os.MkdirAll(dir, 0o700)); err != nil {
		return nil, fmt.Errorf("create the journal directory next to the inventory: %w", err)
	}
	file, err := journal.OpenJournal(filepath.Join(dir, "journal.jsonl"))
	if err != nil {
		return nil, err
	}
	// The link is only a convenience: the directories also sort by time.
	fresh := filepath.Join(dir, "latest")
	if os.Symlink(run, fresh) == nil {
		_ = os.Rename(fresh, filepath.Join(s.RunsDir(), "latest"))
	}
	return file, nil
}

// RunsDir returns the directory of the journals. It has one subdirectory for each run.
func (s *Site) RunsDir() string { return filepath.Join(s.State, "runs") }

// ReadHistory reads from this admin host's journals which hosts were removed, which additions were
// started, and which procedures were started. It ignores runs on other clusters: those of
// other groups, and earlier clusters of this group.
func (s *Site) ReadHistory() (removed, added map[string]time.Time, begun []string) {
	removed, added = map[string]time.Time{}, map[string]time.Time{}
	own := s.RecordedClusterID()
	for _, name := range GlobIn(s.RunsDir(), "*/journal.jsonl") {
		records := s.ReadOwnRun(name)
		if id := journal.ClusterOfRun(records); id != 0 && own != 0 && id != own {
			continue
		}
		for _, r := range records {
			if name, ok := strings.CutPrefix(r.Procedure, "removeMember "); ok && (r.State == journal.Finished || r.State == journal.Recorded) {
				removed[name] = r.Time
			}
			if r.State != journal.Recorded {
				continue
			}
			if !slices.Contains(begun, r.Procedure) {
				begun = append(begun, r.Procedure)
			}
			if name, ok := strings.CutPrefix(r.Procedure, "addMember "); ok {
				added[name] = r.Time
			}
			// For procedures that move several members, the individual action names the host.
			switch {
			case r.ActHost == "": // a member whose host is unknown
			case r.ActKind == plan.ActAddLearner:
				added[r.ActHost] = r.Time
			case r.ActKind == plan.ActRemoveMember:
				removed[r.ActHost] = r.Time
			}
		}
	}
	return removed, added, begun
}

// groupsBehind returns, for each phase, the other groups of the inventory that have not completed
// that phase since the CA was changed for it. It reads this from the journals. Groups that
// were never contacted from this admin host are not included. Rehearsals are ignored, because
// their directory names contain no procedure.
func (s *Site) groupsBehind(f view.InventoryFile) map[view.Stride][]string {
	inv, err := plan.SourceInventory(f)
	if err != nil || len(inv.Groups()) < 2 {
		return nil
	}
	changes := map[view.Stride]plan.CAVerb{view.Trust: plan.TrustNext, view.Sign: plan.SignWithNext}
	gone := map[view.Stride][]uint64{} // IDs of the clusters that completed each phase
	for _, name := range GlobIn(s.RunsDir(), "*-rotateCerts*/journal.jsonl") {
		records := readRun(name)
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
	behind := map[view.Stride][]string{}
	for _, name := range inv.Groups() {
		id := readClusterID(s.clusterIDPathOf(name))
		if g, err := inv.Group(name); err != nil || name == s.Group || id == 0 || g.Scheme == "http" {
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
