package workload

import (
	"context"
	"maps"
	"net"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBrokenClientOfAnEarlierEndpointIsClosed(t *testing.T) {
	const earlier, current = "http://127.0.0.1:1", "http://127.0.0.1:2"
	refused := func(context.Context, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
	c := connection{open: map[string]Etcd{}, to: Dialer{Connect: refused}.Dial}
	defer c.close()
	for _, c.endpoint = range []string{earlier, current} {
		etcd, err := c.dial(t.Context())
		require.NoError(t, err)
		_, err = etcd.Get(t.Context(), "key")
		require.Error(t, err)
	}
	require.Eventually(t, func() bool { // gRPC fails a call before it reports the connection's state
		_, err := c.dial(t.Context())
		return err == nil && len(c.open) == 1
	}, time.Minute, time.Millisecond)
	require.Equal(t, []string{current}, slices.Collect(maps.Keys(c.open)))
}
