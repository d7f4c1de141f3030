package cli

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/sop/output"
)

func loopbackContainers() container.Info {
	return container.Info{Name: "test", Hosts: []string{"127.0.0.11", "127.0.0.13", "127.0.0.14"}}
}

// The only ssh on the PATH records that it was started.
func TestContainerLabRefusesOtherHostsBeforeConnecting(t *testing.T) {
	for _, line := range []string{
		"addMember 127.0.0.99", "addMember 127.0.0.99 -plan", "addMember 127.0.0.99 -rehearse",
		"replaceMember 127.0.0.11 127.0.0.99", "migrate 127.0.0.13,127.0.0.99",
	} {
		t.Run(line, func(t *testing.T) {
			p, dir := programFor(t, line), t.TempDir()
			info, err := json.Marshal(loopbackContainers())
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(filepath.Join(dir, "lab.json"), info, 0o600))
			require.NoError(t, os.WriteFile(filepath.Join(dir, "ssh"), []byte("#!/bin/sh\n: >\"$0.started\"\nexit 255\n"), 0o700))
			t.Setenv("PATH", dir)
			inventory := "# etcdrill machines: " + dir + "\netcd:\n  hosts: { 127.0.0.11: { etcd_seq: 1 } }\n  vars: { etcd_port: 2 }\n"
			require.NoError(t, os.WriteFile(os.Getenv(envInventory), []byte(inventory), 0o600))

			err = p.perform(t.Context(), p.call)
			require.EqualError(t, err, "127.0.0.99 is not a host of lab test, so it was not contacted\nuse one of its spare hosts: 127.0.0.13, 127.0.0.14")
			require.Equal(t, output.ExitRefused, ExitStatus(err))
			require.NoFileExists(t, filepath.Join(dir, "ssh.started"))
		})
	}
}

func TestContainerLabDialsOnlyItsHosts(t *testing.T) {
	var dialed []string
	way := confined(func(_ context.Context, address string) (net.Conn, error) {
		dialed = append(dialed, address)
		return nil, errors.ErrUnsupported
	}, loopbackContainers())
	_, err := way(t.Context(), "127.0.0.99:2379")
	require.ErrorContains(t, err, "127.0.0.99 is not a host of lab test")
	_, err = way(t.Context(), "127.0.0.13:2379")
	require.ErrorIs(t, err, errors.ErrUnsupported)
	require.Equal(t, []string{"127.0.0.13:2379"}, dialed)
}
