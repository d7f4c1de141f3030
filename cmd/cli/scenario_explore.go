package cli

import (
	"context"

	"github.com/etcdrill/etcdrill/scenarios"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/command"
)

func (p Program) scenarioExplore(ctx context.Context, c command.Call) error {
	if c.Has("budget") && c.Duration("budget") == 0 {
		return exitf(sop.ExitUsage, "%s: -budget must be more than 0, such as 5m", c.Target)
	}
	spec, err := p.userSuiteSpec(c)
	if err != nil {
		return err
	}
	verdict, err := scenarios.Explore(ctx, scenarios.ExploreSpec{SuiteSpec: spec, Budget: c.Duration("budget"), Dir: c.Text("out")})
	return suiteJudged(ctx, verdict, err)
}
