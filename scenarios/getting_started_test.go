package scenarios_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios"
)

// TestGettingStarted runs the sh blocks of the page in one shell, as a reader would.
func TestGettingStarted(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	scenarios.NeedNamespaces(t)
	var script strings.Builder
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(readFile(t, "docs/lab/getting-started.md"), -1) {
		script.WriteString(block[1])
	}
	_, run := readersShell(t)
	out, err := run(script.String())
	require.NoError(t, err, out)
	for _, promised := range []string{"\nLAB ", "\nexit status 3\n", "\ngreeting\nhello\n", "report.html"} {
		require.Contains(t, out, promised)
	}
	require.Regexp(t, `(?m)^ +\S.*startMember 10\.10\.10\.11$`, out, "status prints the repair command")
}

// readersShell returns an empty home directory, and a function that runs a script there with etcdrill
// on its PATH. The script's lab is removed when the test ends.
func readersShell(t *testing.T) (home string, run func(script string) (string, error)) {
	testenv.NeedPrograms(t, "bash")
	home, err := os.MkdirTemp("", "start") // paths of sockets must be short
	require.NoError(t, err)
	env := []string{"HOME=" + home, "PATH=" + filepath.Dir(executable(t)) + string(os.PathListSeparator) + os.Getenv("PATH")}
	run = func(script string) (string, error) {
		sh := exec.Command("bash", "-exc", script)
		sh.Dir, sh.Env = home, env
		out, err := sh.CombinedOutput()
		return string(out), err
	}
	t.Cleanup(func() {
		out, err := run("etcdrill lab:down") // a script that failed leaves its lab
		require.NoError(t, err, out)
		require.NoError(t, os.RemoveAll(home))
	})
	return home, run
}
