package workload

import (
	"context"
	"time"
)

// paceTick is the shortest interval at which arrivals are generated. At a higher rate, one
// tick generates several arrivals.
const paceTick = time.Millisecond

// turn waits until a client may make its next call. It returns false when the load has ended.
// In a closed loop it does not wait.
func (l *Load) turn(ctx context.Context) bool {
	if l.over(ctx) {
		return false
	}
	if l.arrivals == nil {
		return true
	}
	select {
	case <-l.arrivals:
		return true
	case <-ctx.Done():
	case <-l.stopping:
	}
	return false
}

// arrive generates arrivals at the profile's rate, regardless of how long calls take. An
// arrival is dropped and counted if the backlog is full.
func (l *Load) arrive(ctx context.Context) {
	every := max(time.Duration(float64(time.Second)/l.spec.Rate), paceTick)
	tick := time.NewTicker(every)
	defer tick.Stop()
	began, arrived := l.Now(), 0.0
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.stopping:
			return
		case <-tick.C:
		}
		for due := (l.Now() - began).Seconds() * l.spec.Rate; arrived+1 <= due; arrived++ {
			select {
			case l.arrivals <- struct{}{}:
			default:
				l.log.turnAway()
			}
		}
	}
}
