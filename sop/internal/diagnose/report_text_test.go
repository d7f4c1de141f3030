package diagnose_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/diagnose"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

func TestStatusFits80Columns(t *testing.T) {
	long := strings.Repeat("a long explanation ", 9)
	for _, host := range []string{"10.10.10.10", "192.168.100.101", "fd00:1234:5678:9abc:def0:1234:5678:9abc", strings.Repeat("etcd.", 14) + "example"} {
		text := diagnose.Report{
			Inventory: "/home/dba/src/infrastructure/pigsty/inventories/production/pigsty.yml", Group: "etcd", ClusterID: "8e9e05c52164694d",
			Voters: 3, Alive: 2, Quorum: true, Leader: host, Versions: []string{"3.5.21", "3.6.16"},
			Members: []diagnose.MemberStatus{
				{Host: host, ID: "91bc3c398fb3c146", Name: "etcd-1", Role: "follower", Version: "3.6.16", Lag: 123456, DBSize: 900 << 20, Unit: "active, disabled"},
				{Host: host, ID: "fd422379fda50e48", Name: "etcd-2", Role: "dead", Unit: "unreachable", Problem: fake.RefusedRPC},
			},
			Snapshot: &view.Saved{Path: "/home/dba/pigsty/.etcdrill/snapshots/20261123T184900Z.db"},
			Warnings: []string{long}, Unknown: []string{long},
			Diagnoses: []diagnose.Diagnosis{{ID: "member-down", Message: long, Cause: long, Remedy: []string{"etcdrill startMember " + long}}},
		}.Text()
		for line := range strings.SplitSeq(text, "\n") {
			width := textfmt.LineWidth
			if strings.HasPrefix(line, "  run ") {
				width = textfmt.CommandWidth
			}
			require.LessOrEqual(t, len(line), width, text)
		}
		for _, fact := range []string{host, "91bc3c398fb3c146", "etcd-1", "follower", "123456", "900.0 MiB", "disabled", "unreachable", "connection refused"} {
			require.Contains(t, text, fact)
		}
		require.NotContains(t, text, "rpc error")
	}
}

func TestWrappedRemedyMeansTheSameToAShell(t *testing.T) {
	command := `A=/a/rather/long/path/to/the/inventory/pigsty.yml printf '[%s]' restore /var/backups/etcd/snapshot.db ` +
		`'-reason=most  voters # are lost' "it's \"so\"" a\ b 'don'\''t' ` + strings.Repeat("-waive=unreachable:10.10.10.11 ", 3) + `  # ` + strings.Repeat("a long; comment ", 9)
	_, pasted, _ := strings.Cut(diagnose.Diagnosis{Remedy: []string{command}}.Text(), "  run ")
	require.Contains(t, pasted, " \\\n")
	want, err := exec.CommandContext(t.Context(), "sh", "-c", command).CombinedOutput()
	require.NoError(t, err)
	got, err := exec.CommandContext(t.Context(), "sh", "-c", pasted).CombinedOutput()
	require.NoError(t, err, "%s", got)
	require.Equal(t, string(want), string(got))
}
