package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/cmd/internal/screen"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// display chooses how a run shows its progress: as JSON, as a live list on a terminal, or
// as plain lines. The caller passes the error of the run to end.
func (s *session) display() (j journal.Journal, end func(error)) {
	console, live := s.Stderr.(*screen.Console)
	switch {
	case s.call.Bool("json"):
		return output.JSONLines(s.Stdout), func(error) {}
	case live && !s.call.Bool("verbose"):
		list := screen.Start(console, time.Now)
		return list, list.Close
	}
	lines := output.NewTerminal(s.Stderr, live || isTerminal(s.Stderr), time.Local)
	lines.Verbose = s.call.Bool("verbose")
	return lines, func(error) {}
}

// printedWarnings is a Journal that keeps the warnings that the progress of a run has shown.
type printedWarnings []string

func (w *printedWarnings) Append(r journal.Record) error {
	if r.State == journal.Warned && !r.FollowUp {
		*w = append(*w, r.Detail)
	}
	return nil
}

// contain reports whether a line is one of the warnings, with or without a label before it.
func (w printedWarnings) contain(line string) bool {
	return slices.ContainsFunc(w, func(warning string) bool { return strings.HasSuffix(line, warning) })
}

// shorten replaces the lines of a question that were printed as warnings with a reference to those.
func (w printedWarnings) shorten(lines []string) []string {
	rest := slices.DeleteFunc(slices.Clone(lines), w.contain)
	if len(rest) < len(lines) {
		rest = append(rest, "Read the warnings above too: you also consent to what they describe.")
	}
	return rest
}

// confirm asks for consent, on the terminal if there is one.
func (s *session) confirm(ctx context.Context, c plan.Consent, warned printedWarnings) error {
	if !s.call.Bool("json") {
		c.Shown = advice.NewNotes(warned.shorten(c.Lines())...)
	}
	agreement := plan.Agreement{Given: s.call.Text("confirm"), Out: s.Stderr}
	if isTerminal(s.Stdin) {
		agreement.In = s.Stdin
	}
	if console, ok := s.Stderr.(*screen.Console); ok {
		defer console.Answered()
	}
	return agreement.Ask(ctx, c)
}
