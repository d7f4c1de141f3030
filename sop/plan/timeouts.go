package plan

import (
	"errors"
	"time"

	"github.com/etcdrill/etcdrill/sop/view"
)

// Patience names a timeout in Deadlines. The zero Patience is Brief.
type Patience int

// The timeouts in Deadlines.
const (
	Brief        Patience = iota // a change that takes effect immediately
	Looking                      // one query to one member
	Calling                      // one membership call
	Acting                       // one change on one host
	Electing                     // the election of a leader that all voters agree on
	Starting                     // the start of a process, until it answers
	Settling                     // etcd's HealthInterval, after the last start or change
	CatchUp                      // the transfer of the whole database to a learner
	Installing                   // the transfer and installation of a package or binary
	Saving                       // the transfer of a snapshot to the admin host
	Rewriting                    // a defragmentation or compaction
	Expiring                     // the expiry of a lock whose holder has died
	Connecting                   // the first connection to a host, possibly through jump hosts
	Following                    // clients that have to switch to the members on new hosts
	Inspecting                   // one inspection of one host
	TimeoutCount                 // the number of timeouts
)

// Deadlines is the table of all timeouts.
type Deadlines [TimeoutCount]time.Duration

// StandardDeadlines returns the timeouts for production. After Ctrl-C, a run waits for the
// action in progress, for Calling or Acting at most.
func StandardDeadlines() Deadlines {
	return Deadlines{
		Brief:      10 * time.Second,
		Looking:    2 * time.Second,
		Calling:    4 * time.Second,
		Acting:     10 * time.Second,
		Electing:   30 * time.Second,
		Starting:   2 * time.Minute,
		Settling:   30 * time.Second,
		CatchUp:    30 * time.Minute,
		Installing: 10 * time.Minute,
		Saving:     30 * time.Minute,
		Rewriting:  30 * time.Minute,
		Expiring:   15 * time.Second,
		Connecting: 12 * time.Second,
		Following:  15 * time.Minute,
		Inspecting: 8 * time.Second,
	}
}

// LongerDeadlines multiplies the standard timeouts, except for the two that belong to LockTTL: a membership
// call must end while the run is sure to hold the lock.
func LongerDeadlines(factor int) Deadlines {
	all := StandardDeadlines()
	for p := range TimeoutCount {
		if p != Calling && p != Expiring {
			all[p] *= time.Duration(max(factor, 1))
		}
	}
	return all
}

// HealthInterval is how long voters must have been connected before etcd accepts a
// membership change (etcdserver.HealthInterval, a constant of the server).
const HealthInterval = 5 * time.Second

// LockTTL is how long the lock remains after the process that holds it has died.
const LockTTL = 10 * time.Second

// Soak is the pause between the members of a rolling procedure in production:
// Patroni's loop_wait.
const Soak = 10 * time.Second

// ParseMoment parses a time in the near future: RFC 3339, or HH:MM on the day and in the
// time zone of now.
func ParseMoment(text string, now time.Time) (time.Time, error) {
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t, nil
	}
	t, err := time.Parse("15:04", text)
	if err != nil {
		return time.Time{}, errors.New("give a time as HH:MM (today) or in the form 2006-01-02T15:04:05+02:00")
	}
	return time.Date(now.Year(), now.Month(), now.Day(), t.Hour(), t.Minute(), 0, 0, now.Location()), nil
}

// SettledMargin covers the time between the start of a process and its peer connections.
const SettledMargin = 300 * time.Millisecond

// MaxLag is how many raft entries a learner may be behind when it is promoted. etcd itself
// accepts 90 % of the leader's index, which after a million entries is a lag of a hundred
// thousand.
const MaxLag = 500

// EtcdUptime returns how long etcd has run on a host, by the host's own clock.
func EtcdUptime(v view.View, name string) (time.Duration, bool) {
	h, ok := v.Host(name)
	if !ok || !h.Reachable() {
		return 0, false
	}
	u := h.Facts.Units[v.UnitName(name)]
	if u.Since.IsZero() || u.PID == 0 {
		return 0, false
	}
	return h.Facts.Clock.Sub(u.Since) + v.Taken.Sub(h.Taken), true
}
