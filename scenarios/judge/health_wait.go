package judge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/judge/starvation"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// A healthWait waits for a cluster to become healthy.
type healthWait struct {
	meter *starvation.Meter
	check func(context.Context) error
	// diagnose, if not nil, returns the faults that status finds, if only a person can remove them.
	diagnose func(context.Context) []report.Diagnosis
	// failed, if not nil, returns an error once the wait cannot succeed.
	failed func(context.Context) error
}

// A diagnosisError is a failure that status has explained.
type diagnosisError struct{ report.Diagnosis }

func (e diagnosisError) Error() string { return rules.DiagnosisText(e.Diagnosis) }

// run returns nil once the check passes. It gives up after healthLimit, or when status finds the same
// lasting fault twice in a row.
func (w healthWait) run(parent context.Context) error {
	began := time.Now()
	ctx, stop := w.meter.WithTimeout(parent, healthLimit)
	defer stop()
	last, asked := errors.New("no member was queried"), began
	var suspected []report.Diagnosis
	for {
		err := w.check(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil { // otherwise err only names the request that the deadline cut short
			last = err
		}
		if w.failed != nil && ctx.Err() == nil {
			if err := w.failed(parent); err != nil {
				return err
			}
		}
		if w.diagnose != nil && time.Since(asked)-w.meter.Since(asked) >= diagnoseEvery {
			found := w.diagnose(ctx)
			for _, d := range found {
				if slices.ContainsFunc(suspected, func(s report.Diagnosis) bool { return rules.IsSame(s, d) }) && w.check(ctx) != nil {
					return diagnosisError{d}
				}
			}
			suspected, asked = found, time.Now()
		}
		if rig.Pause(ctx, pollEvery) != nil {
			return w.meter.Excuse(fmt.Errorf("after %v, %w", healthLimit, last), began, healthLimit)
		}
	}
}
