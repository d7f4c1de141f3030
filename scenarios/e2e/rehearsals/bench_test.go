package rehearsals

import (
	"bytes"
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/runs/bench"
)

var (
	benchOnly  = flag.String("benchonly", "LabUp,LabThroughput", "benchmarks that TestBench runs, comma separated")
	benchCount = flag.Int("benchcount", 1, "how often TestBench runs each")
)

// TestBench checks the format of the output lines, not the measured values.
func TestBench(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	var out bytes.Buffer
	err := bench.Bench(t.Context(), bench.BenchSpec{
		Executable: labtest.Program(t), Root: t.TempDir(), Out: labtest.OutputDir(t), Seed: 1,
		Count: *benchCount, Only: strings.Split(*benchOnly, ","), Report: os.Stderr,
	}, &out)
	t.Log("\n" + out.String())
	require.NoError(t, err)
	line := regexp.MustCompile(`^Benchmark[A-Z]\w*-\d+\t\d+\t\d+ ns/op(\t-?[\d.]+ [\w/-]+)*$`)
	n := 0
	for text := range strings.Lines(out.String()) {
		if strings.HasPrefix(text, "Benchmark") {
			require.Regexp(t, line, strings.TrimSuffix(text, "\n"))
			n++
		}
	}
	require.GreaterOrEqual(t, n, *benchCount*len(strings.Split(*benchOnly, ",")))
}
