package cli

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

func TestVersionNamesTheCommitOfAClone(t *testing.T) {
	testenv.NeedPrograms(t, "git")
	t.Chdir(t.TempDir())
	git := func(args ...string) string {
		options := []string{"-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"}
		out, err := exec.Command("git", append(options, args...)...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	write := func(text string) { require.NoError(t, os.WriteFile("go.mod", []byte(text), 0o600)) }

	write("module " + modulePath + "\n")
	require.Empty(t, commitOfClone(t.Context()), "an unpacked archive has no commit")
	git("init")
	git("add", "go.mod")
	git("commit", "-m", "first")
	commit := git("rev-parse", "HEAD")[:12]
	require.Equal(t, "-"+commit, commitOfClone(t.Context()))
	write("module " + modulePath + "\n\ngo 1.27\n")
	require.Equal(t, "-"+commit+"+dirty", commitOfClone(t.Context()))
	write("module example.org/ops\n")
	require.Empty(t, commitOfClone(t.Context()), "the commit of a project that imports the targets")
}
