package report

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAPausedLeaderIsDrawnAsPaused(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	logged := []memberState{{at(1), "leader", 2}, {at(9), "follower", 0}}
	pause := func(until int64) []Fault {
		return []Fault{{Span: Span{at(3), at(until)}, Name: "pause leader", Hosts: []string{"a"}}}
	}
	require.Equal(t, logged, withSilence(logged, "b", pause(9)))
	require.Equal(t, []memberState{logged[0], {at(3), "paused", 0}, logged[1]}, withSilence(logged, "a", pause(9)))
	require.Equal(t, []memberState{logged[0], {at(3), "paused", 0}, {at(4), "leader", 2}, logged[1]}, withSilence(logged, "a", pause(4)))
}
