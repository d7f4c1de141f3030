package scenarios

import (
	"context"
	"time"
)

// elapsed returns the time after the start of the command, for a step such as "5s".
func (a At) elapsed() (time.Duration, bool) {
	d, err := time.ParseDuration(a.Step)
	return d, err == nil && d > 0
}

// startTimers injects each fault that is bound to a time when that has come. The caller holds
// k.mu, and so must the caller of the function that it returns, which cancels the rest.
func (k *injector) startTimers(ctx context.Context) (cancel func()) {
	cancelled := false
	for _, p := range k.strikes {
		if d, timed := p.At.elapsed(); timed {
			time.AfterFunc(d, func() {
				k.mu.Lock()
				defer k.mu.Unlock()
				if !cancelled && ctx.Err() == nil {
					k.note(k.strike(ctx, p, Moment{}))
				}
			})
		}
	}
	return func() { cancelled = true }
}

// repeated returns a fault n times: at multiples of its time, or at consecutive occurrences
// of its step.
func repeated(first Strike, n int) []Strike {
	all := []Strike{first}
	for i := 1; i < n; i++ {
		next := first
		if d, timed := first.At.elapsed(); timed {
			next.At.Step = (time.Duration(i+1) * d).String()
		} else {
			next.At.Nth = max(first.At.Nth, 1) + i
		}
		all = append(all, next)
	}
	return all
}
