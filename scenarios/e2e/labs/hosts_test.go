package labs

import (
	"cmp"
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/result"
)

// A hostCase is a scenario for a function of testdata/labs/runbooks.sh.
type hostCase struct {
	name, script, rest string
	// The verdicts on the embedded lab of root, and on that of another user.
	root, plain result.Verdict
	says        string // a part of root's reasons
}

func hostCases() []hostCase {
	const pass, violation, unknown = result.Pass, result.Violation, result.Unknown
	return []hostCase{
		{"defrag-as-root", "defrag_as_root FOLLOWER", "", violation, unknown, "etcd.service failed"},
		{"defrag-and-chown", "defrag_and_chown FOLLOWER", "", pass, pass, ""},
		{"data-copied", "copy_data FOLLOWER", "", pass, unknown, ""},
		{"config-closed", "close_config FOLLOWER", "", violation, unknown, "permission denied"},
		{"data-in-memory", "data_in_memory FOLLOWER", "", violation, violation, "/run/etcd, which a reboot clears"},
		{"ca-in-memory", "ca_in_memory FOLLOWER", "", violation, violation, "/run/ca.crt"},
		{"reboot-one", "reboot_one FOLLOWER", "", pass, pass, ""},
		{"reboot-two", "reboot_two 10.10.10.10 10.10.10.11", "", violation, violation, "quorum"},
		{"everyday-commands", "everyday_commands FOLLOWER", "", pass, pass, ""},
		{"user-added", "add_user FOLLOWER", "", pass, unknown, ""},
		{"old-tools", "old_tools FOLLOWER", "layout: kubespray\netcd: 3.5.16", pass, pass, ""},
		{"missing-tool", "missing_tool FOLLOWER", "layout: autobase", violation, violation, "etcdutl: command not found"},
		{"write-in-usr", "write_in_usr FOLLOWER", "", unknown, unknown, "Read-only file system"},
		{"failing-directive", "failing_directive FOLLOWER", "", unknown, unknown, "ExecStartPre="},
	}
}

// writeHostCases returns a new directory with the scenario files.
func writeHostCases(t *testing.T, cases []hostCase) string {
	dir, err := os.MkdirTemp("", "hosts") // sockets need a short path
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/labs")))
	for _, c := range cases {
		require.NoError(t, os.WriteFile(filepath.Join(dir, c.name+".yml"), []byte("script: ./runbooks.sh "+c.script+"\n"+c.rest), 0o644))
	}
	return dir
}

// With real owners, the embedded lab gives the right verdicts, and the container lab agrees. The test
// runs many labs at once, so it runs alone.
func TestEmbeddedHostsAreFaithful(t *testing.T) {
	testenv.Slow(t)
	labtest.NeedRootLab(t)
	embedded := labtest.RunEmbedded(t, writeHostCases(t, hostCases()))
	for _, c := range hostCases() {
		t.Run(c.name, func(t *testing.T) {
			sum := embedded[c.name]
			require.Equal(t, c.root, sum.Verdict, sum.Text())
			require.Contains(t, strings.Join(sum.Reasons, "\n"), c.says)
		})
	}
	t.Run("container", func(t *testing.T) {
		decided := slices.DeleteFunc(hostCases(), func(c hostCase) bool { return c.root == result.Unknown })
		container := labtest.RunOnTwoContainerLabs(t, writeHostCases(t, decided))
		labtest.RequireLabsAgree(t, embedded, container, 2)
	})
}

// Without real owners, it gives the right verdicts or unknown. The test runs many labs at once, so it
// runs alone.
func TestEmbeddedHostsOfAPlainUser(t *testing.T) {
	testenv.Slow(t)
	labtest.NeedRootLab(t)
	// That user has no etcd of another version.
	cases := slices.DeleteFunc(hostCases(), func(c hostCase) bool { return strings.Contains(c.rest, "etcd:") })
	sums := runAsPlainUser(t, writeHostCases(t, cases))
	require.Len(t, sums, len(cases))
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) { require.Equal(t, c.plain, sums[c.name].Verdict, sums[c.name].Text()) })
	}
}

func runAsPlainUser(t *testing.T, dir string) map[string]*result.Summary {
	const nobody = 65534
	binary, err := os.ReadFile(labtest.Program(t))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "etcdrill"), binary, 0o755))
	require.NoError(t, os.Chown(dir, nobody, nobody))
	cmd := exec.CommandContext(t.Context(), filepath.Join(dir, "etcdrill"), "scenario:run", ".", "-lab=embedded", "-seed=1")
	cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, "PATH=/usr/bin:/bin"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	said, err := cmd.CombinedOutput() // it fails for the cases that do not pass
	t.Logf("%v\n%s", err, said)
	if strings.Contains(string(said), "may not create the namespaces") {
		t.Skip("NOT TESTED: a plain user may not create namespaces here")
	}
	return readRuns(t, filepath.Join(dir, ".etcdrill/runs"))
}

// readRuns returns the last summary of each scenario file in a directory of runs.
func readRuns(t *testing.T, dir string) map[string]*result.Summary {
	sums := map[string]*result.Summary{}
	require.NoError(t, filepath.WalkDir(dir, func(file string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Base(file) != "summary.json" {
			return err
		}
		var sum result.Summary
		text, err := os.ReadFile(file)
		if err := cmp.Or(err, json.Unmarshal(text, &sum)); err != nil {
			return err
		}
		sums[strings.TrimPrefix(sum.Name, "scenario ")] = &sum
		return nil
	}))
	return sums
}

func TestComparisonOfLabs(t *testing.T) {
	pass, violation := &result.Summary{Verdict: result.Pass}, &result.Summary{Verdict: result.Violation}
	unknown := &result.Summary{Verdict: result.Unknown}
	warned := &result.Summary{Verdict: result.Pass, Warnings: []result.Finding{{Checker: "keys-kept"}}}
	require.True(t, labtest.LabsAgree(pass, pass))
	require.False(t, labtest.LabsAgree(unknown, violation))
	require.False(t, labtest.LabsAgree(unknown, unknown))
	require.False(t, labtest.LabsAgree(pass, violation))
	require.False(t, labtest.LabsAgree(violation, pass))
	require.False(t, labtest.LabsAgree(pass, unknown))
	require.False(t, labtest.LabsAgree(pass, warned))
}
