package sop

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
)

// addRejectedSetting gives a running member a setting that only etcd itself knows to be invalid.
func (g *ground) addRejectedSetting(name string) {
	g.addSettings("log-format: loud", name)
	g.w.picky = func(_ string, t host.Trial) string {
		if bytes.Contains(t.Config, []byte("loud")) {
			return "unknown log format: loud"
		}
		return ""
	}
}

func TestRestartRefusesRejectedSettings(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.addRejectedSetting(hosts[1])
		require.Zero(g.t, ReportOf(g.examine()).Spare)
		require.Contains(g.t, g.refusal(g.operator(), Restart{Since: time.Now()}, "settings-readable").Found, "unknown log format")
	})
}

func TestRestartVerifiesTheSegmentsThatStatusLeavesOut(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		m := g.w.machines[hosts[1]]
		log := g.etcd().logOf(m.proc.id, 100)
		m.lay(strings.Replace(walPath, "0000000000000000-", "0000000000000001-", 1), "etcd", "etcd", 0o600, string(log))
		log = slices.Clone(log)
		log[1000] ^= 0xff
		m.lay(walPath, "etcd", "etcd", 0o600, string(log))

		r := ReportOf(g.examine())
		require.False(g.t, r.NeedsAction(), r.Text())
		require.Contains(g.t, strings.Join(r.Unknown, "\n"), "1 older WAL segment on "+m.name+" not verified; to verify the whole WAL: restart -plan -sudo")
		plan, v, err := g.operator().Runner.ExplainFully(context.Background(), Restart{Since: time.Now()})
		require.NoError(g.t, err)
		require.Contains(g.t, plan.Text(v), "! member-data would refuse now")
		plan, v, err = g.plain().Runner.Explain(context.Background(), Restart{Since: time.Now()})
		require.NoError(g.t, err)
		require.Regexp(g.t, `the WAL on (\S+, ){2}\S+ cannot be verified without root`, plan.Text(v))
		require.Contains(g.t, g.refusal(g.operator(), Restart{Since: time.Now()}, "member-data").Hint, "removeMember "+m.name)
		stop, _, err := g.operator().Runner.Explain(context.Background(), StopMember{Hosts: []string{m.name}})
		require.NoError(g.t, err)
		require.Contains(g.t, strings.Join(stop.Warnings, "\n"), "will not start again")
	})
}
