package testenv

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// A recorder is a test that only notes how it ended.
type recorder struct {
	testing.TB
	outcome string
}

func (r *recorder) Skip(args ...any)                  { r.end("skip: %s", args...) }
func (r *recorder) Skipf(format string, args ...any)  { r.end("skip: "+format, args...) }
func (r *recorder) Fatalf(format string, args ...any) { r.end("fail: "+format, args...) }

func (r *recorder) end(format string, args ...any) {
	r.outcome = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func outcome(t *testing.T, test func(testing.TB)) string {
	r := &recorder{TB: t, outcome: "ran"}
	done := make(chan struct{})
	go func() {
		defer close(done)
		test(r)
	}()
	<-done
	return r.outcome
}

func TestNeedPrograms(t *testing.T) {
	present := func(t testing.TB) { NeedPrograms(t, "sh") }
	absent := func(t testing.TB) { NeedPrograms(t, "sh", "no-such-program") }
	t.Setenv("TESTENV_STRICT", "")
	require.Equal(t, "ran", outcome(t, present))
	require.Equal(t, "skip: NOT TESTED: no-such-program is not installed", outcome(t, absent))
	t.Setenv("TESTENV_STRICT", "1")
	require.Equal(t, "ran", outcome(t, present))
	require.Regexp(t, "^fail: NOT TESTED.*no-such-program", outcome(t, absent))
}

func TestSlow(t *testing.T) {
	set := func(name, value string) {
		old := flag.Lookup(name).Value.String()
		t.Cleanup(func() { require.NoError(t, flag.Set(name, old)) })
		require.NoError(t, flag.Set(name, value))
	}
	set("test.run", "")
	set("test.short", "false")
	require.Equal(t, "ran", outcome(t, Slow))
	set("test.short", "true")
	require.Regexp(t, "^skip: NOT TESTED", outcome(t, Slow))
	set("test.run", "TestSlow")
	require.Equal(t, "ran", outcome(t, Slow))
}

// TestStarvedSample is what TestStarvedTestRunsAgainAlone runs. Its lab is starved as the environment says.
func TestStarvedSample(t *testing.T) {
	t.Run("lab/page", func(t *testing.T) {
		if os.Getenv("TESTENV_ALONE") != "" {
			require.Equal(t, []string{"a check"}, Undecided())
		}
		if os.Getenv("SAMPLE_IS_STARVED") != "" {
			Starved(t, "a check")
		}
	})
	t.Run("other", func(t *testing.T) {
		require.Empty(t, os.Getenv("TESTENV_ALONE"), "only the starved test runs again")
	})
}

func TestStarvedTestRunsAgainAlone(t *testing.T) {
	Slow(t)
	NeedPrograms(t, "bash")
	log := filepath.Join(t.TempDir(), "log")
	run := func(script string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "bash", "-c", script, "bash", log)
		cmd.Dir = "../.."
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	out, err := run(`SAMPLE_IS_STARVED=1 go test -json -vet=off -count=1 ./internal/testenv -run StarvedSample |
		go run ./cmd/internal/testreport >"$1"`)
	require.NoError(t, err, out)

	out, err = run(`.ci/starved "$1"`)
	require.NoError(t, err, out)
	require.Contains(t, out, "again, alone: internal/testenv TestStarvedSample/lab/page\nok ")

	out, err = run(`SAMPLE_IS_STARVED=1 .ci/starved "$1"`)
	require.Error(t, err, out)
	require.Contains(t, out, "although the test ran alone: a check")
}
