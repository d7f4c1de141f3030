//go:build linux

package machine

import (
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// Each way to list the sockets has the port, the inode and the address of a listener, and neither end of a
// connection to it.
func TestListeningSockets(t *testing.T) {
	for _, c := range []struct {
		network, address string
		family           uint8
	}{
		{"tcp4", "127.0.0.1", unix.AF_INET},
		{"tcp4", "0.0.0.0", unix.AF_INET},
		{"tcp6", "::1", unix.AF_INET6},
		{"tcp6", "::", unix.AF_INET6},
	} {
		t.Run(c.address, func(t *testing.T) {
			listener, err := net.Listen(c.network, net.JoinHostPort(c.address, "0"))
			if err != nil && c.family == unix.AF_INET6 {
				t.Skip("NOT TESTED: this machine has no IPv6:", err)
			}
			require.NoError(t, err)
			defer listener.Close()
			client, err := net.Dial(c.network, listener.Addr().String())
			require.NoError(t, err)
			defer client.Close()
			server, err := listener.Accept()
			require.NoError(t, err)
			defer server.Close()

			inode := inodeOf(t, listener.(*net.TCPListener))
			want := fmt.Sprintf("%d %d %s", listener.Addr().(*net.TCPAddr).Port, inode, c.address)
			requireListed := func(list string, err error) {
				t.Helper()
				require.NoError(t, err)
				require.Equal(t, []string{want}, linesWithInode(list, inode))
				require.Empty(t, linesWithInode(list, inodeOf(t, client.(*net.TCPConn))))
				require.Empty(t, linesWithInode(list, inodeOf(t, server.(*net.TCPConn))))
			}
			requireListed(listeningInTables())
			requireListed(listeningSockets())

			var answer strings.Builder
			if err := askListening(&answer, c.family); err != nil {
				t.Skip("NOT TESTED: this kernel cannot be asked for sockets:", err)
			}
			requireListed(answer.String(), nil)
		})
	}
}

func inodeOf(t *testing.T, socket syscall.Conn) uint64 {
	raw, err := socket.SyscallConn()
	require.NoError(t, err)
	var stat unix.Stat_t
	require.NoError(t, raw.Control(func(fd uintptr) { err = unix.Fstat(int(fd), &stat) }))
	require.NoError(t, err)
	return stat.Ino
}

// linesWithInode leaves out the other sockets of this machine, which open and close at any time.
func linesWithInode(list string, inode uint64) (lines []string) {
	for line := range strings.SplitSeq(list, "\n") {
		if strings.Contains(line, fmt.Sprintf(" %d ", inode)) {
			lines = append(lines, line)
		}
	}
	return lines
}
