package labtest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/wait"
)

// Chain is t.Run for subtests that depend on earlier ones. A failure stops the parent test.
func Chain(t *testing.T, name string, f func(t *testing.T)) {
	t.Helper()
	if !t.Run(name, f) {
		t.FailNow()
	}
}

// Eventually polls until a condition holds. The timeout is long because it only guards against
// a hang.
func Eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); {
		require.True(t, time.Now().Before(deadline), "%s", what)
		require.NoError(t, wait.Sleep(t.Context(), 20*time.Millisecond))
	}
}
