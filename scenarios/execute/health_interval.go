package execute

import (
	"context"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// etcd refuses to add or remove a member until the members have been connected for its
// HealthInterval. A runbook must not meet that refusal because its lab is seconds old. So
// whatever starts a member during the set-up sets lastChange, and every script waits.

// HealthIntervalSlack allows for the time that a started process needs to establish its connections.
const HealthIntervalSlack = 500 * time.Millisecond

// awaitHealthInterval waits until etcd's HealthInterval has passed since the last change.
func (ex *Executor) awaitHealthInterval(ctx context.Context) error {
	settled := ex.lastChange.Add(plan.HealthInterval + HealthIntervalSlack)
	return rig.Pause(ctx, time.Until(settled))
}

// noteStartsSince sets lastChange if a shell command has started a member. The command may not have
// waited for the member, and may have broken the cluster on purpose.
func (ex *Executor) noteStartsSince(ctx context.Context, began time.Time) {
	started := ex.startedSince(ctx, began)
	if len(started) == 0 {
		return
	}
	joining, stop := ex.Meter.WithTimeout(ctx, plan.HealthInterval)
	defer stop()
	ex.Rig.WaitForWrites(joining, started, nil)
	ex.lastChange = time.Now()
}

// startedSince returns the hosts on which etcd was started after a time, or that cannot be read.
func (ex *Executor) startedSince(ctx context.Context, began time.Time) (started []string) {
	began = began.Truncate(time.Second) // as systemd reports it
	for _, name := range ex.Rig.Backend.Hosts() {
		unit, err := ex.ReadUnit(ctx, name)
		isNew := unit.Runs() && !unit.Since.Before(began)
		if isNew || err != nil {
			started = append(started, name)
		}
	}
	return started
}
