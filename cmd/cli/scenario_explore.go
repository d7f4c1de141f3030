package cli

import (
	"context"

	"github.com/etcdrill/etcdrill/scenarios/runs/explore"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
)

func (p Program) scenarioExplore(ctx context.Context, c command.Call) error {
	if c.Has("budget") && c.Duration("budget") == 0 {
		return exitf(output.ExitUsage, "%s: -budget must be more than 0, such as 5m", c.Target)
	}
	spec, err := p.userSuiteSpec(c)
	if err != nil {
		return err
	}
	verdict, err := explore.Explore(ctx, explore.ExploreSpec{SuiteSpec: spec, Budget: c.Duration("budget"), Dir: c.Text("out")})
	return suiteJudged(ctx, verdict, err)
}
