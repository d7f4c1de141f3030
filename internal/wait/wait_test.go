package wait_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/wait"
)

func TestPollEndsWithSuccessOrTheLastError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3500*time.Millisecond)
		defer cancel()
		calls := 0
		check := func() error {
			if calls++; calls == 2 {
				return nil
			}
			return fmt.Errorf("call %d", calls)
		}
		require.NoError(t, wait.Poll(ctx, time.Second, check))
		require.EqualError(t, wait.Poll(ctx, time.Second, check), "call 5")
	})
}
