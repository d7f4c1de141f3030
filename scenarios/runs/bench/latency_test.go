package bench

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// Writes that follow each other are each delayed once, and not one after the other.
func TestDelayAddsLatencyOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sender, from := net.Pipe()
		to, receiver := net.Pipe()
		go func() {
			defer to.Close()
			delay(t.Context(), to, from, 25*time.Millisecond)
		}()
		began := time.Now()
		for _, word := range []string{"one ", "two ", "three"} {
			_, err := io.WriteString(sender, word)
			require.NoError(t, err)
		}
		require.NoError(t, sender.Close())
		got, err := io.ReadAll(receiver)
		require.NoError(t, err)
		require.Equal(t, "one two three", string(got))
		require.Equal(t, 25*time.Millisecond, time.Since(began))
	})
}

func TestLatencyNeedsContainers(t *testing.T) {
	var out strings.Builder
	err := Bench(context.Background(), BenchSpec{Latency: time.Millisecond}, &out)
	require.ErrorIs(t, err, ErrNoBenchmark)
	require.ErrorContains(t, err, "-lab=container")
	require.Empty(t, out.String())
}
