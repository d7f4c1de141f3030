package targets_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

func TestImportIntoAnotherModule(t *testing.T) {
	testenv.Slow(t)
	dir := compileInAnotherModule(t)
	env := append(os.Environ(), "XDG_CACHE_HOME="+dir, "INVENTORY=")
	run := func(status int, line string) (stdout, stderr string) {
		t.Helper()
		var out, errs strings.Builder
		cmd := exec.Command("./ops", strings.Fields(line)...)
		cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, env, &out, &errs
		err := cmd.Run()
		require.Equal(t, status, cmd.ProcessState.ExitCode(), "%s: %v\n%s%s", line, err, &out, &errs)
		return out.String(), errs.String()
	}

	out, _ := run(0, "status")
	require.Equal(t, "my own status\n", out)
	for line, want := range map[string]string{
		"etcd:createCluster -clean false":        "write -clean=false",
		"create -clean false":                    "write -clean=false",
		"etcd:removeMember 10.10.10.10 plan":     "did you mean -plan?",
		"etcd:addMember 10.10.10.13 -waive=disk": "requires -reason",
	} {
		_, errs := run(2, line)
		require.Contains(t, errs, want, line)
	}

	inventory, _ := run(0, "etcd:lab:up")
	t.Cleanup(func() { run(0, "etcd:lab:down") })
	env = append(env, "INVENTORY="+strings.TrimSpace(inventory))
	out, _ = run(0, "status etcd:createCluster -plan")
	require.Contains(t, out, " ./ops etcd:createCluster -expect=")
	run(0, "etcd:createCluster")
	out, _ = run(0, "backup etcd.db")
	require.Contains(t, out, "saved etcd.db")
	require.FileExists(t, filepath.Join(dir, "etcd.db"))
	run(3, "etcd:destroyCluster -safeguard")
}

// compileInAnotherModule returns the directory of a module that requires this one, with
// testdata/magefile.go compiled to the program ops.
func compileInAnotherModule(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	for _, from := range []string{"../../go.mod", "../../go.sum", "testdata/magefile.go"} {
		content, err := os.ReadFile(from)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, filepath.Base(from)), content, 0o600))
	}
	const module = "github.com/etcdrill/etcdrill"
	for _, args := range [][]string{
		{"mod", "edit", "-module=example.com/ops", "-require=" + module + "@v0.0.0", "-replace=" + module + "=" + root},
		{"tool", "mage", "-ldflags=-s -w", "-compile", "ops"},
	} {
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "go %v\n%s", args, out)
	}
	return dir
}
