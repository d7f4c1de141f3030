package manual

import (
	"crypto/sha256"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/repository"
	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
)

// serviceCommand returns the command of a packaged service, for a shell in the reader's home.
func serviceCommand(t *testing.T, service string) string {
	unit := repository.ReadFile(t, "cmd/etcdrill/packaging/systemd/"+service+"@.service")
	command := regexp.MustCompile(`(?m)^ExecStart=/usr/bin/(.*)$`).FindStringSubmatch(unit)
	require.NotNil(t, command)
	return strings.ReplaceAll(command[1], "/var/lib/etcdrill/%i/", "")
}

// TestScheduledBackups runs the commands of the packaged services through the loss of a cluster's data.
func TestScheduledBackups(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	labtest.NeedNamespaces(t)
	testenv.NeedPrograms(t, "promtool")
	home, shell := readersShell(t)
	run := func(script string) (string, error) {
		return shell("export INVENTORY=$(cat inventory) BACKUPS=backups KEEP=2 STATUS_OPTIONS=-sudo; " + script)
	}
	must := func(script string) string {
		t.Helper()
		out, err := run(script)
		require.NoError(t, err, out)
		return strings.Join(strings.Fields(out), " ")
	}
	backups := func() []string {
		names, err := filepath.Glob(filepath.Join(home, "backups", "*.db"))
		require.NoError(t, err)
		return names
	}
	backUp := serviceCommand(t, "etcdrill-backup")
	check := serviceCommand(t, "etcdrill-check") + " >/dev/null; promtool check metrics <etcdrill.prom && cat etcdrill.prom"

	out, err := shell("etcdrill lab:up >inventory")
	require.NoError(t, err, out)
	must("etcdrill createCluster && etcdrill lab:exec 'etcdctl put /greeting hello'")
	require.Regexp(t, `last_backup_timestamp_seconds\S* 0 `, must(check))
	require.Contains(t, must(backUp), "has the source's revision")
	must(backUp + " & first=$!; " + backUp + " && wait $first")
	require.Len(t, backups(), 2)
	metrics := must(check)
	for _, line := range []string{`spare_voters\S* 1 `, `last_proven_backup_timestamp_seconds\S* [1-9]`, `certificate_expiry\S*host="10.10.10.11"`} {
		require.Regexp(t, line, metrics)
	}

	require.Regexp(t, `proven .*etcdrill-\d+T`, must("etcdrill history -backups"))
	require.Regexp(t, `@\S+ .*etcdrill createCluster .*result: done`, must("etcdrill history"))
	good := backups()
	newest := strings.Trim(must(`etcdrill status -json 2>/dev/null | grep -o '"/[^"]*\.db"' | head -1`), `"`) // two of one second sort in any order
	skipped := must("cp " + newest + " whole && truncate -s 100 " + newest + " && " + check + "; cp whole " + newest)
	require.Contains(t, skipped, `id="backup-skipped"`)
	require.Regexp(t, `last_proven_backup_timestamp_seconds\S* [1-9]`, skipped)
	requireDamageFailsProof(t, good[0], shell)
	must("etcdrill lab:exec 'etcdctl del /greeting'")
	for range 3 {
		require.Contains(t, must(backUp), "the cluster may have lost data")
	}
	require.Len(t, backups(), 4)
	require.Subset(t, backups(), good)
	const lossFinding = `id="keys-lost-since-backup"`
	require.Contains(t, must(check), lossFinding)
	moveGood := "mkdir archive && mv " + strings.Join(good, " ") + " archive"
	require.NotContains(t, must(moveGood+" && "+check), lossFinding)
	must("mv archive/* backups")

	must("etcdrill lab:fault wipe:10.10.10.10,wipe:10.10.10.11,wipe:10.10.10.12")
	metrics = must(check)
	require.Regexp(t, `etcdrill_quorum\S* 0 `, metrics)
	require.Contains(t, metrics, `severity="critical"`)
	require.Contains(t, metrics, lossFinding, "an outage does not hide the loss")
	restored := must(`etcdrill restore backups/ $(etcdrill restore backups/ 2>&1 | grep -o -m1 -- '-confirm=[0-9a-f]*') && ` +
		`etcdrill lab:exec 'etcdctl get /greeting'`)
	require.Contains(t, restored, "hello")
	must(backUp + " && " + backUp + " && " + backUp)
	require.Len(t, backups(), 6)
	require.Subset(t, backups(), good)

	require.Regexp(t, `check_success\S* 0`, must("INVENTORY=missing.yml; set +e; "+check))
}

// requireDamageFailsProof proves copies of a backup, without an inventory.
func requireDamageFailsProof(t *testing.T, backup string, shell func(string) (string, error)) {
	content, err := os.ReadFile(backup)
	require.NoError(t, err)
	record, err := os.ReadFile(backup + ".json")
	require.NoError(t, err)
	flipped := []byte(strings.ReplaceAll(string(content), "hello", "helln"))
	backend := flipped[:len(flipped)-sha256.Size]
	sum := sha256.Sum256(backend)
	for name, c := range map[string]struct {
		content, record []byte
		passes          bool
	}{
		"whole":             {content, record, true},
		"truncated":         {content[:len(content)/2], record, false},
		"without its end":   {content[:len(backend)], record, false},
		"a flipped bit":     {flipped, record, false},
		"and a new trailer": {append(backend[:len(backend):len(backend)], sum[:]...), record, false},
		"another hash":      {content, regexp.MustCompile(`"source_hash": \d+`).ReplaceAll(record, []byte(`"source_hash": 1`)), false},
	} {
		file := filepath.Join(filepath.Dir(filepath.Dir(backup)), "copy.db")
		require.NoError(t, os.WriteFile(file, c.content, 0o600))
		require.NoError(t, os.WriteFile(file+".json", c.record, 0o600))
		out, err := shell("etcdrill snapshot copy.db -prove")
		require.Equal(t, c.passes, err == nil, "%s: %s", name, out)
		proof, err := os.ReadFile(file + ".proof")
		require.NoError(t, err)
		require.Equal(t, c.passes, strings.Contains(string(proof), `"passed": true`), name)
	}
}
