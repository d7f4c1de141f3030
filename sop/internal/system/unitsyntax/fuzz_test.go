package unitsyntax_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/system/unitsyntax"
)

// FuzzUnit checks that what means nothing to systemd changes no setting, and that a quoted
// word is read back unchanged.
func FuzzUnit(f *testing.F) {
	f.Add("[Service]\nEnvironment=A=1 \"B=two words\"\nEnvironment=\n", "A=1")
	f.Add("[Service]\nExecStart=/usr/bin/etcd \\\n# a comment\n  --name=a\n; another\n", `it's "50%" of $5 \`)
	f.Add("[Service]\nExecStart=/usr/bin/etcd --name=a \\\n", "")
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "%", "%%", "$", "$$")
	f.Fuzz(func(t *testing.T, unit, word string) {
		const byteOrderMark = "\ufeff"
		unit = strings.ReplaceAll(unit, byteOrderMark, "")
		settings := unitsyntax.Settings([]byte(unit))
		for what, same := range map[string]string{
			"empty lines at the end": unit + "\n\n",
			"a comment at the start": "# a comment\n" + unit,
			"a byte order mark":      byteOrderMark + unit,
			"Windows line ends":      strings.ReplaceAll(unit, "\n", "\r\n"),
		} {
			require.Equal(t, settings, unitsyntax.Settings([]byte(same)), what)
		}
		_, _ = unitsyntax.Environment([]byte(unit)) // it may refuse, but not panic

		quoted := `"` + escape.Replace(word) + `"`
		words, err := unitsyntax.Words(quoted + " \t" + quoted)
		require.NoError(t, err)
		require.Equal(t, []string{word, word}, words)
	})
}
