package procedure_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
)

func TestGitTakesNoKeyThatCreateClusterHasMade(t *testing.T) {
	testenv.NeedPrograms(t, "git")
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Must(g.Create())
		add := exec.Command("sh", "-c", "git init -q && git add -A && git ls-files")
		add.Dir, add.Env = g.Dir, []string{"PATH=" + os.Getenv("PATH")}
		added, err := add.CombinedOutput()
		require.NoError(t, err, "%s", added)
		require.FileExists(t, filepath.Join(g.Dir, "files/pki/ca/ca.key"))
		require.Contains(t, string(added), "pigsty.yml")
		require.NotContains(t, string(added), ".key")
	})
}
