package ssh_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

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
	require.NoError(t, parallel.Each(hosts, func(h *ssh.Machine) error {
		_, err := h.Look(t.Context(), host.Question{})
		return err
	}))
	log, err := os.ReadFile(r.log)
	require.NoError(t, err)
	require.Contains(t, strings.ToLower(string(log)), "maxstartups", "sshd has dropped some")
}
