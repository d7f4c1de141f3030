package check

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// longSilence is how long a watcher may be connected to live members without receiving an
// acknowledged write. The load waits twice as long for its watchers after the last write
// (workload: drainWithin).
const longSilence = 5 * time.Second

// Watches checks the events that watchers received: in revision order, each once, each
// revision in one response, none missing even across reconnections, and none invented. By
// the end, a watcher must have received every acknowledged write. That part is
// inconclusive if it was not connected to a live member for long enough.
func Watches() Checker {
	return Checker{Name: "watches", Check: func(_ context.Context, e Evidence) error {
		h := e.History
		if h == nil || h.Watchers == 0 {
			return Undecidedf("the load had no watchers")
		}
		streams := streamsOf(h)
		var found faults
		for i := range streams {
			streams[i].checkOrder(&found)
		}
		var unsure error
		for i := range streams {
			streams[i].checkWhole(e, &found)
			if err := streams[i].checkEnd(e, &found); err != nil {
				unsure = err
			}
		}
		if err := found.err(); err != nil {
			return Violationf("%w", err)
		}
		if unsure != nil {
			return unsure
		}
		for _, s := range streams {
			if s.received == 0 {
				return Undecidedf("watcher %d received no events", s.watcher)
			}
		}
		return nil
	}}
}

// A stream is everything that one watcher received, across all of its watches.
type stream struct {
	watcher  int
	notices  []workload.Notice
	from     int64 // the first revision that it requested
	received int64 // it received everything up to this revision
	// skips are the inclusive ranges of revisions that etcd reported as compacted before the
	// watcher had received them.
	skips  []span
	events []workload.Event
}

type span struct{ from, to int64 }

func streamsOf(h *workload.History) []stream {
	streams := make([]stream, h.Watchers)
	for i := range streams {
		streams[i].watcher = i
	}
	for _, n := range h.Notices {
		s := &streams[n.Watcher]
		s.notices = append(s.notices, n)
	}
	for i := range streams {
		streams[i].read()
	}
	return streams
}

// read derives the stream's events and progress from its notices.
func (s *stream) read() {
	for _, n := range s.notices {
		switch n.Kind {
		case workload.Opened:
			if s.from == 0 {
				s.from, s.received = n.From, n.From-1
			}
		case workload.Progress:
			s.received = max(s.received, n.Revision)
		case workload.Ended:
			if n.Compacted > s.received+1 {
				s.skips = append(s.skips, span{s.received + 1, n.Compacted - 1})
				s.received = n.Compacted - 1
			}
		}
		for _, e := range n.Events {
			s.received = max(s.received, e.ModRevision)
			s.events = append(s.events, e)
		}
	}
}

func (s *stream) skipped(revision int64) bool {
	return slices.ContainsFunc(s.skips, func(x span) bool { return revision >= x.from && revision <= x.to })
}

// startsAt reports whether a revision is the first that one of the watches requested, or the first
// after a compaction that the watcher missed.
func (s *stream) startsAt(revision int64) bool {
	return s.skipped(revision-1) ||
		slices.ContainsFunc(s.notices, func(n workload.Notice) bool { return n.Kind == workload.Opened && n.From == revision })
}

// dropsCompactedDeletes reports whether a member ran an etcd in which a watch that starts at the
// compacted revision misses a deletion at that revision. That is etcd's issue 18089. Release 3.5.16
// fixed it in part, and 3.5.18 completely (pull requests 18474 and 19249).
func (e Evidence) dropsCompactedDeletes() bool {
	versions := slices.Collect(maps.Values(e.History.Etcd))
	for _, v := range e.Views {
		versions = append(versions, v.Version)
	}
	return slices.ContainsFunc(versions, func(release string) bool {
		return version.Etcd(release).IsKnownToHave(version.DropsCompactedDeletes)
	})
}

// checkOrder checks the order of one watcher's events, without using other evidence.
func (s *stream) checkOrder(found *faults) {
	asked, last, promised := int64(0), int64(0), int64(0)
	seen := map[string]bool{} // keys received at revision last
	for _, n := range s.notices {
		if n.Kind == workload.Opened {
			if told := max(last, promised, asked-1); asked != 0 && n.From > told+1 && !s.skipped(n.From-1) {
				found.add("watcher %d resumed at revision %d, but had only received events up to %d", s.watcher, n.From, told)
			}
			asked = n.From
		}
		if len(n.Events) > 0 && n.Events[0].ModRevision == last {
			found.add("watcher %d received revision %d in two parts", s.watcher, last)
		}
		for _, e := range n.Events {
			switch r := e.ModRevision; {
			case r < asked:
				found.add("watcher %d started at revision %d and received the %s", s.watcher, asked, e)
			case r < last:
				found.add("watcher %d received revision %d and then the %s", s.watcher, last, e)
			case r == last && seen[e.Key]:
				found.add("watcher %d received a duplicate of the %s", s.watcher, e)
			case r <= promised:
				found.add("watcher %d received a progress notification for revision %d and then the %s", s.watcher, promised, e)
			}
			if e.ModRevision != last {
				last = e.ModRevision
				clear(seen)
			}
			seen[e.Key] = true
			if n.Revision > 0 && e.ModRevision > n.Revision {
				found.add("watcher %d received, in a response at revision %d, the %s", s.watcher, n.Revision, e)
			}
		}
		if n.Kind == workload.Progress {
			promised = max(promised, n.Revision)
		}
	}
}

