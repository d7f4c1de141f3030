package starvation

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
)

func TestLateTimerIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, m := time.Now(), Start()
		time.Sleep(time.Second)
		m.Stop()
		require.Empty(t, m.Stalls())
		require.Equal(t, time.Second, m.Stretch(time.Second))

		m.expect(time.Now())
		time.Sleep(time.Second)
		require.Equal(t, time.Second, m.Since(began), "a stall counts before the meter has run again")
		m.expect(time.Time{})
		require.Equal(t, check.Stalls{{At: began.Add(time.Second), Length: time.Second}}, m.Stalls())
		require.Greater(t, m.Stretch(time.Second), 2*time.Second)
		require.True(t, m.StarvedSince(began))

		time.Sleep(recent)
		require.Equal(t, time.Second, m.Stretch(time.Second))
		require.False(t, m.StarvedSince(began))
	})
}

func TestLimitDoesNotRunDuringStalls(t *testing.T) {
	const limit = time.Minute
	for _, c := range []struct {
		stalled, waits time.Duration
		starved        bool
	}{{0, limit, false}, {30 * time.Second, 90 * time.Second, false}, {time.Hour, maxExtension * limit, true}} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			m := Recorded(check.Stall{At: began, Length: c.stalled})
			ctx, stop := m.WithTimeout(t.Context(), limit)
			defer stop()
			<-ctx.Done()
			require.ErrorIs(t, context.Cause(ctx), context.DeadlineExceeded)
			require.Equal(t, c.waits, time.Since(began).Round(time.Second))
			err := m.Excuse(errors.New("too late"), began, limit)
			require.Equal(t, c.starved, errors.Is(err, ErrStarved), err)
		})
	}
}
