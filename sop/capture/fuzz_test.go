package capture

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// FuzzParse checks that a refusal names a line, and that a capture which is accepted can be
// written, read again, and turned into a twin's inventory.
func FuzzParse(f *testing.F) {
	for _, name := range []string{"testdata/version-1.yml", "../../cmd/internal/compat/testdata/f3a3c9f/capture.yml"} {
		content, err := os.ReadFile(name)
		require.NoError(f, err)
		f.Add(content)
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		c, err := Parse("c.yml", content)
		if err != nil {
			require.Regexp(t, `^c\.yml:[1-9]\d*: `, err.Error())
			return
		}
		written, err := c.Marshal()
		require.NoError(t, err)
		again, err := Parse("c.yml", written)
		require.NoError(t, err, "%s", written)
		rewritten, err := again.Marshal()
		require.NoError(t, err)
		require.Equal(t, string(written), string(rewritten))
		_, err = again.EtcdGroup()
		require.NoError(t, err)
	})
}
