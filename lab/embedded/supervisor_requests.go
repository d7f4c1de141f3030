//go:build linux

package embedded

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"
)

func (s *supervisor) serve(l *net.UnixListener) {
	for {
		conn, err := l.AcceptUnix()
		if err != nil {
			s.logf("accept: %v", err)
			if errors.Is(err, net.ErrClosed) {
				return
			}
			continue
		}
		go func() {
			defer conn.Close()
			var r request
			files, err := receive(conn, &r)
			if err != nil {
				return
			}
			defer closeAll(files)
			s.handle(conn, r, files)
		}()
	}
}

// handle handles one request.
func (s *supervisor) handle(conn *net.UnixConn, r request, files []*os.File) {
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	var out reply
	var err error
	switch r.Op {
	case opInfo:
		info := s.config.Info
		info.Alive = true
		out.Info = &info
	case opLook:
		stop := onDisconnect(conn, cancel)
		out.Facts, err = s.look(ctx, r)
		stop()
	case opDo:
		err = s.do(ctx, r)
	case opInstall:
		err = s.install(r)
	case opExec:
		s.exec(conn, r, files)
		return
	case opFetch:
		s.fetch(conn, r)
		return
	case opSocket:
		s.socket(conn, r)
		return
	case opPower:
		err = s.power(ctx, r.At, r.On)
	case opReboot:
		err = s.scheduleReboot(r)
	case opSignal:
		err = s.signal(r)
	case opLink:
		err = s.link(r)
	case opHeal:
		out.Done, err = s.heal()
	case opClock:
		err = s.setClock(r)
	case opDisk:
		out.Counts, err = s.setDisk(r)
	case opCounters:
		out.Counters = s.counters()
	case opConnections:
		out.Connections, err = s.connections(r)
	case opReset:
		out.Connections, err = s.resetConnections(r)
	case opDown:
		s.logf("stop requested")
		s.down(r.Keep, func() { _ = send(conn, reply{}) })
		return
	default:
		err = fmt.Errorf("unknown request %q", r.Op)
	}
	out.Error = toWire(err)
	if err := send(conn, out); err != nil && r.Op != opLook {
		s.logf("send the reply to %s: %v", r.Op, err)
	}
}

// onDisconnect calls f when the peer closes the connection. The returned function stops the
// monitoring, after which the connection can still be written to.
func onDisconnect(conn *net.UnixConn, f func()) (stop func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, err := conn.Read(make([]byte, 1))
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			f()
		}
	}()
	return func() {
		_ = conn.SetReadDeadline(time.Unix(1, 0))
		<-done
		_ = conn.SetReadDeadline(time.Time{})
	}
}
