package postgres

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// reported builds evidence from one letter per instance and second: a digit is a primary on
// that timeline, R is the first primary after a restart, r is a replica, and ? is no answer.
func reported(instances ...string) Evidence {
	e := Evidence{Began: at(0), Ended: at(1000 * len(instances[0]))}
	for n, letters := range instances {
		for i, letter := range letters {
			s := State{Asked: at(1000 * i), At: at(1000*i + 5), Instance: fmt.Sprint("pg-", n+1), Role: "primary", State: "running", Started: "monday"}
			switch letter {
			case 'r':
				s.Role = "replica"
			case 'R':
				s.Timeline, s.Started = 1, "tuesday"
			case '?':
				s = State{At: s.At, Instance: s.Instance, Problem: "timeout"}
			default:
				s.Timeline = int(letter - '0')
			}
			e.States = append(e.States, s)
		}
	}
	slices.SortStableFunc(e.States, func(a, b State) int { return a.At.Compare(b.At) })
	return e
}

func TestChanges(t *testing.T) {
	for name, row := range map[string]struct {
		states     []string
		want       []string
		splitBrain bool
	}{
		"steady":                   {states: []string{"111111", "rrrrrr"}},
		"no answer for a while":    {states: []string{"11??1?", "rrrrrr"}},
		"demoted and promoted":     {states: []string{"11rr22", "rrrrrr"}, want: []string{"pg-1 to pg-1 false 3s"}},
		"demoted between requests": {states: []string{"111222", "rrrrrr"}, want: []string{"pg-1 to pg-1 false 1s"}},
		"restarted":                {states: []string{"111RRR", "rrrrrr"}, want: []string{"pg-1 to pg-1 false 1s"}},
		"demoted for good":         {states: []string{"11rrrr", "rrrrrr"}, want: []string{"pg-1 to  false 5s"}},
		"failover":                 {states: []string{"11???r", "rrrr22"}, want: []string{"pg-1 to pg-2 true 3s"}},
		"failover and back":        {states: []string{"11rr33", "rr22rr"}, want: []string{"pg-1 to pg-2 true 1s", "pg-2 to pg-1 true 1s"}},
		"two primaries":            {states: []string{"11111r", "rr2222"}, want: []string{"pg-1 to pg-2 true -2s"}, splitBrain: true},
	} {
		t.Run(name, func(t *testing.T) {
			e := reported(row.states...)
			var got []string
			for _, c := range e.Changes() {
				got = append(got, fmt.Sprintf("%s to %s %t %s", c.Old, c.New, c.Failover(), c.Length().Round(time.Second)))
			}
			require.Equal(t, row.want, got)
			if err := e.OnePrimary().Check(t.Context(), check.Evidence{}); row.splitBrain {
				require.ErrorIs(t, err, check.ErrViolation)
			} else {
				require.NoError(t, err)
			}
		})
	}
}

func TestSilentPrimaryThatAcceptsRows(t *testing.T) {
	e := reported("11????", "rr2222")
	e.Writes = []Write{{ID: 7, Call: at(3000), Return: at(3010), Outcome: workload.OK, Instance: "pg-1"}}
	require.ErrorContains(t, e.OnePrimary().Check(t.Context(), check.Evidence{}), "pg-1 accepted row 7")
}

func TestPauses(t *testing.T) {
	e := uneventful() // acknowledged at 0, 200, 400 and 600
	require.Equal(t, []Span{{at(600), at(1000)}}, e.Pauses(300*time.Millisecond))
}

func TestParseSettings(t *testing.T) {
	s, err := ParseSettings("ttl=20", "loop_wait=2", "retry_timeout=3", "failsafe_mode=false", "version=4.0")
	require.NoError(t, err)
	require.Equal(t, Settings{TTL: 20, LoopWait: 2, RetryTimeout: 3, Version: "4.0"}, s)
	for pair, says := range map[string]string{
		"ttl=20": "raise ttl to 30", "ttl=5": "at least 20", "ttl=30s": "whole number of seconds", "ttl": "whole number of seconds",
		"failsafe_mode=maybe": "true or false", "tll=30": "use one of ttl", "version=3.3": "4.0 or 4.1",
	} {
		_, err := ParseSettings(pair)
		require.ErrorContains(t, err, says, pair)
	}
}
