package ssh

import (
	"context"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

type queuedNote struct {
	note   host.Note
	script string
	failed func(error)
}

// QueueNote implements host.NoteQueuer.
func (m *Machine) QueueNote(n host.Note, failed func(error)) {
	script, err := scriptOf(n)
	if err != nil {
		failed(m.failure(n, reply{}, err, 0))
		return
	}
	m.note.Store(&queuedNote{n, script, failed})
}

// saysNoteFailed starts the line with which a script reports that its note was not written.
const saysNoteFailed = "@etcdrill note failed:"

// runAfterNote runs a script that reads no data, after the queued note. A note that is written
// prints nothing, because output ends a script whose connection is lost.
func (m *Machine) runAfterNote(ctx context.Context, s *session, script string) (reply, error) {
	const noInput = "exec </dev/null\n"
	n := m.note.Swap(nil)
	if n == nil {
		return s.run(ctx, noInput+script, nil)
	}
	note := "why=$(exec 2>&1\n" + n.script + `) || printf '%s %s\n' '` + saysNoteFailed + `' "${why%%"$newline"*}"` + "\n"
	r, err := s.run(ctx, noInput+note+script, nil)
	if why, failed := strings.CutPrefix(string(r.out), saysNoteFailed); failed {
		why, _, _ = strings.Cut(why, "\n")
		n.failed(m.failure(n.note, reply{said: strings.TrimSpace(why), status: 1}, nil, s.uid))
	} else if err != nil {
		m.note.CompareAndSwap(nil, n) // a line too many is better than none
	}
	return r, err
}
