package testenv

import (
	"flag"
	"fmt"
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
