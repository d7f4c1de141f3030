package ssh_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

func TestSudoWithPassword(t *testing.T) {
	testenv.Slow(t)
	r := newRig(t)
	testenv.NeedPrograms(t, "sudo", "chpasswd")
	const password = `it's a "$ecret" \ 17`
	r.write("/tmp/password", "plain:"+password+"\n", 0o600)
	r.write("/etc/sudoers.d/plain", "plain ALL=(ALL) ALL\nDefaults logfile=/tmp/sudo.log\n", 0o440)
	r.write("/etc/pam.d/sudo", "auth required pam_unix.so nodelay\naccount required pam_permit.so\nsession required pam_permit.so\n", 0o644)
	r.shell("chpasswd -c SHA512 </tmp/password")
	as := func(user, password string) *ssh.Machine {
		return newClient(t).Host(r.spec(user, func(h *inventory.Host) { h.BecomePassword = password }))
	}

	// Neither root nor a user with NOPASSWD is prompted, so their shell must not get it.
	for _, user := range []string{"plain", "dba", "root"} {
		require.NoError(t, as(user, password+"\n").Do(t.Context(), write("/data/"+user, "x")), user)
		require.Equal(t, "root", strings.TrimSpace(r.shell("stat -c %U /data/"+user)))
	}
	commands, _ := filepath.Glob("/proc/[0-9]*/cmdline") // the sessions are still open
	for _, file := range append(commands, r.path("/tmp/sudo.log"), r.log) {
		content, _ := os.ReadFile(file)
		require.NotContains(t, string(content), "ecret\"", file)
	}

	wrong := as("plain", "guess")
	for range 3 {
		err := wrong.Do(t.Context(), write("/data/wrong", "x"))
		require.ErrorIs(t, err, host.ErrSudoPassword)
		require.ErrorContains(t, err, "did not accept the password")
		require.NotContains(t, err.Error(), "guess")
	}
	require.Equal(t, 1, strings.Count(r.read("/tmp/sudo.log"), "incorrect password"), "a wrong password is tried once")

	r.write("/etc/sudoers.d/tries", "Defaults passwd_tries=1\n", 0o440)
	wrong = as("plain", "guess")
	for range 2 {
		require.ErrorIs(t, wrong.Do(t.Context(), write("/data/wrong", "x")), host.ErrSudoPassword)
	}
	require.Equal(t, 2, strings.Count(r.read("/tmp/sudo.log"), "incorrect password"), "also if sudo does not ask again")

	err := as("plain", "").Do(t.Context(), write("/data/none", "x"))
	require.ErrorIs(t, err, host.ErrSudoPassword)
	require.ErrorContains(t, err, "-askBecomePass")
	require.NotContains(t, err.Error(), "unreachable")

	su := func(h *inventory.Host) { h.Vars["ansible_become_method"] = "su" }
	require.ErrorContains(t, newClient(t).Host(r.spec("dba", su)).Do(t.Context(), write("/data/su", "x")), "become_method su is not supported")
	require.NoError(t, newClient(t).Host(r.spec("root", su)).Do(t.Context(), write("/data/su", "x")))
}

func TestIdleConnectionsAreBounded(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newRig(t)
	c := newClient(t)
	ssh.SetConnectionLimit(c, 2)
	look := func(i int) {
		_, err := c.Host(r.spec("root", func(h *inventory.Host) { h.Name = fmt.Sprint("host", i) })).Look(t.Context(), host.Question{})
		require.NoError(t, err)
	}
	for _, i := range []int{0, 1, 0, 2, 0, 3, 1} {
		look(i)
	}
	await(t, "two connections are left", func() bool { return len(r.masters()) == 2 })
	counts := c.Counts()
	require.Equal(t, 1, counts[0].Connections, "the host that is used all the time stays connected")
	require.Equal(t, 2, counts[1].Connections)
}

func TestUnresolvedHostIsNotContacted(t *testing.T) {
	inv, err := inventory.Parse("x.yml", []byte(`pg: { hosts: { db1: { ansible_host: "{{ public_ip }}" } } }`))
	require.NoError(t, err)
	_, err = ssh.SpecOf(inv.Host("db1"))
	require.EqualError(t, err, "host db1 was not contacted: ansible_host (x.yml:1) refers to public_ip, which is not defined")
}
