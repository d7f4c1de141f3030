package runner

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/suite"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
)

func TestPick(t *testing.T) {
	all, err := suite.All("walk-7", 3)
	require.NoError(t, err)
	names := func(pattern string) []string {
		picked, err := Pick(all, pattern)
		require.NoError(t, err)
		var names []string
		for _, s := range picked {
			names = append(names, s.Name)
		}
		return names
	}
	smoke, pr, nightly := names("smoke"), names("pr"), names("nightly")
	require.Subset(t, pr, smoke)
	require.Subset(t, nightly, pr)
	require.Greater(t, len(nightly), len(pr))
	require.Equal(t, []string{"add"}, names("add"))
	require.Equal(t, []string{"add", "restart"}, names("add,restart,add"))
	require.Equal(t, []string{"walk"}, names("soak"), "it does not end by itself, so no tier holds it")
	require.Equal(t, []string{"walk-7"}, names("walk-7"))
	require.Equal(t, []string{"sweep-add"}, names("sweep-add.promote.*"))
	require.Greater(t, len(names("learner")), 10)
	for _, pattern := range []string{"no-such", "", "smoke,no-such", "["} {
		_, err := Pick(all, pattern)
		require.ErrorIs(t, err, scenario.ErrScenario, "%q", pattern)
	}
	_, err = RunSuite(t.Context(), SuiteSpec{Pattern: "no-such"})
	require.ErrorIs(t, err, scenario.ErrScenario)
	_, err = RunSuite(t.Context(), SuiteSpec{Pattern: "smoke", Lab: "cloud"})
	require.ErrorIs(t, err, rig.ErrLab)
}

// The pr tier runs every procedure at least once with each fault that it must tolerate. A
// scenario may move to the nightly tier only if another one covers its faults.
func TestPullRequestsMeetEveryFault(t *testing.T) {
	want := map[string][]string{
		"addMember":      {"alarm", "bridge", "compaction", "crash", "cut", "delay", "disk full", "edited inventory", "expired certificate", "firewall", "foreign cluster", "former data", "isolation", "kill", "loss", "no journal", "operator interrupt", "operator kill", "operator second", "other cluster remembered", "pause", "power cycle", "power loss", "quota alarm", "reply lost", "slow sync", "small quota", "stale data", "torn journal", "wrong CA"},
		"alarm:disarm":   {"quota alarm"},
		"compact":        {"operator kill"},
		"createCluster":  {"crash", "lost CA", "operator kill", "power", "visit"},
		"defrag":         {"crash", "kill", "operator kill"},
		"destroyCluster": {"operator kill", "power"},
		"migrate":        {"crash", "kill", "operator kill", "power"},
		"moveLeader":     {"crash", "operator kill"},
		"reloadConfig":   {"edited file", "operator kill"},
		"removeMember":   {"corruption", "crash", "flip backend", "image", "isolation", "leadership", "old image", "operator kill", "reply lost"},
		"replaceMember":  {"crash", "kill", "leadership", "operator kill"},
		"restart":        {"clock", "crash", "cut", "kill", "operator kill", "pause"},
		"restore":        {"crash", "operator kill", "power", "visit"},
		"rotateCerts":    {"kill", "operator kill"},
		"upgrade":        {"crash", "edited file", "kill", "operator kill"},
	}
	all, err := suite.All("", 0)
	require.NoError(t, err)
	picked, err := Pick(all, string(scenario.PR))
	require.NoError(t, err)
	met := map[string]map[string]bool{}
	for _, s := range picked {
		verb, _, _ := strings.Cut(s.Procedure, " ")
		if met[verb] == nil {
			met[verb] = map[string]bool{}
		}
		if s.Sweep != nil {
			met[verb]["operator kill"] = true
		}
		for _, k := range s.Strikes {
			met[verb][k.Fault.Kind()] = true
		}
	}
	for verb, kinds := range want {
		for _, kind := range kinds {
			require.True(t, met[verb][kind], "no row of tier pr has %s meet %q", verb, kind)
		}
	}
}