// checkWhole compares the events that a watcher received with all known changes.
func (s *stream) checkWhole(e Evidence, found *faults) {
	t, dropsDeletes := e.timeline(), e.dropsCompactedDeletes()
	type telling struct {
		revision int64
		key      int32
		event    workload.Event
	}
	told := make([]telling, len(s.events))
	for i, x := range s.events {
		k, ok := t.keys[x.Key]
		if !ok {
			k = -1 - int32(i) // a key that is not in the timeline
		}
		told[i] = telling{x.ModRevision, k, x}
	}
	slices.SortStableFunc(told, func(a, b telling) int {
		return cmp.Or(cmp.Compare(a.revision, b.revision), cmp.Compare(a.key, b.key))
	})
	told = slices.CompactFunc(told, func(a, b telling) bool { return a.revision == b.revision && a.key == b.key })

	extra := func(x workload.Event) {
		switch {
		case t.log.covers(x.ModRevision):
			found.add("watcher %d received the %s, which is not in the event log", s.watcher, x)
		case !x.Deleted && t.stranger(x):
			found.add("watcher %d received the %s, which no client wrote", s.watcher, x)
		}
	}
	for _, c := range t.changes {
		for len(told) > 0 && (told[0].revision < c.revision || told[0].revision == c.revision && told[0].key < c.key) {
			extra(told[0].event)
			told = told[1:]
		}
		if len(told) > 0 && told[0].revision == c.revision && told[0].key == c.key {
			if x := told[0].event; x.Deleted != c.dead || !c.dead && x.Value != t.value(c) {
				found.add("watcher %d received the %s, but the actual change was: %s", s.watcher, x, t.describe(c))
			}
			told = told[1:]
			continue
		}
		compacted := s.skipped(c.revision) || c.dead && dropsDeletes && s.startsAt(c.revision)
		if c.revision >= s.from && c.revision <= s.received && !compacted {
			found.add("watcher %d received revisions %d to %d, but missed: %s", s.watcher, s.from, s.received, t.describe(c))
		}
	}
	for _, x := range told {
		extra(x.event)
	}
}

// checkEnd checks that the watcher received every acknowledged write. It skips an interrupted
// load, which did not wait for its watchers.
func (s *stream) checkEnd(e Evidence, found *faults) error {
	h := e.History
	var first *workload.Op
	for i := range h.Ops {
		if o := &h.Ops[i]; o.Acked() && o.Revision > s.received && (first == nil || o.Revision < first.Revision) {
			first = o
		}
	}
	if first == nil || !h.Complete {
		return nil
	}
	watched := s.watchedSince(first.Return, e).Round(time.Millisecond)
	if watched < longSilence {
		starved := ""
		if stalled := e.Stalls.inHistory(h, first.Return, h.End()); stalled >= time.Second {
			starved = fmt.Sprintf("; the lab was starved of CPU for %s", stalled.Round(time.Millisecond))
		}
		return Undecidedf("watcher %d received events up to revision %d, and after %s was acknowledged it was connected to a live member for only %s%s",
			s.watcher, s.received, first, watched, starved)
	}
	found.add("watcher %d is stuck at revision %d, although it was connected to a live member for %s after this was acknowledged: %s", s.watcher, s.received, watched, first)
	return nil
}

// watchedSince returns how long, after the given time, the watcher had a watch open on a
// member that responded at the end of the run. The lab's stalls do not count.
func (s *stream) watchedSince(at time.Duration, e Evidence) (sum time.Duration) {
	var open *workload.Notice
	for i := range s.notices {
		n := &s.notices[i]
		switch {
		case n.Kind == workload.Opened:
			open = n
		case n.Kind == workload.Ended && open != nil:
			if slices.ContainsFunc(e.Views, func(v View) bool { return v.Endpoint == open.Endpoint && v.Err == "" && !v.IsLearner }) {
				from := max(open.At, at)
				sum += max(n.At-from, 0) - e.Stalls.inHistory(e.History, from, n.At)
			}
			open = nil
		}
	}
	return sum
}

// value returns the key's value after a change.
func (t *timeline) value(c change) string {
	if c.op >= 0 {
		return t.ops[c.op].Value
	}
	if c.event >= 0 {
		return t.log.Events[c.event].Value
	}
	return ""
}

// stranger reports whether no client can have written the event's value.
func (t *timeline) stranger(e workload.Event) bool {
	op, ok := t.hazy[e.Value]
	return !ok || t.ops[op].Key != e.Key || t.ops[op].Outcome == workload.Fail
}

// watched builds a log from a watcher that received every event from the start without a gap.
// It returns nil if there is no such watcher. This log is the fallback if no member can be
// queried.
func (e Evidence) watched() *Log {
	var best *Log
	h := e.History
	for _, s := range streamsOf(h) {
		var disorder faults
		s.checkOrder(&disorder)
		if s.from != h.StartRevision+1 || len(s.skips) > 0 || len(disorder.listed) > 0 || s.received < s.from {
			continue
		}
		if e.dropsCompactedDeletes() {
			s.endBeforeHole()
		}
		if s.received >= s.from && (best == nil || s.received > best.To) {
			best = &Log{Endpoint: fmt.Sprintf("watcher %d", s.watcher), From: s.from, To: s.received, Events: s.events}
		}
	}
	return best
}

// endBeforeHole ends the stream before the first watch that got no event at its first revision.
func (s *stream) endBeforeHole() {
	for _, n := range s.notices {
		if n.Kind != workload.Opened || n.From > s.received {
			continue
		}
		i, found := slices.BinarySearchFunc(s.events, n.From, func(x workload.Event, r int64) int { return cmp.Compare(x.ModRevision, r) })
		if !found {
			s.received, s.events = n.From-1, s.events[:i]
		}
	}
}
