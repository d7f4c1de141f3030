package runbooks

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// A runbookCase is a scenario file for a function of testdata/runbooks.sh, and its right result. Its
// name begins with ssh- if it runs on both labs, and with ansible- if it needs the container lab.
type runbookCase struct {
	name, script, rest string
	line               string   // the whole command line, in place of such a function
	first              string   // a part of the first reason
	recovery           string   // a pattern for the line about a disaster; empty for none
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
		all     = "10.10.10.10 10.10.10.11 10.10.10.12"
		restore = "./restore.sh careful $HOME/backup.db "
		site    = "inventory: site.yml\n"
		// It ends in an open list of commands.
		backup = "before:\n- shell: etcdctl put /app/a 1\n- shell: etcdctl --endpoints=https://10.10.10.10:2379 snapshot save $HOME/backup.db\n"
		onAll  = "- shell: etcdctl put /app/a 2; for h in " + all + "; do ssh $h sudo "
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
		{name: "listeners-split", script: "split_listeners"},
		{name: "gateway-rejects-certificates", script: "require_certificates", rest: "before: [enableAuth]", fails: "gateway-works", says: "HTTP 400: CommonName"},
		{name: "quota-too-small", script: "shrink_quota", fails: "accepts-writes", says: "database space exceeded"},
		{name: "ssh-careful-restart", script: "restart_with_checks", rest: "faults: [crash:10.10.10.12+4s]"},
		{name: "ssh-two-at-once", script: "bounce_two", fails: "quorum-kept", says: "were stopped", outage: "were stopped"},
		{name: "outage-under-own-authentication", line: "ETCDCTL_USER=root ETCDCTL_PASSWORD=secret ./runbooks.sh bounce_two",
			rest:  "layout: debian\nbefore: [shell: ./runbooks.sh enable_authentication]",
			fails: "quorum-kept", says: "were stopped", outage: "were stopped"},
		{name: "ssh-blind-restart", script: "bounce 10.10.10.10", rest: "faults: [crash:10.10.10.12]", fails: "quorum-kept", says: ".10 was stopped", outage: ".12 crashed, then"},
		{name: "ssh-certificate-gone", script: "break_certificate", fails: "survives-restart", says: "[tls-file-missing]",
			warnings: []string{"clients"}, warns: "its CA file /etc/etcd/ca.crt does not exist"}, // etcdctl.sh names it too
		{name: "ssh-runtime-drop-in", script: "move_data_until_reboot", rest: "layout: debian", fails: "survives-restart",
			says: "after a reboot, which clears /run/systemd/system/etcd.service.d/data.conf: the member on db2 has no data"},
		{name: "ssh-client-port-moved", script: "move_client_port", rest: site,
			warnings: []string{"endpoints-current", "endpoints-current"}, warns: "/etc/default/vip-manager.yml lists no member"}, // and etcdctl.sh
		{name: "password-changed", script: "change_password", rest: "before: [enableAuth]\nexpect: {changes: {authentication: true}}"},
		{name: "unit-renamed", script: "rename_unit"},
		{name: "ssh-unit-disabled", script: "disable_unit", fails: "starts-at-boot", says: "would not start after a reboot"},
		{name: "ssh-recovery", script: "restore_all 10.10.10.10", rest: "faults: ['crash:10.10.10.11@/^disaster/', 'crash:10.10.10.12@/^disaster/']", outage: "crashed"},
		{name: "ssh-stale-restore", script: "restore_all 10.10.10.10 stale", fails: "no-acked-write-lost", says: "missing", outage: "stopped"},
		{name: "clients-locked-out", script: "enable_authentication", fails: "clients", first: "clients: authentication no longer accepts"},
		{name: "patroni-may-only-read", line: "etcdctl role grant-permission postgres read --prefix /pg/", fails: "clients", says: "may not write",
			rest: site + "before: [enableAuth]\nexpect: {changes: {authentication: true}}"},
		{name: "restore-after-wipe", line: restore + all, rest: backup + "faults: [wipe:voters]",
			recovery: `writes worked again .*; the backup lacked [1-9]\d* writes`},
		{name: "restore-on-new-hosts", script: "restore_elsewhere 10.10.10.13", rest: "before:\n- shell: ./runbooks.sh save_member\n" +
			"faults: [lose-host:voters]\nexpect: {voters: [10.10.10.13]}", recovery: `the backup lacked [1-9]\d* writes`},
		{name: "restore-of-one-member", line: restore + "10.10.10.10", rest: backup + onAll + "'systemctl stop etcd; sudo rm -r /data/etcd/member'; done",
			fails: "one-cluster", says: "had 3 voters", recovery: "the backup lacked 1 write$"},
		{name: "restore-over-intact-data", line: restore + all, rest: backup + onAll + "systemctl stop etcd; done",
			fails: "backup-restored", says: "discarded 1 write that had survived", recovery: "after the script began$"},
		{name: "restore-as-rollback", line: restore + all, rest: backup + onAll + "systemctl stop etcd; done\nexpect: {changes: {keys: [/app/a]}}",
			recovery: "lacked 1 write$"},
		{name: "start-after-stop", line: "for h in " + all + "; do ssh $h sudo systemctl start --no-block etcd; done", rest: "faults: [stop:voters]",
			recovery: "no earlier write is missing"},
		{name: "ansible-early-check", line: "ansible-playbook playbook.yml >/dev/null", rest: "faults: ['crash:10.10.10.12@task:Change the settings']",
			fails: "quorum-kept", first: `the handler "Restart etcd"`, outage: "crashed, then"},
	}
}

