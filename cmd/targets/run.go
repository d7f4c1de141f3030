package targets

import (
	"context"

	"github.com/etcdrill/etcdrill/cmd/cli"
)

// Run runs an etcdrill command line from one of your own targets:
//
//	err := targets.Run(ctx, "snapshot", file, "-reason=nightly backup")
//
// If that target returns the error, Mage exits with etcdrill's exit status.
//
// Run refuses a call that lacks an option which the user has typed and which limits a change, such as
// -plan, -rehearse, -expect, -notAfter or -i.
func Run(ctx context.Context, words ...string) error { return cli.RunImported(ctx, words) }
