package rig

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

func listenOnLoopback(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// forwarded connects to a server through a forwarder.
func forwarded(t *testing.T) (f *Forwarder, client, server net.Conn) {
	target := listenOnLoopback(t)
	f = Forward(listenOnLoopback(t), func(context.Context) (net.Conn, error) { return net.Dial("tcp", target.Addr().String()) }, plainCopy)
	client, err := net.Dial("tcp", f.Listener.Addr().String())
	require.NoError(t, err)
	server, err = target.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _, _, _ = client.Close(), server.Close(), f.Close() })
	return f, client, server
}

// A client that has sent everything and closed its side still gets the answer.
func TestForwardKeepsHalfClosedConnections(t *testing.T) {
	_, client, server := forwarded(t)
	for _, way := range [][2]net.Conn{{client, server}, {server, client}} {
		_, err := io.WriteString(way[0], "data")
		require.NoError(t, err)
		require.NoError(t, way[0].(*net.TCPConn).CloseWrite())
		got, err := io.ReadAll(way[1])
		require.NoError(t, err)
		require.Equal(t, "data", string(got))
	}
}

func TestForwardEndsOpenConnections(t *testing.T) {
	f, client, _ := forwarded(t)
	require.NoError(t, f.Close())
	_, err := client.Read(make([]byte, 1))
	require.Error(t, err)
}

func TestForwardResetsWithoutAServer(t *testing.T) {
	f := Forward(listenOnLoopback(t), func(context.Context) (net.Conn, error) { return nil, errors.New("refused") }, plainCopy)
	defer f.Close()
	client, err := net.Dial("tcp", f.Listener.Addr().String())
	if err == nil {
		defer client.Close()
		_, err = client.Read(make([]byte, 1))
	}
	require.ErrorContains(t, err, "connection reset")
}
