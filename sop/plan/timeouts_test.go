package plan_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/plan"
)

func TestDeadlines(t *testing.T) {
	d := plan.StandardDeadlines()
	for p := range plan.TimeoutCount {
		require.Positive(t, d[p], "row %d", p)
	}
	require.Greater(t, d[plan.Settling], plan.HealthInterval)
	require.Greater(t, d[plan.Expiring], plan.LockTTL, "a lease has run out before its lock is given up on")
	require.Equal(t, 5*time.Second, plan.HealthInterval)
}
