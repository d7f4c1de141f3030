package cli

import (
	"context"
	"time"

	"github.com/etcdrill/etcdrill/cmd/internal/screen"
	"github.com/etcdrill/etcdrill/sop"
)

// display chooses how a run shows its progress: as JSON, as a live list on a terminal, or
// as plain lines. The caller passes the error of the run to end.
func (s *session) display() (j sop.Journal, end func(error)) {
	console, live := s.Stderr.(*screen.Console)
	switch {
	case s.call.Bool("json"):
		return sop.JSONLines(s.Stdout), func(error) {}
	case live && !s.call.Bool("verbose"):
		list := screen.Start(console, time.Now)
		return list, list.Close
	}
	lines := sop.NewTerminal(s.Stderr, live || isTerminal(s.Stderr), time.Local)
	lines.Verbose = s.call.Bool("verbose")
	return lines, func(error) {}
}

// confirm asks for consent, on the terminal if there is one.
func (s *session) confirm(ctx context.Context, c sop.Consent) error {
	agreement := sop.Agreement{Given: s.call.Text("confirm"), Out: s.Stderr}
	if isTerminal(s.Stdin) {
		agreement.In = s.Stdin
	}
	if console, ok := s.Stderr.(*screen.Console); ok {
		defer console.Answered()
	}
	return agreement.Ask(ctx, c)
}
