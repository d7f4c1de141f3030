package rig

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/url"
	"sync"

	"github.com/etcdrill/etcdrill/lab/embedded"
)

// A Forwarder joins each connection that a listener accepts to one that it dials.
type Forwarder struct {
	Listener net.Listener
	Dial     dialFunc
	stop     context.CancelFunc
	running  sync.WaitGroup
}

type dialFunc func(ctx context.Context) (net.Conn, error)

// A copyFunc copies one direction of a connection until its source ends.
type copyFunc func(ctx context.Context, to io.Writer, from io.Reader)

// plainCopy ignores errors: the peers see them as a closed connection.
func plainCopy(_ context.Context, to io.Writer, from io.Reader) { _, _ = io.Copy(to, from) }

// Forward serves a listener until close.
func Forward(listener net.Listener, dial dialFunc, copyData copyFunc) *Forwarder {
	ctx, stop := context.WithCancel(context.Background())
	f := &Forwarder{Listener: listener, Dial: dial, stop: stop}
	f.running.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			f.running.Go(func() { f.join(ctx, conn, copyData) })
		}
	})
	return f
}

// join copies in both directions, until both sides have closed or ctx ends.
func (f *Forwarder) join(ctx context.Context, client net.Conn, copyData copyFunc) {
	defer client.Close()
	server, err := f.Dial(ctx)
	if err != nil {
		if tcp, ok := client.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0) // a reset is the nearest thing to a refusal
		}
		return
	}
	defer server.Close()
	defer context.AfterFunc(ctx, func() { _, _ = client.Close(), server.Close() })()
	var both sync.WaitGroup
	for _, way := range [][2]net.Conn{{client, server}, {server, client}} {
		both.Go(func() {
			copyData(ctx, way[0], way[1])
			if half, ok := way[0].(interface{ CloseWrite() error }); ok {
				_ = half.CloseWrite()
			} else {
				_ = way[0].Close()
			}
		})
	}
	both.Wait()
}

// Close ends the listener and all connections.
func (f *Forwarder) Close() error {
	f.stop()
	err := f.Listener.Close()
	f.running.Wait()
	return err
}

// ForwardClientPort connects a port on 127.0.0.1 to the client port of one host in a lab.
func (r *Rig) ForwardClientPort(host string) (*Forwarder, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("open an endpoint for %s: %w", host, err)
	}
	return Forward(listener, func(ctx context.Context) (net.Conn, error) {
		text, err := r.ClientURL(host) // a spare has no port until it is in the inventory
		if err != nil {
			return nil, err
		}
		u, err := url.Parse(text)
		if err != nil {
			return nil, err
		}
		return r.Connector(embedded.Client)(ctx, u.Host)
	}, plainCopy), nil
}
