package plan

import "github.com/etcdrill/etcdrill/sop/view"

// A FinalError is the error of a condition that waiting will not make true. It ends the wait at once.
type FinalError struct{ Err error }

func (e FinalError) Error() string { return e.Err.Error() }
func (e FinalError) Unwrap() error { return e.Err }

// Attempt identifies a step across the plans of one run.
func (s Step) Attempt() view.Attempt {
	return view.Attempt{StepID: string(s.ID), Host: s.Host, Prefix: s.Prefix}
}

// HasFailed reports whether a step with an alternative has failed in an earlier plan of this run.
func HasFailed(v view.View, id StepID, host, prefix string) bool {
	return v.FailedAttempts[view.Attempt{StepID: string(id), Host: host, Prefix: prefix}]
}
