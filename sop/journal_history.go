package sop

import (
	"os"
	"slices"
	"strings"
	"time"
)

// CutOff finds when a procedure began that was cut off after its first change,
// and was not finished since, within the hour before now: the event that a
// rerun goes on with.
func (s *Site) CutOff(procedure string, now time.Time) (began time.Time, ok bool) {
	const latest = time.Hour
	// Rehearsals may be kept in the same place; their directories name no
	// procedure.
	verb, _, _ := strings.Cut(procedure, " ")
	for _, name := range slices.Backward(inside(s.RunsDir(), "*-"+verb+"*/journal.jsonl")) { // they begin with their time
		records := s.ownRun(name)
		if len(records) == 0 || records[0].Procedure != procedure || records[0].Time.After(now) { // by a clock that was ahead
			continue
		}
		if records[len(records)-1].State == Finished || now.Sub(records[0].Time) > latest {
			break
		}
		if slices.ContainsFunc(records, func(r Record) bool { return r.State == Recorded }) {
			began, ok = records[0].Time, true // and the one before it may have been the first
		}
	}
	return began, ok
}

// CutOffMove gives the last hand-over within the hour before now that named no
// new leader and was cut off after its change was written down: it may have been
// made, and another would be one too many.
func (s *Site) CutOffMove(now time.Time) (MoveLeadership, bool) {
	for _, name := range slices.Backward(inside(s.RunsDir(), "*-moveLeader*/journal.jsonl")) { // they begin with their time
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

// ownRun is the journal of a run on our own group's cluster. Those of other groups lie
// beside it, and have nothing to tell.
func (s *Site) ownRun(name string) []Record {
	records := readRun(name)
	if len(records) > 0 && records[0].Group != "" && records[0].Group != s.Group {
		return nil
	}
	return records
}

// readRun reads what it can of a journal, which may have been cut off.
func readRun(name string) []Record {
	f, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	records, _ := ReadJournal(f)
	return records
}
