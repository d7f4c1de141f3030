package sop

import (
	"errors"
	"fmt"
)

// Falling is the error for a member in a crash loop: its process exits each time systemd
// starts it.
type Falling struct {
	Host, Unit string
	State      string // state of the unit, and exit status of its process
	Failed     bool   // systemd has stopped restarting it
	Err        error  // the error from the member's endpoint
}

// Error includes the command that shows the log.
func (f *Falling) Error() string {
	what := "is in a crash loop"
	if f.Failed {
		what = "has exited"
	}
	return fmt.Sprintf("%s on %s %s (%s); to see why, run on that host: journalctl -u %s -n 40", f.Unit, f.Host, what, f.State, f.Unit)
}

// Unwrap returns the endpoint's error.
func (f *Falling) Unwrap() error { return f.Err }

// comesUp holds when the member on a host answers and has published its name. If its process
// exits instead, the error is a Falling.
func comesUp(name string) Condition {
	serves := All(answers(name), hasStarted(name))
	return func(v View) error {
		err := serves(v)
		if err == nil {
			return nil
		}
		facts, ferr := v.facts(name)
		if ferr != nil {
			return err
		}
		u := facts.Units[v.unit(name)]
		failed := u.Active == "failed"
		if !failed && u.Sub != "auto-restart" {
			return err
		}
		return &Falling{Host: name, Unit: v.unit(name), State: u.Active + ", " + u.Sub + exitOf(u), Failed: failed, Err: err}
	}
}

// staysUp is comesUp for a unit that was seen to run. etcd exits with status 0 if its peers have
// removed it, and systemd does not start it again.
func staysUp(name string) Condition {
	return func(v View) error {
		err := comesUp(name)(v)
		if u := v.hostView(name).Facts.Units[v.unit(name)]; err != nil && u.Active == "inactive" {
			return &Falling{Host: name, Unit: v.unit(name), State: "inactive, as after the removal of its member", Failed: true, Err: err}
		}
		return err
	}
}

// falls counts how often a process has exited during a wait.
type falls struct {
	n    int
	down bool // at the last observation
}

// enoughFalls is the number of exits after which a wait is abandoned. A single exit may have a
// transient cause, such as a peer that was briefly down.
const enoughFalls = 3

// hopeless records the result of an observation, and reports whether the wait should be
// abandoned.
func (f *falls) hopeless(why error) bool {
	var falling *Falling
	down := errors.As(why, &falling)
	if down && !f.down {
		f.n++
	}
	f.down = down
	return down && (falling.Failed || f.n >= enoughFalls)
}
