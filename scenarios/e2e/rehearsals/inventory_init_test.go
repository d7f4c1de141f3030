package rehearsals

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// A user with neither an inventory nor files/pki gets to a clean status by pasting what is printed.
func TestInventoryInit(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fetching := regexp.MustCompile(`(?m)(mkdir -p|\(umask) (.*\\\n)*.*$`)
	for _, l := range layout.All() {
		t.Run(l.Name, func(t *testing.T) {
			t.Parallel()
			ctx := t.Context()
			c, err := runner.StartCluster(ctx, runner.SuiteSpec{PlaySpec: labtest.PlaySpec(t), Report: t.Output()}, scenario.Start{Layout: l.Name})
			require.NoError(t, err)
			defer func() { require.NoError(t, c.Close(context.WithoutCancel(ctx))) }()
			r := c.Executor.Rig
			run := func(status int, args ...string) rig.Outcome {
				o, err := r.Command(ctx, rig.Command{Out: filepath.Join(t.TempDir(), "run"), Args: args})
				require.NoError(t, err)
				require.Equal(t, status, o.Status, o.Stdout+o.Stderr)
				return o
			}
			var o rig.Outcome
			for _, call := range []struct {
				status int
				line   string
			}{{0, "status -sudo"}, {3, "restart"}, {0, "inventory:init " + c.Members()[1]}} {
				if !l.TLS() && call.status != 0 {
					continue
				}
				require.NoError(t, os.RemoveAll(r.PKI().Root))
				o = run(call.status, strings.Fields(call.line)...)
				require.NoFileExists(t, r.PKI().CAKeyPath())
				script := strings.Join(fetching.FindAllString(o.Stdout+o.Stderr, -1), "\n")
				require.Equal(t, l.Name == "autobase" || l.Name == "kubespray", strings.Contains(script, "ca/ca.key"), o.Stdout+o.Stderr)
				out, err := exec.CommandContext(ctx, "sh", "-ec", script).CombinedOutput()
				require.NoError(t, err, "%s\n%s", script, out)
				run(0, "status", "-check")
			}
			require.Equal(t, l.TLS(), strings.Contains(o.Stderr, "initial-cluster"), o.Stderr)

			path := filepath.Join(filepath.Dir(r.Inventory()), "drafted.yml")
			require.NoError(t, os.WriteFile(path, []byte(o.Stdout), 0o600))
			o, err = r.Command(ctx, rig.Command{Out: filepath.Join(t.TempDir(), "run"), Args: []string{"status", "-check"}, Inventory: path, Env: map[string]string{"CLUSTER": ""}})
			require.NoError(t, err)
			require.Zero(t, o.Status, o.Stdout+o.Stderr)
			require.Contains(t, o.Stdout+o.Stderr, "drafted.yml")
		})
	}
}
