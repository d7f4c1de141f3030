package scenarios

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop"
)

// runSchema is the version of the run directory format.
const runSchema = 1

// The files of a run that the checkers need. See runDir.
const (
	runFile      = "run.json"
	summaryFile  = "summary.json"
	evidenceFile = "evidence.json"
	historyFile  = "history.jsonl"
	eventsFile   = "events.jsonl"
	journalFile  = "journal.jsonl"
)

// A runHead is the content of run.json. The file is written first, so it distinguishes an
// interrupted run from a directory that is not a run.
type runHead struct {
	Schema int       `json:"etcdrill_run"`
	Name   string    `json:"name"`
	Seed   int64     `json:"seed"`
	Began  time.Time `json:"began"`
}

// keptEvidence is the content of evidence.json: the input of the checkers, except for the
// parts that are stored in separate files.
type keptEvidence struct {
	Schema int `json:"etcdrill_evidence"`
	// Files holds the SHA-256 sums of those files, by name.
	Files map[string]string `json:"files"`
	// Journal holds the number of journal lines that each etcdrill run wrote.
	Journal []int `json:"journal"`
	check.Evidence
}

// begin writes run.json.
func (d runDir) begin(sum Summary) error {
	return writeJSON(d.path(runFile), runHead{runSchema, sum.Name, sum.Seed, sum.Began})
}

func writeJSON(path string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("write %s: %w", filepath.Base(path), err)
	}
	// Write atomically, because a partial file would be mistaken for the end of a run.
	if err := os.WriteFile(path+".new", append(b, '\n'), 0o644); err != nil {
		return fmt.Errorf("write %s: %w", filepath.Base(path), err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		return fmt.Errorf("write %s: %w", filepath.Base(path), err)
	}
	return nil
}

// keep writes evidence.json and the event log. The summary must already be written.
func (d runDir) keep(e check.Evidence) error {
	k := keptEvidence{Schema: runSchema, Files: map[string]string{}, Evidence: e}
	for _, o := range e.Operators {
		k.Journal = append(k.Journal, len(o.Records))
	}
	if e.Log != nil {
		f, err := os.Create(d.path(eventsFile))
		if err != nil {
			return fmt.Errorf("save events: %w", err)
		}
		if err := errors.Join(e.Log.Write(f), f.Close()); err != nil {
			return err
		}
	}
	for _, name := range []string{summaryFile, historyFile, eventsFile, journalFile} {
		sum, err := d.sum(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return fmt.Errorf("save evidence: %w", err)
		}
		k.Files[name] = sum
	}
	return writeJSON(d.path(evidenceFile), k)
}

func (d runDir) sum(name string) (string, error) {
	f, err := os.Open(d.path(name))
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return "", err
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}

var (
	// ErrNoRun means that a directory does not contain a run that can be checked.
	ErrNoRun = errors.New("not a run directory")
	// ErrDamaged means that a run directory was changed after the run ended, or is truncated.
	// The result of the run cannot be determined.
	ErrDamaged = errors.New("the run directory is damaged")
)

// Check runs the checkers again on a saved run directory. The result of each command, and
// the lab's own findings, are taken from the run's summary.
//
// An error wraps ErrNoRun if the directory is not a run or has another schema, and
// ErrDamaged if it is truncated, corrupt or changed. The verdict is then never a pass. A
// run that was interrupted before its evidence was collected is at best unknown.
func Check(ctx context.Context, path string) (Summary, error) {
	sum, _, err := runDir(path).check(ctx)
	return sum, err
}

// check is Check, and also returns the evidence.
func (d runDir) check(ctx context.Context) (Summary, check.Evidence, error) {
	was, e, err := d.readRun()
	switch {
	case errors.Is(err, errUnfinished):
		return d.checkCutOff(ctx, was)
	case err != nil:
		return Summary{Verdict: Unknown}, e, err
	}
	return again(ctx, was, e), e, nil
}

// errUnfinished means that a run was interrupted before its evidence was saved.
var errUnfinished = errors.New("the run has no evidence")

