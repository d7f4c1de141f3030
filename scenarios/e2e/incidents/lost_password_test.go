package incidents

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
)

func TestLostRootPasswordIsReplaced(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.NeedPrograms(t, "openssl")
	labtest.NeedNamespaces(t)
	s, _ := newSimulation(t, incident.Cluster{Members: 3, Layout: incident.Pigsty, Records: true})
	as := func(password string, args ...string) rig.Outcome {
		o, err := s.Rig.Command(t.Context(), rig.Command{Args: args, Env: map[string]string{"ETCDCTL_USER": "root", "ETCDCTL_PASSWORD": password}, Out: s.Dir.Path("command")})
		require.NoError(t, err)
		return o
	}
	o := as("forgotten", "enableAuth")
	require.Zero(t, o.Status, o.Stderr)
	due, err := judge.NeedingAction(as("new-secret", "status", "-json", "-check", "-sudo"))
	require.NoError(t, err)
	require.Equal(t, "credentials-rejected", due[0].ID)

	const setting, next = "  client-cert-auth: true\n", "  cert-file:" // the clients' section comes first
	for _, line := range due[0].Choices[0].Commands {
		h, command, _ := strings.Cut(strings.TrimPrefix(line, "# on "), ": ")
		switch {
		case strings.Contains(command, "set client-cert-auth to true"):
			s.editConfig(h, func(text string) string { return strings.Replace(text, next, setting+next, 1) })
		case strings.Contains(command, "undo that change"):
			s.editConfig(h, func(text string) string { return strings.Replace(text, setting, "", 1) })
		case strings.HasPrefix(command, "systemctl restart"):
			require.NoError(t, s.Rig.Lab.Host(h).Do(t.Context(), host.Systemctl{Verb: host.Restart, Unit: config.UnitName}))
		default:
			if command, prompts := strings.CutPrefix(line, "# with lab:exec: "); prompts {
				line = "echo new-secret | " + command + " --interactive=false"
			}
			o, err := s.AttendShell(t.Context(), s.Dir.Path("shell"), rig.ShellSpec{Line: line}, nil)
			require.NoError(t, err)
			require.Zero(t, o.Status, "%s\n%s", line, o.Stderr)
		}
	}
	due, err = judge.NeedingAction(as("new-secret", "status", "-json", "-check", "-sudo"))
	require.NoError(t, err)
	require.Len(t, due, 1)
	require.Equal(t, "password-file-outdated", due[0].ID)
	o = as("new-secret", "clientEnv", "-install")
	require.Zero(t, o.Status, o.Stderr)
	o = as("new-secret", "status", "-check", "-sudo")
	require.Equal(t, output.ExitOK, o.Status, o.Stdout)
}
