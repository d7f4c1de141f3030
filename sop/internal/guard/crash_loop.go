package guard

import (
	"errors"
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// CrashLoop is the error for a member in a crash loop: its process exits each time systemd
// starts it.
type CrashLoop struct {
	Host, Unit string
	State      string // state of the unit, and exit status of its process
	Failed     bool   // systemd has stopped restarting it
	Err        error  // the error from the member's endpoint
}

// Error says how the unit has ended. The error of a run adds what etcd has logged.
func (f *CrashLoop) Error() string {
	what := "is in a crash loop"
	if f.Failed {
		what = "has exited"
	}
	return fmt.Sprintf("%s on %s %s (%s)", f.Unit, f.Host, what, f.State)
}

// Unwrap returns the endpoint's error.
func (f *CrashLoop) Unwrap() error { return f.Err }

// MemberComesUp holds when the member on a host answers and has published its name. If its process
// exits instead, the error is a CrashLoop.
func MemberComesUp(name string) plan.Condition {
	serves := plan.All(MemberAnswers(name), MemberStarted(name))
	return func(v view.View) error {
		err := serves(v)
		if err == nil {
			return nil
		}
		return withExit(v, name, err)
	}
}

// withExit wraps an error in a CrashLoop if the unit on a host has failed, or waits to be started again.
func withExit(v view.View, name string, err error) error {
	facts, ferr := view.HostFacts(v, name)
	if ferr != nil {
		return err
	}
	u := facts.Units[v.UnitName(name)]
	failed := u.Active == "failed"
	if !failed && u.Sub != "auto-restart" {
		return err
	}
	return &CrashLoop{
		Host:   name,
		Unit:   v.UnitName(name),
		State:  u.Active + ", " + u.Sub + ExitStatusSuffix(u),
		Failed: failed,
		Err:    err,
	}
}

// MemberStaysUp is MemberComesUp for a unit that was seen to run. etcd exits with status 0 if its peers have
// removed it, and systemd does not start it again.
func MemberStaysUp(name string) plan.Condition {
	return func(v view.View) error {
		err := MemberComesUp(name)(v)
		if u := v.HostOrZero(name).Facts.Units[v.UnitName(name)]; err != nil && u.Active == "inactive" {
			return &CrashLoop{
				Host:   name,
				Unit:   v.UnitName(name),
				State:  "inactive, as after the removal of its member",
				Failed: true,
				Err:    err,
			}
		}
		return err
	}
}

// ExitCounter counts how often a process has exited during a wait.
type ExitCounter struct {
	exits     int
	downSince time.Time // zero if it was not down at the last observation
}

const (
	// maxExits is the number of exits after which a wait is abandoned. A single exit may have a
	// transient cause, such as a peer that was briefly down.
	maxExits = 3
	// maxDowntime ends the wait for a process that exits too quickly to be seen, or that systemd
	// cannot start at all.
	maxDowntime = 30 * time.Second
)

// ShouldGiveUp records the result of an observation, and reports whether the wait should be
// abandoned.
func (f *ExitCounter) ShouldGiveUp(why error, now time.Time) bool {
	falling, down := errors.AsType[*CrashLoop](why)
	switch {
	case !down:
		f.downSince = time.Time{}
		return false
	case f.downSince.IsZero():
		f.exits, f.downSince = f.exits+1, now
	}
	return falling.Failed || f.exits >= maxExits || now.Sub(f.downSince) >= maxDowntime
}
