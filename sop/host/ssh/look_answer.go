package ssh

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// answer parses the output of the script from question, and records what can be reused in known.
func answer(q host.Question, rest []byte, mark string, known cache) (host.Facts, error) {
	a := reading{q: q, facts: host.Facts{}, parts: map[int]string{}, known: known}
	a.prepare()
	end := fmt.Appendf(nil, "\n%s\n", mark)
	for len(rest) > 0 {
		var line, value []byte
		line, rest, _ = bytes.Cut(rest, []byte("\n"))
		what, raw := bytes.CutPrefix(line, []byte("+"))
		if raw {
			if value, rest, raw = bytes.Cut(rest, end); !raw {
				return host.Facts{}, fmt.Errorf("answer %.80q: %w", line, errShort)
			}
		}
		if err := a.line(string(what), value); err != nil && bytes.HasSuffix(what, []byte(" problem")) {
			return host.Facts{}, err // it quotes the program that failed
		} else if err != nil {
			return host.Facts{}, fmt.Errorf("answer %.80q: %w", line, err)
		}
	}
	return a.facts, a.finish()
}

// errShort means that a script's output is incomplete.
var errShort = errors.New("the answer was truncated")

// A reading is the state of parsing a script's output.
type reading struct {
	q     host.Question
	facts host.Facts
	known cache
	took  time.Duration // how long the script has run

	up       time.Duration // uptime
	began    []uint64      // start time of each unit's process, in microseconds since boot
	mounts   []string
	stats    map[string]fileStat
	files    []int          // indexes of the files in heads
	cached   map[int][]byte // contents of the unchanged files, by index
	heads    []byte
	lengths  []string          // of those files, after they were read
	at       map[string]string // the existing part of each directory's path
	spaces   map[string]int64
	listed   map[string]bool // whether find has reported each directory that it was given
	inodes   map[string]int  // ports by inode of the listening socket
	parts    map[int]string  // HTTP responses, in base64
	proc     procTree
	unitText map[string]unitFiles // by unit; only if systemd has hidden a variable
	services map[string]serviceReading
	clocked  bool

	clientEnds map[string]string // local ends of outgoing connections, by inode
	client     host.SocketOwner  // the process whose sockets follow

	listingBytes int    // of the output of find
	managerEnv   string // the output of systemctl show-environment
}

func (a *reading) prepare() {
	q, f := a.q, &a.facts
	a.stats, a.at = map[string]fileStat{}, map[string]string{}
	a.unitText, a.cached = map[string]unitFiles{}, map[int][]byte{}
	a.spaces, a.inodes, a.listed = map[string]int64{}, map[string]int{}, map[string]bool{}
	if len(q.Files) > 0 {
		f.Files = map[string]host.File{}
		for _, name := range q.Files {
			f.Files[name] = host.File{}
		}
	}
	if len(q.Sums) > 0 {
		f.Sums = map[string]string{}
	}
	if len(q.Dirs) > 0 {
		f.Dirs = map[string]host.Dir{}
		for _, name := range q.Dirs {
			f.Dirs[name] = host.Dir{}
		}
	}
	if len(q.Users) > 0 {
		f.Users = map[string]bool{}
		for _, name := range q.Users {
			f.Users[name] = false
		}
	}
	if len(q.Ports) > 0 {
		f.Ports = map[int]string{}
	}
	if len(q.Dial) > 0 {
		f.Dials = map[string]string{}
		for _, d := range q.Dial {
			f.Dials[d] = "it was not tried"
			if _, _, err := net.SplitHostPort(d); err != nil {
				f.Dials[d] = err.Error()
			}
		}
	}
	if q.Etcd != "" {
		f.Etcd.Path = q.Etcd
	}
	if len(q.Programs) > 0 {
		f.Programs = map[string]host.Binary{}
	}
	if len(q.Trials) > 0 {
		f.Trials = make([]host.Tried, len(q.Trials))
	}
	if len(q.Journals) > 0 {
		f.Journals = map[string]string{}
	}
	if len(q.Services) > 0 {
		f.Services, a.services = map[string]host.ServiceState{}, map[string]serviceReading{}
	}
	if len(q.Globs) > 0 {
		f.Globs = map[string][]string{}
	}
	if len(q.HTTP) > 0 {
		f.HTTP = map[string]host.Reply{}
		for _, u := range q.HTTP {
			f.HTTP[u] = host.Reply{Problem: "not an http or https URL"}
		}
	}
	if len(q.TLS) > 0 {
		f.Handshakes = make([]string, len(q.TLS))
		for i, h := range q.TLS {
			if _, _, err := net.SplitHostPort(h.Address); err != nil {
				f.Handshakes[i] = err.Error()
			} else {
				f.Handshakes[i] = "it was not tried"
			}
		}
	}
}

// asked returns the requested item that an output line refers to by index.
func asked[T any](all []T, i int) (T, error) {
	if i < 0 || i >= len(all) {
		var none T
		return none, fmt.Errorf("item %d was not requested", i)
	}
	return all[i], nil
}

// finish computes the facts that depend on more than one line.
func (a *reading) finish() error {
	if !a.clocked {
		return errShort
	}
	if err := a.combine(); err != nil {
		return err
	}
	for i, began := range a.began {
		name := a.q.Units[i]
		u := a.facts.Units[name]
		if u.PID != 0 && began > 0 {
			// Use the monotonic start time, because the wall clock may have been set since.
			u.Since = a.facts.Clock.Add(time.Duration(began)*time.Microsecond - a.up)
		}
		a.facts.Units[name] = withHiddenVariables(u, a.unitText[name])
	}
	if len(a.q.Processes) > 0 {
		a.facts.Processes = a.proc.processes(a.q.Processes)
	}
	a.correctFileTimes()
	a.finishServices()
	slices.Sort(a.facts.Addrs)
	for pattern, names := range a.facts.Globs {
		slices.Sort(names)
		a.facts.Globs[pattern] = slices.Compact(names) // a pattern may be asked twice
	}
	for i, text := range a.parts {
		url, err := asked(a.q.HTTP, i)
		if err != nil {
			return err
		}
		b, err := decode(text)
		if err != nil {
			return fmt.Errorf("reply of %s: %w", url, err)
		}
		a.facts.HTTP[url] = replyOf(b)
	}
	a.updateCache()
	return nil
}

func decode(text string) ([]byte, error) {
	b, err := base64.StdEncoding.DecodeString(text)
	if len(b) == 0 {
		b = nil
	}
	return b, err
}
