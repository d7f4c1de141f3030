package bench

import (
	"context"
	"errors"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// A throughput is a rate of acknowledged writes.
type throughput float64 // puts per second

// measureThroughput runs a write-only load on endpoints for d, and returns the rate of
// acknowledged writes. If log is nil, the history is kept only in memory.
func measureThroughput(ctx context.Context, dial workload.Dial, endpoints []string, prefix string, seed int64, d time.Duration, log *workload.Log) (throughput, error) {
	load, err := workload.Start(ctx, workload.Spec{Seed: seed, Prefix: prefix, Profile: workload.Profile{Mix: workload.Mix{Put: 1}}, Endpoints: workload.Fixed(endpoints...), Dial: dial}, log)
	if err != nil {
		return 0, err
	}
	acked, began := load.Acked(), load.Now()
	waited := rig.Pause(ctx, d)
	rate := throughput(float64(load.Acked()-acked) / (load.Now() - began).Seconds())
	_, err = load.Stop()
	return rate, errors.Join(waited, err)
}
