package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/repository"
	"github.com/etcdrill/etcdrill/internal/testenv"
)

// The programs are a user's module, so they can use only what is exported.
func TestProgramsOfTheReleasedManualCompile(t *testing.T) {
	testenv.Slow(t)
	const module = "github.com/etcdrill/etcdrill"
	programs, err := txtar.ParseFile("testdata/09fa407/programs.txtar")
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, txtar.Write(programs, dir))

	// It has our requirements, as after go mod tidy, so that nothing is downloaded.
	goMod := strings.Replace(repository.ReadFile(t, "go.mod"), "module "+module, "module example.com/team", 1)
	goMod += fmt.Sprintf("\nrequire %s v0.0.0\n\nreplace %[1]s => %q\n", module, repository.Root(t))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte(goMod), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.sum"), []byte(repository.ReadFile(t, "go.sum")), 0o644))

	// This compiles each package with its tests, and links nothing.
	compile := exec.CommandContext(t.Context(), "go", "list", "-export", "-test", "-tags=mage", "./...")
	compile.Dir = dir
	compile.Env = append(os.Environ(), "GOWORK=off", "GOPROXY=off")
	said, err := compile.CombinedOutput()
	require.NoError(t, err, "%s", said)
}
