package viewtest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// Rows returns the function that checks one row of a table: what decide returns for a site.
func Rows[T any](t *testing.T, decide func(view.View) T) func(name string, site *Site, want T) {
	return func(name string, site *Site, want T) {
		t.Helper()
		t.Run(name, func(t *testing.T) {
			t.Helper()
			require.Equal(t, want, decide(site.View()))
		})
	}
}

// RowsOn is Rows for a decision about the member on one host.
func RowsOn[T any](t *testing.T, host string, decide func(view.View, view.MemberState) T) func(string, *Site, T) {
	return Rows(t, func(v view.View) T { return decide(v, view.MemberStateOn(v, host)) })
}
