package ssh

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
)

// A Machine is a real host. It implements host.Host and host.Connector.
type Machine struct {
	link *link
	note atomic.Pointer[queuedNote]
}

var (
	_ host.Host       = (*Machine)(nil)
	_ host.Sequencer  = (*Machine)(nil)
	_ host.Connector  = (*Machine)(nil)
	_ host.NoteQueuer = (*Machine)(nil)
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
	if err := checkWords(q); err != nil {
		return host.Facts{}, fmt.Errorf("check host %s: %w", m.Name(), err)
	}
	for try := 0; ; try++ {
		s, err := m.link.acquire(ctx)
		if err != nil {
			return host.Facts{}, err
		}
		var facts host.Facts
		var unreadable error
		r, err := s.run(ctx, question(q, s.known), nil)
		if err == nil && r.status == 0 {
			facts, unreadable = answer(q, r.out, s.mark, s.known)
		}
		m.link.release(s)
		switch {
		case errors.Is(err, errCut) && try < 3 && ctx.Err() == nil:
			continue // nothing was changed, so a retry is safe
		case err != nil && ctx.Err() != nil:
			return host.Facts{}, &Unreachable{Host: m.Name(), Said: "it did not answer in time (" + ctx.Err().Error() + ")", Hint: varname.ForSlowHosts}
		case err != nil:
			return host.Facts{}, unreachable(m.link.spec, err.Error())
		case r.status != 0:
			return host.Facts{}, fmt.Errorf("check host %s: the script exited with status %d: %s", m.Name(), r.status,
				cmp.Or(r.said, "there is no message"))
		case errors.Is(unreadable, errChanged) && try < 3:
			continue
		case unreadable != nil:
			return host.Facts{}, fmt.Errorf("check host %s: %w", m.Name(), unreadable)
		}
		return facts, nil
	}
}

// errReadOnly is the error for a change on a read-only Client.
var errReadOnly = errors.New("this connection is read-only")

// statusSend is the exit status with which a host asks for a file.
const statusSend = 3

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
	_, err = m.change(ctx, a, script, nil)
	return err
}

// DoAll implements host.Sequencer. The acts are sent as one script, which prints a marker
// after each completed act. Acts that need more than a script are sent separately.
func (m *Machine) DoAll(ctx context.Context, all []host.Act) (int, error) {
	if m.link.client.config.ReadOnly {
		return 0, fmt.Errorf("%d changes on %s: %w", len(all), m.Name(), errReadOnly)
	}
	n, whole := 0, ""
	for ; n < len(all); n++ {
		script, err := scriptOf(all[n])
		if err != nil {
			break
		}
		if n+1 < len(all) && reloadsTwice(all[n], all[n+1]) {
			script += " --no-reload"
		}
		whole += "(\n" + m.withTokenCheck(ctx, script) + "\n) || exit\necho " + saysMade + "\n"
	}
	if n > 0 {
		s, err := m.link.acquire(ctx)
		if err != nil {
			return 0, err
		}
		r, err := m.runAfterNote(ctx, s, whole)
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

// reloadsTwice reports whether an act makes systemd reload its units, and the next one does too.
// A reload is the most expensive thing that a procedure does on a host.
func reloadsTwice(act, next host.Act) bool {
	first, _ := act.(host.Systemctl)
	second, _ := next.(host.Systemctl)
	return (first.Verb == host.Enable || first.Verb == host.Disable) && second.Verb == host.DaemonReload
}

// saysMade is the marker that a script of several acts prints after each one.
const saysMade = "@etcdrill made"

// change runs the script of an act.
func (m *Machine) change(ctx context.Context, a host.Act, script string, data *program) (int, error) {
	s, err := m.link.acquire(ctx)
	if err != nil {
		return 0, err
	}
	script = m.withTokenCheck(ctx, script)
	var r reply
	if data == nil {
		r, err = m.runAfterNote(ctx, s, script)
	} else {
		if s.mark == "" { // a head that reads ahead would take data that follows the library
			_, err = s.run(ctx, ":", nil)
		}
		if err == nil {
			r, err = s.run(ctx, script, data)
		}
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
	if c, _ := a.(host.Command); c.TakesDown && r.status == statusSignaled {
		err = errors.New("a signal has ended it, as a shutdown does")
	}
	switch {
	case err != nil:
		return 0, fmt.Errorf("%w: %s on %s: %w", host.ErrUnknown, a, m.Name(), err)
	case r.status == 0:
		return 0, nil
	case lockError(r) != nil:
		return r.status, m.failure(a, reply{}, lockError(r), uid)
	}
	return r.status, m.failure(a, r, nil, uid)
}

// failure wraps a host's output in a *host.Failure.
func (m *Machine) failure(a host.Act, r reply, err error, uid int) error {
	f := &host.Failure{Host: m.Name(), Act: a.String(), Output: servicelog.Mask(r.said), Err: err, Command: m.link.spec.ByHand(shell.And(a.Commands()...))}
	switch {
	case err == nil && r.said == "":
		f.Err = fmt.Errorf("it exited with status %d", r.status)
	case err == nil && uid != 0 && strings.Contains(r.said, "ermission denied"):
		f.Err = errors.New("it ran without root privileges: set ansible_become: true")
	}
	return f
}
