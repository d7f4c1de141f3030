package targets_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/repository"
)

const setupPage = "docs/operating/mage.md"

// filesOf returns the Go files that a page shows, by the names in their first lines.
func filesOf(t *testing.T, page string) map[string]string {
	files := map[string]string{}
	for _, block := range blocksOf(t, page, "go") {
		comment, content, _ := strings.Cut(block, "\n")
		files[strings.Fields(comment)[1]] = strings.TrimLeft(content, "\n")
	}
	return files
}

func TestTutorialHasTheRecommendedSetUp(t *testing.T) {
	files := filesOf(t, setupPage)
	for _, name := range []string{"magefile.go", "generate/main.go"} {
		require.Equal(t, files[name], repository.ReadFile(t, teamDir+"/"+name))
	}
}

func TestRecommendedSetUp(t *testing.T) {
	w := newEmptyWalkthrough(t)
	for name, content := range filesOf(t, setupPage) {
		require.NoError(t, os.MkdirAll(filepath.Join(w.dir, filepath.Dir(name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(w.dir, name), []byte(content), 0o600))
	}
	copyFile(t, "testdata/calls_several.go", w.dir)
	t.Cleanup(func() { w.run(t, 0, "mage lab:down") })
	w.run(t, 0, `ln -s "$(dirname "$(mage lab:up)")" lab; mage createCluster -i lab/*.yml`)
	for _, row := range []struct {
		line   string
		status int
		prints string
	}{
		{"mage -l", 0, `(?s)\n  addMember .*\n  grow `},
		{"mage help", 0, `Your own procedures +maintain\n`},
		{"mage help spare", 0, "Safeguard spare"},
		{"mage diff", 2, "use apply -plan"},
		{"mage maintain -plan -i lab/*.yml", 0, "-expect="},
		{"mage add-member --dry-run --sudo 10.10.10.13 -i lab/*.yml", 0, `INVENTORY=lab/\S+ mage addMember 10.10.10.13 -expect=`},
		{"export INVENTORY=$(ls lab/*.yml); mage grow 10.10.10.13 -plan", 0, ` mage addMember 10.10.10.13 -reason=`},
		{"mage backup 10.10.10.13 -plan", 2, "snapshot was not run"},
		{"mage backup 10.10.10.13 -i other.yml", 2, "status was not run"},
		{"test ! -e before.db; mage backup 10.10.10.13 -expect=0123456789ab", 2, "addMember was not run"},
		{"mage status", 0, "3 of 3 voters"},
		{"rm before.db*; mage backup 10.10.10.13 2>&1 | grep -c 'etcdrill has no command' || mage status", 0, `^0\n(?s:.*)4 of 4 voters`},
	} {
		require.Regexp(t, row.prints, w.run(t, row.status, row.line))
	}
}
