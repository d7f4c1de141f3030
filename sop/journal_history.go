package sop

import (
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// CutOff returns the start time of a run that was interrupted after its first change,
// within the hour before now, and has not been finished since. A rerun resumes from that
// time.
func (s *Site) CutOff(procedure string, now time.Time) (began time.Time, ok bool) {
	const latest = time.Hour
	// Rehearsals may be stored in the same directory. Their names contain no procedure, so the
	// pattern does not match them.
	verb, _, _ := strings.Cut(procedure, " ")
	for _, name := range slices.Backward(inside(s.RunsDir(), "*-"+verb+"*/journal.jsonl")) { // names sort by start time
		records := s.ownRun(name)
		if len(records) == 0 || records[0].Procedure != procedure || records[0].Time.After(now) { // a future time is from a clock that was ahead
			continue
		}
		if records[len(records)-1].State == Finished || now.Sub(records[0].Time) > latest {
			break
		}
		if slices.ContainsFunc(records, func(r Record) bool { return r.State == Recorded }) {
			began, ok = records[0].Time, true // keep searching: an earlier run may have been the first
		}
	}
	return began, ok
}

// CutOffMove returns the last leadership transfer without a transferee that was
// interrupted after its action was recorded, within the hour before now. That transfer may
// have happened, and must not be repeated.
func (s *Site) CutOffMove(now time.Time) (MoveLeadership, bool) {
	for _, name := range slices.Backward(inside(s.RunsDir(), "*-moveLeader*/journal.jsonl")) { // names sort by start time
		records := s.ownRun(name)
		if len(records) == 0 {
			continue
		}
		from, away := strings.CutPrefix(records[0].Procedure, "moveLeader from ")
		_, off := s.CutOff(records[0].Procedure, now)
		return MoveLeadership{From: from}, away && off
	}
	return MoveLeadership{}, false
}

// removeMemberTitle is how journals name the removal of the member on a host.
func removeMemberTitle(host string) string { return "removeMember " + host }

// rotateAuthorityTitle is how journals name a phase of a CA rotation, without further flags.
func rotateAuthorityTitle(phase Stride) string { return "rotateCerts -ca=" + string(phase) }

// A pastRemoval is a member that an earlier run began to remove.
type pastRemoval struct {
	id   uint64
	host string
	// interrupted is set if it was a removal by host that has not been finished.
	interrupted bool
}

// pastRemoval finds the last removal of a member with this ID or name.
func (s *Site) pastRemoval(word string) (last pastRemoval, found bool) {
	own := s.rememberedID()
	for _, name := range inside(s.RunsDir(), "*/journal.jsonl") {
		records := s.ownRun(name)
		if id := clusterOfRun(records); id != 0 && own != 0 && id != own {
			continue
		}
		for _, r := range records {
			id, err := strconv.ParseUint(r.Member, 16, 64)
			switch {
			case err == nil && r.State == Recorded && word != r.ActHost && (spellsID(word, id) || word == r.MemberName):
				last, found = pastRemoval{id, r.ActHost, r.Procedure == removeMemberTitle(r.ActHost)}, true
			case r.State == Finished && r.Procedure == removeMemberTitle(last.host):
				last.interrupted = false
			}
		}
	}
	return last, found
}

// departing returns the hosts whose members an unfinished procedure has moved elsewhere, with that
// procedure. removeMember does not count, because it is also the first half of a rebuild.
func (s *Site) departing() map[string]string {
	all := map[string]string{}
	for _, name := range inside(s.RunsDir(), "*/journal.jsonl") {
		for _, r := range s.ownRun(name) {
			switch {
			case r.State == Finished:
				maps.DeleteFunc(all, func(h, by string) bool { return r.Procedure == by || r.Procedure == removeMemberTitle(h) })
			case r.ActKind == ActAddLearner:
				delete(all, r.ActHost)
			case r.ActKind == ActRemoveMember && !strings.HasPrefix(r.Procedure, "removeMember "):
				all[r.ActHost] = r.Procedure
			}
		}
	}
	return all
}

// ownRun reads the journal of a run. It returns nil for a run of another inventory group,
// because all groups share the directory.
func (s *Site) ownRun(name string) []Record {
	records := readRun(name)
	if len(records) > 0 && records[0].Group != "" && records[0].Group != s.Group {
		return nil
	}
	return records
}

// readRun reads as much as it can of a journal, which may be truncated.
func readRun(name string) []Record {
	f, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	records, _ := ReadJournal(f)
	return records
}
