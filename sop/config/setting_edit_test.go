package config

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSetKey(t *testing.T) {
	for _, c := range []struct{ before, path, value, after string }{
		{"a: 1 # why\nb: 2\n", "a", "5", "a: 5 # why\nb: 2\n"},
		{"a: 1", "b", "2", "a: 1\nb: 2\n"},
		{"a: 1\r\n", "s.b", "2", "a: 1\r\ns:\r\n  b: 2\r\n"},
		{"s: # certs\n    a: 1\n\n# next\nb: 2\n", "s.c", "true", "s: # certs\n    a: 1\n    c: true\n\n# next\nb: 2\n"},
		{"s:\nb: 2\n", "s.c", "1", "b: 2\ns:\n  c: 1\n"},
		{"l:\n- x\n- y\n# next\nb: 2\n", "l", `["z"]`, "# next\nb: 2\nl: [\"z\"]\n"},
		{"a: 1\nb: 2\na: 3\n", "a", "", "b: 2\n"},
		{"s: {a: 1}\n", "s.a", "2", "s: {a: 2}\n"},
		{"a: 1\n", "b", "", "a: 1\n"},
	} {
		got, err := SetKey([]byte(c.before), strings.Split(c.path, "."), c.value)
		require.NoError(t, err, c.before)
		require.Equal(t, c.after, string(got))
	}
	for _, before := range []string{"s: {a: 1}\n", "t: &x\n  b: 1\ns: *x\n", "s: &x\n  a: 1\nt: *x\n", "s: ["} {
		_, err := SetKey([]byte(before), []string{"s", "b"}, "2")
		require.Error(t, err, before)
	}
}

func TestSetVariable(t *testing.T) {
	const before = "# A=0\nA=1\nB=2\nA=3"
	require.Equal(t, "# A=0\nA=\"x \\$y\"\nB=2\n", string(SetVariable([]byte(before), "A", "x $y")))
	require.Equal(t, "# A=0\nB=2\n", string(SetVariable([]byte(before), "A", "")))
	require.Equal(t, before+"\nC=\"1\"\n", string(SetVariable([]byte(before), "C", "1")))
}
