package view_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/view"
)

func TestDeriveComputesAgainForAChangedCopy(t *testing.T) {
	calls := 0
	count := func(view.View) *int {
		calls++
		return new(calls)
	}
	v := view.View{Hosts: []view.HostView{{Name: "a"}}, Derived: new(view.Derivations)}
	require.Equal(t, 1, *view.Derive(v, count))
	require.Equal(t, 1, *view.Derive(view.WithPausedScopes(v, []view.PausedScope{{}}), count))
	assumed := v
	assumed.Admin.Restoring = &view.Restoring{}
	require.Equal(t, 2, *view.Derive(assumed, count))
	require.Equal(t, 1, *view.Derive(v, count))
}
