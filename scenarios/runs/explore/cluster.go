package explore

import (
	"context"
	"os"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/scenario/search"
)

// A preparedCluster is a run on the embedded lab that has done its set-up, and waits for its faults.
type preparedCluster struct {
	x      *exploration
	next   chan scenario.Scenario
	cancel context.CancelFunc
	ended  chan struct{}
	result execute.Result // set when it has ended
}

// prepareCluster returns when the cluster has settled, or its set-up has failed.
func (x *exploration) prepareCluster(ctx context.Context) search.Cluster {
	if x.Stand != nil {
		return containerCluster{x}
	}
	c := &preparedCluster{x: x, next: make(chan scenario.Scenario, 1), ended: make(chan struct{})}
	ctx, c.cancel = context.WithCancel(ctx)
	settled := make(chan struct{})
	spec := x.SuiteSpec
	spec.Turn = func(ctx context.Context) (scenario.Scenario, error) {
		close(settled)
		select {
		case sc := <-c.next:
			return sc, nil
		case <-ctx.Done():
			return scenario.Scenario{}, ctx.Err()
		}
	}
	go func() {
		defer close(c.ended)
		c.result = runner.RunOne(ctx, spec, x.setup, x.Seed)
	}()
	select {
	case <-settled:
	case <-c.ended:
	}
	return c
}

func (c *preparedCluster) Run(ctx context.Context, t search.Trial) search.Outcome {
	sc, err := c.x.scenarioFor(ctx, t)
	if err != nil {
		c.Discard()
		return c.x.conclude(ctx, t, c.x.notRun(err))
	}
	defer c.cancel()
	defer context.AfterFunc(ctx, c.cancel)()
	c.next <- sc
	<-c.ended
	if c.result.MissedTurn && c.result.Verdict == result.Violation { // the set-up has failed, without any fault
		c.result.Verdict, c.result.Summary.Blamed = result.Unknown, nil
	}
	c.result.Scenario = sc
	return c.x.conclude(ctx, t, c.result)
}

func (c *preparedCluster) Discard() {
	c.cancel()
	<-c.ended
	removeRun(c.result)
}

// removeRun removes the directory of a run that shows nothing.
func removeRun(r execute.Result) {
	if r.Dir != "" {
		_ = os.RemoveAll(r.Dir) // a failure only wastes space
	}
}

// A containerCluster prepares nothing, because all trials share one lab.
type containerCluster struct{ x *exploration }

func (c containerCluster) Run(ctx context.Context, t search.Trial) search.Outcome {
	sc, err := c.x.scenarioFor(ctx, t)
	if err != nil {
		return c.x.conclude(ctx, t, c.x.notRun(err))
	}
	return c.x.conclude(ctx, t, runner.RunOne(ctx, c.x.SuiteSpec, sc, c.x.Seed))
}

func (containerCluster) Discard() {}
