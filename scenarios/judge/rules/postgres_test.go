package rules

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/container/postgres"
)

func TestRestartOfAReplicaIsFound(t *testing.T) {
	type times = map[string]string
	running := times{"primary": "09:00", "replica": "09:01"}
	stopped := times{"primary": "09:00", "replica": ""}
	for name, row := range map[string]struct {
		before, after times
		want          error
	}{
		"both keep running":       {running, running, nil},
		"it was restarted":        {running, times{"primary": "09:00", "replica": "09:30"}, check.ErrViolation},
		"it was stopped":          {running, stopped, check.ErrViolation},
		"it did not run at first": {stopped, stopped, check.ErrUnknown},
		"no answer at the end":    {running, nil, check.ErrUnknown},
	} {
		e := postgres.Evidence{Instances: []string{"primary", "replica"}}
		e.Before.Started = row.before
		e.After.Started = row.after
		require.ErrorIs(t, checkStartTimes(e), row.want, name)
	}
}

func TestAbsentVIPIsNotJudged(t *testing.T) {
	require.Contains(t, PostgresLimits{}.CheckNames(true), "vip-on-primary")
	require.NotContains(t, PostgresLimits{}.CheckNames(false), "vip-on-primary")
}
