package diagnose_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
)

func TestSettingsThatCannotBeFollowedAreReported(t *testing.T) {
	testenv.Slow(t)
	name := fake.PgHosts[1]
	for _, row := range []struct{ edited, inStatus, inRun string }{
		{"etcd3:\n  srv: example.com", "has the setting etcd3.srv", "has the setting etcd3.srv"},
		{"etcd:", "has the setting etcd:", "uses etcd's v2 API"},
		{"etcd3:\n  proxy: https://" + fake.Hosts[0] + ":2379", "", ""},
	} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.WithClients(3)
			g.World.Machines[name].Replace(config.PatroniPath, "etcd3:", row.edited)
			unchecked := strings.Join(textfmt.Strings(diagnose.UncheckedIn(g.Examine()).Others), "\n")
			op := g.Operator()
			op.Runner.Waive = []string{"spare"}
			result, _ := op.Do(membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()}) // only its plan matters
			warnings := strings.Join(result.Plan.WarningTexts(), "\n")
			if row.inStatus == "" {
				require.NotContains(t, unchecked+warnings, "has the setting")
				return
			}
			require.Contains(t, unchecked, "Patroni on "+name+" "+row.inStatus)
			require.Contains(t, warnings, row.inRun)
		})
	}
}
