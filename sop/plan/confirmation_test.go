package plan_test

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
)

func TestAgreement(t *testing.T) {
	c := plan.Consent{Verb: "delete", Code: "1f", Shown: advice.NewNotes("keys: 7", "leased: \x1b[2J")}
	var shown strings.Builder
	require.NoError(t, plan.Agreement{Given: "1f", Out: &shown}.Ask(t.Context(), c))
	require.Equal(t, "This will delete:\n  keys: 7\n  leased: \\x1b[2J\n", shown.String())
	require.NoError(t, plan.Agreement{In: strings.NewReader(" 1f \n"), Out: io.Discard}.Ask(t.Context(), c))

	for name, a := range map[string]plan.Agreement{
		"no terminal":           {},
		"wrong code":            {Given: "etcd"},
		"wrong code, terminal":  {Given: "etcd", In: strings.NewReader("1f\n")},
		"typed the name":        {In: strings.NewReader("etcd\n")},
		"typed yes":             {In: strings.NewReader("yes\n")},
		"typed nothing":         {In: strings.NewReader("\n")},
		"closed the terminal":   {In: strings.NewReader("")},
		"terminal is not there": {In: iotest.ErrReader(fake.ErrAny)},
	} {
		a.Out = io.Discard
		err := a.Ask(t.Context(), c)
		require.ErrorIs(t, err, plan.ErrRefused, name)
		require.Equal(t, 3, output.ExitStatus(err, false), name)
	}
	// An empty code never gives consent.
	require.ErrorIs(t, plan.Agreement{Out: io.Discard}.Ask(t.Context(), plan.Consent{}), plan.ErrRefused)
	require.ErrorIs(t, plan.Agreement{In: strings.NewReader("\n"), Out: io.Discard}.Ask(t.Context(), plan.Consent{}), plan.ErrRefused)

	r, w := io.Pipe()
	defer w.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, plan.Agreement{In: r, Out: io.Discard}.Ask(ctx, c), context.Canceled)
	require.ErrorIs(t, plan.Agreement{Given: "1f", Out: fake.BrokenPipe{}}.Ask(t.Context(), c), plan.ErrInterrupted)
}
