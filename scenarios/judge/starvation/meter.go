package starvation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
)

const (
	sampleEvery = 20 * time.Millisecond
	// tolerance is how late a timer may be on a machine that keeps up.
	tolerance = 5 * time.Millisecond
	// recent is the period from which Stretch estimates the present delay.
	recent = 2 * time.Second
	// maxStretch is what Stretch adds if the lab did not run at all. It is more than the time that was
	// lost, because a request passes through several processes, and each of them is delayed.
	maxStretch = 2 * recent
	// maxExtension is the factor by which WithTimeout extends a limit at most.
	maxExtension = 3
)

// ErrStarved marks an error that the scheduling delay may have caused.
var ErrStarved = errors.New("inconclusive")

// A Meter records the stalls of this process. A nil Meter reports none.
type Meter struct {
	stop func()

	mu     sync.Mutex
	stalls check.Stalls
	due    time.Time // when the timer should fire; zero if the meter does not run
}

// Start returns a running meter. The caller must stop it.
func Start() *Meter {
	ctx, cancel := context.WithCancel(context.Background())
	var sampling sync.WaitGroup
	m := &Meter{stop: func() { cancel(); sampling.Wait() }}
	sampling.Go(func() {
		defer m.expect(time.Time{})
		timer := time.NewTimer(sampleEvery)
		defer timer.Stop()
		for {
			m.expect(time.Now().Add(sampleEvery))
			timer.Reset(sampleEvery)
			select {
			case <-ctx.Done():
				return
			case <-timer.C:
			}
		}
	})
	return m
}

// Recorded returns a stopped meter that has these stalls.
func Recorded(stalls ...check.Stall) *Meter { return &Meter{stop: func() {}, stalls: stalls} }

// Stop ends the measurement. The stalls remain.
func (m *Meter) Stop() { m.stop() }

// expect records how late the last timer was, and notes when the next is due.
func (m *Meter) expect(due time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stalls, m.due = append(m.stalls, m.overdue()...), due
}

// overdue returns the stall that has not been recorded yet, if there is one. After a stall, the
// goroutine that asks may run before the meter's.
func (m *Meter) overdue() check.Stalls {
	if late := time.Since(m.due); !m.due.IsZero() && late > tolerance {
		return check.Stalls{{At: m.due, Length: late}}
	}
	return nil
}

// Stalls returns the stalls so far.
func (m *Meter) Stalls() check.Stalls { return m.endingAfter(time.Time{}) }

func (m *Meter) endingAfter(t time.Time) check.Stalls {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	first, _ := slices.BinarySearchFunc(m.stalls, t, func(s check.Stall, t time.Time) int { return s.At.Add(s.Length).Compare(t) })
	return slices.Concat(m.stalls[first:], m.overdue())
}

// Since returns for how long the lab has been stalled since a time.
func (m *Meter) Since(t time.Time) time.Duration { return m.endingAfter(t).Within(t, time.Now()) }

// StarvedSince reports whether the lab has been stalled for a third of the time since then. That is
// enough to explain a timeout whose limit is not known.
func (m *Meter) StarvedSince(t time.Time) bool { return 3*m.Since(t) > time.Since(t) }

// Stretch returns the timeout for a request that would get d on an idle machine.
func (m *Meter) Stretch(d time.Duration) time.Duration {
	return d + m.Since(time.Now().Add(-recent))*(maxStretch/recent)
}

// Excuse takes the error of something that began at a time and has just exceeded its limit. It
// wraps ErrStarved around it if the lab ran for less than the limit.
func (m *Meter) Excuse(err error, began time.Time, limit time.Duration) error {
	elapsed := time.Since(began)
	if err == nil || elapsed < limit {
		return err
	}
	if excuse := m.Stalls().ExcusePause(began, elapsed, limit); excuse != nil {
		return fmt.Errorf("%w: %w, but %w", ErrStarved, err, excuse)
	}
	return err
}

// WithTimeout is context.WithTimeout with a clock that stands still during stalls. On a machine
// that hardly runs the lab, the context ends all the same, and Excuse then applies. The context's
// cause is context.DeadlineExceeded.
func (m *Meter) WithTimeout(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	began := time.Now()
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for left := limit; left > 0; left = m.remaining(began, limit) {
			select {
			case <-ctx.Done():
				return
			case <-time.After(left):
			}
		}
		cancel(context.DeadlineExceeded)
	}()
	return ctx, func() { cancel(nil) }
}

// remaining returns how much of an extended limit is left.
func (m *Meter) remaining(began time.Time, limit time.Duration) time.Duration {
	// The margin covers the tolerance, so that Excuse agrees that the limit was used up.
	return min(limit+m.Since(began)+sampleEvery, maxExtension*limit) - time.Since(began)
}
