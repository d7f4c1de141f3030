package result

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/etcdrill/etcdrill/internal/localfile"
	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// runSchema is the version of the run directory format.
const runSchema = 1

// The files of a run that the checkers need. See Dir.
const (
	RunFile      = "run.json"
	SummaryFile  = "summary.json"
	EvidenceFile = "evidence.json"
	HistoryFile  = "history.jsonl"
	EventsFile   = "events.jsonl"
	JournalFile  = "journal.jsonl"
)

// A runHead is the content of run.json. The file is written first, so it distinguishes an
// interrupted run from a directory that is not a run.
type runHead struct {
	Schema int       `json:"etcdrill_run"`
	Name   string    `json:"name"`
	Seed   int64     `json:"seed"`
	Began  time.Time `json:"began"`
}

// savedEvidence is the content of evidence.json: the input of the checkers, except for the
// parts that are stored in separate files.
type savedEvidence struct {
	Schema int `json:"etcdrill_evidence"`
	// Files holds the SHA-256 sums of those files, by name.
	Files map[string]string `json:"files"`
	// Journal holds the number of journal lines that each etcdrill run wrote.
	Journal []int `json:"journal"`
	check.Evidence
}

// Begin writes run.json.
func (d Dir) Begin(sum Summary) error {
	return WriteJSON(d.Path(RunFile), runHead{runSchema, sum.Name, sum.Seed, sum.Began})
}

// SaveEvidence writes evidence.json and the event log. The summary must already be written.
func (d Dir) SaveEvidence(e check.Evidence) error {
	k := savedEvidence{Schema: runSchema, Files: map[string]string{}, Evidence: e}
	for _, o := range e.Operators {
		k.Journal = append(k.Journal, len(o.Records))
	}
	if e.Log != nil {
		f, err := os.Create(d.Path(EventsFile))
		if err != nil {
			return fmt.Errorf("save events: %w", err)
		}
		if err := errors.Join(e.Log.Write(f), f.Close()); err != nil {
			return err
		}
	}
	for _, name := range []string{SummaryFile, HistoryFile, EventsFile, JournalFile} {
		sum, err := d.Sum(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return fmt.Errorf("save evidence: %w", err)
		}
		k.Files[name] = sum
	}
	return WriteJSON(d.Path(EvidenceFile), k)
}

// Sum returns the SHA-256 sum of a file of the run.
func (d Dir) Sum(name string) (string, error) { return localfile.SHA256(d.Path(name)) }

var (
	// ErrNoRun means that a directory does not contain a run that can be checked.
	ErrNoRun = errors.New("not a run directory")
	// ErrDamaged means that a run directory was changed after the run ended, or is truncated.
	// The result of the run cannot be determined.
	ErrDamaged = errors.New("the run directory is damaged")
)

// ErrUnfinished means that a run was interrupted before its evidence was saved.
var ErrUnfinished = errors.New("the run has no evidence")

// ReadRun reads a saved run, and verifies that it is unchanged. With ErrUnfinished, the summary has
// only what was known at the start.
func (d Dir) ReadRun() (_ Summary, e check.Evidence, _ error) {
	path := string(d)
	if err := d.checkIsRun(); err != nil {
		return Summary{}, e, fmt.Errorf("check %s: %w: %w", path, ErrNoRun, err)
	}
	var head runHead
	if err := d.Read(RunFile, &head); err != nil {
		return Summary{}, e, err
	}
	if head.Schema != runSchema {
		return Summary{}, e, fmt.Errorf("check %s: %w: schema %d in %s, this program reads %d", path, ErrNoRun, head.Schema, RunFile, runSchema)
	}
	var kept savedEvidence
	err := d.Read(EvidenceFile, &kept)
	if errors.Is(err, fs.ErrNotExist) {
		return Summary{Seed: head.Seed, Name: head.Name, Began: head.Began, Dir: path}, e, ErrUnfinished
	}
	if err != nil {
		return Summary{}, e, err
	}
	if kept.Schema != runSchema {
		return Summary{}, e, fmt.Errorf("check %s: %w: schema %d in %s, this program reads %d", path, ErrNoRun, kept.Schema, EvidenceFile, runSchema)
	}
	if err := d.verifyChecksums(kept.Files); err != nil {
		return Summary{}, e, err
	}
	var was Summary
	if err := d.Read(SummaryFile, &was); err != nil {
		return Summary{}, e, err
	}
	if e, err = d.readEvidence(kept); err != nil {
		return Summary{}, e, err
	}
	was.Dir, was.Faults = path, e.Faults
	return was, e, nil
}

