package scenarios_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/scenarios"
)

// A runbookCase is a scenario file for a function of testdata/runbooks.sh, and its right result.
type runbookCase struct {
	name, script, rest string
	fails              string   // the check that must fail; empty for a pass
	says               string   // a part of its reason
	outage             string   // a part of the cause of the first outage; empty for no outage
	warnings           []string // their names
	warns              string   // a part of the first warning
}

func runbookCases() []runbookCase {
	const (
		crash   = "faults: [crash:10.10.10.11@member-added+6s]\n"
		keys    = "before: [shell: etcdctl put /app/a 1; etcdctl put /app2/a 1]\n"
		unready = "a voter that was not running was added, then 10.10.10.11 crashed"
	)
	return []runbookCase{
		{name: "voter-added", script: "add_and_undo 10.10.10.13", rest: crash, fails: "quorum-kept", says: unready, outage: unready},
		{name: "voter-added-within-limit", script: "add_and_undo 10.10.10.13", rest: crash + "expect: {max-write-gap: 2m}", outage: unready},
		{name: "learner-added", script: "add_and_undo 10.10.10.13 --learner", rest: crash},
		{name: "learner-left", script: "leave_learner 10.10.10.13", rest: "expect: {members: 4, voters: 3}"},
		{name: "prefix-too-short", script: "etcdctl del /app --prefix", rest: keys + "expect: {changes: {keys: [/app]}}",
			warnings: []string{"keys-kept"}, warns: `1 key was deleted: "/app2/a"`}, // and not the declared /app/a
		{name: "authentication-off", script: "etcdctl auth disable", rest: "before: [enableAuth]", warnings: []string{"authentication-kept"}},
		{name: "no-cleanup", script: "remove_only FOLLOWER", warnings: []string{"endpoints-current", "former-members-disabled"}},
		{name: "compactions", script: "compact_often", rest: "faults: ['kill:leader@/^compacted$/#3']"},
		{name: "leases-revoked", script: "revoke_leases", fails: "lease-kept", says: "lease was revoked"},
		{name: "gateway-off", script: "disable_gateway", fails: "gateway-works", says: "HTTP 404"},
		{name: "gateway-rejects-certificates", script: "require_certificates", rest: "before: [enableAuth]", fails: "gateway-works", says: "HTTP 400: CommonName"},
		{name: "quota-too-small", script: "shrink_quota", fails: "accepts-writes", says: "database space exceeded"},
		{name: "ssh-careful-restart", script: "restart_with_checks", rest: "faults: [crash:10.10.10.12+4s]"},
		{name: "ssh-two-at-once", script: "bounce_two", fails: "quorum-kept", says: "were stopped", outage: "were stopped"},
		{name: "ssh-blind-restart", script: "bounce 10.10.10.10", rest: "faults: [crash:10.10.10.12]", fails: "quorum-kept", says: ".10 was stopped", outage: ".12 crashed, then"},
		{name: "ssh-certificate-gone", script: "break_certificate", fails: "survives-restart", says: "[tls-file-missing]"},
		{name: "ssh-runtime-drop-in", script: "move_data_until_reboot", rest: "layout: debian", fails: "survives-restart",
			says: "after a reboot, which clears /run/systemd/system/etcd.service.d/data.conf: the member on db2 has no data"},
		{name: "ssh-client-port-moved", script: "move_client_port", fails: "cluster-recovers", says: "it listens on port 2179, and they use port 2379"},
		{name: "ssh-unit-disabled", script: "disable_unit", fails: "starts-at-boot", says: "would not start after a reboot"},
		{name: "ssh-recovery", script: "restore_all 10.10.10.10", rest: "faults: ['crash:10.10.10.11@/^disaster/', 'crash:10.10.10.12@/^disaster/']", outage: "crashed"},
		{name: "ssh-stale-restore", script: "restore_all 10.10.10.10 stale", fails: "no-acked-write-lost", says: "missing", outage: "stopped"},
	}
}

// Harmful runbooks fail for the right reason, and correct ones pass. Those that use ssh get the same
// verdicts on both labs.
func TestRunbookVerdicts(t *testing.T) {
	testenv.Slow(t)
	scenarios.NeedNamespaces(t)
	t.Run("embedded", func(t *testing.T) { runRunbooks(t, scenarios.SuiteSpec{Lab: "embedded"}, runbookCases()) })
	t.Run("container", func(t *testing.T) {
		runRunbooks(t, containerSuite(t), slices.DeleteFunc(runbookCases(), runbookCase.needsNoHost))
	})
}

func (c runbookCase) needsNoHost() bool { return !strings.HasPrefix(c.name, "ssh-") }

// containerSuite selects the container lab, or skips the test.
func containerSuite(t *testing.T) scenarios.SuiteSpec {
	if _, err := container.Answers(t.Context()); err != nil {
		t.Skip("NOT TESTED: this test needs Docker:", err)
	}
	root, err := os.MkdirTemp("", "runbooks") // sockets need a short path
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(root)) })
	return scenarios.SuiteSpec{Lab: "container", Machines: scenarios.MachineSpec{Root: root, Cache: etcdCache(t), Path: os.Getenv("PATH")}}
}

// runRunbooks runs cases in one queue.
func runRunbooks(t *testing.T, spec scenarios.SuiteSpec, all []runbookCase) {
	dir := t.TempDir()
	runbooks, err := filepath.Abs("testdata/runbooks.sh")
	require.NoError(t, err)
	require.NoError(t, os.Symlink(runbooks, filepath.Join(dir, "runbooks.sh")))
	cases := map[string]runbookCase{}
	for _, c := range all {
		cases[c.name] = c
		require.NoError(t, os.WriteFile(filepath.Join(dir, c.name+".yml"), []byte("script: ./runbooks.sh "+c.script+"\n"+c.rest), 0o644))
	}
	spec.Pattern, spec.PlaySpec = dir, scenarios.PlaySpec{Seed: 1, Executable: executable(t), Root: t.TempDir(), Out: keep(t)}
	spec.Report = t.Output()
	res, err := scenarios.RunSuite(t.Context(), spec)
	require.NoError(t, err)
	require.Len(t, res.Results, len(cases))
	for _, r := range res.Results {
		t.Run(r.Scenario.Name, func(t *testing.T) { cases[r.Scenario.Name].verify(t, r.Summary) })
	}
}

func (c runbookCase) verify(t *testing.T, sum scenarios.Summary) {
	t.Helper()
	reasons := map[string]string{}
	for _, f := range sum.Checks {
		if f.Verdict == scenarios.Violation {
			reasons[f.Checker] = f.Reason
		}
	}
	if c.fails == "" {
		require.Equal(t, scenarios.Pass, sum.Verdict, sum.Text())
	} else {
		require.Equal(t, scenarios.Violation, sum.Verdict, sum.Text())
		require.Contains(t, reasons[c.fails], c.says, sum.Text())
	}
	var causes, warnings []string
	for _, o := range sum.Outages {
		causes = append(causes, o.Cause)
	}
	require.Equal(t, c.outage == "", causes == nil, sum.Text())
	require.Contains(t, strings.Join(causes, "\n"), c.outage)
	for _, w := range sum.Warnings {
		warnings = append(warnings, w.Checker)
	}
	require.Equal(t, c.warnings, warnings, sum.Text())
	if c.warns != "" {
		require.Contains(t, sum.Warnings[0].Reason, c.warns)
	}
}
