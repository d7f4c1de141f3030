package runner

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// The queue returns sweeps first, because other runs depend on them, and short scenarios last.
// An idle worker waits for the kill points of a sweep that another worker is running.
func TestQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refusal := &job{sc: scenario.Scenario{Name: "refusal", Ending: scenario.Refuses("votes")}}
		plain := &job{sc: scenario.Scenario{Name: "plain", Ending: scenario.Then(scenario.Refuses("votes"), scenario.SameAgain)}}
		swept := &job{sc: scenario.Scenario{Name: "swept", Sweep: &scenario.Sweep{}}, sweeps: true}
		q := &queue{waiting: inRunOrder([]*job{refusal, plain, swept}), total: 3}
		q.changed.L = &q.mu
		require.Equal(t, swept, q.next())
		require.Equal(t, plain, q.next())
		require.Equal(t, refusal, q.next())
		told := ""
		tell := func(ended, total int) { told += fmt.Sprintf("%d of %d ", ended, total) }
		q.done(refusal, tell)

		var late *job
		go func() { late = q.next() }()
		synctest.Wait()
		require.Nil(t, late, "there is nothing to play yet")
		swept.points = []*job{{sc: scenario.Scenario{Name: "point"}}}
		q.done(swept, tell)
		synctest.Wait()
		require.Equal(t, swept.points[0], late)

		over := false
		go func() { over = q.next() == nil }()
		synctest.Wait()
		require.False(t, over, "others play still")
		q.done(plain, tell)
		q.done(late, tell)
		synctest.Wait()
		require.True(t, over)
		require.Equal(t, "1 of 3 2 of 4 3 of 4 4 of 4 ", told)
	})
}
