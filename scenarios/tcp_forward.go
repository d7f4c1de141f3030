package scenarios

import (
	"context"
	"io"
	"net"
	"sync"
)

// A forwarder joins each connection that a listener accepts to one that it dials.
type forwarder struct {
	listener net.Listener
	dial     dialFunc
	stop     context.CancelFunc
	running  sync.WaitGroup
}

type dialFunc func(ctx context.Context) (net.Conn, error)

// A copyFunc copies one direction of a connection until its source ends.
type copyFunc func(ctx context.Context, to io.Writer, from io.Reader)

// plainCopy ignores errors: the peers see them as a closed connection.
func plainCopy(_ context.Context, to io.Writer, from io.Reader) { _, _ = io.Copy(to, from) }

// forward serves a listener until close.
func forward(listener net.Listener, dial dialFunc, copyData copyFunc) *forwarder {
	ctx, stop := context.WithCancel(context.Background())
	f := &forwarder{listener: listener, dial: dial, stop: stop}
	f.running.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			f.running.Go(func() { f.join(ctx, conn, copyData) })
		}
	})
	return f
}

// join copies in both directions, until both sides have closed or ctx ends.
func (f *forwarder) join(ctx context.Context, client net.Conn, copyData copyFunc) {
	defer client.Close()
	server, err := f.dial(ctx)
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

// close ends the listener and all connections.
func (f *forwarder) close() error {
	f.stop()
	err := f.listener.Close()
	f.running.Wait()
	return err
}
