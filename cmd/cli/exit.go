package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An exitError has an exit status. Mage looks for its ExitStatus method.
type exitError struct {
	error
	status int
}

func (e exitError) ExitStatus() int { return e.status }
func (e exitError) Unwrap() error   { return e.error }

// ExitStatus gives the exit status for an error of Program.Run: one of sop's Exit constants.
func ExitStatus(err error) int {
	if e, ok := errors.AsType[exitError](err); ok {
		return e.status
	}
	return output.ExitStatus(err, false)
}

func exit(status int, err error) error { return exitError{err, status} }

func exitf(status int, format string, args ...any) error {
	return exit(status, fmt.Errorf(format, args...))
}

// A reportedError repeats the result that a call has printed. Main leaves it out; Mage prints every error.
type reportedError struct{ error }

func (e reportedError) Unwrap() error { return e.error }

// exitText exits with a text that was laid out for the terminal.
func exitText(status int, text string) error {
	return exit(status, errors.New(strings.TrimRight(text, "\n")))
}

// failed gives an error its exit status, for a call that changed nothing. Nil stays nil.
func failed(err error) error {
	if err == nil {
		return nil
	}
	if r, ok := errors.AsType[*plan.Refusal](err); ok {
		return exitText(ExitStatus(err), r.Text())
	}
	return exit(ExitStatus(err), err)
}

// infrastructure marks an error as one of the lab, SSH or Docker. Nil stays nil.
func infrastructure(err error) error {
	if err == nil {
		return nil
	}
	return failed(fmt.Errorf("%w: %w", view.ErrInfrastructure, err))
}

var verdictStatus = map[result.Verdict]int{
	result.Pass:      output.ExitOK,
	result.Violation: output.ExitFailed,
	result.Unknown:   output.ExitUndecided,
	result.Infra:     output.ExitInfrastructure,
}

// rehearsed is judged for a rehearsal. Without an error, its last lines are the verdict and the next command.
func rehearsed(ctx context.Context, verdict result.Verdict, err error) error {
	failure := judged(ctx, verdict, err)
	if failure == nil || err != nil || ctx.Err() != nil {
		return failure
	}
	return exit(ExitStatus(failure), reportedError{failure})
}

// judged picks the exit status of a drill, a rehearsal or a scenario run.
func judged(ctx context.Context, verdict result.Verdict, err error) error {
	text := fmt.Sprintf("the verdict is %s", verdict)
	if err != nil {
		text += fmt.Sprintf(": %v", err)
	}
	switch status, known := verdictStatus[verdict]; {
	case ctx.Err() != nil && verdict != result.Violation: // a violation that was found still counts
		return exitText(output.ExitInterrupted, "interrupted")
	case err != nil && (!known || status == output.ExitOK):
		return exitText(output.ExitInfrastructure, text)
	case !known:
		return exitText(output.ExitUndecided, text)
	case status != output.ExitOK:
		return exitText(status, text)
	}
	return nil
}
