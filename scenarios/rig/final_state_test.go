package rig

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDiffer(t *testing.T) {
	want := map[string]string{"a": "1", "b": "2", "c": "3"}
	require.Empty(t, DiffRemains(want, want))
	require.Empty(t, DiffRemains(map[string]string{"admin:/files/pki/ca/retired-20261222T140000Z/ca.crt": "-rw-r--r--"}, map[string]string{"admin:/files/pki/ca/retired-20261222T140207Z/ca.crt": "-rw-r--r--"}))
	require.Equal(t, []string{`a is "9"; an uninterrupted run leaves "1"`, `b is missing; an uninterrupted run leaves "2"`, `d was left over: "4"`}, DiffRemains(want, map[string]string{"a": "9", "c": "3", "d": "4"}))
}
