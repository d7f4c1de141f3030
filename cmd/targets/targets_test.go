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
	t.Parallel()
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
		"backup etcd.db -plan":                   "Mage does not pass -plan",
		"etcd:snapshot list":                     `no command "snapshot list"`,
		"etcd:switchover":                        "use moveLeader",
	} {
		_, errs := run(2, line)
		require.Contains(t, errs, want, line)
	}

	for line, want := range map[string]string{
		"etcd:status --help":       "./ops etcd:status -check -json",
		"etcd:help spare":          "Safeguard spare",
		"etcd:scenario:list smoke": "smoke",
	} {
		out, _ := run(0, line)
		require.Contains(t, out, want, line)
	}

	inventory, _ := run(0, "etcd:lab:up")
	t.Cleanup(func() { run(0, "etcd:lab:down") })
	out, _ = run(0, "etcd:createCluster --plan -sudo -i "+inventory)
	require.Contains(t, out, "INVENTORY="+strings.TrimSpace(inventory)+" ./ops etcd:createCluster -expect=")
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
	dir := newModule(t)
	copyFile(t, "testdata/magefile.go", dir)
	runGo(t, dir, "tool", "mage", "-ldflags=-s -w", "-compile", "ops")
	return dir
}

// newModule returns the directory of a module that requires this one. It has our requirements, as after
// go mod tidy, so that nothing is downloaded.
func newModule(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	copyFile(t, "../../go.mod", dir)
	copyFile(t, "../../go.sum", dir)
	const module = "github.com/etcdrill/etcdrill"
	runGo(t, dir, "mod", "edit", "-module=example.com/team", "-require="+module+"@v0.0.0", "-replace="+module+"="+root)
	return dir
}

func copyFile(t *testing.T, from, dir string) {
	t.Helper()
	content, err := os.ReadFile(from)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, filepath.Base(from)), content, 0o600))
}

func runGo(t *testing.T, dir string, args ...string) string {
	t.Helper()
	var errs strings.Builder
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	cmd.Stderr = &errs
	out, err := cmd.Output()
	require.NoError(t, err, "go %v\n%s%s", args, out, &errs)
	return strings.TrimSpace(string(out))
}
