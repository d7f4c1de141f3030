package metrics_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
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
