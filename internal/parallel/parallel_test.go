package parallel_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/parallel"
)

func TestAllCallsEndAndErrorsKeepTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		delays := []time.Duration{3 * time.Second, time.Second, 2 * time.Second}
		fail := func(d time.Duration) error {
			time.Sleep(d)
			return fmt.Errorf("after %s", d)
		}
		began := time.Now()
		require.EqualError(t, parallel.Each(delays, fail), "after 3s\nafter 1s\nafter 2s")
		require.Equal(t, 3*time.Second, time.Since(began))

		began = time.Now()
		require.Len(t, parallel.Errors(1, delays, fail), 3)
		require.Equal(t, 6*time.Second, time.Since(began))
	})
}
