package cli

import (
	"context"
	"io"
	"os"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
)

// TestMain answers the probe for namespaces, for which lab:up starts this binary again. That would otherwise run all tests.
func TestMain(m *testing.M) {
	runHelper()
	os.Exit(m.Run())
}

// Advice appends flags to the user's command, so that command must be in canonical form.
func TestAdviceRepeatsAnySpellingInCanonicalForm(t *testing.T) {
	s := programFor(t, "remove-member --dry-run --reason CHG-7 --not-after 17:00 -- h").session(t)
	require.True(t, strings.HasSuffix(s.command, " etcdrill removeMember h -reason=CHG-7"), s.command)
}

func TestExitStatusOfAPanicAndOfATimeout(t *testing.T) {
	t.Cleanup(func() { delete(handlers, "panics"); delete(handlers, "waits") })
	handlers["panics"] = func(Program, context.Context, command.Call) error { panic("a bug") }
	handlers["waits"] = func(_ Program, ctx context.Context, _ command.Call) error {
		<-ctx.Done()
		return exit(output.ExitInterrupted, ctx.Err())
	}
	p := Program{Stderr: io.Discard}
	for _, target := range []string{"panics", "waits"} {
		require.Equal(t, output.ExitFailed, p.runAll(command.Request{Calls: []command.Call{{Target: target}}, Timeout: time.Millisecond}), target)
	}
}

func TestVerdictOfARehearsalIsNotRepeated(t *testing.T) {
	t.Cleanup(func() { delete(handlers, "rehearses") })
	row := func(verdict result.Verdict, err error, wantStatus int, want string) {
		handlers["rehearses"] = func(_ Program, ctx context.Context, _ command.Call) error { return rehearsed(ctx, verdict, err) }
		var stderr strings.Builder
		status := Program{Stderr: &stderr}.runAll(command.Request{Calls: []command.Call{{Target: "rehearses"}}})
		require.Equal(t, wantStatus, status)
		require.Equal(t, want, stderr.String())
	}
	row(result.Pass, nil, output.ExitOK, "")
	row(result.Violation, nil, output.ExitFailed, "")
	row(result.Unknown, nil, output.ExitUndecided, "")
	row(result.Infra, io.EOF, output.ExitInfrastructure, "Error: the verdict is infra: EOF\n")
}

func TestVersionOf(t *testing.T) {
	ours := debug.Module{Path: "github.com/etcdrill/etcdrill", Version: "v1.2.3"}
	theirs := debug.Module{Path: "example.com/ops", Version: "v9.0.0"}
	require.Equal(t, "v1.2.3", versionOf(&debug.BuildInfo{Main: ours}))
	require.Equal(t, "v1.2.3", versionOf(&debug.BuildInfo{Main: theirs, Deps: []*debug.Module{&ours}}))
	require.Equal(t, "devel", versionOf(&debug.BuildInfo{Main: theirs}))
}

func TestImportedCallsAreCheckedBeforeTheyRun(t *testing.T) {
	c := command.Call{Target: "createCluster", Flags: map[string]string{"clean": "true"}}
	for _, line := range []string{"createCluster -clean false", "build etcd:createcluster -clean false", "alias -clean false", "createCluster -clean plan"} {
		_, err := checkTyped(c, strings.Fields(line))
		require.ErrorIs(t, err, command.ErrUsage, line)
	}
	called, err := checkTyped(c, strings.Fields("build etcd:createCluster -clean"))
	require.NoError(t, err)
	require.True(t, strings.HasSuffix(called, " etcd:"), called)
}
