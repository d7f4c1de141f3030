package testjson

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

const sample = `package sample

import (
	"os"
	"testing"
)

func TestPasses(t *testing.T)  { t.Log("a detail") }
func TestSkipped(t *testing.T) { t.Skip("needs Docker") }
func TestSilent(t *testing.T)  { t.Run("part", func(t *testing.T) { t.SkipNow() }) }
func TestPartly(t *testing.T)  { t.Log("NOT TESTED: the second half") }
func TestFails(t *testing.T)   { t.Error("wrong result") }
func TestExits(t *testing.T)   { t.Log("last words"); os.Exit(3) }
`

func TestPackageIsPrintedWhileOthersRun(t *testing.T) {
	events, goTest := io.Pipe()
	printed, out := io.Pipe()
	go func() { out.CloseWithError(SummarizeBriefly(events, out)) }()
	_, err := io.WriteString(goTest, `{"Action":"start","Package":"long"}
{"Action":"skip","Package":"short","Test":"TestSlow"}
{"Action":"pass","Package":"short","Test":"TestQuick"}
{"Action":"pass","Package":"short","Elapsed":1}
`)
	require.NoError(t, err)
	lines := bufio.NewScanner(printed)
	require.True(t, lines.Scan())
	require.Equal(t, "ok  \tshort\t1.0s", lines.Text())

	require.NoError(t, goTest.Close())
	require.True(t, lines.Scan())
	require.Equal(t, "tests: 1 passed", lines.Text())
	require.False(t, lines.Scan(), lines.Text())
	require.NoError(t, lines.Err())
}

func TestSummaryOfARealRun(t *testing.T) {
	testenv.Slow(t)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module sample\n"), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "sample_test.go"), []byte(sample), 0o644))
	run := func(pattern string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "go", "test", "-json", "-vet=off", "-run", pattern)
		cmd.Dir = dir
		events, _ := cmd.Output() // Summarize must find the failures
		var out strings.Builder
		err := Summarize(strings.NewReader(string(events)), &out)
		return out.String(), err
	}

	out, err := run("Passes|Skipped|Silent|Partly")
	require.NoError(t, err)
	require.Contains(t, out, "NOT TESTED: sample TestSkipped: needs Docker\n")
	require.Contains(t, out, "NOT TESTED: sample TestSilent/part: skipped\n")
	require.Contains(t, out, "NOT TESTED: sample TestPartly: the second half\n")
	require.Contains(t, out, "ok  \tsample")
	require.NotContains(t, out, "a detail")

	out, err = run("Passes|Fails|Exits")
	require.Error(t, err)
	require.Contains(t, out, "wrong result")
	require.Contains(t, out, "last words")

	_, err = run("Skipped")
	require.ErrorContains(t, err, "no test has passed")
}
