package pgdata

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Two instances can have different records at the same positions of one timeline, for example after a
// replica was started without standby.signal. Only the records themselves show that.

// A Position is a place in the WAL.
type Position struct {
	Timeline int
	At       LSN
}

// LastCheckpoint returns the position of the last checkpoint record that the instance has written or replayed.
func (c Control) LastCheckpoint() Position {
	return Position{Timeline: c.Redo.Timeline, At: c.Checkpoint}
}

// Records are some records of an instance's WAL, as pg_waldump prints them.
type Records struct {
	// Asked are the positions at which it was read.
	Asked []Position

	found   map[Position]string
	resetAt LSN // where its WAL begins with a record that has no predecessor; zero if it does not
}

// RecordsTrial returns the trial whose result ParseRecords reads.
func RecordsTrial(l Location, d Dir, positions []Position) host.Trial {
	trial := InspectionTrial(l, d)
	for _, p := range positions {
		trial.Args = append(trial.Args, fmt.Sprintf("%d:%d", p.Timeline, uint64(p.At)))
	}
	return trial
}

var (
	foundLine = regexp.MustCompile(`^at (\d+) (\d+) (rmgr: .*)$`)
	resetLine = regexp.MustCompile(`^oldest rmgr: .* lsn: ([0-9A-F]+)/([0-9A-F]+), prev 0/0+,`)
)

// ParseRecords interprets the result of a RecordsTrial.
func ParseRecords(tried host.Tried, asked []Position) Records {
	r := Records{Asked: asked, found: map[Position]string{}}
	for line := range strings.Lines(tried.Said) {
		line = strings.TrimSpace(line)
		if found := foundLine.FindStringSubmatch(line); found != nil {
			r.found[Position{Timeline: int(number(found[1], 10)), At: number(found[2], 10)}] = found[3]
		}
		if found := resetLine.FindStringSubmatch(line); found != nil {
			r.resetAt = number(found[1], 16)<<32 | number(found[2], 16)
		}
	}
	return r
}

// Lacks reports whether the WAL is known not to have the record that another has at a position: it
// has another record there, or pg_resetwal has made it skip that position.
func (r Records) Lacks(other Records, p Position) bool {
	own, others := r.found[p], other.found[p]
	if own == "" {
		return r.resetAt > p.At && p.At > 0
	}
	return others != "" && own != others
}
