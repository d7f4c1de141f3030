package fault

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
)

// A filesHost has only files, by path.
type filesHost struct {
	host.Host
	files map[string]string
}

func (h filesHost) Look(_ context.Context, q host.Question) (host.Facts, error) {
	path := q.Files[0]
	return host.Facts{Files: map[string]host.File{path: {Exists: true, Content: []byte(h.files[path])}}}, nil
}

func (h filesHost) Do(_ context.Context, a host.Act) error {
	w := a.(host.WriteFile)
	h.files[w.Path] = string(w.Content)
	return nil
}

type oneHostLab struct {
	Lab
	only host.Host
}

func (l oneHostLab) Host(string) host.Host { return l.only }

func TestFilesOfAHostAreRestoredTogether(t *testing.T) {
	original := filepath.Join(t.TempDir(), "copy")
	require.NoError(t, os.WriteFile(original, []byte("original"), 0o600))
	wrote := fmt.Sprintf("%x", sha256.Sum256([]byte("fault")))
	remedy := Remedy{Files: []Kept{{"a", "key", original, wrote}, {"a", "cert", original, wrote}}}
	for cert, want := range map[string]map[string]string{
		"fault":    {"key": "original", "cert": "original"},
		"original": {"key": "original", "cert": "original"}, // after an interrupted remedy
		"renewed":  {"key": "fault", "cert": "renewed"},
	} {
		h := filesHost{files: map[string]string{"key": "fault", "cert": cert}}
		require.NoError(t, remedy.Apply(t.Context(), oneHostLab{only: h}))
		require.Equal(t, want, h.files)
	}
}
