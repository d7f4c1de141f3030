package result

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestQuietBefore(t *testing.T) {
	base := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	at := func(s int) time.Time { return base.Add(time.Duration(s) * time.Second) }
	require.Equal(t, Window{at(8), at(10)}, QuietBefore(Window{at(10), at(12)}, Window{at(0), at(10)}), "as long as what it is held against")
	require.Equal(t, Window{at(9), at(10)}, QuietBefore(Window{at(10), at(12)}, Window{at(9), at(10)}), "all there is")
}
