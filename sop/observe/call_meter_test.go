package observe_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/etcdrill/etcdrill/sop/observe"
)

// The time in which two calls overlap is counted once.
func TestMeter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := observe.NewMeter(time.Now)
		call := func(after, took time.Duration) {
			go func() {
				time.Sleep(after)
				_ = m.Unary(t.Context(), "", nil, nil, nil, func(context.Context, string, any, any, *grpc.ClientConn, ...grpc.CallOption) error {
					time.Sleep(took)
					return nil
				})
			}()
		}
		call(0, 4*time.Second)
		call(time.Second, 5*time.Second)
		time.Sleep(5*time.Second + time.Millisecond)
		require.Equal(t, 5*time.Second+time.Millisecond, observe.TakeWaitTime(m), "so far, and a call is still under way")
		time.Sleep(5 * time.Second)
		require.Equal(t, time.Second-time.Millisecond, observe.TakeWaitTime(m))
		require.Zero(t, observe.TakeWaitTime(m))
		var none *observe.Meter
		observe.AddCalls(none, 1)
		require.Zero(t, observe.TakeWaitTime(none))
	})
}
