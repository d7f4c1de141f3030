package view

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDeriveComputesAgainForAChangedCopy(t *testing.T) {
	calls := 0
	count := func(View) *int {
		calls++
		return new(calls)
	}
	v := View{Hosts: []HostView{{Name: "a"}}, Derived: new(Derivations)}
	require.Equal(t, 1, *Derive(v, count))
	require.Equal(t, 1, *Derive(WithPausedScopes(v, []PausedScope{{}}), count))
	assumed := v
	assumed.Admin.Restoring = &Restoring{}
	require.Equal(t, 2, *Derive(assumed, count))
	require.Equal(t, 1, *Derive(v, count))
}
