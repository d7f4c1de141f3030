package judge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/scenarios/internal/starvation"
)

// CheckWrites checks that the cluster accepts a write. It follows CheckRestarts, so that it sees the
// settings that take effect at the next restart. It does nothing if another check has found the
// cluster broken.
func (ev *Evidence) CheckWrites(ctx context.Context) {
	defer ev.ExcuseBroken(ctx)()
	if len(ev.Members) == 0 || ev.Damage.rejectsWrites || result.CheckFailed(ev.Summary, result.RestartCheck) || ev.isBroken(ctx) {
		return
	}
	dial, err := ev.Rig.Dial(embedded.Client)
	if err == nil {
		err = awaitWrite(ctx, ev.Meter, ev.Members, func(ctx context.Context, name string) error {
			ctx, stop := context.WithTimeout(ctx, ev.Meter.Stretch(5*time.Second))
			defer stop()
			etcd, err := ev.Rig.ClientWith(ctx, dial, name)
			if err != nil {
				return err
			}
			defer etcd.Close()
			_, err = etcd.Put(ctx, harnessPrefix+"writable", name)
			return err
		})
	}
	ev.Record(ctx, result.WritesCheck, err)
}

// awaitWrite tries all members until one has accepted a write. An alarm ends the wait at once. A
// member checks its own quota, and raises the alarm only when a write is sent to it.
func awaitWrite(ctx context.Context, meter *starvation.Meter, members []string, write func(ctx context.Context, name string) error) error {
	began := time.Now()
	ctx, stop := meter.WithTimeout(ctx, healthLimit)
	defer stop()
	var last string
	accepted := false
	for i := 0; ; i++ {
		name := members[i%len(members)]
		err := write(ctx, name)
		isOneOf := func(all ...error) bool {
			return slices.ContainsFunc(all, func(e error) bool { return errors.Is(err, e) })
		}
		switch {
		case err == nil:
			accepted = true
		case isOneOf(rpctypes.ErrNoSpace, rpctypes.ErrCorrupt):
			return fmt.Errorf("the cluster rejects every write: %w", err)
		case isOneOf(rpctypes.ErrUserEmpty, rpctypes.ErrPermissionDenied, rpctypes.ErrAuthFailed):
			return fmt.Errorf("%w: the lab's client may not write, although others might: %w", check.ErrUnknown, err)
		case ctx.Err() == nil:
			last = fmt.Sprintf(": the member on %s: %v", name, err) // as text, because a timeout here is no error of the lab
		}
		if (i+1)%len(members) != 0 {
			continue
		}
		if accepted {
			return nil
		}
		if rig.Pause(ctx, pollEvery) != nil {
			return meter.Excuse(fmt.Errorf("no member accepted a write within %v%s", healthLimit, last), began, healthLimit)
		}
	}
}
