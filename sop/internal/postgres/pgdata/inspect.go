package pgdata

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
)

//go:embed inspect.sh
var inspectScript string

// InspectionName is the name under which the script of an Inspection runs.
const InspectionName = "etcdrill-inspect-wal"

// InspectionTrial returns the trial whose result ParseInspection reads. It does not search for damage.
func InspectionTrial(l Location, d Dir) host.Trial { return SearchTrial(l, d, Search{Time: NoSearch}) }

// SearchTrial is InspectionTrial with a search for damage.
func SearchTrial(l Location, d Dir, search Search) host.Trial {
	timeline := strconv.Itoa(d.Timeline)
	from := strconv.FormatUint(uint64(max(d.Redo, search.From)), 10)
	trial := host.Trial{
		Program: "/bin/sh",
		Args:    []string{"-c", inspectScript, InspectionName, l.DataDir, l.BinDir, timeline, from, string(search.Time)},
		User:    d.Owner,
	}
	if search.Time == WholeSearch {
		trial.Seconds = wholeSearchSeconds
	}
	return trial
}

// An Inspection has what the files of a data directory do not show.
type Inspection struct {
	timelines map[int]span
	problem   error

	isUnsearched bool
}

// Problem says why the inspection does not show where the WAL ends, or returns nil.
func (in Inspection) Problem() error { return in.problem }

// A span is the last unbroken part of the WAL on a timeline. Its end is zero if it has no record.
type span struct {
	start, end       LSN
	tail             TailEnds
	endsWithShutdown bool
}

var timelineLine = regexp.MustCompile(`^wal (\d+) (\d+) ([1-9]\d*) ([1-9]\d{2,}) ([^|]*)\|(.*)$`)

// ParseInspection interprets the result of an InspectionTrial.
func ParseInspection(tried host.Tried) Inspection {
	const timedOut = 124
	in := Inspection{timelines: map[int]span{}}
	if tried.Status == timedOut {
		in.problem = errors.New("pg_waldump did not finish in time; " + varname.ForSlowHosts)
	}
	for line := range strings.Lines(tried.Said) {
		line = strings.TrimSpace(line)
		switch found := timelineLine.FindStringSubmatch(line); {
		case found != nil:
			sizes := walSizes{segment: number(found[3], 10), page: number(found[4], 10)}
			first, last := parseRecord(found[5]), parseRecord(found[6])
			in.timelines[int(number(found[1], 10))] = span{
				start: number(found[2], 10),
				end:   sizes.endOf(last),
				tail:  sizes.tailOf(first, last),

				endsWithShutdown: last.isShutdown,
			}
		case line == unsearchedLine:
			in.isUnsearched = true
		default:
			in.problem = cmp.Or(in.problem, errors.New(line))
		}
	}
	if tried.Status != 0 {
		in.problem = cmp.Or(in.problem, fmt.Errorf("the inspection of its WAL exited with status %d", tried.Status))
	}
	return in
}

func number(digits string, base int) LSN {
	n, _ := strconv.ParseUint(digits, base, 64) // a pattern has matched them
	return LSN(n)
}

// TailOn returns where the tail of a timeline ends. It is zero if no record was found there.
func (in Inspection) TailOn(timeline int) TailEnds { return in.timelines[timeline].tail }

// EndsWithShutdown reports whether the last record of a timeline is a primary's shutdown checkpoint.
func (in Inspection) EndsWithShutdown(timeline int) bool {
	return in.timelines[timeline].endsWithShutdown
}

// Tails returns TailOn for each timeline.
func (in Inspection) Tails() (all []TailEnds) {
	for _, s := range in.timelines {
		all = append(all, s.tail)
	}
	return all
}

// WALOn returns the WAL of the instance up to a position.
func (d Dir) WALOn(timeline int, end LSN) WAL {
	return WAL{SystemID: d.SystemID, Forks: d.Histories[timeline], Timeline: timeline, End: end}
}

// ReadWAL returns the WAL that the instance would replay. If its end is not known, it returns an
// error, and the WAL that the control file proves.
func (d Dir) ReadWAL(in Inspection) (WAL, error) {
	proved := d.WALOn(d.Timeline, max(d.Checkpoint, d.Replayed))
	own, found := in.timelines[d.Timeline]
	switch {
	case in.problem != nil:
		return proved, in.problem
	case !found || own.end == 0:
		return proved, fmt.Errorf("pg_waldump finds no record on timeline %d", d.Timeline)
	case own.end < proved.End || own.start > max(d.Checkpoint, proved.Start()):
		return proved, fmt.Errorf("a part of its WAL after the checkpoint at %s is missing", d.Checkpoint)
	}
	w := d.WALOn(d.Timeline, own.end)
	// A standby receives WAL before it replays it, so it may be on a later timeline than the control file.
	for _, timeline := range slices.Sorted(maps.Keys(d.Histories)) {
		later := d.WALOn(timeline, in.timelines[timeline].end)
		fork, branchesOff := later.EndOn(w.Timeline)
		hasRecords := later.End > later.Start()
		switch {
		case timeline <= w.Timeline || !branchesOff:
		case fork < proved.End: // the data has left that branch, as after a rewind
		case d.StartsAsStandby && fork < w.End:
			return proved, fmt.Errorf("its WAL goes on after %s, where a start would switch to timeline %d", fork, timeline)
		case hasRecords && !d.StartsAsStandby:
			return proved, fmt.Errorf("it has WAL on timeline %d, which a start would not replay", timeline)
		case hasRecords:
			w = later
		}
	}
	return w, nil
}
