package runbook_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/runbook"
)

func TestPlannedSwitchoverIsNoChangeToReport(t *testing.T) {
	onDatabase(t, []string{a, b, c}, func(s *site, pg *fake.Postgres) {
		o := s.mustRun(call{list: func(r *runbook.Runbook) {
			r.SwitchOver(a)
			r.WhileStopped(a, func() { r.Command("clean", a, "clean") })
		}})
		require.Equal(t, 1, pg.Switchovers)
		require.NotContains(t, o.op.Transcript()+o.text, "is now a replica")
	})
}
