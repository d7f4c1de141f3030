package ssh

import (
	"bytes"
	"cmp"
	"context"
	_ "embed" // for the scripts
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
)

//go:embed prelude.sh
var preludeScript string

//go:embed look.sh
var lookScript string

//go:embed act.sh
var actScript string

// A Machine is a real host. It implements host.Host and host.Connector.
type Machine struct {
	link *link

	mu       sync.Mutex
	programs programs // cached program versions
}

var (
	_ host.Host      = (*Machine)(nil)
	_ host.Sequencer = (*Machine)(nil)
	_ host.Connector = (*Machine)(nil)
)

// Name implements host.Host.
func (m *Machine) Name() string { return m.link.spec.Name }

// Connect implements host.Connector. The first call opens the
// connection and a session, bounded by ctx. Look reports any failure.
func (m *Machine) Connect(ctx context.Context) {
	select {
	case m.link.connecting <- struct{}{}:
		defer func() { <-m.link.connecting }()
	case <-ctx.Done():
		return
	}
	if m.link.connectCalled && m.link.tried() { // a tunnel makes a connection without a session
		return
	}
	m.link.connectCalled = true
	if s, err := m.link.acquire(ctx); err == nil {
		m.link.release(s)
	}
}

// Look implements host.Host.
func (m *Machine) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	m.mu.Lock()
	known := maps.Clone(m.programs)
	m.mu.Unlock()
	if known == nil {
		known = programs{}
	}
	script, err := question(q, known)
	if err != nil {
		return host.Facts{}, fmt.Errorf("check host %s: %w", m.Name(), err)
	}
	for try := 0; ; try++ {
		s, err := m.link.acquire(ctx)
		if err != nil {
			return host.Facts{}, err
		}
		r, err := s.run(ctx, script, nil)
		m.link.release(s)
		switch {
		case errors.Is(err, errCut) && try < 3 && ctx.Err() == nil:
			continue // nothing was changed, so a retry is safe
		case err != nil && ctx.Err() != nil:
			return host.Facts{}, &Unreachable{Host: m.Name(), Said: "it did not answer in time (" + ctx.Err().Error() + ")"}
		case err != nil:
			return host.Facts{}, unreachable(m.link.spec, err.Error())
		case r.status != 0:
			return host.Facts{}, fmt.Errorf("check host %s: the script exited with status %d: %s", m.Name(), r.status,
				cmp.Or(r.said, "there is no message, so base64 may be broken"))
		}
		facts, err := answer(q, r.out, known)
		if errors.Is(err, errChanged) && try < 3 {
			continue
		}
		if err != nil {
			return host.Facts{}, fmt.Errorf("check host %s: %w", m.Name(), err)
		}
		m.mu.Lock()
		m.programs = known
		m.mu.Unlock()
		return facts, nil
	}
}

// errReadOnly is the error for a change on a read-only Client.
var errReadOnly = errors.New("this connection is read-only")

// Script exit statuses that do not mean failure.
const (
	statusClaimed = 75
	statusSend    = 3
)

// Do implements host.Host.
func (m *Machine) Do(ctx context.Context, a host.Act) error {
	if m.link.client.config.ReadOnly {
		return fmt.Errorf("%s on %s: %w", a, m.Name(), errReadOnly)
	}
	switch p := a.(type) {
	case host.PutProgram:
		return m.putProgram(ctx, p)
	case host.PutFile:
		return m.putFile(ctx, p)
	}
	script, err := scriptOf(a)
	if errors.Is(err, errNoAct) {
		return fmt.Errorf("act %T on %s: %w", a, m.Name(), err)
	}
	if err != nil {
		return m.failure(a, reply{}, err, 0)
	}
	_, err = m.change(ctx, a, preludeScript+actScript+script, nil)
	return err
}

// DoAll implements host.Sequencer. The acts are sent as one script, which prints a marker
// after each completed act. Acts that need more than a script are sent separately.
func (m *Machine) DoAll(ctx context.Context, all []host.Act) (int, error) {
	if m.link.client.config.ReadOnly {
		return 0, fmt.Errorf("%d changes on %s: %w", len(all), m.Name(), errReadOnly)
	}
	n, whole := 0, preludeScript+actScript
	for ; n < len(all); n++ {
		script, err := scriptOf(all[n])
		if err != nil {
			break
		}
		whole += "(\n" + script + "\n) || exit\necho " + saysMade + "\n"
	}
	if n > 0 {
		s, err := m.link.acquire(ctx)
		if err != nil {
			return 0, err
		}
		r, err := s.run(ctx, "exec </dev/null\n"+whole, nil)
		m.link.release(s)
		// An act whose marker was received is complete, even if the script's exit status was
		// not received.
		if done := bytes.Count(r.out, []byte(saysMade+"\n")); done < n && (err != nil || r.status != 0) {
			_, err = m.verdict(all[done], r, s.uid, err)
			return done, err
		}
	}
	if n == len(all) {
		return n, nil
	}
	if err := m.Do(ctx, all[n]); err != nil {
		return n, err
	}
	more, err := m.DoAll(ctx, all[n+1:])
	return n + 1 + more, err
}

// saysMade is the marker that a script of several acts prints after each one.
const saysMade = "@etcdrill made"

// change runs the script of an act.
func (m *Machine) change(ctx context.Context, a host.Act, script string, data *program) (int, error) {
	s, err := m.link.acquire(ctx)
	if err != nil {
		return 0, err
	}
	var r reply
	if data == nil {
		r, err = s.run(ctx, "exec </dev/null\n"+script, nil)
	} else {
		r, err = s.run(ctx, script, data)
	}
	m.link.release(s)
	if data != nil && data.err != nil {
		// Reading the local file failed. The host has discarded the partial data.
		return 0, m.failure(a, reply{}, data.err, s.uid)
	}
	return m.verdict(a, r, s.uid, err)
}

// verdict converts the result of an act's script into a status and an error.
func (m *Machine) verdict(a host.Act, r reply, uid int, err error) (int, error) {
	switch {
	case err != nil:
		return 0, fmt.Errorf("%w: %s on %s: %w", host.ErrUnknown, a, m.Name(), err)
	case r.status == 0:
		return 0, nil
	case r.status == statusClaimed:
		return r.status, m.failure(a, reply{}, fmt.Errorf("%w: %s", host.ErrClaimed, r.said), uid)
	}
	return r.status, m.failure(a, r, nil, uid)
}

// failure wraps a host's output in a *host.Failure.
func (m *Machine) failure(a host.Act, r reply, err error, uid int) error {
	f := &host.Failure{Host: m.Name(), Act: a.String(), Output: r.said, Err: err, Command: m.link.spec.ByHand(shell.And(a.Commands()...))}
	switch {
	case err == nil && r.said == "":
		f.Err = fmt.Errorf("it exited with status %d", r.status)
	case err == nil && uid != 0 && strings.Contains(r.said, "ermission denied"):
		f.Err = errors.New("it ran without root privileges: set ansible_become: true")
	}
	return f
}
