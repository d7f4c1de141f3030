package scenarios

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop"
)

// A runDir holds the records of a run:
//
//	run.json          identifies the run; written at the start
//	journal.jsonl     the journals of all etcdrill processes, concatenated
//	history.jsonl     the requests and results of the workload's clients
//	events.jsonl      the changes of the workload's keys, as a member reports them
//	summary.json      see Summary
//	evidence.json     the final state of the members, and what else Check needs
//	lost.json         the acknowledged writes that a restore lost, if a scenario checks that
//	operators/        the output of each etcdrill process: <n>-<verb>.out and .err
//	members/          the logs of each host's services: <host>.log
//
// It is stored next to the journals of real runs. The search for an interrupted run reads
// only the first record of a journal. Here that is createCluster's, which always starts over.
type runDir string

// makeRunDir creates .etcdrill/runs/<time> under a directory, and points the symlink
// runs/latest at it.
func makeRunDir(below string, now time.Time) (runDir, error) {
	runs := filepath.Join(below, ".etcdrill", "runs")
	if err := os.MkdirAll(runs, 0o755); err != nil {
		return "", fmt.Errorf("create the run directory: %w", err)
	}
	if err := sop.MakeStateDir(filepath.Dir(runs)); err != nil {
		return "", fmt.Errorf("create the run directory: %w", err)
	}
	for {
		name := sop.RunStamp(now)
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
		return runDir(dir), nil
	}
}

func (d runDir) path(elements ...string) string {
	return filepath.Join(append([]string{string(d)}, elements...)...)
}

// portableName replaces the characters that NTFS and GitHub's upload-artifact reject
// in the name of a file.
func portableName(name string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || strings.ContainsRune(`":<>|*?\`, r) {
			return '_'
		}
		return r
	}, name)
}

// makePortable gives portable names to the files that faults and commands wrote into
// the directory, such as the image of a host with an IPv6 address.
func (d runDir) makePortable() error {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := portableName(e.Name())
		if name != e.Name() {
			for d.has(name) {
				name = "_" + name
			}
			if err := os.Rename(d.path(e.Name()), d.path(name)); err != nil {
				return err
			}
		}
		if e.IsDir() {
			if err := runDir(d.path(name)).makePortable(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d runDir) has(name string) bool {
	_, err := os.Lstat(d.path(name))
	return err == nil
}

// journal appends the journal of one etcdrill run.
func (d runDir) journal(records []sop.Record) error {
	f, err := os.OpenFile(d.path(journalFile), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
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

// members saves the service logs of every host of the rig.
func (d runDir) members(ctx context.Context, r *Rig) error {
	for _, name := range r.backend.Hosts() {
		to, err := os.Create(d.path("members", portableName(name)+".log"))
		if err == nil {
			err = errors.Join(r.backend.Logs(ctx, name, to), to.Close())
		}
		if err != nil {
			return fmt.Errorf("save the logs of %s: %w", name, err)
		}
	}
	return nil
}
