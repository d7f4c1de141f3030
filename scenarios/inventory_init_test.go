package scenarios

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/internal/layout"
)

// A user with neither an inventory nor files/pki gets to a clean status by pasting what is printed.
func TestInventoryInit(t *testing.T) {
	SkipIfShort(t)
	fetching := regexp.MustCompile(`(?m)(mkdir -p|\(umask) (.*\\\n)*.*$`)
	for _, l := range layout.All() {
		t.Run(l.Name, func(t *testing.T) {
			ctx := t.Context()
			c, err := StartCluster(ctx, SuiteSpec{PlaySpec: playSpec(t), Report: t.Output()}, Start{Layout: l.Name})
			require.NoError(t, err)
			defer func() { require.NoError(t, c.Close(context.WithoutCancel(ctx))) }()
			rig := c.executor.rig
			run := func(status int, args ...string) Outcome {
				o, err := rig.Command(ctx, Command{Out: filepath.Join(t.TempDir(), "run"), Args: args})
				require.NoError(t, err)
				require.Equal(t, status, o.Status, o.Stdout+o.Stderr)
				return o
			}
			var o Outcome
			for _, call := range []struct {
				status int
				line   string
			}{{0, "status -sudo"}, {3, "restart"}, {0, "inventory:init " + c.Members()[1]}} {
				if !l.TLS() && call.status != 0 {
					continue
				}
				require.NoError(t, os.RemoveAll(string(rig.pki())))
				o = run(call.status, strings.Fields(call.line)...)
				require.NoFileExists(t, rig.pki().CAKeyPath())
				script := strings.Join(fetching.FindAllString(o.Stdout+o.Stderr, -1), "\n")
				require.Equal(t, l.Name == "autobase" || l.Name == "kubespray", strings.Contains(script, "ca/ca.key"), o.Stdout+o.Stderr)
				out, err := exec.CommandContext(ctx, "sh", "-ec", script).CombinedOutput()
				require.NoError(t, err, "%s\n%s", script, out)
				run(0, "status", "-check")
			}
			require.Equal(t, l.TLS(), strings.Contains(o.Stderr, "initial-cluster"), o.Stderr)

			path := filepath.Join(filepath.Dir(rig.Inventory()), "drafted.yml")
			require.NoError(t, os.WriteFile(path, []byte(o.Stdout), 0o600))
			o, err = rig.Command(ctx, Command{Out: filepath.Join(t.TempDir(), "run"), Args: []string{"status", "-check"}, Inventory: path, Env: map[string]string{"CLUSTER": ""}})
			require.NoError(t, err)
			require.Zero(t, o.Status, o.Stdout+o.Stderr)
			require.Contains(t, o.Stdout+o.Stderr, "drafted.yml")
		})
	}
}
