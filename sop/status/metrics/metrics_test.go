package metrics_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/status/metrics"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestMain(m *testing.M) { fake.Main(m) }

// metricsOf returns the file without the labels that every metric has.
func metricsOf(g *fake.Rig) string {
	v := g.Examine()
	file, path := metrics.New("site", "etcd", time.Now()), filepath.Join(g.Dir, "etcdrill.prom")
	file.AddReport(report.ReportOf(v), v)
	file.AddBackups(v.Admin.Snapshot, nil)
	require.NoError(g.T, file.Write(path))
	content, err := os.ReadFile(path)
	require.NoError(g.T, err)
	problems, err := promlint.New(strings.NewReader(string(content))).Lint()
	require.NoError(g.T, err)
	require.Empty(g.T, problems)
	return strings.NewReplacer(`{group="etcd",inventory="site"}`, "", `group="etcd",`, "", `,inventory="site"`, "", `inventory="site",`, "").
		Replace(string(content))
}

func TestMetrics(t *testing.T) {
	for name, c := range map[string]struct {
		change     func(g *fake.Rig)
		has, lacks []string
	}{
		"a healthy site": {
			func(*fake.Rig) {},
			[]string{"quorum 1", "spare_voters 1", "needs_action 0", "unfinished_runs 0", "last_backup_timestamp_seconds 0",
				`postgres_paused{postgres_cluster="pg-test"} 0`},
			[]string{"postgres_fences{"},
		},
		"a backup": {func(g *fake.Rig) { g.Must(g.Snapshot()) }, []string{"last_proven_backup_timestamp_seconds 0"},
			[]string{"last_backup_timestamp_seconds 0"}},
		"a stopped member": {
			func(g *fake.Rig) { g.Must(maintenance.StopMember{Hosts: fake.Hosts[1:2]}) },
			[]string{"spare_voters 0", "needs_action 1", `findings{id="member-stopped",severity="error"} 1`}, nil,
		},
		"a fence": {
			func(g *fake.Rig) {
				record := view.Fence{By: "startMember", Tagged: true}.Record()
				g.World.Machines[fake.PgHosts[1]].Lay(view.FenceRecordPath(config.PatroniUnit), "root", "root", 0o644, string(record))
			},
			[]string{`postgres_fences{host="` + fake.PgHosts[1] + `"} 1`}, nil,
		},
		"a pause": {func(g *fake.Rig) { g.Must(lifecycle.PausePatroni{Scope: "pg-test"}) }, []string{`postgres_paused{postgres_cluster="pg-test"} 1`}, nil},
		"a killed run": {
			func(g *fake.Rig) {
				_, _, err := g.Operator().DieAt(12, membership.AddMember{Host: fake.Hosts[3]})
				require.NoError(g.T, err)
			},
			[]string{"unfinished_runs 1"}, nil,
		},
		"nothing can be reached": {
			func(g *fake.Rig) {
				for _, m := range g.World.Machines {
					m.PowerOff()
				}
			},
			[]string{"check_success 1", "quorum 0", "needs_action 1"}, []string{"spare_voters", "postgres_paused{"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3)
				c.change(g)
				text := metricsOf(g)
				for _, line := range c.has {
					require.Contains(g.T, text, "\netcdrill_"+line+"\n")
				}
				for _, line := range c.lacks {
					require.NotContains(g.T, text, "\netcdrill_"+line)
				}
			})
		})
	}
}
