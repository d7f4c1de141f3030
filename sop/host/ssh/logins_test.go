package ssh_test

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// dropInLog matches the line of OpenSSH 9 and that of OpenSSH 10.
var dropInLog = regexp.MustCompile(`(?i)drop connection #.* maxstartups`)

// One sshd stands for the jump host: the logins of all hosts count against its MaxStartups.
func TestManyLoginsAtOneSSHD(t *testing.T) {
	testenv.Slow(t)
	r := newRig(t, "MaxStartups 10:100:10")
	c := newClient(t)
	var hosts []*ssh.Machine
	for i := range 40 {
		hosts = append(hosts, c.Host(r.spec("root", func(h *inventory.Host) { h.Name = fmt.Sprint("host", i) })))
	}
	drops := func() int {
		log, _ := os.ReadFile(r.log) // it counts none then
		return len(dropInLog.FindAll(log, -1))
	}
	others := r.beginLogins(10)
	before := drops()
	ended := make(chan error, 1)
	go func() {
		ended <- parallel.Each(hosts, func(h *ssh.Machine) error {
			_, err := h.Look(t.Context(), host.Question{})
			return err
		})
	}()
	require.Eventually(t, func() bool { return drops() > before }, patience, 10*time.Millisecond, "sshd drops a login")
	for _, conn := range others {
		require.NoError(t, conn.Close())
	}
	require.NoError(t, <-ended)
}

// These are the ways in which ssh ends without a connection. A script takes its place.
func TestWhyALoginHasFailed(t *testing.T) {
	for name, c := range map[string]struct {
		script, reason string
		isSilent       bool
	}{
		"a drop, since OpenSSH 9.5": {"exit 255", "closed before the login", false},
		"no message":                {"exit 3", "ssh ended without a message (exit status 3)", false},
		"no route":                  {"echo 'No route to host' >&2; exit 255", "No route to host", true},
		"a timeout":                 {"echo 'Connection timed out' >&2; exit 255", "Connection timed out", true},
		"a refusal":                 {"echo 'Connection refused' >&2; exit 255", "Connection refused", false},
		"a denial":                  {"echo 'Permission denied (publickey).' >&2; exit 255", "Permission denied", false},
	} {
		program := filepath.Join(t.TempDir(), "ssh")
		require.NoError(t, os.WriteFile(program, []byte("#!/bin/sh\n"+c.script+"\n"), 0o755))
		client, err := ssh.New(ssh.Config{Program: program})
		require.NoError(t, err)
		_, err = client.Host(ssh.Spec{Name: "db", Addr: "127.0.0.1"}).Look(t.Context(), host.Question{})
		require.NoError(t, client.Close())
		require.ErrorContains(t, err, c.reason, name)
		require.Equal(t, c.isSilent, errors.Is(err, os.ErrDeadlineExceeded), name)
	}
}

func TestARejectedLoginIsTriedOnce(t *testing.T) {
	for said, wantTries := range map[string]int{
		"dba@db: Permission denied (publickey).":                        1,
		"Received disconnect from db: Too many authentication failures": 1,
		"Connection refused": 3,
	} {
		program := filepath.Join(t.TempDir(), "ssh")
		script := "#!/bin/sh\necho >> $0.tries\necho '" + said + "' >&2\nexit 255\n"
		require.NoError(t, os.WriteFile(program, []byte(script), 0o755))
		client, err := ssh.New(ssh.Config{Program: program})
		require.NoError(t, err)
		for range 3 {
			_, err = client.Host(ssh.Spec{Name: "db", Addr: "127.0.0.1"}).Look(t.Context(), host.Question{})
			require.ErrorContains(t, err, said)
		}
		require.NoError(t, client.Close())
		tries, err := os.ReadFile(program + ".tries")
		require.NoError(t, err)
		require.Len(t, tries, wantTries, said)
	}
}

// beginLogins returns connections that sshd has accepted, and that do not log in.
func (r *rig) beginLogins(n int) (all []net.Conn) {
	for len(all) < n {
		conn, err := net.Dial("tcp", r.address())
		require.NoError(r.t, err)
		banner, _ := bufio.NewReader(conn).ReadString('\n') // it has none if it is dropped
		if strings.HasPrefix(banner, "SSH-2.0") {
			all = append(all, conn)
		} else {
			require.NoError(r.t, conn.Close())
		}
	}
	return all
}
