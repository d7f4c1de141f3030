package bench

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// slowLinks delay SSH between this machine and the hosts of a container lab.
type slowLinks struct {
	sshConfig  string // for ssh -F
	forwarders []*rig.Forwarder
}

// open puts a link with a round-trip time before the sshd of every host. Both etcdrill and the
// manual script then use it, until close.
func (l *slowLinks) open(info container.Info, roundTrip time.Duration) error {
	var config strings.Builder
	for _, h := range info.Hosts {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return fmt.Errorf("delay the link to %s: %w", h, err)
		}
		l.forwarders = append(l.forwarders, forwardSlowly(listener, net.JoinHostPort(h, "22"), roundTrip))
		fmt.Fprintf(&config, "Host %[1]s\n  HostKeyAlias %[1]s\n  HostName 127.0.0.1\n  Port %d\n", h, listener.Addr().(*net.TCPAddr).Port)
	}
	fmt.Fprintf(&config, "Host *\n  Include %s\n", info.SSHConfig)
	l.sshConfig = filepath.Join(info.Dir, "ssh_config.delayed")
	vars := filepath.Join(filepath.Dir(info.Inventory), "group_vars")
	err := os.MkdirAll(vars, 0o700)
	if err == nil {
		err = os.WriteFile(l.sshConfig, []byte(config.String()), 0o600)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(vars, "all.yml"), fmt.Appendf(nil, "ansible_ssh_extra_args: %q\n", "-F "+l.sshConfig), 0o600)
	}
	if err != nil {
		return fmt.Errorf("delay the links: %w", err)
	}
	return nil
}

func (l *slowLinks) close() {
	for _, f := range l.forwarders {
		_ = f.Close() // nothing is buffered in a listener
	}
}

// forwardSlowly forwards the connections of a listener to an address. It delays data by half
// the round-trip time in each direction, and each connection by one round trip, which stands
// for the TCP handshake.
func forwardSlowly(listener net.Listener, address string, roundTrip time.Duration) *rig.Forwarder {
	dial := func(ctx context.Context) (net.Conn, error) {
		if err := rig.Pause(ctx, roundTrip); err != nil {
			return nil, err
		}
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	return rig.Forward(listener, dial, func(ctx context.Context, to io.Writer, from io.Reader) { delay(ctx, to, from, roundTrip/2) })
}

// delay copies one direction of a connection. It goes on reading while data waits, so that
// the delay does not limit the throughput.
func delay(ctx context.Context, to io.Writer, from io.Reader, by time.Duration) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	inFlight := make(chan chunk, 1024)
	go func() {
		defer close(inFlight)
		for {
			data := make([]byte, 32<<10)
			n, err := from.Read(data)
			inFlight <- chunk{data[:n], time.Now().Add(by)}
			if err != nil {
				return
			}
		}
	}()
	for c := range inFlight {
		if rig.Pause(ctx, time.Until(c.due)) == nil {
			_, _ = to.Write(c.data) // if it fails, the other direction ends the connection
		}
	}
}