// The container lab runs a few scenarios on each push. Each night it runs all except kill
// sweeps and random walks.
func TestRowsForMachines(t *testing.T) {
	all, err := suite.All("", 0)
	require.NoError(t, err)
	rows := suite.ForContainers(all)
	count := map[scenario.Tier]int{}
	for _, s := range rows {
		require.NoError(t, s.Check())
		require.Nil(t, s.Sweep)
		count[s.Tier]++
	}
	require.Equal(t, 2, count[scenario.Smoke], "each that is named is a row")
	require.Equal(t, 14, count[scenario.PR], "each that is named is a row")
	require.Greater(t, count[scenario.Nightly], 80)
	_, err = Pick(rows, "soak")
	require.ErrorIs(t, err, scenario.ErrScenario)
	for _, s := range all {
		require.NotEmpty(t, s.Tier, "they are copies")
	}
}

func TestScenarioOnTwin(t *testing.T) {
	// These addresses overlap with the built-in ones, and are shifted by one.
	fake.ChdirToFiles(t, "three.yml", fake.InventoryOf("etcd_peer_port: 12380, etcd_data: /srv/etcd", "10.10.10.11", "10.10.10.12", "10.10.10.13"),
		"five.yml", fake.InventoryOf("", "10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5"))
	on := func(file, name string) scenario.Scenario {
		all, err := SuiteSpec{Pattern: name, Inventory: file}.Select(t.Context())
		require.NoError(t, err)
		return all[0]
	}
	sc := on("three.yml", "replace-dead")
	require.Equal(t, "replaceMember 10.10.10.13 10.10.10.14", sc.Procedure)
	require.Equal(t, fault.Crash("10.10.10.13").String(), sc.Strikes[0].Fault.String())
	require.Equal(t, "addMember 10.0.0.6", on("five.yml", "add").Procedure)
	for _, c := range [][3]string{
		{"three.yml", "add-from-one", "it needs 1 member, and the inventory has 3"},
		{"three.yml", "add-with-quota", "variables of its own"},
		{"three.yml", "firewall-before-promote", "ports"},
		{"three.yml", "add-on-copied-data", "data directory"},
		{"five.yml", "remove-without-spare", "it needs 3 members"},
	} {
		r := RunOne(t.Context(), SuiteSpec{}, on(c[0], c[1]), 1)
		require.Equal(t, result.Skipped, r.Verdict)
		require.Contains(t, r.Reasons[0], c[2])
	}
}

func TestSpareHostsAreFreeInEachScenariosOwnTwin(t *testing.T) {
	// The lab's PostgreSQL hosts have the addresses from 21 on.
	fake.ChdirToFiles(t, "site.yml", fake.InventoryOf("", "10.0.0.18", "10.0.0.19", "10.0.0.20"))
	source := &SuiteSource{Scenarios: []scenario.Scenario{
		{Name: "one", Start: scenario.Start{Spares: 1}},
		{Name: "two", Start: scenario.Start{Spares: 2}},
		{Name: "postgres", Start: scenario.Start{Spares: 1, Postgres: &postgres.Settings{}}},
	}}
	all, err := SuiteSpec{Source: source, Inventory: "site.yml"}.Select(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{"10.0.0.21"}, all[0].Start.SpareHosts)
	require.Equal(t, []string{"10.0.0.21", "10.0.0.22"}, all[1].Start.SpareHosts)
	require.Equal(t, []string{"10.0.0.24"}, all[2].Start.SpareHosts)
}

// BenchmarkSelectOnTwin measures scenario:list -inventory, by the number of PostgreSQL clusters.
func BenchmarkSelectOnTwin(b *testing.B) {
	for _, clusters := range []int{10, 100, 1000} {
		b.Run(fmt.Sprint(clusters), func(b *testing.B) {
			content, _ := scenario.BuiltInInventory(scenario.Start{})
			for i := range clusters {
				content = fmt.Appendf(content, "    pg-%d:\n      vars: {pg_cluster: pg-%[1]d}\n      hosts:\n", i)
				for j, role := range []string{"primary", "replica", "replica"} {
					content = fmt.Appendf(content, "        10.%d.%d.%d: {pg_seq: %[3]d, pg_role: %s}\n", 20+i/250, i%250, j+1, role)
				}
			}
			path := filepath.Join(b.TempDir(), "pigsty.yml")
			require.NoError(b, os.WriteFile(path, content, 0o600))
			for b.Loop() {
				_, err := SuiteSpec{Pattern: "*", Inventory: path}.Select(b.Context())
				require.NoError(b, err)
			}
		})
	}
}
