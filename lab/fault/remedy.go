package fault

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/internal/etcdunit"
	"github.com/etcdrill/etcdrill/lab/embedded/baddisk"
	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A Remedy undoes a fault. It is plain data, recorded before the fault is injected, and
// applying it is idempotent.
type Remedy struct {
	Links  []netswitch.Link `json:",omitempty"` // links to restore
	Resume []string         `json:",omitempty"` // hosts whose paused etcd to resume
	Power  []string         `json:",omitempty"` // hosts to power on
	Start  []string         `json:",omitempty"` // hosts whose etcd to start
	Clocks []string         `json:",omitempty"` // hosts whose clock to reset
	Disks  []string         `json:",omitempty"` // hosts whose disk fault to remove
	Files  []Kept           `json:",omitempty"` // files to restore
	Points []Armed          `json:",omitempty"` // failpoints to disable
}

// A Kept is a file of a host with a backup copy. The copies of one host are restored together, and only
// if none of its files has been rewritten since the fault: a certificate and its key belong together.
type Kept struct {
	Host, Path string
	Copy       string // path of the backup on this machine
	Wrote      string // sha256 of what the fault wrote, in hex
}

// Empty reports whether there is nothing to undo.
func (r Remedy) Empty() bool {
	return len(r.Links)+len(r.Resume)+len(r.Power)+len(r.Start)+len(r.Clocks)+len(r.Disks)+len(r.Files)+len(r.Points) == 0
}

// Apply applies the remedy to a lab. It continues after a failure, and returns all errors.
func (r Remedy) Apply(ctx context.Context, lab Lab) error {
	var errs []error
	try := func(what string, err error) {
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", what, err))
		}
	}
	if l, ok := lab.(Links); ok {
		for _, link := range r.Links {
			try("restore link "+link.String(), l.Link(ctx, link.From, link.To, netswitch.Rule{}))
		}
	}
	if d, ok := lab.(Disks); ok { // repair disks before their hosts start
		for _, h := range r.Disks {
			try("repair the disk of "+h, d.Disk(ctx, h, baddisk.Fault{}))
		}
	}
	if p, ok := lab.(Powered); ok {
		for _, h := range r.Power {
			try("switch "+h+" on", p.Power(ctx, h, true))
		}
	}
	if m, ok := lab.(Members); ok {
		for _, h := range r.Resume {
			// The process may have exited or been restarted meanwhile.
			if err := m.Member(ctx, h, syscall.SIGCONT); err != nil && running(ctx, lab, h) {
				try("send etcd on "+h+" SIGCONT", err)
			}
		}
	}
	if c, ok := lab.(Clocks); ok {
		for _, h := range r.Clocks {
			try("set the clock of "+h, c.Clock(ctx, h, 0))
		}
	}
	if d, ok := lab.(Dialer); ok {
		for _, p := range r.Points {
			try(fmt.Sprintf("disable failpoint %s on %s", p.Point, p.Host), p.disarm(ctx, d))
		}
	}
	filesOn := map[string][]Kept{}
	for _, k := range r.Files {
		filesOn[k.Host] = append(filesOn[k.Host], k)
	}
	for h, files := range filesOn {
		try("restore the files on "+h, putBack(ctx, lab, files))
	}
	for _, h := range r.Start {
		u, err := unit(ctx, lab, h)
		if err != nil || u.Load != "loaded" || u.Runs() {
			try("check "+h, err)
			continue // it should no longer run, or is already running
		}
		try("start etcd on "+h, hostIn(lab, h).Do(ctx, host.Systemctl{Verb: host.Start, Unit: u.Name, NoBlock: true}))
	}
	return errors.Join(errs...)
}

func unit(ctx context.Context, lab Lab, name string) (etcdunit.Unit, error) {
	return etcdunit.Find(ctx, hostIn(lab, name))
}

func running(ctx context.Context, lab Lab, name string) bool {
	_, err := runningUnit(ctx, lab, name)
	return err == nil
}

// runningUnit returns the unit of the member on a host. If no member is running, it returns
// ErrNoRole, because the host has lost the role that it was picked for.
func runningUnit(ctx context.Context, lab Lab, name string) (etcdunit.Unit, error) {
	u, err := unit(ctx, lab, name)
	if err == nil && u.PID == 0 {
		err = fmt.Errorf("%w: no etcd runs on %s", ErrNoRole, name)
	}
	return u, err
}

// putBack restores the files of one host.
func putBack(ctx context.Context, lab Lab, files []Kept) error {
	var writes []host.Act
	for _, k := range files {
		f, err := fileOf(ctx, lab, k.Host, k.Path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // it was set aside
		}
		if err != nil {
			return err
		}
		original, err := os.ReadFile(k.Copy)
		if err != nil {
			return err
		}
		if bytes.Equal(f.Content, original) {
			continue
		}
		if sum := sha256.Sum256(f.Content); hex.EncodeToString(sum[:]) != k.Wrote {
			return nil // it has been rewritten since
		}
		writes = append(writes, host.WriteFile{Path: k.Path, Content: original, Owner: f.Owner, Group: f.Group, Mode: f.Mode, Secret: true})
	}
	for _, w := range writes {
		if err := hostIn(lab, files[0].Host).Do(ctx, w); err != nil {
			return err
		}
	}
	return nil
}

