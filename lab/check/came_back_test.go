package check_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
)

// A run stops m0 and is killed during the reboot of its host. The rerun stops m1. That is safe
// only if m0 has come back.
func TestMemberComesBackAfterAKill(t *testing.T) {
	three, args := []string{"m0", "m1", "m2"}, []string{"patchHosts"}
	stop0, start0 := act{check.StopsMember, "m0"}, act{check.StartsMember, "m0"}
	stop1, start1 := act{check.StopsMember, "m1"}, act{check.StartsMember, "m1"}
	answers := check.View{Endpoint: "https://m0:2379"}
	silent := check.View{Endpoint: "https://m0:2379", Err: "connection refused"}
	another := check.View{Endpoint: "https://m2:2379"}
	for name, row := range map[string]struct {
		isKilled bool
		rerun    []act
		view     check.View
		want     error
	}{
		"it answers at the end":     {true, []act{stop1, start1}, answers, nil},
		"the rerun stops it again":  {true, []act{stop1, start1, stop0}, silent, nil},
		"it does not answer":        {true, []act{stop1, start1}, silent, check.ErrViolation},
		"only another one answers":  {true, []act{stop1, start1}, another, check.ErrViolation},
		"the rerun starts it later": {true, []act{stop1, start1, start0}, answers, check.ErrViolation},
		"the run was not killed":    {false, []act{stop1, start1}, answers, check.ErrViolation},
	} {
		c := &clerk{now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
		c.run(args, three, three, row.isKilled, stop0, act{check.Other, "m0"})
		c.run(args, three, three, false, row.rerun...)
		e := check.Evidence{Operators: c.all, Views: []check.View{row.view}}
		require.ErrorIs(t, check.VotesKept().Check(t.Context(), e), row.want, name)
	}
}
