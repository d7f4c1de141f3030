package suite

import (
	"io/fs"
	"path"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/scenario/file"
	"github.com/etcdrill/etcdrill/scenarios/suites"
)

func TestFilesAreInTheFolderOfASuite(t *testing.T) {
	t.Parallel()
	paths, err := fs.Glob(suites.Files, "*/*")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, p := range paths {
		require.Contains(t, scenario.Suites(), path.Dir(p), "no other folder is read")
		content, err := suites.Files.ReadFile(p)
		require.NoError(t, err)
		all, err := file.ReadBuiltIn(p, content)
		require.NoError(t, err)
		for _, sc := range all {
			require.Contains(t, sc.Suites, path.Dir(p), sc.Name)
			require.True(t, sc.IsPortable, "%s lacks the key cluster", sc.Name)
			require.False(t, scenario.UsesShell(sc), "%s has no directory for a shell command", sc.Name)
		}
	}
}

func TestCallersGetCopies(t *testing.T) {
	Rows()[0].Suites[0] = "changed"
	require.NotEqual(t, "changed", Rows()[0].Suites[0])
}

// What scenario:list -yaml prints is the scenario that runs.
func TestPrintedScenariosAreReadAsTheyWere(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	all, err := All("", 0)
	require.NoError(t, err)
	all = slices.DeleteFunc(all, func(sc scenario.Scenario) bool { return sc.Name == scenario.WalkName })
	text, err := file.Text(all)
	require.NoError(t, err)
	read, err := file.ReadBuiltIn("all.yml", []byte(text))
	require.NoError(t, err)
	require.Len(t, read, len(all))
	for i := range all {
		require.Equal(t, withoutFunctions(all[i]), withoutFunctions(read[i]))
	}
}

func TestRandomWalksCanBePrinted(t *testing.T) {
	t.Parallel()
	for n := range 30 {
		drawn := WalkScenario(1, n)
		text, err := file.Text([]scenario.Scenario{drawn})
		require.NoError(t, err)
		read, err := file.ReadBuiltIn("walk.yml", []byte(text))
		require.NoError(t, err, text)
		require.Equal(t, scenario.Commands(drawn), scenario.Commands(read[0]))
		require.Len(t, read[0].Strikes, len(drawn.Strikes))
	}
}

// A comparableScenario has its faults as text, and only the names of its checks.
type comparableScenario struct {
	scenario.Scenario
	faults []string
}

func withoutFunctions(sc scenario.Scenario) comparableScenario {
	c := comparableScenario{Scenario: sc}
	c.Strikes = slices.Clone(sc.Strikes)
	for i, k := range c.Strikes {
		c.faults = append(c.faults, k.Fault.Source())
		c.Strikes[i].Fault = nil
	}
	c.Inspections = nil
	c.Sweep = nil // a file has only the run that is not killed
	c.Scenario.IsPortable = true
	return c
}
