package builder

import (
	"context"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/target"
)

// Build returns the procedure of a call. It reads no file; ForRun adds what snapshot and restore need of theirs.
func Build(ctx context.Context, c command.Call, in target.Inputs) (plan.Procedure, error) {
	build := target.Named(c.Target).Build
	if build == nil {
		return nil, fmt.Errorf("%s: this target is not a procedure", c.Target)
	}
	return build(ctx, target.Builder{Inputs: in, Flags: c, Args: c.Args})
}
