package rules

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A rule reads nothing but its record. TestLayers keeps this package from importing the rig.
func TestRulesHaveNoOtherInput(t *testing.T) {
	outside := regexp.MustCompile(`\b(os|net|exec|http|rand|clientv3)\.[A-Z]|time\.(Now|Since|Until)\(|\bctx\b|host\.Host\b`)
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	for _, name := range files {
		source, err := os.ReadFile(name)
		require.NoError(t, err)
		source = bytes.ReplaceAll(source, []byte("net.SplitHostPort"), nil)
		if !strings.HasSuffix(name, "_test.go") {
			require.Empty(t, string(outside.Find(source)), name)
		}
	}
}
