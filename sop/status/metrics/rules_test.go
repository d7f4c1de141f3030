package metrics_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/repository"
	"github.com/etcdrill/etcdrill/internal/testenv"
)

const rulesFile, rulesTestFile = "cmd/etcdrill/packaging/monitoring/etcdrill.rules.yml", "cmd/etcdrill/packaging/testdata/rules_test.yml"

func TestEveryAlertFires(t *testing.T) {
	testenv.NeedPrograms(t, "promtool")
	for _, alert := range regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(repository.ReadFile(t, rulesFile), -1) {
		require.Contains(t, repository.ReadFile(t, rulesTestFile), "- alertname: "+alert[1]+"\n")
		require.Contains(t, repository.ReadFile(t, "docs/operating/monitoring.md"), "`"+alert[1]+"`")
	}
	out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", filepath.Join("../../..", rulesTestFile)).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestRulesAndDashboardUseMetricsThatExist(t *testing.T) {
	source, err := os.ReadFile("metrics.go")
	require.NoError(t, err)
	used := repository.ReadFile(t, rulesFile) + repository.ReadFile(t, "cmd/etcdrill/packaging/monitoring/etcdrill.dashboard.json")
	for _, name := range regexp.MustCompile(`etcdrill_(\w+)`).FindAllStringSubmatch(used, -1) {
		require.Regexp(t, `gauges?\("`+name[1]+`"`, string(source))
	}
}

// Pigsty routes and shows an alert by these labels.
func TestPigstysRulesDifferOnlyInTheirLabels(t *testing.T) {
	want := strings.NewReplacer(
		"{ severity: critical }", "{ level: 0, severity: CRIT, category: etcd }",
		"{ severity: warning }", "{ level: 1, severity: WARN, category: etcd }",
		"{ severity: info }", "{ level: 2, severity: INFO, category: etcd }",
	).Replace(repository.ReadFile(t, rulesFile))
	require.Equal(t, want, repository.ReadFile(t, strings.Replace(rulesFile, ".rules", ".pigsty.rules", 1)))
	require.Equal(t, strings.Count(want, "- alert:"), strings.Count(want, "category: etcd"))
}
