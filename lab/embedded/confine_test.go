//go:build linux

package embedded

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The supervisor confines a command as the process of confineRole does, and without that process.
func TestSupervisorConfines(t *testing.T) {
	t.Parallel()
	lab, tools := up(t, Spec{Hosts: hosts4[:1]}), t.TempDir()
	notExecutable := filepath.Join(tools, "program")
	require.NoError(t, os.WriteFile(notExecutable, nil, 0o600))
	const describe = `set -e; grep -E '^(Uid|Gid|Groups|Cap|Umask)' /proc/self/status
		readlink /proc/self/ns/net; uname -n; pwd; ls /proc/self/fd
		cut -d' ' -f5,6 /proc/self/mountinfo | sort
		echo "mounts of the input and of /dev/null:"
		grep -h mnt_id /proc/self/fdinfo/{0,3} 3</dev/null | uniq | wc -l`
	run := func(host, program, argument string) string {
		out, err := os.Create(filepath.Join(t.TempDir(), "out"))
		require.NoError(t, err)
		defer out.Close()
		p, err := lab.exec(deadline(t), host, program, []string{confineRole, argument}, []string{"PATH=/usr/bin"}, "/", nil, out, out)
		require.NoError(t, err)
		status, err := p.Wait()
		require.NoError(t, err)
		said, err := os.ReadFile(out.Name())
		require.NoError(t, err)
		require.Zero(t, status, "%s", said)
		return string(said)
	}
	for _, c := range []confinement{
		{Confined: Confined{Host: Admin}},
		{Confined: Confined{Host: hosts4[0]}, Root: lab.Root(hosts4[0])},
		{Confined: Confined{Host: hosts4[0], User: "dba"}, Root: lab.Root(hosts4[0])},
	} {
		c.Argv, c.Dir = []string{"bash", "--norc", "-c", describe}, "/tmp"
		c.Tools, c.Executable, c.Program = tools, notExecutable, "program"
		argument := string(encode(c))
		ofLaterRelease := strings.Replace(argument, "{", `{"Later": true,`, 1)
		require.Equal(t, run(c.Host, executable(t), ofLaterRelease), run(c.Host, notExecutable, argument))
	}
}
