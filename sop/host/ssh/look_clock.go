package ssh

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Unit.Since is a time on the host's present clock, but a file keeps the time of the clock that wrote it. After
// the clock is set back, a file that a unit has loaded would seem to have changed since that unit's start.

// A unitStart is the start of a unit's process, by both of systemd's clocks.
type unitStart struct {
	sinceBoot time.Duration
	stamp     time.Time // what the clock showed then, rounded up to a second
}

// unitStarts has the running units by name. They are kept for the answers that have only files.
type unitStarts map[string]unitStart

var startStamp = regexp.MustCompile(`(?m)^ExecMainStartTimestamp=\S+ (.*) UTC$`)

func (s unitStarts) record(name string, u host.Unit, microseconds uint64, shown string) {
	delete(s, name)
	match := startStamp.FindStringSubmatch(shown)
	if u.PID == 0 || match == nil {
		return
	}
	if stamp, err := time.Parse(time.DateTime, match[1]); err == nil {
		s[name] = unitStart{time.Duration(microseconds) * time.Microsecond, stamp.Add(time.Second)}
	}
}

func (a *reading) correctFileTimes() {
	starts := slices.SortedFunc(maps.Values(a.known.starts), func(x, y unitStart) int {
		return cmp.Compare(x.sinceBoot, y.sinceBoot)
	})
	clock := hostClock{now: a.facts.Clock, boot: a.facts.Clock.Add(-a.up), starts: starts}
	for name, f := range a.facts.Files {
		f.Changed = clock.convert(f.Changed)
		a.facts.Files[name] = f
	}
}

// A hostClock is a host's present clock.
type hostClock struct {
	now, boot time.Time
	starts    []unitStart // the earliest first
}

const (
	// leastStep is more than the rounding of a stamp can explain.
	leastStep = 2 * time.Second
	// setupTime is how long before a start its files are usually written.
	setupTime = 10 * time.Minute
)

// convert returns the time of a file by the present clock. After a step back, the clock shows some times twice.
// Such a time counts as the later one, which at worst costs a restart, unless it fits the setup of a unit.
func (c hostClock) convert(written time.Time) time.Time {
	isInFuture := written.Sub(c.now) > leastStep
	for _, start := range c.starts {
		stepBack := start.stamp.Sub(c.boot.Add(start.sinceBoot))
		fitsSetup := written.Before(start.stamp) && start.stamp.Sub(written) < setupTime
		isRecent := c.now.Sub(written) < setupTime // a run may have just written it
		isOfOldClock := isInFuture || (fitsSetup && !isRecent)
		if stepBack > leastStep && isOfOldClock {
			return written.Add(-stepBack)
		}
	}
	if written.Sub(c.now) > setupTime && len(c.starts) > 0 { // the step came before all starts
		return c.boot.Add(c.starts[0].sinceBoot - leastStep)
	}
	return written
}