// checkIsRun returns nil if d is a run directory. Otherwise the error says what d is and where to
// find runs.
func (d Dir) checkIsRun() error {
	const runs = "run directories are in .etcdrill/runs"
	lacks := func(name string) bool {
		_, err := os.Stat(d.Path(name))
		return errors.Is(err, fs.ErrNotExist)
	}
	switch info, err := os.Stat(string(d)); {
	case errors.Is(err, fs.ErrNotExist):
		return errors.New("there is no such directory; " + runs)
	case err == nil && !info.IsDir():
		return errors.New("it is a file; " + runs)
	case !lacks(RunFile):
		return nil
	case lacks(HistoryFile) && !lacks(EvidenceFile): // see PlaySpec.Lean
		return errors.New("its history was deleted, as for every passing scenario in a run of several; run the scenario alone to keep its history")
	}
	return fmt.Errorf("there is no %s in it; %s", RunFile, runs)
}

// Read decodes a JSON file of the run into v.
func (d Dir) Read(name string, v any) error {
	b, err := os.ReadFile(d.Path(name))
	if err != nil {
		return fmt.Errorf("check %s: %w", d, err)
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("check %s: %w: %s: %w", d, ErrDamaged, name, err)
	}
	return nil
}

// verifyChecksums checks that all files of the run exist and match their checksums.
func (d Dir) verifyChecksums(files map[string]string) error {
	if files[SummaryFile] == "" {
		return fmt.Errorf("check %s: %w: %s does not list %s", d, ErrDamaged, EvidenceFile, SummaryFile)
	}
	for name, want := range files {
		if filepath.Base(name) != name {
			return fmt.Errorf("check %s: %w: %s lists a file outside the directory: %q", d, ErrDamaged, EvidenceFile, name)
		}
		sum, err := d.Sum(name)
		if err != nil {
			return fmt.Errorf("check %s: %w: %w", d, ErrDamaged, err)
		}
		if sum != want {
			return fmt.Errorf("check %s: %w: %s has changed since the run ended (sha256 %.12s, was %.12s)", d, ErrDamaged, name, sum, want)
		}
	}
	return nil
}

// readEvidence reassembles the evidence from the files of the run.
func (d Dir) readEvidence(kept savedEvidence) (check.Evidence, error) {
	e := kept.Evidence
	has := func(name string) bool { return kept.Files[name] != "" }
	damaged := func(err error) error {
		if errors.Is(err, workload.ErrForeign) { // the checksum matched, so the file has another schema
			return fmt.Errorf("check %s: %w: %w", d, ErrNoRun, err)
		}
		return fmt.Errorf("check %s: %w: %w", d, ErrDamaged, err)
	}
	var err error
	if has(HistoryFile) {
		if e.History, err = workload.ReadHistory(d.Path(HistoryFile)); err != nil && !errors.Is(err, workload.ErrTruncated) {
			return e, damaged(err)
		}
		// A truncated history is still evidence. Its checksum matched, so it was already
		// truncated when the run ended.
	}
	if has(EventsFile) {
		if e.Log, err = check.ReadLog(d.Path(EventsFile)); err != nil {
			return e, damaged(err)
		}
	}
	if len(kept.Journal) != len(e.Operators) {
		return e, damaged(fmt.Errorf("%d runs are listed, but there are journals for %d", len(e.Operators), len(kept.Journal)))
	}
	var journal []journal.Record
	if has(JournalFile) {
		if journal, err = ReadJournal(d.Path(JournalFile)); err != nil {
			return e, damaged(err)
		}
	}
	for i, n := range kept.Journal {
		if n < 0 || n > len(journal) {
			return e, damaged(fmt.Errorf("%s ends before the records of %s", JournalFile, e.Operators[i].Name))
		}
		e.Operators[i].Records = CheckerRecords(journal[:n])
		journal = journal[n:]
	}
	if len(journal) > 0 && len(e.Operators) > 0 { // no operators: interrupted before the runs were checked
		return e, damaged(fmt.Errorf("%s has %d records that belong to no run", JournalFile, len(journal)))
	}
	return e, nil
}