// readRun reads a saved run, and verifies that it is unchanged. With errUnfinished, the summary has
// only what was known at the start.
func (d runDir) readRun() (_ Summary, e check.Evidence, _ error) {
	path := string(d)
	if err := d.isRun(); err != nil {
		return Summary{}, e, fmt.Errorf("check %s: %w: %w", path, ErrNoRun, err)
	}
	var head runHead
	if err := d.read(runFile, &head); err != nil {
		return Summary{}, e, err
	}
	if head.Schema != runSchema {
		return Summary{}, e, fmt.Errorf("check %s: %w: schema %d in %s, this program reads %d", path, ErrNoRun, head.Schema, runFile, runSchema)
	}
	var kept keptEvidence
	err := d.read(evidenceFile, &kept)
	if errors.Is(err, fs.ErrNotExist) {
		return Summary{Seed: head.Seed, Name: head.Name, Began: head.Began, Dir: path}, e, errUnfinished
	}
	if err != nil {
		return Summary{}, e, err
	}
	if kept.Schema != runSchema {
		return Summary{}, e, fmt.Errorf("check %s: %w: schema %d in %s, this program reads %d", path, ErrNoRun, kept.Schema, evidenceFile, runSchema)
	}
	if err := d.unchanged(kept.Files); err != nil {
		return Summary{}, e, err
	}
	var was Summary
	if err := d.read(summaryFile, &was); err != nil {
		return Summary{}, e, err
	}
	if e, err = d.evidence(kept); err != nil {
		return Summary{}, e, err
	}
	was.Dir, was.Faults = path, e.Faults
	return was, e, nil
}

// isRun returns nil if d is a run directory. Otherwise the error says what d is and where to
// find runs.
func (d runDir) isRun() error {
	const runs = "run directories are in .etcdrill/runs"
	lacks := func(name string) bool {
		_, err := os.Stat(d.path(name))
		return errors.Is(err, fs.ErrNotExist)
	}
	switch info, err := os.Stat(string(d)); {
	case errors.Is(err, fs.ErrNotExist):
		return errors.New("there is no such directory; " + runs)
	case err == nil && !info.IsDir():
		return errors.New("it is a file; " + runs)
	case !lacks(runFile):
		return nil
	case lacks(historyFile) && !lacks(evidenceFile): // see PlaySpec.Lean
		return errors.New("its history was deleted, as for every passing scenario in a run of several; run the scenario alone to keep its history")
	}
	return fmt.Errorf("there is no %s in it; %s", runFile, runs)
}

// read decodes a JSON file of the run into v.
func (d runDir) read(name string, v any) error {
	b, err := os.ReadFile(d.path(name))
	if err != nil {
		return fmt.Errorf("check %s: %w", d, err)
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("check %s: %w: %s: %w", d, ErrDamaged, name, err)
	}
	return nil
}

// unchanged checks that all files of the run exist and match their checksums.
func (d runDir) unchanged(files map[string]string) error {
	if files[summaryFile] == "" {
		return fmt.Errorf("check %s: %w: %s does not list %s", d, ErrDamaged, evidenceFile, summaryFile)
	}
	for name, want := range files {
		if filepath.Base(name) != name {
			return fmt.Errorf("check %s: %w: %s lists a file outside the directory: %q", d, ErrDamaged, evidenceFile, name)
		}
		sum, err := d.sum(name)
		if err != nil {
			return fmt.Errorf("check %s: %w: %w", d, ErrDamaged, err)
		}
		if sum != want {
			return fmt.Errorf("check %s: %w: %s has changed since the run ended (sha256 %.12s, was %.12s)", d, ErrDamaged, name, sum, want)
		}
	}
	return nil
}

