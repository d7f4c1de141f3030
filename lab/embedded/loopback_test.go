//go:build linux

package embedded

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/sop/host"
)

func TestLoopbackRewritesTheInventory(t *testing.T) {
	spec := Spec{Loopback: true, Hosts: []string{"192.0.2.10", "198.51.100.10"}, Inventory: []byte("[192.0.2.10, 198.51.100.10, 203.0.113.2/24, 0.0.0.0, 127.0.0.1]")}
	i, other := up(t, spec).Info(), up(t, spec).Info()
	require.False(t, i.Range.Overlaps(other.Range))
	require.Equal(t, []string{i.Here(spec.Hosts[0]), i.Here(spec.Hosts[1])}, i.Hosts)
	require.NotEqual(t, i.Hosts[0], i.Hosts[1])
	vip := i.Here("203.0.113.2")
	for _, h := range append(i.Hosts, vip) {
		require.True(t, i.Range.Contains(netip.MustParseAddr(h)), h)
	}
	content, err := os.ReadFile(i.Inventory)
	require.NoError(t, err)
	require.Contains(t, string(content), fmt.Sprintf("[%s, %s, %s/24, 0.0.0.0, 127.0.0.1]", i.Hosts[0], i.Hosts[1], vip))

	_, err = Up(deadline(t), Spec{Root: root(t), Loopback: true, Hosts: []string{"2001:db8::1"}})
	require.ErrorContains(t, err, "IPv6")
}

func TestLoopbackReachesNothingOutside(t *testing.T) {
	lab := up(t, Spec{Loopback: true})
	ctx, name := deadline(t), lab.Info().Hosts[0]
	listen := func(address string) string {
		l, err := net.Listen("tcp", address+":0")
		require.NoError(t, err)
		t.Cleanup(func() { _ = l.Close() })
		return ":" + strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
	}
	everywhere := listen("")
	for address, want := range map[string]error{
		name + listen(name):               nil,
		"127.0.0.2" + listen("127.0.0.2"): syscall.ENETUNREACH,
		"127.0.0.1" + listen("127.0.0.1"): syscall.ECONNREFUSED, // the host's own, not this machine's
		name + everywhere:                 syscall.ECONNREFUSED,
	} {
		conn, err := lab.DialContext(Client)(ctx, address)
		require.ErrorIs(t, err, want, address)
		if err == nil {
			require.Contains(t, conn.LocalAddr().String(), lab.Info().Addresses[Client][0].String())
			require.NoError(t, conn.Close())
		}
		facts, err := lab.Host(name).Look(ctx, host.Question{Dial: []string{address}})
		require.NoError(t, err)
		require.Equal(t, want == nil, facts.Dials[address] == "", "%s from a host: %s", address, facts.Dials[address])
	}

	_, err := lab.Host(hosts4[0]).Look(ctx, host.Question{})
	require.ErrorIs(t, err, ErrNoHost)
	require.ErrorContains(t, err, "its address is "+name)
	require.ErrorIs(t, lab.Link(ctx, name, Admin, netswitch.Rule{Cut: true}), errors.ErrUnsupported)
	_, err = Up(ctx, Spec{Root: root(t), Loopback: true, Hosts: hosts4, Inventory: fmt.Appendf(nil, "etcd: {hosts: {%s: {etcd_seq: 1, etcd_port: %s}}}", hosts4[0], everywhere[1:])})
	require.ErrorContains(t, err, "a program outside the lab listens on port "+everywhere[1:])
}

func TestLoopbackMembers(t *testing.T) {
	t.Parallel()
	lab := up(t, Spec{Loopback: true, Hosts: hosts4[:3]})
	ctx, hosts := deadline(t), lab.Info().Hosts
	client := cluster(t, lab, hosts[:2])
	put(t, client, "a")
	require.FileExists(t, filepath.Join(lab.Root(hosts[0]), "data/etcd/member/snap/db"))
	look := func(name string) host.Facts {
		facts, err := lab.Host(name).Look(ctx, host.Question{Ports: []int{2379}, Addrs: true, Units: []string{memberUnit}})
		require.NoError(t, err)
		return facts
	}
	first := look(hosts[0])
	require.Equal(t, map[int]string{2379: "etcd"}, first.Ports)
	require.Equal(t, hosts[:1], first.Addrs)
	require.Empty(t, look(hosts[2]).Ports, "the ports of other hosts")
	environment, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", first.Units[memberUnit].PID))
	require.NoError(t, err)
	require.Contains(t, string(environment), "HTTPS_PROXY=http://"+lab.Info().Range.Addr().String()+":1")

	require.NoError(t, lab.Power(ctx, hosts[0], false))
	require.ErrorIs(t, syscall.Kill(first.Units[memberUnit].PID, 0), syscall.ESRCH)
	require.NoError(t, lab.Power(ctx, hosts[0], true))
	put(t, client, "b") // it needs both members
}

// Whichever of the guard and the supervisor dies, no process of the lab survives: not
// even one that has lost its parent and left its session.
func TestLoopbackLeavesNothingRunning(t *testing.T) {
	testenv.Slow(t)
	for name, end := range map[string]func(*Lab) error{
		"down":       func(l *Lab) error { return l.Down(context.Background()) },
		"supervisor": func(l *Lab) error { return syscall.Kill(l.Info().PID, syscall.SIGKILL) },
		"guard": func(l *Lab) error {
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", l.Info().PID))
			pid, err := strconv.Atoi(statusField(status, "PPid:"))
			if err != nil {
				return err
			}
			return syscall.Kill(pid, syscall.SIGKILL)
		},
	} {
		t.Run(name, func(t *testing.T) {
			lab := up(t, Spec{Loopback: true})
			alive, err := os.Open(filepath.Join(lab.Info().Dir, aliveName))
			require.NoError(t, err)
			defer alive.Close()
			_, line := run(t, lab, Admin, "daemon")
			pid, err := strconv.Atoi(strings.TrimSpace(line))
			require.NoError(t, err)
			require.NoError(t, end(lab))
			require.NoError(t, waitDead(deadline(t), alive))
			require.ErrorIs(t, syscall.Kill(pid, 0), syscall.ESRCH)
		})
	}
}

func TestLoopbackEndsWithItsCreator(t *testing.T) {
	dir := root(t)
	outer := up(t, Spec{Loopback: true})
	creator, line := run(t, outer, Admin, "up", dir, "x", "loopback", hosts4[0])
	require.Contains(t, line, filepath.Join(dir, "x"))
	alive, err := os.Open(filepath.Join(dir, "x", aliveName))
	require.NoError(t, err)
	defer alive.Close()
	require.NoError(t, creator.Signal(syscall.SIGKILL))
	require.NoError(t, waitDead(deadline(t), alive))
	require.NoDirExists(t, filepath.Join(dir, "x"))
}
