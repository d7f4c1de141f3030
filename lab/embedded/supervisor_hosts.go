//go:build linux

package embedded

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/internal/etcdunit"
	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/sop/host"
)

func (s *supervisor) node(name string) (*node, error) {
	n := s.byName[name]
	if here := s.config.Info.Here(name); n == nil && s.byName[here] != nil {
		return nil, fmt.Errorf("%w: %s; in this lab its address is %s", ErrNoHost, name, here)
	}
	if n == nil {
		return nil, fmt.Errorf("%w: %s", ErrNoHost, name)
	}
	return n, nil
}

func (s *supervisor) guest(name string) (*node, error) {
	n, err := s.node(name)
	if err != nil {
		return nil, err
	}
	if n.guest == nil {
		return nil, fmt.Errorf("%w: %s has no files or services", ErrNoHost, name)
	}
	return n, nil
}

// reachable returns an error if a request cannot reach the host. Otherwise it returns a context
// that is cancelled at power off.
func (s *supervisor) reachable(n *node, r request) (context.Context, error) {
	_, powered, err := n.inside()
	if err != nil {
		return nil, fmt.Errorf("%w: connect to %s: no route to host", host.ErrUnreachable, n.name)
	}
	if n.shuttingDown.Load() {
		return nil, fmt.Errorf("%w: connect to %s: connection refused", host.ErrUnreachable, n.name)
	}
	if r.Console {
		return powered, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range []netswitch.Link{{From: Admin, To: n.name}, {From: n.name, To: Admin}} {
		if rule := s.rules[l]; rule.Cut && (len(rule.Ports) == 0 || slices.Contains(rule.Ports, 22)) {
			return nil, fmt.Errorf("%w: connect to %s: connection timed out", host.ErrUnreachable, n.name)
		}
	}
	return powered, nil
}

func (s *supervisor) look(ctx context.Context, r request) (*host.Facts, error) {
	n, err := s.guest(r.At)
	if err != nil {
		return nil, err
	}
	powered, err := s.reachable(n, r)
	if err != nil {
		return nil, err
	}
	if r.Question == nil {
		return nil, errors.New("the request has no query")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(powered, cancel)()
	facts, err := n.guest.Look(ctx, *r.Question)
	if powered.Err() != nil {
		return nil, fmt.Errorf("%w: connection to %s lost", host.ErrUnreachable, n.name)
	}
	if err != nil {
		return nil, err
	}
	return &facts, nil
}

// do makes one change. Like a command sent over SSH, it continues if the caller disconnects.
func (s *supervisor) do(ctx context.Context, r request) error {
	n, err := s.guest(r.At)
	if err != nil {
		return err
	}
	act, err := host.Unmarshal(r.Act)
	if err != nil {
		return err
	}
	powered, err := s.reachable(n, r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer context.AfterFunc(powered, cancel)()
	result := make(chan error, 1)
	go func() {
		defer cancel()
		result <- n.guest.Do(host.RequireToken(ctx, r.Token, n.name), act)
	}()
	select {
	case err = <-result:
		if powered.Err() == nil {
			return err
		}
	case <-powered.Done():
	}
	return fmt.Errorf("%w: lost the connection to %s during: %s", host.ErrUnknown, n.name, act)
}

// fetch opens a file on a host and sends its descriptor.
func (s *supervisor) fetch(conn *net.UnixConn, r request) {
	n, err := s.guest(r.At)
	if err == nil {
		_, err = s.reachable(n, r)
	}
	var f *os.File
	if err == nil {
		f, err = n.guest.Open(r.Path)
	}
	if err != nil {
		_ = send(conn, reply{Error: toWire(err)})
		return
	}
	defer f.Close()
	_ = send(conn, reply{}, int(f.Fd()))
}

func (s *supervisor) install(r request) error {
	n, err := s.guest(r.At)
	if err != nil {
		return err
	}
	return n.guest.Install(r.Version)
}

func (s *supervisor) signal(r request) error {
	n, err := s.guest(r.At)
	if err != nil {
		return err
	}
	u, err := etcdunit.Find(s.ctx, n.guest)
	if err != nil {
		return err
	}
	return n.guest.Signal(u.Name, r.Signal)
}

func (s *supervisor) socket(conn *net.UnixConn, r request) {
	fd := -1
	n, err := s.node(r.At)
	to, v6 := r.Address, r.V6
	if err == nil && n.lab != nil {
		to, err = n.destination(to)
		v6 = false
	}
	if err == nil {
		fd, err = n.socket(v6)
	}
	if err != nil {
		_ = send(conn, reply{Error: toWire(err)})
		return
	}
	defer unix.Close(fd)
	_ = send(conn, reply{Address: to}, fd)
}