// evidence reassembles the evidence from the files of the run.
func (d runDir) evidence(kept keptEvidence) (check.Evidence, error) {
	e := kept.Evidence
	has := func(name string) bool { return kept.Files[name] != "" }
	damaged := func(err error) error {
		if errors.Is(err, workload.ErrForeign) { // the checksum matched, so the file has another schema
			return fmt.Errorf("check %s: %w: %w", d, ErrNoRun, err)
		}
		return fmt.Errorf("check %s: %w: %w", d, ErrDamaged, err)
	}
	var err error
	if has(historyFile) {
		if e.History, err = workload.ReadHistory(d.path(historyFile)); err != nil && !errors.Is(err, workload.ErrTruncated) {
			return e, damaged(err)
		}
		// A truncated history is still evidence. Its checksum matched, so it was already
		// truncated when the run ended.
	}
	if has(eventsFile) {
		if e.Log, err = check.ReadLog(d.path(eventsFile)); err != nil {
			return e, damaged(err)
		}
	}
	if len(kept.Journal) != len(e.Operators) {
		return e, damaged(fmt.Errorf("%d runs are listed, but there are journals for %d", len(e.Operators), len(kept.Journal)))
	}
	var journal []sop.Record
	if has(journalFile) {
		if journal, err = readJournal(d.path(journalFile)); err != nil {
			return e, damaged(err)
		}
	}
	for i, n := range kept.Journal {
		if n < 0 || n > len(journal) {
			return e, damaged(fmt.Errorf("%s ends before the records of %s", journalFile, e.Operators[i].Name))
		}
		e.Operators[i].Records = recordsOf(journal[:n])
		journal = journal[n:]
	}
	if len(journal) > 0 && len(e.Operators) > 0 { // no operators: interrupted before the runs were checked
		return e, damaged(fmt.Errorf("%s has %d records that belong to no run", journalFile, len(journal)))
	}
	return e, nil
}

// again runs the checkers again and returns the summary with their new findings.
func again(ctx context.Context, was Summary, e check.Evidence) Summary {
	now := was
	now.Verdict, now.Reasons, now.Blamed, now.Checks = Pass, nil, nil, nil
	judged := was.Checks != nil && e.History != nil || len(e.Operators) > 0
	var checkers []check.Checker
	if e.History != nil && len(e.Views) > 0 {
		checkers = check.ForLoad(e)
	}
	checkers = append(checkers, check.ForOperators(e)...)
	anew := func(name string) bool {
		return slices.ContainsFunc(checkers, func(c check.Checker) bool { return c.Name == name })
	}
	// Keep the findings that do not come from these checkers.
	for _, b := range was.Blamed {
		if !anew(b.Checker) {
			now.blamed(b)
		}
	}
	for _, p := range was.Procedures {
		now.Verdict = worse(now.Verdict, p.Verdict)
	}
	for _, f := range was.Checks {
		if !anew(f.Checker) {
			now.Checks = append(now.Checks, f)
			if !now.expected(f) {
				now.Verdict = worse(now.Verdict, f.Verdict)
			}
		}
	}
	ev := &evidence{summary: &now}
	ev.findings(ctx, e, checkers...)
	if e.History != nil {
		now.LostWrites = len(ev.lost)
	}
	if !judged && now.Verdict == Pass {
		now.blame(Unknown, "it contains nothing that can be checked")
	}
	now.causeFirst()
	return now
}

// checkCutOff checks what remains of an interrupted run. Its history can show a violation, but
// cannot establish a pass.
func (d runDir) checkCutOff(ctx context.Context, sum Summary) (_ Summary, e check.Evidence, _ error) {
	sum.Verdict, sum.Procedures, sum.Checks, sum.Unknown = Pass, []Procedure{}, []Finding{}, []string{}
	sum.blame(Unknown, "the run was interrupted before its evidence was collected")
	h, err := workload.ReadHistory(d.path(historyFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return sum, e, nil
	case errors.Is(err, workload.ErrForeign):
		return sum, e, fmt.Errorf("check %s: %w: %w", d, ErrNoRun, err)
	case h == nil:
		return sum, e, fmt.Errorf("check %s: %w: %w", d, ErrDamaged, err)
	case err != nil:
		sum.blame(Unknown, "%v", err)
	}
	sum.AckedWrites, sum.EtcdVersion = h.Acked(), versionsOf(h)
	e.History = h
	checkers := []check.Checker{check.Linearizable(), check.SecondOpinion()}
	for _, c := range check.ForLoad(e) {
		if c.Name == check.Watches().Name || c.Name == check.Leases().Name {
			checkers = append(checkers, c)
		}
	}
	ev := &evidence{summary: &sum}
	ev.findings(ctx, e, checkers...)
	return sum, e, nil
}
