//go:build linux

package machine_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/sop/host"
)

func executable(t *testing.T, m *machine.Machine, path, content string) {
	t.Helper()
	do(t, m, host.WriteFile{Path: path, Content: []byte(content), Mode: 0o755})
}

func TestPrograms(t *testing.T) {
	m := newMachine(t)
	executable(t, m, "/usr/bin/patroni", strings.TrimSpace(machine.IdleProgram)+" 4.0.7\n")
	executable(t, m, "/usr/bin/mute", machine.IdleProgram)
	facts := look(t, m, host.Question{Programs: []string{"/usr/bin/etcd", "/usr/bin/patroni", "/usr/bin/mute", "/usr/bin/nothing"}})
	require.Equal(t, map[string]host.Binary{
		"/usr/bin/etcd":    {Path: "/usr/bin/etcd", Version: machine.EmbeddedVersion()},
		"/usr/bin/patroni": {Path: "/usr/bin/patroni", Version: "4.0.7"},
		"/usr/bin/mute":    {Path: "/usr/bin/mute", Problem: "it does not print its version"},
	}, facts.Programs)

	idle(t, m, "patroni.service", "Type=notify")
	do(t, m, systemctl(host.Start, "patroni.service"))
	require.Equal(t, "active/running", state(t, m, "patroni.service"))
}

// Getting the version of a real program means running it, so the version is cached until the
// file is replaced.
func TestVersionIsToldOnce(t *testing.T) {
	testenv.Slow(t)
	source := filepath.Join(t.TempDir(), "main.go")
	require.NoError(t, os.WriteFile(source, []byte(`package main

import "os"

func main() {
	calls, _ := os.ReadFile("/calls")
	_ = os.WriteFile("/calls", append(calls, '.'), 0o644)
	version, _ := os.ReadFile("/version")
	_, _ = os.Stdout.Write(version)
}
`), 0o644))
	build := exec.CommandContext(t.Context(), "go", "build", "-o", source+".out", source)
	build.Env = append(os.Environ(), "CGO_ENABLED=0") // the machine's root has no dynamic loader
	said, err := build.CombinedOutput()
	require.NoError(t, err, "%s", said)
	content, err := os.ReadFile(source + ".out")
	require.NoError(t, err)

	m := newMachine(t)
	const program = "/usr/bin/other"
	for n, version := range []string{"3.5.16", "3.5.37"} {
		require.NoError(t, os.WriteFile(filepath.Join(m.Root(), "version"), []byte(version), 0o644))
		executable(t, m, program, string(content))
		for range 3 {
			require.Equal(t, version, look(t, m, host.Question{Programs: []string{program}}).Programs[program].Version)
		}
		calls, err := os.ReadFile(filepath.Join(m.Root(), "calls"))
		require.NoError(t, err)
		require.Len(t, calls, n+1)
	}
}

// In a trial, etcd validates a configuration and exits without starting.
func TestTrials(t *testing.T) {
	m := newMachine(t)
	got := look(t, m, host.Question{Trials: []host.Trial{
		{Program: "/usr/bin/etcd", Config: []byte("name: a\ndata-dir: /dev/null/none\n")},
		{Program: "/usr/bin/etcd", Config: []byte("name: a\ndata-dir: /dev/null/none\nelection-timeout: 7\n")},
		{Program: "/usr/bin/none"},
	}}).Trials
	require.Contains(t, got[0].Said, "failed to list data directory")
	require.Contains(t, got[0].Said, "/dev/null/none")
	require.Contains(t, got[1].Said, "failed to verify flags")
	require.NotContains(t, got[1].Said, "/dev/null/none")
	require.NotZero(t, got[2].Status)
	left, err := filepath.Glob(filepath.Join(m.Root(), "run/trial-*"))
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestEtcdParsesItsOwnFlagsAndVariables(t *testing.T) {
	m := newMachine(t)
	for said, trial := range map[string]host.Trial{
		"flag provided but not defined: -enable-v2":   {Args: []string{"--enable-v2=true"}},
		"conflicting environment variable":            {Args: []string{"--name=a"}, Env: []string{"ETCD_NAME=b"}},
		"for ETCD_CLIENT_CERT_AUTH":                   {Env: []string{"ETCD_CLIENT_CERT_AUTH=yes"}},
		`"variable-name":"ETCD_PEER_CERT_ALLOWED_CN"`: {Env: []string{"ETCD_PEER_CERT_ALLOWED_CN=a"}},
	} {
		trial.Program = "/usr/bin/etcd"
		trial.Args = append(trial.Args, "--data-dir=/dev/null/none")
		require.Contains(t, look(t, m, host.Question{Trials: []host.Trial{trial}}).Trials[0].Said, said)
	}
}
