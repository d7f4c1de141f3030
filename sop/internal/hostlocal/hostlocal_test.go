package hostlocal

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIs(t *testing.T) {
	for _, a := range []string{"127.0.0.1", "127.0.1.1", "127.127.255.254", "::1", "::ffff:127.0.0.1"} {
		require.True(t, Is(a), a)
	}
	for _, a := range []string{"127.128.0.10", "10.10.10.10", "0.0.0.0", "127.example.com", ""} {
		require.False(t, Is(a), a)
	}
}
