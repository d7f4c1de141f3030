package result

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/atomicfile"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
)

// A Dir holds the records of a run:
//
//	run.json          identifies the run; written at the start
//	journal.jsonl     the journals of all etcdrill processes, concatenated
//	workload.json     the processes and the output of the user's own client
//	history.jsonl     the requests and results of the workload's clients
//	events.jsonl      the changes of the workload's keys, as a member reports them
//	summary.json      see Summary
//	evidence.json     the final state of the members, and what else Check needs
//	lost.json         the acknowledged writes that a restore lost, if a scenario checks that
//	operators/        the output of each etcdrill process: <n>-<verb>.out and .err;
//	                  for a script also .lines.json, with the time of each line
//	members/          the logs of each host's services: <host>.log
//
// It is stored next to the journals of real runs. The search for an interrupted run reads
// only the first record of a journal. Here that is createCluster's, which always starts over.
type Dir string

// MakeDir creates .etcdrill/runs/<time> under a directory, and points the symlink
// runs/latest at it.
func MakeDir(below string, now time.Time) (Dir, error) {
	runs := filepath.Join(below, ".etcdrill", "runs")
	if err := os.MkdirAll(runs, 0o755); err != nil {
		return "", fmt.Errorf("create the run directory: %w", err)
	}
	if err := statedir.Make(filepath.Dir(runs)); err != nil {
		return "", fmt.Errorf("create the run directory: %w", err)
	}
	for {
		name := journal.RunStamp(now)
		dir := filepath.Join(runs, name)
		err := os.Mkdir(dir, 0o755)
		if errors.Is(err, fs.ErrExist) {
			now = now.Add(time.Millisecond)
			continue
		}
		if err != nil {
			return "", fmt.Errorf("create the run directory: %w", err)
		}
		for _, sub := range []string{"operators", "members"} {
			if err := os.Mkdir(filepath.Join(dir, sub), 0o755); err != nil {
				return "", fmt.Errorf("create the run directory: %w", err)
			}
		}
		link := filepath.Join(dir, "latest")
		if err := os.Symlink(name, link); err != nil {
			return "", fmt.Errorf("link the latest run: %w", err)
		}
		if err := os.Rename(link, filepath.Join(runs, "latest")); err != nil {
			return "", fmt.Errorf("link the latest run: %w", err)
		}
		return Dir(dir), nil
	}
}

// Path returns the path of a file in the directory.
func (d Dir) Path(elements ...string) string {
	return filepath.Join(append([]string{string(d)}, elements...)...)
}

// PortableName replaces the characters that NTFS and GitHub's upload-artifact reject
// in the name of a file.
func PortableName(name string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || strings.ContainsRune(`":<>|*?\`, r) {
			return '_'
		}
		return r
	}, name)
}

// MakePortable gives portable names to the files that faults and commands wrote into
// the directory, such as the image of a host with an IPv6 address.
func (d Dir) MakePortable() error {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := PortableName(e.Name())
		if name != e.Name() {
			for d.has(name) {
				name = "_" + name
			}
			if err := os.Rename(d.Path(e.Name()), d.Path(name)); err != nil {
				return err
			}
		}
		if e.IsDir() {
			if err := Dir(d.Path(name)).MakePortable(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d Dir) has(name string) bool {
	_, err := os.Lstat(d.Path(name))
	return err == nil
}

// AppendJournal appends the journal of one etcdrill run.
func (d Dir) AppendJournal(records []journal.Record) error {
	f, err := os.OpenFile(d.Path(JournalFile), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("save the journal: %w", err)
	}
	enc := json.NewEncoder(f)
	for _, r := range records {
		if err := enc.Encode(r); err != nil {
			return errors.Join(fmt.Errorf("save the journal: %w", err), f.Close())
		}
	}
	return f.Close()
}

// WriteJSON writes a value to a file atomically.
func WriteJSON(path string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("write %s: %w", filepath.Base(path), err)
	}
	// Write atomically, because a partial file would be mistaken for the end of a run.
	if err := atomicfile.Write(path, append(b, '\n'), 0o644); err != nil {
		return fmt.Errorf("write %s: %w", filepath.Base(path), err)
	}
	return nil
}

// WriteFile writes a file that the user requested, and creates its directory if necessary.
func WriteFile(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o644)
}

// WriteSummary saves the summary in its directory.
func WriteSummary(s *Summary) error {
	return WriteJSON(filepath.Join(s.Dir, SummaryFile), s)
}
