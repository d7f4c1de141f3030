package config

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

const shell = "/bin/sh"

func TestSudoers(t *testing.T) {
	got, err := Sudoers([]SudoRule{{User: "dba", Command: shell}, {User: "dba", As: "root", Command: shell}, {User: "admin", As: "etcd", Command: "/bin/true"}})
	require.NoError(t, err)
	golden(t, "sudoers", got)
	got, err = Sudoers([]SudoRule{{User: "dba@corp.example", Command: "/bin/true"}})
	require.NoError(t, err)
	require.Contains(t, string(got), "\ndba@corp.example ALL=(root) NOPASSWD: /bin/true\n")
	for _, bad := range []SudoRule{
		{User: "@include", Command: shell},
		{User: "", Command: shell}, {User: "ALL", Command: shell}, {User: "a b", Command: shell}, {User: "%wheel", Command: shell},
		{User: "dba", As: "a,b", Command: shell}, {User: "dba"}, {User: "dba", Command: "sh"}, {User: "dba", Command: "/bin/sh\nroot ALL=(ALL) ALL"}, {User: "dba", Command: "/bin/*"},
	} {
		_, err := Sudoers([]SudoRule{bad})
		require.Error(t, err, "%+v", bad)
	}
}

// visudo accepts the file, and sudo allows exactly the given command, with any arguments.
func TestSudoersForReal(t *testing.T) {
	testenv.NeedPrograms(t, "visudo", "sudo", "unshare", "setpriv")
	text, err := Sudoers([]SudoRule{{User: "nobody", Command: shell}})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "sudoers")
	require.NoError(t, os.WriteFile(file, text, 0o440))
	out, err := exec.Command("visudo", "-c", "-f", file).CombinedOutput()
	require.NoError(t, err, "%s\n%s", out, text)
	if os.Getuid() != 0 {
		t.Skip("NOT TESTED: only root can try sudo with a file of its own")
	}
	run := func(words ...string) (string, error) {
		// Use a private mount namespace, so that no other process sees the file.
		c := exec.Command("unshare", append([]string{"-m", "sh", "-ec",
			`mount --bind "$0" /etc/sudoers; exec setpriv --reuid=nobody --regid=nogroup --clear-groups sudo -n "$@"`, file}, words...)...)
		c.Stdin = strings.NewReader("id -un\n")
		var all bytes.Buffer
		c.Stdout, c.Stderr = &all, &all
		err := c.Run()
		return all.String(), err
	}
	if said, err := run("-l"); err != nil && !strings.Contains(said, "may run") {
		t.Skipf("NOT TESTED: sudo cannot be tried here: %s", said)
	}
	said, err := run(shell, "-c", `echo "ready, $(id -u): a=b #1 *? \\ !y"; read -r c; eval "$c"`)
	require.NoError(t, err, said)
	require.Contains(t, said, `ready, 0: a=b #1 *? \ !y`)
	require.Contains(t, said, "\nroot\n")
	for _, other := range [][]string{{"/usr/bin/id"}, {"-u", "daemon", shell}} {
		said, err := run(other...)
		require.Error(t, err, "%q: %s", other, said)
		require.Contains(t, said, "a password is required", "%q", other)
	}
}
