package pgdata

import (
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// A start of PostgreSQL ignores all WAL after a damaged record. So the end of an instance's WAL counts only once all
// that it would replay has been read, which can take minutes.

// A Search says which WAL an inspection reads for damage, and for how long.
type Search struct {
	// From is a position up to which the instance has replayed its WAL. The search begins at its last checkpoint, if
	// that is later.
	From LSN
	Time SearchTime
}

// A SearchTime is how long a Search may take, as inspect.sh takes it.
type SearchTime string

// The values of SearchTime.
const (
	NoSearch    SearchTime = "none"
	QuickSearch SearchTime = "2" // seconds
	WholeSearch SearchTime = "1500"
)

// wholeSearchSeconds is the timeout of a trial with WholeSearch. It leaves time for the rest of the inspection.
const wholeSearchSeconds = 1530

// The lines in which inspect.sh reports the result of a Search. Sound WAL has none.
const (
	unsearchedLine = "unsearched"
	damagePrefix   = "its WAL is damaged: "
)

// SearchResult returns the lines of an inspection that its Search has printed. They can be added to the output of a
// later inspection that has NoSearch.
func SearchResult(tried host.Tried) (lines string) {
	for line := range strings.Lines(tried.Said) {
		if line = strings.TrimSpace(line); line == unsearchedLine || strings.HasPrefix(line, damagePrefix) {
			lines += line + "\n"
		}
	}
	return lines
}

// IsUnsearched reports whether the search for damage has run out of time. That proves nothing.
func (in Inspection) IsUnsearched() bool { return in.isUnsearched }
