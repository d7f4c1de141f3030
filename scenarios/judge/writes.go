package judge

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/judge/starvation"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// checkWrites checks that the cluster accepts a write.
func (ev *Evidence) checkWrites(ctx context.Context) error {
	defer ev.ExcuseBroken(ctx)()
	if ev.Damage.rejectsWrites {
		return inheritedFailure
	}
	if len(ev.Members) == 0 || result.CheckFailed(ev.Summary, result.RestartCheck) || ev.isBroken(ctx) {
		return clusterIsBroken
	}
	dial, err := ev.Rig.Dial(embedded.Client)
	if err != nil {
		return err
	}
	err = awaitWrite(ctx, ev.Meter, ev.Members, func(ctx context.Context, name string) error {
		ctx, stop := context.WithTimeout(ctx, ev.Meter.Stretch(5*time.Second))
		defer stop()
		etcd, err := ev.Rig.ClientWith(ctx, dial, name)
		if err != nil {
			return err
		}
		defer etcd.Close()
		_, err = etcd.Put(ctx, rules.HarnessPrefix+"writable", name)
		return err
	})
	if err != nil || ev.unserved.IsZero() {
		return err
	}
	return ev.Meter.Excuse(rules.LastWrites(ev.History, ev.unserved), ev.unserved, rig.MaxOutage)
}

// AwaitClients keeps the load running on the recovered cluster until it has written once more. checkWrites
// fails if it has not. So a pause at the end of a script does not decide whether failing writes are noticed.
func (ev *Evidence) AwaitClients(ctx context.Context) {
	if ev.Load == nil || ev.Damage.rejectsWrites || ev.isBroken(ctx) {
		return
	}
	began, acked := time.Now(), ev.Load.Acked()
	ctx, stop := ev.Meter.WithTimeout(ctx, rig.MaxOutage)
	defer stop()
	for ev.Load.Acked() == acked {
		if rig.Pause(ctx, pollEvery/5) != nil {
			ev.unserved = began
			return
		}
	}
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
		if fatal := rules.FatalWriteError(err); fatal != nil {
			return fatal
		}
		switch {
		case err == nil:
			accepted = true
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