// fileOf is a file of a host.
func fileOf(ctx context.Context, lab Lab, name, path string) (host.File, error) {
	facts, err := hostIn(lab, name).Look(ctx, host.Question{Files: []string{path}})
	if err != nil {
		return host.File{}, err
	}
	f := facts.Files[path]
	switch {
	case !f.Exists:
		return f, fmt.Errorf("%s on %s: %w", path, name, fs.ErrNotExist)
	case f.Problem != "":
		return f, fmt.Errorf("%s on %s: %s", path, name, f.Problem)
	}
	return f, nil
}

// --- the journal ---

// JournalName is the name of the fault journal in a lab's directory.
const JournalName = "faults.jsonl"

// An Entry is one line of a fault journal.
type Entry struct {
	ID     int
	Time   time.Time
	Fault  string   `json:",omitempty"`
	Band   Band     `json:",omitempty"`
	Hosts  []string `json:",omitempty"`
	Remedy Remedy   `json:",omitzero"`
	Undo   bool     `json:",omitempty"` // removal also needs Harm.Undo, which only the injecting process has
	Healed bool     `json:",omitempty"` // the fault with this ID was removed
}

// A Journal records every fault on disk before it is injected. A nil Journal records
// nothing.
type Journal struct {
	mu   sync.Mutex
	file *os.File
	last int
}

// OpenJournal opens or creates the journal of a lab for appending. It removes an
// unfinished last line, which would corrupt the next.
func OpenJournal(path string) (*Journal, error) {
	entries, err := ReadJournal(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	content, err := os.ReadFile(path)
	if whole := bytes.LastIndexByte(content, '\n') + 1; err == nil && whole < len(content) {
		if err := os.Truncate(path, int64(whole)); err != nil {
			return nil, fmt.Errorf("open fault journal: %w", err)
		}
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open fault journal: %w", err)
	}
	j := &Journal{file: f}
	for _, e := range entries {
		j.last = max(j.last, e.ID)
	}
	return j, nil
}

// Close closes the file.
func (j *Journal) Close() error {
	if j == nil {
		return nil
	}
	return j.file.Close()
}

func (j *Journal) struck(f Fault, h Harm, now time.Time) (int, error) {
	if j == nil {
		return 0, nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.last++
	return j.last, j.append(Entry{ID: j.last, Time: now, Fault: f.String(), Band: f.Band(), Hosts: h.Hosts, Remedy: h.Remedy, Undo: h.Undo != nil})
}

func (j *Journal) healed(id int, now time.Time) error {
	if j == nil {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.append(Entry{ID: id, Time: now, Healed: true})
}

func (j *Journal) append(e Entry) error {
	line, err := json.Marshal(e)
	if err == nil {
		_, err = j.file.Write(append(line, '\n'))
	}
	if err == nil {
		err = j.file.Sync()
	}
	if err != nil {
		return fmt.Errorf("write fault journal: %w", err)
	}
	return nil
}

// ReadJournal reads a fault journal. It skips a truncated last line, whose fault was never
// injected.
func ReadJournal(path string) ([]Entry, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var all []Entry
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<20)
	var bad error
	for lines.Scan() {
		if bad != nil {
			return all, bad // the invalid line was not the last
		}
		var e Entry
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			bad = fmt.Errorf("read fault journal %s: line %d: %w", path, len(all)+1, err)
			continue
		}
		all = append(all, e)
	}
	return all, lines.Err()
}

// Open returns the faults of a journal that were not removed, the newest first.
func Open(entries []Entry) []Entry {
	healed := map[int]bool{}
	for _, e := range entries {
		healed[e.ID] = healed[e.ID] || e.Healed
	}
	var open []Entry
	for _, e := range slices.Backward(entries) {
		if !e.Healed && !healed[e.ID] {
			open = append(open, e)
		}
	}
	return open
}

// heal applies the recorded Remedy of each entry. Faults that also need Harm.Undo stay active.
func (j *Journal) heal(ctx context.Context, lab Lab, name string, open []Entry) ([]string, error) {
	var did []string
	for _, e := range open {
		if err := e.Remedy.Apply(ctx, lab); err != nil {
			return did, err
		}
		if e.Undo {
			did = append(did, fmt.Sprintf("lab %s: cannot remove this fault: %s; it lasts until the lab is taken down", name, e.Fault))
			continue
		}
		if err := j.healed(e.ID, time.Now()); err != nil {
			return did, err
		}
		did = append(did, fmt.Sprintf("lab %s: removed fault: %s", name, e.Fault))
	}
	return did, nil
}
