package output

import (
	"context"
	"errors"

	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The exit statuses of etcdrill.
const (
	ExitOK             = 0   // the goal is reached
	ExitFailed         = 1   // failed, or refused after the first change
	ExitUsage          = 2   // wrong command line, inventory or group
	ExitRefused        = 3   // refused, and nothing was changed
	ExitUndecided      = 4   // a change was sent, and its outcome is unknown
	ExitInfrastructure = 5   // the lab, SSH or Docker failed
	ExitInterrupted    = 130 // stopped by a signal, or by the exit of the parent process
)

// ExitStatus picks the exit status of a run that ended with err. If several apply,
// undecided wins over interrupted, and interrupted over all others.
func ExitStatus(err error, changed bool) int {
	switch {
	case err == nil:
		return ExitOK
	case errors.Is(err, engine.ErrUndecided):
		return ExitUndecided
	case errors.Is(err, plan.ErrInterrupted), errors.Is(err, context.Canceled):
		return ExitInterrupted
	case errors.Is(err, view.ErrInfrastructure):
		return ExitInfrastructure
	case changed, errors.As(err, new(engine.PostgresError)):
		return ExitFailed
	case errors.Is(err, plan.ErrRefused), errors.Is(err, engine.ErrPlanChanged):
		return ExitRefused
	case errors.Is(err, view.ErrInventory), errors.Is(err, plan.ErrUsage):
		return ExitUsage
	}
	return ExitFailed
}
