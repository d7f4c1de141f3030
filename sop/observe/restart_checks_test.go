package observe_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

func TestRestartRefusesRejectedSettings(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.AddRejectedSetting(fake.Hosts[1])
		require.Zero(g.T, report.ReportOf(g.Examine()).Spare)
		require.Contains(g.T, g.Refusal(g.Operator(), maintenance.Restart{Since: time.Now()}, "settings-readable").Found, "unknown log format")
	})
}

func TestRestartVerifiesTheSegmentsThatStatusLeavesOut(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		m := g.World.Machines[fake.Hosts[1]]
		log := g.Etcd().LogOf(m.Proc.ID, 100)
		m.Lay(strings.Replace(fake.WALPath, "0000000000000000-", "0000000000000001-", 1), "etcd", "etcd", 0o600, string(log))
		log = slices.Clone(log)
		log[1000] ^= 0xff
		m.Lay(fake.WALPath, "etcd", "etcd", 0o600, string(log))

		r := report.ReportOf(g.Examine())
		require.False(g.T, r.NeedsAction(), r.Text())
		require.Contains(g.T, strings.Join(textfmt.Strings(r.Unknown), "\n"), "1 older WAL segment on "+m.Name+" not verified; to verify the whole WAL:\n  etcdrill restart -plan -sudo")
		plan, v, err := g.Operator().Runner.ExplainFully(context.Background(), maintenance.Restart{Since: time.Now()})
		require.NoError(g.T, err)
		require.Contains(g.T, plan.Text(v), "! member-data would refuse now")
		plan, v, err = g.Plain().Runner.Explain(context.Background(), maintenance.Restart{Since: time.Now()})
		require.NoError(g.T, err)
		require.Regexp(g.T, `the WAL on (\S+, ){2}\S+ cannot be verified without root`, plan.Text(v))
		require.Contains(g.T, g.Refusal(g.Operator(), maintenance.Restart{Since: time.Now()}, "member-data").Hint.String(), "removeMember "+m.Name)
		stop, _, err := g.Operator().Runner.Explain(context.Background(), maintenance.StopMember{Hosts: []string{m.Name}})
		require.NoError(g.T, err)
		require.Contains(g.T, strings.Join(stop.WarningTexts(), "\n"), "will not start again")
	})
}
