package execute

import (
	"context"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/result"
)

// An Action is work of the harness, such as building a twin. The report does not list it among the
// commands. Its other fields are like those of Invocation.
type Action struct {
	Name string
	Do   func(ctx context.Context, ex *Executor) error

	UnderLoad           bool
	Quiet               time.Duration
	AfterHealthInterval bool
	SkipIf              func() bool
	needsPostgres       bool
	isAssertion         bool
}

// LoadAlone returns the action during which only the load runs.
func LoadAlone(d time.Duration) Action {
	nothing := func(context.Context, *Executor) error { return nil }
	return Action{Name: "the load alone", UnderLoad: true, Quiet: d, Do: nothing}
}

// Title implements Step.
func (a Action) Title() string { return a.Name }

func (a Action) conditions() stepConditions {
	return stepConditions{skipIf: a.SkipIf, underLoad: a.UnderLoad, needsPostgres: a.needsPostgres, isAssertion: a.isAssertion}
}

func (a Action) run(ctx context.Context, ex *Executor) result.Finding {
	_, err := ex.waitBefore(ctx, a.AfterHealthInterval, a.Quiet)
	if err == nil {
		err = a.Do(ctx, ex)
	}
	return ex.findingFor(ctx, err)
}
