package repository

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// ciRun returns a call of .ci/run in a new repository that has some parts, and installs nothing.
func ciRun(t *testing.T, parts string, args ...string) *exec.Cmd {
	testenv.NeedPrograms(t, "bash", "git")
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, ".ci"), 0o755))
	for name, content := range map[string]string{
		".ci/run":   ReadFile(t, ".ci/run"),
		".ci/step":  ReadFile(t, ".ci/step"),
		".ci/parts": parts,
		".ci/setup": "git init -q && git -c user.name=ci -c user.email=ci@example.com commit -q --allow-empty -m start\n",
		"waits":     "echo waiting; exec sleep 600\n",
		"skips":     "exit 77\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	// Another process makes the copies that run, because a parallel test's child may have inherited our open files.
	const run = `for f in .ci/*; do cp $f copy; chmod +x copy; mv copy $f; done; exec .ci/run "$@"`
	cmd := exec.CommandContext(t.Context(), "bash", append([]string{"-c", run, "bash"}, args...)...)
	cmd.Dir = dir
	return cmd
}

func TestRunOfParts(t *testing.T) {
	const parts = "gate run echo first # a comment\ngate run sh skips\n one\trun false\none run echo last\ntwo run touch new\n"
	for name, c := range map[string]struct {
		args   []string
		status int
		prints string
	}{
		"the gate names the other parts":       {nil, 0, `passed  run echo first\n.* skipped  run sh skips\n.*\nParts that did not run: one two\n`},
		"a failure does not hide a later step": {[]string{"one"}, 1, `FAILED  run false\n.* passed  run echo last\n`},
		"a step leaves a file":                 {[]string{"two"}, 1, `the tree is not as it was`},
		"full leaves nothing out":              {[]string{"full"}, 1, `Parts that did not run: none`},
		"two parts in one word":                {[]string{"one two"}, 2, `there is no part 'one two'`},
		"full beside another word":             {[]string{"full", "one"}, 2, `give full alone`},
		"help":                                 {[]string{"--help"}, 0, `\.ci/run PART`},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := ciRun(t, parts, c.args...)
			out, _ := cmd.CombinedOutput() // the status is compared
			require.Equal(t, c.status, cmd.ProcessState.ExitCode(), "%s", out)
			require.Regexp(t, c.prints, string(out))
		})
	}
}

func TestCtrlCEndsTheRun(t *testing.T) {
	cmd := ciRun(t, "gate run sh waits\ngate run echo next\n")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	lines := bufio.NewScanner(out)
	require.True(t, lines.Scan())
	require.Equal(t, "waiting", lines.Text())

	require.NoError(t, syscall.Kill(-cmd.Process.Pid, syscall.SIGINT))
	require.False(t, lines.Scan(), lines.Text())
	require.Error(t, cmd.Wait())
	require.Equal(t, 130, cmd.ProcessState.ExitCode())
}
