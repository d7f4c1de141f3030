package report_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestStatusFits80Columns(t *testing.T) {
	long := strings.Repeat("a long explanation ", 9)
	for _, host := range []string{"10.10.10.10", "192.168.100.101", "fd00:1234:5678:9abc:def0:1234:5678:9abc", strings.Repeat("etcd.", 14) + "example"} {
		text := report.Report{
			Inventory: "/home/dba/src/infrastructure/pigsty/inventories/production/pigsty.yml", Group: "etcd", ClusterID: "8e9e05c52164694d",
			Voters: 3, Alive: 2, Quorum: true, Leader: host, Versions: []string{"3.5.21", "3.6.16"},
			Members: []report.MemberStatus{
				{Host: host, ID: "91bc3c398fb3c146", Name: "etcd-1", Role: "follower", Version: "3.6.16", Lag: 123456, DBSize: 900 << 20, Unit: "active, disabled"},
				{Host: host, ID: "fd422379fda50e48", Name: "etcd-2", Role: "dead", Unit: "unreachable", Problem: fake.RefusedRPC},
			},
			Snapshot: &view.Saved{Path: "/home/dba/pigsty/.etcdrill/snapshots/20261123T184900Z.db"},
			Warnings: []string{long}, Unknown: advice.NewNotes(long),
			Diagnoses: []report.Diagnosis{{ID: "member-down", Message: long, Cause: long, Remedy: []string{"etcdrill startMember " + long}}},
		}.Text()
		for line := range strings.SplitSeq(text, "\n") {
			if strings.HasPrefix(line, "  run ") {
				require.Equal(t, "  run    etcdrill startMember "+long, line)
				continue
			}
			require.LessOrEqual(t, len(line), textfmt.LineWidth, text)
		}
		for _, fact := range []string{host, "91bc3c398fb3c146", "etcd-1", "follower", "123456", "900.0 MiB", "disabled", "unreachable", "connection refused"} {
			require.Contains(t, text, fact)
		}
		require.NotContains(t, text, "rpc error")
	}
}

func TestLongRemedyMeansTheSameToAShell(t *testing.T) {
	command := `A=/a/rather/long/path/to/the/inventory/pigsty.yml printf '[%s]' restore /var/backups/etcd/snapshot.db ` +
		`'-reason=most  voters # are lost' "it's \"so\"" a\ b 'don'\''t' ` + strings.Repeat("-waive=unreachable:10.10.10.11 ", 3) + `  # ` + strings.Repeat("a long; comment ", 9)
	_, pasted, _ := strings.Cut(report.Diagnosis{Remedy: []string{command}}.Text(), "  run ")
	require.Contains(t, pasted, command)
	want, err := exec.CommandContext(t.Context(), "sh", "-c", command).CombinedOutput()
	require.NoError(t, err)
	got, err := exec.CommandContext(t.Context(), "sh", "-c", pasted).CombinedOutput()
	require.NoError(t, err, "%s", got)
	require.Equal(t, string(want), string(got))
}

func TestStatusEndsWithWhatNeedsAction(t *testing.T) {
	t.Parallel()
	down := func(host string) report.Diagnosis {
		return report.Diagnosis{ID: "down", Severity: advice.SeverityError, Host: host,
			Message: "etcd on " + host + " is down", Remedy: []string{"etcdrill repair"}}
	}
	r := report.Report{Voters: 5, Alive: 3, Quorum: true, Diagnoses: []report.Diagnosis{down("db1"), down("db2")}}
	require.Contains(t, r.Text(), "! etcd on db1, db2 is down [down]\n")
	require.Regexp(t, `\nquorum: 3 of 5 .*\nNeeds action: down\n$`, r.Text())
	require.Equal(t, 1, strings.Count(r.Text(), "etcdrill repair"))

	require.Contains(t, report.Report{}.Text(), "Nothing needs action.")
	pending := report.Report{Diagnoses: []report.Diagnosis{{ID: "restart-pending", Severity: "info"}}}
	require.Contains(t, pending.Text(), "a change is not finished: restart-pending")
	require.Contains(t, report.Report{Unknown: advice.NewNotes("the WAL")}.Text(), "Nothing that was checked needs action.")

	r.Diagnoses[0].Host = "" // no label could say whose write it is
	r.Diagnoses[0].Loses = "a write"
	require.Contains(t, r.Text(), "! etcd on db2 is down [down]\n")
	require.Contains(t, r.Text(), "  loses  a write\n  run    etcdrill repair\n", "a command that loses data stands beside that warning")
}
