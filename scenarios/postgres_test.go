package scenarios

import (
	"bytes"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/internal/report"
)

func TestPostgresInScenarioFile(t *testing.T) {
	inDirWith(t, "a.yml", `
inventory: pigsty.yml
hosts: [10.20.0.22]
postgres: {ttl: 40, failsafe_mode: false}
run: restart
faults: ["power-off:10.20.0.21"]
expect: {failovers: 1, demotions: 2, max-sql-gap: 5s, violations: [max-sql-gap]}
`)
	sc := validFiles(t, SuiteSpec{Pattern: "a.yml"})[0]
	require.Equal(t, &postgres.Settings{TTL: 40, LoopWait: 10, RetryTimeout: 10}, sc.Start.Postgres)
	require.Equal(t, postgresLimits{1, 2, 5 * time.Second}, sc.extras.postgresLimits)
	twin, err := sc.Start.twin(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{"10.20.0.21", "10.20.0.23", "10.20.0.24"}, postgresHosts(twin.founding, "etcd"))

	for text, says := range map[string]string{
		"postgres: yes please":            "expected true, false, or Patroni's settings",
		"postgres: {ttl: 20}":             "raise ttl to 30",
		"postgres: {ttl: 30s}":            "whole number of seconds",
		"postgres: {failsafe: true}":      "unknown key",
		"expect: {failovers: 0}":          "add postgres: true",
		"postgres: true\nlab: embedded":   "only in the container lab",
		"postgres: true\nlayout: percona": "remove postgres or layout",
	} {
		require.NoError(t, writeFile("bad.yml", []byte(text+"\nrun: restart\n")))
		_, err := SuiteSpec{Pattern: "bad.yml"}.Select(t.Context())
		require.ErrorContains(t, err, says, text)
	}
}

func TestPostgresOfInventory(t *testing.T) {
	content := []byte(builtIn + `    pg-meta:
      hosts: {10.10.10.10: {pg_seq: 1, pg_role: primary}}
    pg-app:
      hosts: {10.10.10.11: {pg_seq: 1, pg_role: replica}, 10.10.10.30: {pg_seq: 2, pg_role: primary}}
`)
	same, err := WithPostgres(content, "etcd", nil)
	require.NoError(t, err)
	require.Equal(t, content, same)
	require.Equal(t, []string{"10.10.10.30", "10.10.10.11"}, postgresHosts(content, "etcd"), "the largest cluster, with its primary first")

	lab := container.Info{Subnet: netip.MustParsePrefix("198.19.4.0/24"), Hosts: []string{"198.19.4.2"}}
	for wanted, got := range map[string]string{"198.19.4.9": "198.19.4.9/24", "": "198.19.4.4/24", "10.1.1.1": "198.19.4.4/24"} {
		vip, err := virtualIP(lab, wanted, []byte("admin_ip: 198.19.4.3"))
		require.NoError(t, err)
		require.Equal(t, got, vip.String())
	}
}

// A demotion without a failover fails the run unless it is expected, and is in the report.
func TestPostgresDemotion(t *testing.T) {
	at := func(s int) time.Time { return time.Date(2026, 3, 1, 2, 0, s, 0, time.UTC) }
	e := postgres.Evidence{Began: at(0), Ended: at(9), From: at(0), To: at(9), Instances: []string{"pg-1"},
		Before: postgres.Topology{Leader: "pg-1", Timeline: 1}, After: postgres.Topology{Leader: "pg-1", Timeline: 2},
		Holdings: []postgres.Holding{{Instance: "pg-1", From: at(0), To: at(9)}},
		Writes:   []postgres.Write{{ID: 1, Return: at(1), Outcome: workload.OK, Instance: "pg-1"}}, Rows: map[string][]int64{"pg-1": {1}},
	}
	failed := func(l postgresLimits) (names []string) {
		for _, f := range check.Judge(t.Context(), check.Evidence{}, l.checkers(e)...) {
			if f.Verdict != check.Pass {
				names = append(names, f.Checker+" "+string(f.Verdict))
			}
		}
		return names
	}
	require.Equal(t, []string{"demotions violation"}, failed(postgresLimits{}))
	require.Empty(t, failed(postgresLimits{demotions: 1, maxGap: 8 * time.Second}))
	require.Equal(t, []string{"failovers violation", "max-sql-gap violation"}, failed(postgresLimits{1, 1, 7 * time.Second}))

	d := account(e, nil)
	d.addHistory(e)
	var page bytes.Buffer
	require.NoError(t, report.Run{Began: at(0), Database: d.reported()}.WriteHTML(&page))
	for _, text := range []string{"0 failovers, 1 demotion", "pg-1 was demoted", "PostgreSQL primary", "no primary", "Virtual IP: pg-1", "none for 8.0 s"} {
		require.Contains(t, page.String(), text)
	}
}
