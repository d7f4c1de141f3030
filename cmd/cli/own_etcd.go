package cli

import (
	"context"
	"os"
	"path/filepath"

	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/target"
)

// withOwnEtcds makes the binaries in ETCDRILL_ETCD available to labs. A call that works on a
// cluster ignores the variable, so that a stale value cannot stop a repair.
func withOwnEtcds(ctx context.Context, c command.Call) (_ context.Context, err error) {
	if t, _ := command.Find(c.Target, target.All()); t.Site && !c.Bool("rehearse") || c.Target == "lab:down" {
		return ctx, nil
	}
	for _, path := range filepath.SplitList(os.Getenv(envEtcd)) {
		if ctx, err = image.WithBinary(ctx, path); err != nil {
			return nil, err
		}
	}
	return ctx, nil
}