// Harmful runbooks fail for the right reason, correct ones pass, and both labs give the same verdict.
// Each kind of lab fills the machine, so the test runs alone.
func TestRunbookVerdicts(t *testing.T) {
	testenv.Slow(t)
	labtest.NeedNamespaces(t)
	examples, err := filepath.Glob("../../examples/runbook-*.yml")
	require.NoError(t, err)
	var runbooks []string // TestRunbookProperties runs migrate and replace
	for _, name := range []string{"add", "remove", "restart", "restore"} {
		runbooks = append(runbooks, runbookDir+"/"+name+"-careful.yml", runbookDir+"/"+name+"-careless.yml")
	}
	type runner func(t *testing.T, pattern string) map[string]*result.Summary
	run := func(t *testing.T, runAll runner, cases []runbookCase, more ...string) map[string]*result.Summary {
		files := slices.Concat([]string{writeRunbookCases(t, cases)}, more, examples)
		sums := runAll(t, strings.Join(files, ","))
		for _, c := range cases {
			t.Run(c.name, func(t *testing.T) { c.verify(t, *sums[c.name]) })
		}
		return sums
	}
	var embedded, container map[string]*result.Summary
	t.Run("embedded", func(t *testing.T) {
		embedded = run(t, labtest.RunEmbedded, slices.DeleteFunc(runbookCases(), runbookCase.needsAnsible), runbooks...)
		for _, file := range slices.Concat(examples, runbooks) {
			name := strings.TrimSuffix(filepath.Base(file), ".yml")
			want := result.Pass
			if name == "restore-careless" { // the other careless ones do harm only under a fault
				want = result.Violation
			}
			require.Equal(t, want, embedded[name].Verdict, embedded[name].Text())
		}
	})
	t.Run("container", func(t *testing.T) {
		testenv.NeedPrograms(t, "ansible-playbook")
		container = run(t, labtest.RunOnTwoContainerLabs, slices.DeleteFunc(runbookCases(), runbookCase.isEmbeddedOnly))
	})
	if embedded != nil && container != nil { // -run or the lack of Docker may have left one out
		labtest.RequireLabsAgree(t, embedded, container, 2)
	}
}

func (c runbookCase) needsAnsible() bool { return strings.HasPrefix(c.name, "ansible-") }

func (c runbookCase) isEmbeddedOnly() bool {
	return !strings.HasPrefix(c.name, "ssh-") && !c.needsAnsible()
}

// writeRunbookCases returns a new directory with the scenario files.
func writeRunbookCases(t *testing.T, all []runbookCase) string {
	dir := t.TempDir()
	for _, name := range []string{"testdata/runbooks.sh", "testdata/playbook.yml", runbookDir + "/restore.sh"} {
		path, err := filepath.Abs(name)
		require.NoError(t, err)
		require.NoError(t, os.Symlink(path, filepath.Join(dir, filepath.Base(name))))
	}
	const database = "    pg-a:\n      hosts: {10.10.10.12: {pg_seq: 1, pg_role: primary, pg_cluster: pg-a}}\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "site.yml"), []byte(rig.BuiltInInventory+database), 0o644))
	for _, c := range all {
		text := "script: " + cmp.Or(c.line, "./runbooks.sh "+c.script) + "\n" + c.rest
		require.NoError(t, os.WriteFile(filepath.Join(dir, c.name+".yml"), []byte(text), 0o644))
	}
	return dir
}

func (c runbookCase) verify(t *testing.T, sum result.Summary) {
	t.Helper()
	reasons := map[string]string{}
	for _, f := range sum.Checks {
		if f.Verdict == result.Violation {
			reasons[f.Checker] = f.Reason
		}
	}
	if c.fails == "" {
		require.Equal(t, result.Pass, sum.Verdict, sum.Text())
	} else {
		require.Equal(t, result.Violation, sum.Verdict, sum.Text())
		require.Contains(t, reasons[c.fails], c.says, sum.Text())
		require.Contains(t, sum.Reasons[0], c.first, sum.Text())
	}
	require.Equal(t, c.recovery != "", result.RecoveryText(&sum) != "", sum.Text())
	if c.recovery != "" { // the disaster is an outage, and the verdict covers any other
		require.Regexp(t, c.recovery, result.RecoveryText(&sum))
		require.True(t, c.fails != "" || len(sum.Warnings) == 0, sum.Text())
		return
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
