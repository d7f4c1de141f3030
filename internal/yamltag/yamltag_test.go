package yamltag_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/internal/yamltag"
)

func TestUnknownLines(t *testing.T) {
	for _, c := range []struct {
		name, content string
		want          []int
	}{
		{"a negated command", "checks:\n  - ls\n  - ! grep -q old\n", []int{3}},
		{"a negated command in quotes of its own", "script: ! './check'", []int{1}},
		{"without a space", "a: 1\nscript: !grep -q old", []int{2}},
		{"a password", "password: !Secret", []int{1}},
		{"nothing else", "a: !", []int{1}},
		{"before a block", "script: ! |\n  grep -q old\n", []int{1}},
		{"before a list", "a: ! [ -f old ]", []int{1}},
		{"before a key", "a: 1\n! b: 2", []int{2}},
		{"in a list on one line", "a: [größe, ! b, ! c]", []int{1}},
		{"after an anchor", "a: &check ! grep\nb: *check", []int{1}},
		{"before an anchor", "a: ! &check grep", []int{1}},
		{"in the long form", "a: !<!> grep", []int{1}},
		{"a tag of YAML that changes the value", "a: !!binary aGk=", []int{1}},
		{"several", "a: ! b\nc: d\ne: !f g", []int{1, 3}},
		{"with the line breaks of Windows", "a: b\r\nc: ! d\r\n", []int{2}},
		{"after a byte order mark", "\ufeffa: ! b", []int{1}},
		{"in UTF-16", "\xff\xfea\x00:\x00 \x00!\x00 \x00b\x00", []int{1}},
		{"in big-endian UTF-16", "\xfe\xff\x00a\x00:\x00 \x00!\x00 \x00b", []int{1}},

		{"in quotes", `a: ["! grep", '! grep']`, nil},
		{"in a block", "script: |\n  ! grep -q old\n", nil},
		{"within a command", "script: test ! -f old &&\n  ! grep -q old", nil},
		{"in a comment", "a: # ! b\nc: &d e", nil},
		{"standard tags", "a: !!str 1\nb: !!seq [!!int 1]", nil},
		{"a tag that the reader knows", "a: &b !vault c", nil},
		{"an alias that refers to itself", "a: &b [*b]", nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			var root yaml.Node
			require.NoError(t, yaml.Unmarshal([]byte(c.content), &root))
			require.Equal(t, c.want, yamltag.UnknownLines([]byte(c.content), root.Content, "!vault"))
		})
	}
}
