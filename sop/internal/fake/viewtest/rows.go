package viewtest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/view"
)

// A Row checks one row of a table, as a subtest.
type Row[T any] = func(situation string, site *Site, want T)

func runRows[S, T any](t *testing.T, check func(*testing.T, S, T)) func(string, S, T) {
	return func(situation string, given S, want T) {
		t.Helper()
		t.Run(situation, func(t *testing.T) { check(t, given, want) })
	}
}

// RowsOf is Rows for code that reads something other than a View.
func RowsOf[S, T any](t *testing.T, decide func(S) T) func(situation string, given S, want T) {
	return runRows(t, func(t *testing.T, given S, want T) { require.Equal(t, want, decide(given)) })
}

// Rows begins a table of what decide returns.
func Rows[T any](t *testing.T, decide func(view.View) T) Row[T] {
	return RowsOf(t, func(s *Site) T { return decide(s.View()) })
}

// RowsOn is Rows for a decision about the member on one host.
func RowsOn[T any](t *testing.T, host string, decide func(view.View, view.MemberState) T) Row[T] {
	return Rows(t, func(v view.View) T { return decide(v, view.MemberStateOn(v, host)) })
}

// ErrorRows is Rows for a condition. A row wants a part of the error, or "" for none.
func ErrorRows(t *testing.T, holds func(view.View) error) Row[string] {
	return runRows(t, func(t *testing.T, s *Site, part string) { RequireError(t, part, holds(s.View())) })
}

// RequireError requires an error that contains part, or none if part is empty.
func RequireError(t *testing.T, part string, err error) {
	t.Helper()
	if part == "" {
		require.NoError(t, err)
		return
	}
	require.ErrorContains(t, err, part)
}
