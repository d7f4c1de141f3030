package ssh_test

import (
	"bufio"
	"fmt"
	"net"
	"os"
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
		return strings.Count(strings.ToLower(string(log)), "past maxstartups")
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
